/**
 * Derives reference values from a replica's own evidence: the same TEE, measurements and
 * configuration, and a TCB that is no worse. A cluster therefore bootstraps with one build on one
 * kind of TEE; others join through manifest entries (docs/development/decisions.md).
 */
import {
  DRIVERS_PCR,
  INIT_DATA_PCR,
  parseReferenceValues,
  parseSnpReferenceValues,
  parseTdxReferenceValues,
  POD_PCRS,
  tcbPartsBelow,
  tdAttributesHave,
  type Claims,
  type ReferenceValues,
  type SnpClaims,
  type TdxClaims,
} from '@witan/attestation';

const GRACE_DAYS_MAX = 3650;
const PATH = 'self';
const BOOT_PCRS: readonly string[] = [DRIVERS_PCR, ...POD_PCRS];

type Roots = readonly string[];

/**
 * Reference values that only this replica's twins meet. A replica that the host can debug or
 * migrate does not meet them itself, so it cannot bootstrap a cluster.
 *
 * @param initData on Azure, the digest of the initdata, which the claims show only as a PCR
 */
export function similarValues(
  claims: Claims,
  developmentRoots: Roots,
  initData?: string,
): ReferenceValues {
  const hardware =
    claims.tee === 'snp'
      ? similarSnp(claims, developmentRoots)
      : similarTdx(claims, developmentRoots);
  if (claims.azure === undefined) return hardware;
  // The paravisor's digest and not its signer: a host can sign any launch with a key of its own.
  const pcrs = Object.fromEntries(BOOT_PCRS.map((pcr) => [pcr, [pcrIn(claims, pcr)]]));
  const secureBoot = claims.azure.vmConfiguration['secure-boot'] === true;
  const values = { tee: `az-${claims.tee}`, hardware, pcrs, initData, secureBoot };
  return parseReferenceValues(values, PATH);
}

/**
 * Reference values for this replica's build and configuration on a peer's processor and firmware.
 *
 * @returns undefined if the peer runs on another kind of TEE
 */
export function sameBuildValues(
  own: Claims,
  peer: Claims,
  developmentRoots: Roots,
  initData?: string,
): ReferenceValues | undefined {
  const { measurements, configDigest } = own;
  if ((own.azure === undefined) !== (peer.azure === undefined)) return undefined;
  if (own.tee === 'snp' && peer.tee === 'snp') {
    return similarValues({ ...peer, measurements, configDigest }, developmentRoots, initData);
  }
  if (own.tee !== 'tdx' || peer.tee !== 'tdx') return undefined;
  const { mrSeam, tcbStatus, advisories, tcbEvaluationDataNumber } = peer;
  const firmware = { mrSeam, tcbStatus, advisories, tcbEvaluationDataNumber };
  return similarValues({ ...own, ...firmware }, developmentRoots, initData);
}

/** Whether both run one pod VM image and initdata. The peer's paravisor must be trusted already. */
export function isSamePodVm(own: Claims, peer: Claims): boolean {
  const isSame = (pcr: string): boolean => pcrIn(own, pcr) === pcrIn(peer, pcr);
  return (
    own.azure !== undefined && own.tee === peer.tee && [INIT_DATA_PCR, ...BOOT_PCRS].every(isSame)
  );
}

function pcrIn({ measurements }: Claims, pcr: string): string | undefined {
  return measurements.find(({ name }) => name === `pcr${pcr}`)?.value;
}

function similarSnp(claims: SnpClaims, developmentRoots: Roots): ReferenceValues {
  const { committedTcb, currentTcb } = claims;
  // A node runs provisional firmware between loading an update and committing it.
  const isProvisional =
    tcbPartsBelow(committedTcb, currentTcb).length > 0 ||
    claims.committedFirmware !== claims.currentFirmware;
  return parseSnpReferenceValues(
    {
      tee: 'snp',
      measurement: [claims.measurements[0]?.value],
      hostData: claims.configDigest,
      products: [claims.product],
      minimumTcb: claims.reportedTcb,
      ...(isProvisional && { provisionalFirmware: true, minimumCommittedTcb: committedTcb }),
      ...listed(developmentRoots),
    },
    PATH,
  );
}

/** Intel rates the TCB: "no worse" is up to date, or rated as this one with no more advisories. */
function similarTdx(claims: TdxClaims, developmentRoots: Roots): ReferenceValues {
  const measured = new Map(claims.measurements.map(({ name, value }) => [name, value]));
  const registers = ['rtmr0', 'rtmr1', 'rtmr2', 'rtmr3'].map((name) => [
    name,
    [measured.get(name)],
  ]);
  const attributes = BigInt(claims.tdAttributes);
  return parseTdxReferenceValues(
    {
      tee: 'tdx',
      mrTd: [measured.get('mrTd')],
      ...(Object.fromEntries(registers) as object),
      mrConfigId: claims.configDigest,
      mrOwner: claims.mrOwner,
      mrOwnerConfig: claims.mrOwnerConfig,
      mrServiceTd: [claims.mrServiceTd],
      mrSeam: [claims.mrSeam],
      septVeClear: !tdAttributesHave(attributes, 'septVeDisable'),
      perfmon: tdAttributesHave(attributes, 'perfmon'),
      tcbStatuses: [...new Set(['UpToDate', claims.tcbStatus])],
      advisoriesTolerated: claims.advisories,
      outOfDateGraceDays: claims.tcbStatus.startsWith('OutOfDate') ? GRACE_DAYS_MAX : 0,
      minimumTcbEvaluationDataNumber: claims.tcbEvaluationDataNumber,
      ...listed(developmentRoots),
    },
    PATH,
  );
}

function listed(developmentRoots: Roots): { readonly developmentRoots?: Roots } {
  return developmentRoots.length === 0 ? {} : { developmentRoots };
}
