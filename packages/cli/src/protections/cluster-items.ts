/** The items of the list of protections that take a running cluster to tell. */
import { configurationOf, type Documents } from './documents.ts';
import { inOrder, type Protection, type Review } from './review.ts';
import { COORDINATORS, type Guests } from './subjects.ts';

/** What an attested replica has said of its cluster. */
export interface ClusterFacts {
  readonly clusterId?: string;
  readonly unconfirmed?: true;
  readonly meshCaPolicy?: string;
  readonly meshCaIsStable?: true;
  readonly meshCaLostRecords?: true;
}

export const LOST_RECORDS: string =
  'a mesh CA has lost records, so an update that revokes anything ends all its certificates';
export const LOST_RECORDS_REMEDY: string =
  'first run the steps of witan rotate mesh-ca, and restart pods without a renewer';

const STABLE_CA: Protection = {
  id: 'renewal',
  level: 'ok',
  subjects: [COORDINATORS],
  text:
    'the mesh CA stays across updates: programs that skip crl.pem accept retired pods ' +
    'for 7 days by default',
  isNew: false,
};

const UNCONFIRMED =
  'the cluster recovered without owners or a floor keeper, so its manifest may be outdated, and ' +
  'other Coordinator builds cannot join; run witan cluster confirm';

/** Adds the items to the list of a manifest. */
export function inCluster(
  review: Review,
  { clusterId, unconfirmed, meshCaPolicy, meshCaIsStable, meshCaLostRecords }: ClusterFacts,
  manifest: Guests,
  documents: Documents,
): Review {
  const strangers = [...manifest.workloads.values()].filter(({ referenceValues }) =>
    referenceValues.some((values) => {
      const binding = documents.get(configurationOf(values))?.binding;
      return (binding?.clusterId ?? clusterId) !== clusterId;
    }),
  );
  const missing = (id: string, subjects: readonly string[], text: string): readonly Protection[] =>
    subjects.length === 0 ? [] : [{ id, level: 'missing', subjects, text, isNew: false }];
  const items = [
    ...missing('unconfirmed', unconfirmed === true ? [COORDINATORS] : [], UNCONFIRMED),
    ...missing(
      'other-cluster',
      strangers.map(({ name }) => name),
      'pods are pinned to another cluster, and trust that one instead of this one',
    ),
  ];
  const optsOut = review.proposal === 'first' && manifest.renewOnUpdate === 'all';
  const isStable = meshCaIsStable ?? (meshCaPolicy === 'stable' && !optsOut);
  const own = isStable
    ? [...review.items.filter(({ id }) => id !== STABLE_CA.id), STABLE_CA]
    : review.items;
  const lost = meshCaLostRecords ? [`Note: ${LOST_RECORDS}; ${LOST_RECORDS_REMEDY}.`] : [];
  return { ...review, items: inOrder([...items, ...own]), advice: [...lost, ...review.advice] };
}
