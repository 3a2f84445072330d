/** The input and the result of `renderChart`. */
import type { DeploymentFile } from '@witan/kubernetes';
import type { Flag } from '../arguments.ts';
import type { ChartValues } from '../values.ts';

/** A chart, and the flags that determine what it renders. */
export interface ChartSource {
  readonly chart: string;
  readonly flags: readonly Flag[];
}

/** What to render, and what the Coordinators know. Names are `NAMESPACE/SECRET/KEY`. */
export interface RenderRequest {
  readonly source: ChartSource;
  readonly revision: number;
  readonly isUpgrade: boolean;
  /** `files` and `kept` of the current revision, with empty held keys, if it has a record. */
  readonly previous: readonly DeploymentFile[] | undefined;
  /** The application's held values; undefined if reading one needs other owners' approval. */
  readonly stored: ReadonlyMap<string, Uint8Array | undefined>;
  /** All other names that have a value in the Coordinators. */
  readonly otherHeld: readonly string[];
  /** Called only for keys of the chart's own Secrets, when nothing but the real value will do. */
  readonly readStored: (names: readonly string[]) => Promise<ReadonlyMap<string, Uint8Array>>;
  /** The keys that `generate` will hold. */
  readonly heldIn: (files: readonly DeploymentFile[]) => ReadonlySet<string>;
  /** `--replace-secret`. */
  readonly isReplaced: (name: string) => boolean;
  /** `--keep-secret`. */
  readonly isKept?: (name: string) => boolean;
  /** `--expose-secret`. */
  readonly isExposed: (name: string) => boolean;
  readonly previousInputs: ReadonlyMap<string, readonly string[]>;
  readonly previousConfig: ChartValues | undefined;
}

/** Where the value of a held key comes from. */
export interface HeldOrigin {
  /** `kept` means the stored value. The key is empty in the files if that was not read. */
  readonly origin: 'kept' | 'generated' | 'supplied' | 'default' | 'adopted';
  /** The paths of the user's values that flow into it, joined with dots. */
  readonly inputs: readonly string[];
}

/** A release as Helm would install it. */
export interface RenderedRelease {
  /** The objects, hooks included, by template. */
  readonly files: readonly DeploymentFile[];
  /** Objects of earlier revisions that are no longer rendered, but that Helm leaves in place. */
  readonly kept: readonly DeploymentFile[];
  /** The files in the `crds` directories of the enabled charts; none in an upgrade. */
  readonly definitions: readonly DeploymentFile[];
  /** The contents of Chart.yaml. */
  readonly metadata: ChartValues;
  readonly config: ChartValues;
  readonly defaults: ChartValues;
  readonly notes: string;
  readonly held: ReadonlyMap<string, HeldOrigin>;
}
