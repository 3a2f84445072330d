/** Reads an application's revisions. One that runs without any gets a first one from its pods. */
import { dirname } from 'node:path';
import { fieldsOf } from '@witan/core';
import { POLICY_ENTRY } from '@witan/manifest';
import { initdataIn, newestPods, partOf, type Part } from '../applications/parts.ts';
import { readDocuments, type Documents } from '../protections/documents.ts';
import { UNKNOWN_OPTIONS } from '../revisions/details.ts';
import type { Recorded } from '../revisions/held-values.ts';
import { INITDATA_FILE, type NewRevision, type Revisions } from '../revisions/store.ts';
import { StoredValues } from '../revisions/stored-values.ts';
import { usersOf } from '../manifests/secret-users.ts';
import { storeDocuments } from '../workspace/initdata.ts';
import { namesIn } from './secrets.ts';
import type { Session } from './session.ts';

/** `NAME:TAG@DIGEST`, as `generate` writes a tag that it has resolved. */
const RESOLVED_TAG = /^(.+:[^/@]+)@(sha256:[0-9a-f]{64})$/;

/** @param complete adds what else is known about an application without revisions */
export async function openRecorded(
  { active, keep }: Session,
  revisions: Revisions,
  complete?: (first: NewRevision, recorded: Recorded) => Promise<NewRevision> | NewRevision,
): Promise<Recorded> {
  const recorded = { revisions, stored: await StoredValues.of(revisions) };
  if (active === undefined || keep === undefined) return recorded;
  await revisions.readProposals();
  const { application, current, accepted } = revisions;
  const part = partOf(active.manifest, application);
  if (current !== undefined) {
    await storeDocuments(dirname(keep), await revisions.initdata([current, ...accepted]));
  } else if (part.workloads.size > 0) {
    const own = [...usersOf(active.manifest)].filter(
      ([name, users]) =>
        name.includes('/') &&
        recorded.stored.statuses.get(name)?.application === undefined &&
        users.every((user) => part.workloads.has(user)),
    );
    const first = revisionOfPart(revisions, part, await readDocuments({ manifest: keep }));
    const draft = { ...first, secrets: new Map(own.map(([name]) => [name, undefined])) };
    // A record that a restore has lost may have had options that the pods do not show.
    const unknown = active.manifest.applications.has(application) ? [UNKNOWN_OPTIONS] : [];
    const completed = (await complete?.(draft, recorded)) ?? draft;
    revisions.begin({ ...completed, options: [...new Set([...completed.options, ...unknown])] });
  }
  return recorded;
}

/** A revision with what the manifest and the initdata show of an application's decisions. */
export function revisionOfPart(revisions: Revisions, all: Part, documents: Documents): NewRevision {
  const part = newestPods(all);
  const known = [...part.workloads].flatMap(([name, { referenceValues }]) => {
    const digest = initdataIn(referenceValues[0]);
    const document = documents.get(digest);
    return document === undefined ? [] : { name, digest, ...document };
  });
  const subjects = known.map(({ texts }) => fieldsOf(JSON.parse(texts.get(POLICY_ENTRY) ?? '{}')));
  const images = known.flatMap(({ spec }) =>
    [spec['initContainers'], spec['containers']]
      .flat()
      .map((one) => String(fieldsOf(one)['image'])),
  );
  const tags = images.flatMap((image) => {
    const [, tag, digest = ''] = RESOLVED_TAG.exec(image) ?? [];
    return tag === undefined ? [] : [[tag, digest] as const];
  });
  const namespaces = [...subjects, ...part.meshWorkloads.values()].map((one) => one['namespace']);
  return {
    part,
    pods: podsOf(all),
    namespaces: [...new Set(namespaces.filter((one) => typeof one === 'string'))].toSorted(),
    options: part.meshWorkloads.size === part.workloads.size ? ['--mesh'] : [],
    tags: new Map(tags),
    files: revisions.addFiles(new Map(known.map((one) => [INITDATA_FILE + one.digest, one.bytes]))),
    encryptedClaims: [],
    objects: new Map(
      subjects.map(({ workload, kind, namespace, name }) => [
        String(workload),
        `${String(kind)} ${String(namespace)}/${String(name)}`,
      ]),
    ),
    secrets: new Map(),
    held: new Map(),
    values: undefined,
    helm: undefined,
  };
}

/** The imported secrets of each pod, by the digest of its initdata. */
export function podsOf({ workloads }: Part): NewRevision['pods'] {
  return new Map(
    [...workloads.values()].flatMap((one) =>
      one.referenceValues.map(
        (entry) => [initdataIn(entry), namesIn(one, 'importedSecrets')] as const,
      ),
    ),
  );
}
