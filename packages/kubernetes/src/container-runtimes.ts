/** The container runtimes whose requests a guest policy can accept. The first is the default. */
export const CONTAINER_RUNTIMES = ['containerd', 'cri-o'] as const;

/** The program that the kubelet asks for containers. A policy accepts the requests of one. */
export type ContainerRuntime = (typeof CONTAINER_RUNTIMES)[number];
