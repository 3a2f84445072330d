/**
 * The token service: signs JWT-SVIDs for attested pods. Tokens are not recorded, but each one
 * follows a quorum read, so no replica issues one after a removal was acknowledged (I5).
 */
import type { KeyObject } from 'node:crypto';
import type { MessageInitShape } from '@bufbuild/protobuf';
import {
  checkAudiences,
  RSA_TOKEN_LIFETIME_SECONDS,
  signJwtSvid,
  TOKEN_LIFETIME_SECONDS,
  trustDomainOf,
  workloadSpiffeId,
} from '@witan/keys';
import {
  TokenService,
  type IssueTokenRequest,
  type IssueTokenResponseSchema,
} from '@witan/protocol';
import { isSimulated, refuseInstance } from '@witan/state-machine';
import {
  ConcurrencyLimiter,
  PublicError,
  serviceRegistration,
  type AttestedPeer,
  type ServiceRegistration,
} from '@witan/transport';
import type { PeerClaims } from '../../evidence/rules.ts';
import { requireGpus } from '../../gpus/require-gpus.ts';
import { clusterIdBytes, clusterOf, currentView, hostOf, type ServiceContext } from '../context.ts';
import { acceptable } from '../refusals.ts';
import { tokenKeysOf } from '../trust/token-keys.ts';
import { volumeRefusal } from './volume-steps.ts';
import { appraiseNow, chooseWorkload, instanceOf } from './workload.ts';

/** Maximum concurrent requests. They share quorum reads. */
const AT_ONCE_MAX = 32;

export function tokenService(context: ServiceContext): ServiceRegistration<PeerClaims> {
  const turns = new ConcurrencyLimiter(AT_ONCE_MAX);
  return serviceRegistration<typeof TokenService, PeerClaims>(TokenService, {
    issueToken: (request, { peer, signal }) =>
      turns.run(hostOf(peer), signal, () => issueToken(context, request, peer)),
  });
}

/** @throws PublicError */
export async function issueToken(
  context: ServiceContext,
  request: IssueTokenRequest,
  peer: AttestedPeer<PeerClaims>,
): Promise<MessageInitShape<typeof IssueTokenResponseSchema>> {
  acceptable(() => checkAudiences(request.audiences));
  await currentView(context);
  const claims = await appraiseNow(context, peer);
  const name = chooseWorkload(claims, request.workload);
  await requireGpus(context, peer, [claims, name], request.gpus);
  const cluster = clusterOf(context);
  const view = cluster.state.machine;
  const { manifest } = view;
  const workload = manifest?.workloads.get(name);
  if (manifest === undefined || workload === undefined || claims.generation !== view.generation) {
    throw new PublicError('UNAVAILABLE', 'MANIFEST_CHANGING', 'the manifest has changed; retry');
  }
  const refusal = refuseInstance(view, name, instanceOf(workload, request));
  if (refusal !== undefined) throw volumeRefusal(refusal);
  context.counters.count('tokens_issued');
  const anchors = {
    clusterId: clusterIdBytes(cluster),
    historyPublicKey: view.historyPublicKey ?? new Uint8Array(0),
    highWaterMark: context.signing.mark(cluster),
  };
  const keys = tokenKeysOf(cluster);
  const contents = {
    spiffeId: workloadSpiffeId(trustDomainOf(cluster.clusterId), name),
    audiences: request.audiences,
    issuer: manifest.tokenIssuer,
    now: context.clock.now(),
    // As for certificates: the CAs keep their mark when a manifest drops the development roots.
    simulated: isSimulated(manifest) || context.signing.meshCa(cluster)?.simulated === true,
  };
  const sign = (key: KeyObject, seconds: number): Promise<string> => {
    const lifetimeSeconds = Math.min(seconds, workload.certificateLifetimeSeconds);
    return signJwtSvid(key, { ...contents, lifetimeSeconds });
  };
  const rsa = request.withRsa ? await keys.rsa() : undefined;
  const token = await sign(keys.signingKey, TOKEN_LIFETIME_SECONDS);
  const rsaToken = rsa && (await sign(rsa.signingKey, RSA_TOKEN_LIFETIME_SECONDS));
  return { token, rsaToken: rsaToken ?? '', ...anchors };
}
