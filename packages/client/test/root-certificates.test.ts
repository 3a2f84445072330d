/** The root CAs that `witan root-ca` exports must come from the verified state (I6). */
import { create } from '@bufbuild/protobuf';
import { nodeCrypto } from '@witan/keys';
import { GetRotationsResponseSchema } from '@witan/protocol';
import { expect, it } from 'vitest';
import { Anchors } from '../src/connection/anchors.ts';
import type { Attempt } from '../src/connection/connector.ts';
import { fetchRootCertificates } from '../src/owner/rotations.ts';
import { code, Harness } from './support/harness.ts';

const harness = new Harness();

it('refuses roots without the pinned one', async () => {
  const client = await harness.settled();
  const { cluster } = harness.fixture;
  const anchors = new Anchors(client.known, nodeCrypto);
  const fetch = (rootCertificates: Uint8Array[]) => {
    const response = { clusterId: cluster.idBytes(), rootCertificates };
    const unary = () => Promise.resolve(create(GetRotationsResponseSchema, response));
    const attempt = { connection: { unary } } as unknown as Attempt;
    return fetchRootCertificates(attempt, anchors);
  };
  const root = cluster.root?.certificateDer ?? new Uint8Array();
  const other = cluster.meshCa?.certificateDer ?? new Uint8Array();
  expect(await fetch([root, other])).toMatchObject({ certificates: [root, other] });
  await expect(fetch([other])).rejects.toThrow(code('CLIENT_PIN_MISMATCH'));
});
