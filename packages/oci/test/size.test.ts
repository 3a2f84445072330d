/** The size of an image, which `generate` compares with the memory of the pod's machine. */
import { expect, it } from 'vitest';
import { makeImage, makeLayer } from '../testing/index.ts';
import { mockRegistry, reader } from './support.ts';

it('is the sum of its layers, known once the image was read', async () => {
  const layers = [makeLayer({ a: 'one' }), makeLayer({ b: 'another' })] as const;
  const image = makeImage({ layers });
  await using registry = await mockRegistry(image);
  const name = `${registry.host}/app:v1@${image.digest}`;
  const { read, sizeOf } = reader();
  expect(sizeOf(name)).toBeUndefined();
  await read(name);
  expect(sizeOf(name)).toBe(layers[0].byteLength + layers[1].byteLength);
});
