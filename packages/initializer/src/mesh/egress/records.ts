/**
 * Asks the host's DNS for the SRV and TXT records of names outside the mesh, as `mongodb+srv://`
 * needs. The host can forge them, as it can the addresses of those names.
 */
import { NODATA, NOTFOUND, Resolver } from 'node:dns/promises';
import { isDnsName } from '@witan/manifest';
import { DNS_TYPE, type Answer, type DnsRecord, type Question } from '../dns-message.ts';

/** Rejects if the host's DNS is unavailable. */
export type LookUpRecords = (question: Question) => Promise<Answer>;

const PENDING_MAX = 64;
const RECORDS_MAX = 256;

/** The resolver uses TCP, because `joinMeshGroup` has set `use-vc`. */
export function recordsAtHost(): LookUpRecords {
  let resolver: Resolver | undefined;
  let pending = 0;
  return async (question) => {
    if (pending >= PENDING_MAX) throw new Error('too many lookups');
    resolver ??= new Resolver({ timeout: 2000, tries: 2 });
    pending += 1;
    try {
      return (await resolve(resolver, question)).slice(0, RECORDS_MAX);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code !== NODATA && code !== NOTFOUND) throw error;
      return code === NODATA ? [] : undefined;
    } finally {
      pending -= 1;
    }
  };
}

async function resolve(resolver: Resolver, { name, type }: Question): Promise<DnsRecord[]> {
  if (type === DNS_TYPE.TXT) {
    return (await resolver.resolveTxt(name)).map((texts) => ({ type: 'TXT', texts }));
  }
  return (await resolver.resolveSrv(name)).flatMap(({ name: found, port, priority, weight }) => {
    const target = found.toLowerCase();
    const isHostName = isDnsName(target) && !target.startsWith('*');
    return isHostName ? { type: 'SRV', target, port, priority, weight } : [];
  });
}
