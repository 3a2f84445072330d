/**
 * Errors from reading images. Unlike KubernetesError, they name an image instead of a location in a
 * deployment, with the problem and the next step. They never contain a credential.
 */
import { CodedError, splitErrorText } from '@witan/core';

const ERRORS = {
  IMAGE_REFERENCE_INVALID: 'the image reference is invalid; write name@sha256:<digest>',
  IMAGE_SETTING_INVALID: 'a setting for reading images is invalid; correct or remove it',
  IMAGE_NOT_FOUND:
    'the image was not found; check the name and digest, push the image, or pass an OCI layout that contains it',
  IMAGE_DENIED:
    'the registry denied access to the image; log in with docker login or podman login, check the name, or pass an OCI layout',
  IMAGE_DIGEST_DIFFERS:
    "the downloaded content does not match its digest; do not use this copy, and push the image again or contact the registry's operator",
  IMAGE_UNREACHABLE:
    'cannot fetch the image from the registry; check the network, proxy and certificates, retry later, or pass an OCI layout',
  IMAGE_TOO_LARGE: 'a part of the image exceeds its size limit; make the image smaller',
  IMAGE_TYPE_UNKNOWN: 'the image type is not supported; use an image for linux/amd64',
  IMAGE_MALFORMED: 'a part of the image is malformed; build and push the image again',
  IMAGE_UNUSABLE_IN_GUEST: 'a confidential guest cannot pull this image; change the image',
  IMAGE_USER_UNKNOWN:
    "the image's USER is not in its /etc/passwd; correct USER in the image, or set runAsUser in the pod",
} as const;

/** Error codes for reading an image's configuration. */
export type ImageErrorCode = keyof typeof ERRORS;

/** Fields of every image error. */
export interface ImageErrorFields {
  /** The subject of the error: a setting, an image document or a server. */
  readonly what: string;
  readonly expected: string;
  readonly found: string;
  /** The next step. Default: the advice for the code. */
  readonly nextStep?: string;
  /** The reference, as it was given. */
  readonly image?: string;
}

/** An image that is refused, or cannot be reached. */
export class ImageError extends CodedError<ImageErrorCode> {
  readonly #given: ImageErrorFields;

  constructor(code: ImageErrorCode, fields: ImageErrorFields, cause?: unknown) {
    const [message, nextStep = ''] = splitErrorText(ERRORS[code]);
    super(code, message, { fields: { ...fields, nextStep: fields.nextStep ?? nextStep }, cause });
    this.#given = fields;
  }

  /** Returns the error with the image's name, which lower-level readers do not know. */
  of(image: string): ImageError {
    return new ImageError(this.code, { image, ...this.#given }, this.cause);
  }

  /** The same error with further advice, such as the options of a command. */
  advising(more: string): ImageError {
    const nextStep = `${String(this.fields['nextStep'])}; ${more}`;
    return new ImageError(this.code, { ...this.#given, nextStep }, this.cause);
  }
}
