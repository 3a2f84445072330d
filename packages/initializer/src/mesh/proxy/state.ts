/** Everything that the proxy derives from the pod's current credentials. */
import { constants, X509Certificate } from 'node:crypto';
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls';
import { pemBlocks, PeerVerifier } from '@witan/keys';
import type { PublicPair } from '../../shared/files/public-certificates.ts';
import type { PodCredentials } from '../../shared/live-credentials.ts';
import type { Rules } from './rules.ts';
import type { Relays } from './relays.ts';
import type { Telemetry } from './telemetry.ts';

/** Replaced as a whole whenever the certificate, the CRLs or the manifest change. */
export interface State {
  readonly rules: Rules;
  readonly verifier: PeerVerifier;
  /** For servers. */
  readonly tlsOptions: SecureContextOptions;
  /** For `tls` ports, in order of preference. */
  readonly publicPairs: readonly (PublicPair & { readonly leaf: X509Certificate })[];
  /** For clients. */
  readonly tlsContext: SecureContext;
  /** The pod's certificate and mesh CA, as sent inside tunnels. */
  readonly chainHeader: string;
  /** Whether the pod's certificate is valid now. If not, the rules can be of any age. */
  readonly isCurrent: () => boolean;
}

/** What the inbound and the outbound side of the proxy share. */
export interface ProxyContext {
  readonly state: () => State;
  /** Asks the Coordinators for changes. Rate limited; never rejects. */
  readonly refresh: () => Promise<void>;
  readonly relays: Relays;
  readonly telemetry: Telemetry;
}

export function stateOf(credentials: PodCredentials, rules: Rules): State {
  const { keyPem, chainPem, rootsPem, publicPairs = [] } = credentials;
  const tlsOptions: SecureContextOptions = {
    key: keyPem,
    cert: chainPem,
    ca: rootsPem,
    minVersion: 'TLSv1.3',
    ciphers: 'TLS_AES_128_GCM_SHA256',
    // A resumed session would skip the certificates.
    secureOptions: constants.SSL_OP_NO_TICKET,
  };
  const chain = pemBlocks(chainPem).slice(0, 2);
  const { validFromDate: from, validToDate: to } = new X509Certificate(chainPem);
  return {
    rules,
    // The lower bound keeps the host from gaining time by starting the pod in the past.
    isCurrent: () => from.getTime() <= Date.now() && Date.now() < to.getTime(),
    verifier: new PeerVerifier(credentials),
    tlsOptions,
    publicPairs: publicPairs.map((pair) => ({ ...pair, leaf: new X509Certificate(pair.cert) })),
    tlsContext: createSecureContext(tlsOptions),
    chainHeader: chain.map((der) => der.toString('base64')).join(' '),
  };
}
