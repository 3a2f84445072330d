import { ImageError, type ImageErrorCode } from '@witan/oci';
import { describe, expect, it } from 'vitest';
import { exitCodeOf } from '../src/exit-code-of.ts';

describe('the exit code for an image', () => {
  it.each<[ImageErrorCode, number]>([
    ['IMAGE_UNREACHABLE', 1],
    ['IMAGE_DENIED', 1],
    ['IMAGE_REFERENCE_INVALID', 2],
    ['IMAGE_SETTING_INVALID', 2],
    ['IMAGE_DIGEST_DIFFERS', 3],
  ])('says whether to try again, correct something or beware: %s', (code, expected) => {
    const error = new ImageError(code, { what: 'image', expected: 'one', found: 'none' });
    expect(exitCodeOf(error)).toBe(expected);
  });
});
