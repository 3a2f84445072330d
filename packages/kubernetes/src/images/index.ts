/** The public API for reading images. */
export type { ImageConfiguration, ImageUser, ReadImage } from './configuration.ts';
export { ImageError, type ImageErrorCode, type ImageErrorFields } from './errors.ts';
export { ImageLock } from './lock.ts';
export { askRegistries, readReachable, type WantedImage } from './reachable.ts';
export type { ImageReader } from './reader.ts';
export { imageReaderFrom, type ImageSettings } from './settings.ts';
