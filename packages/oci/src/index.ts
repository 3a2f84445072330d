/** Reads the configuration and users of container images from registries and OCI layouts. */
export {
  entrypointOf,
  type ImageConfiguration,
  type ImageUser,
  type ReadImage,
} from './configuration.ts';
export { ImageError, type ImageErrorCode, type ImageErrorFields } from './errors.ts';
export { PLATFORM } from './manifest.ts';
export { askRegistries, readReachable, type WantedImage } from './reachable.ts';
export type { ImageReader } from './reader.ts';
export { DIGEST, isSameTag } from './reference.ts';
export { imageReaderFrom, type ImageSettings } from './settings.ts';
