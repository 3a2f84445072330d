/** Limits for reading images. The unit is in each name or comment. */

/** A manifest, index or configuration. Registries accept 4 MiB manifests; a few KiB is typical. */
export const DOCUMENT_BYTES_MAX: number = 8 * 1024 * 1024;
/** Layers of one image. Overlay file systems support about 500. */
export const LAYERS_MAX = 1000;
/** One layer, compressed and unpacked. */
export const LAYER_BYTES_MAX: number = 64 * 1024 ** 3;
/** `/etc/passwd` or `/etc/group` of an image. */
export const USER_FILE_BYTES_MAX: number = 4 * 1024 * 1024;
/** Extended headers of a tar entry; Go's reader has the same limit. */
export const TAR_HEADER_BYTES_MAX: number = 1024 * 1024;
/** Indexes within indexes. */
export const INDEX_DEPTH_MAX = 4;
/** Symbolic links followed in one lookup, as on Linux. */
export const LINKS_MAX = 40;
/** Credential files and credential helper output. */
export const CREDENTIALS_BYTES_MAX: number = 1024 * 1024;
/** Files in a layout's archive; each blob is one. */
export const ARCHIVE_FILES_MAX = 100_000;
