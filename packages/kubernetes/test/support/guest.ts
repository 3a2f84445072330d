/** Prepared pods with the guests that hold their hosts to the policy. */
import { gunzipSync } from 'node:zlib';
import { readInitdata } from '@witan/manifest';
import { parseAllDocuments } from 'yaml';
import {
  imagesOfDeployment,
  installation,
  knownImages,
  readSources,
  transformDeployment,
  type InstallSettings,
  type TransformSettings,
} from '../../src/index.ts';
import { readReachable } from '@witan/oci';
import type { PodPolicy } from '../../src/policy/document.ts';
import { readPolicyRego } from '../../src/policy/rego.ts';
import { openInBoth } from '../../testing/both-engines.ts';
import type { HostedPod, ImageConfigs, PodSpec } from '../../testing/host/types.ts';
import { lifeOf, type Asked } from '../../testing/host.ts';
import { SETTINGS } from './deployments.ts';

const ANNOTATION = 'io.katacontainers.config.hypervisor.cc_init_data';
const OWN_PATH = ['PATH=/usr/local/bin:/usr/bin:/bin'];

/** How the images of this build start. */
export function ownConfig(program: string): ImageConfigs[string] {
  const Entrypoint = ['/usr/local/bin/node', `/opt/witan/dist/bin/witan-${program}.js`];
  return { Entrypoint, Env: OWN_PATH, User: '65532:65532', WorkingDir: '/' };
}

/** A prepared pod: what Kubernetes runs, and what its guest allows. */
export interface Guest {
  readonly hosted: HostedPod;
  readonly policy: PodPolicy;
  readonly rego: string;
  readonly annotation: string;
}

/** @param images `config` of each image of the application */
export async function guestsOf(
  yaml: string,
  images: ImageConfigs,
  settings: Partial<TransformSettings> = {},
): Promise<readonly Guest[]> {
  const sources = readSources([{ name: 'a.yaml', text: yaml }]);
  const read = knownImages(JSON.stringify(images), 'images.json');
  const { images: known } = await readReachable(imagesOfDeployment(sources), read);
  const { files: made } = transformDeployment(sources, { ...SETTINGS, ...settings, images: known });
  const all = { ...images, [SETTINGS.initializerImage]: ownConfig('initializer') };
  return guestsIn(made[0]?.text ?? '', all);
}

/** What a new guest refuses of these requests, each with the conditions that do not hold. */
export function refusalsOf(
  { policy, hosted }: Pick<Guest, 'policy' | 'hosted'>,
  life: readonly Asked[] = lifeOf(hosted),
): readonly string[] {
  const engine = openInBoth(policy);
  return life.flatMap(({ kind, request, about }) => {
    if (engine.allows(kind, request)) return [];
    return [`${kind} ${about}: ${engine.refusedBy(kind, request).join(', ')}`];
  });
}

/** Installed Coordinators. */
export function coordinators(settings: InstallSettings): readonly Guest[] {
  const images = { [settings.image]: ownConfig('coordinator') };
  return guestsIn(installation(settings).yaml, images);
}

interface Document {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly annotations?: Record<string, string> };
  readonly data?: Readonly<Record<string, string>>;
  readonly spec?: { readonly template?: Document; readonly jobTemplate?: Document } & PodSpec;
}

/** The pods of prepared objects. */
export function guestsIn(yaml: string, images: ImageConfigs): readonly Guest[] {
  const documents = parseAllDocuments(yaml)
    .map((tree) => tree.toJS() as Document | null)
    .filter((one) => one !== null);
  const maps = documents.filter(({ kind }) => kind === 'ConfigMap');
  const configMaps = Object.fromEntries(maps.map((one) => [one.metadata.name, one.data ?? {}]));
  return documents.flatMap((document) => {
    const inner = document.spec?.jobTemplate ?? document;
    const template = inner.spec?.template ?? (inner.kind === 'Pod' ? inner : undefined);
    const annotation = template?.metadata.annotations?.[ANNOTATION];
    if (template?.spec === undefined || annotation === undefined) return [];
    const initdata = new Uint8Array(gunzipSync(Buffer.from(annotation, 'base64')));
    const rego = readInitdata(initdata).get('policy.rego') ?? '';
    const policy = readPolicyRego(rego)?.pod;
    if (policy === undefined) throw new Error(`${document.metadata.name} has no policy`);
    const name = document.metadata.name + (NAME_ENDS[document.kind] ?? '-7d9c6-x2x4z');
    return [
      { hosted: { name, spec: template.spec, images, configMaps }, policy, rego, annotation },
    ];
  });
}

/** What controllers put behind the names of their objects. */
const NAME_ENDS: Readonly<Record<string, string>> = { Pod: '', StatefulSet: '-0' };
