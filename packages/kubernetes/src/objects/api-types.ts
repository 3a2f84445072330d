/** The Kubernetes API types of a pod. They are imported as types only, so no code is bundled. */
import type * as api from '@kubernetes/client-node/dist/gen/models/V1PodTemplateSpec.js';

/** The client declares classes; as plain object types they are assignable to `Fields`. */
type Plain<Type> = Type extends object ? { [Key in keyof Type]: Plain<Type[Key]> } : Type;

/** `V1PodTemplateSpec` */
export type PodTemplate = Plain<api.V1PodTemplateSpec>;
/** `V1PodSpec` */
export type PodSpec = NonNullable<PodTemplate['spec']>;
/** `V1Container` */
export type Container = PodSpec['containers'][number];
/** `V1Volume` */
export type Volume = NonNullable<PodSpec['volumes']>[number];
/** `V1VolumeMount` */
export type VolumeMount = NonNullable<Container['volumeMounts']>[number];
/** `V1EnvVar` */
export type EnvVar = NonNullable<Container['env']>[number];
