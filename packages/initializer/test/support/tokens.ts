/** A client for the Workload API's unary calls. */
import { create, fromBinary, toBinary } from '@bufbuild/protobuf';
import { Client, credentials, Metadata } from '@grpc/grpc-js';
import { JWTSVIDRequestSchema, JWTSVIDResponseSchema } from '@witan/protocol';

const asIs = (bytes: Buffer): Buffer => bytes;

/** Sends protobuf bytes to a method. @throws ServiceError */
export async function callUnary(
  address: string,
  method: string,
  request: Uint8Array,
  caller: string = 'true',
): Promise<Uint8Array> {
  const client = new Client(address, credentials.createInsecure());
  const metadata = new Metadata();
  metadata.set('workload.spiffe.io', caller);
  const path = `/SpiffeWorkloadAPI/${method}`;
  return await new Promise<Uint8Array>((resolve, reject) => {
    client.makeUnaryRequest(path, asIs, asIs, Buffer.from(request), metadata, (error, bytes) =>
      bytes === undefined ? reject(error ?? new Error('no response')) : resolve(bytes),
    );
  }).finally(() => client.close());
}

/** Calls `FetchJWTSVID`. @throws ServiceError */
export async function fetchToken(
  address: string,
  audience: readonly string[],
  spiffeId: string = '',
): Promise<string> {
  const request = create(JWTSVIDRequestSchema, { audience: [...audience], spiffeId });
  const bytes = await callUnary(address, 'FetchJWTSVID', toBinary(JWTSVIDRequestSchema, request));
  return fromBinary(JWTSVIDResponseSchema, bytes).svids[0]?.svid ?? '';
}
