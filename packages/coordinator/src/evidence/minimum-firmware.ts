/**
 * The oldest firmware on which a replica without a manifest trusts its own build (I12). It comes
 * from the entries of `peers` for this initdata, but omits what a routine update changes (I14): the
 * digest of the TDX module, and whether SEV-SNP firmware is committed.
 */
import {
  hardwareOf,
  minimumTcbOf,
  wantedConfigDigest,
  type Claims,
  type ReferenceValues,
  type SnpTcb,
} from '@witan/attestation';
import type { ValidatedManifest } from '@witan/manifest';

/** The firmware of a guest, or the oldest that reference values accept. */
interface Level {
  /** The SEV-SNP product, or `tdx`. Levels of different platforms are not comparable. */
  readonly platform: string;
  readonly versions: ReadonlyMap<string, number>;
  readonly mitigations: bigint;
  /** Intel's ratings other than `UpToDate`, and their advisories. */
  readonly flaws: readonly string[];
}

export class MinimumFirmware {
  readonly #own: readonly ReferenceValues[];
  readonly #levels: readonly Level[];

  /** @param own reference values of this replica */
  constructor(own: readonly ReferenceValues[], peers: readonly ReferenceValues[]) {
    this.#own = own;
    this.#levels = this.#levelsIn(peers);
  }

  isMetBy(claims: Claims): boolean {
    return this.#accepts(levelOf(claims));
  }

  /** The platform on which an update newly accepts leaders that a restarted replica refuses. */
  undercutBy(next: ValidatedManifest, active: ValidatedManifest | undefined): string | undefined {
    const before = this.#levelsIn(active?.coordinators ?? []);
    const levels = this.#levelsIn(next.coordinators);
    return levels.find((level) => !this.#accepts(level) && !meets(level, before))?.platform;
  }

  /** How this minimum compares with the manifest's. */
  comparedTo(manifest: ValidatedManifest): 'none' | 'lower' | 'equal' | 'higher' {
    if (this.#levels.length === 0) return 'none';
    if (this.undercutBy(manifest, undefined) !== undefined) return 'higher';
    const required = this.#levelsIn(manifest.coordinators);
    return this.#levels.every((level) => meets(level, required)) ? 'equal' : 'lower';
  }

  #accepts(level: Level): boolean {
    return this.#levels.length === 0 || meets(level, this.#levels);
  }

  #levelsIn(entries: readonly ReferenceValues[]): readonly Level[] {
    const idOf = (values: ReferenceValues): string => values.tee + wantedConfigDigest(values);
    const own = new Set(this.#own.map(idOf));
    return entries.filter((entry) => own.has(idOf(entry))).flatMap(minimumsOf);
  }
}

function meets(level: Level, minimums: readonly Level[]): boolean {
  return minimums.some(
    ({ platform, versions, mitigations, flaws }) =>
      level.platform === platform &&
      [...versions].every(([name, least]) => (level.versions.get(name) ?? 0) >= least) &&
      (level.mitigations & mitigations) === mitigations &&
      level.flaws.every((flaw) => flaws.includes(flaw)),
  );
}

function levelOf(claims: Claims): Level {
  if (claims.tee === 'tdx')
    return tdxLevel(claims.tcbEvaluationDataNumber, [claims.tcbStatus], claims.advisories);
  const { product, reportedTcb, launchTcb, committedTcb } = claims;
  const mitigations = BigInt(claims.launchMitigations) & BigInt(claims.currentMitigations);
  return snpLevel(product, [reportedTcb, launchTcb, committedTcb], mitigations);
}

function minimumsOf(entry: ReferenceValues): readonly Level[] {
  const values = hardwareOf(entry);
  if (values.tee === 'tdx') {
    const { minimumTcbEvaluationDataNumber, tcbStatuses, advisoriesTolerated } = values;
    return [tdxLevel(minimumTcbEvaluationDataNumber, tcbStatuses, advisoriesTolerated)];
  }
  const minimums = [values.minimumTcb, values.minimumLaunchTcb, values.minimumCommittedTcb];
  return values.products.map((product) => {
    const tcbs = minimums.map((minimum) => minimum && minimumTcbOf(minimum, product));
    return snpLevel(product, tcbs, BigInt(values.mitigationMask ?? 0));
  });
}

function snpLevel(
  platform: string,
  tcbs: readonly (SnpTcb | undefined)[],
  mitigations: bigint,
): Level {
  const versions = tcbs.flatMap((tcb, at) =>
    Object.entries<number>({ ...tcb }).map(
      ([part, version]) => [`${at} ${part}`, version] as const,
    ),
  );
  return { platform, versions: new Map(versions), mitigations, flaws: [] };
}

function tdxLevel(
  evaluation: number,
  statuses: readonly string[],
  advisories: readonly string[],
): Level {
  const ratings = statuses.filter((status) => status !== 'UpToDate');
  const flaws = ratings.length === 0 ? [] : [...ratings, ...advisories];
  const versions = new Map([['evaluation', evaluation]]);
  return { platform: 'tdx', versions, mitigations: 0n, flaws };
}
