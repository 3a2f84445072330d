/** What clients, Coordinators and pods agree on about certificates from outside CAs. */

/** The ALPN protocol with which a client asks for the pod's own certificate, under any name. */
export const POD_CERTIFICATE_PROTOCOL = 'witan-pod';

/** Limits on the PEM texts. The key's limit fits RSA with 4,096 bits, and bounds the work. */
export const PUBLIC_PAIR_BYTES_MAX = { key: 3400, chain: 32_768 } as const;
