/** Parsers of images for `npm run fuzz`, each with good inputs and what must hold of it. */
import { Readable } from 'node:stream';
import { parseChallenges } from '../../packages/oci/src/registry/challenge.ts';
import { fromFile } from '../../packages/oci/src/registry/credentials.ts';
import { readUserFiles } from '../../packages/oci/src/layers/image-files.ts';
import { parseJson } from '../../packages/oci/src/json.ts';
import { readLayer } from '../../packages/oci/src/layers/layer.ts';
import { chooseEntry, parseConfiguration, parseManifest } from '../../packages/oci/src/manifest.ts';
import { DIGEST, parseReference } from '../../packages/oci/src/reference.ts';
import { lookUpUser } from '../../packages/oci/src/users.ts';
import { digestOf, makeImage, makeIndex, makeLayer } from '../../packages/oci/testing/index.ts';

/** One parser, in the form that the fuzzer takes. */
export interface ImageTarget {
  readonly name: string;
  readonly seeds: readonly Uint8Array[];
  readonly errors: readonly string[];
  readonly secrets?: readonly string[];
  readonly run: (bytes: Uint8Array) => string | undefined | Promise<string | undefined>;
}

const ERRORS = ['ImageError'];
const SECRET = 'a password that stays here';
const PASSWD = 'root:x:0:0::/:\napp:x:1000:1001::/:\n';
const GROUP = 'app:x:1001:\nmore:x:7:app,other\n';
const TYPE = 'application/vnd.oci.image.layer.v1.tar';
const WANTED = ['', 'etc', 'etc/passwd', 'etc/group'];

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('utf8');
const bytesOf = (text: string): Uint8Array => Buffer.from(text);

/** Every parser of images. */
export function imageTargets(): readonly ImageTarget[] {
  return [...documentTargets(), ...registryTargets(), ...fileTargets()];
}

function documentTargets(): readonly ImageTarget[] {
  const config = { User: 'app:more', Env: ['A=1'], Cmd: ['x'], Volumes: { '/data': {} } };
  const [oci, docker] = [false, true].map((one) => makeImage({ config, docker: one }));
  const images = [oci, docker].flatMap((image) => image ?? []);
  const indexes = images.map((image) =>
    makeIndex({ 'linux/arm64/v8': image, 'linux/amd64': image }),
  );
  const documents = images.flatMap((image) => [...image.blobs.values()]);
  return [
    {
      name: 'manifests of images',
      seeds: [...images, ...indexes].map(({ manifest }) => manifest),
      errors: ERRORS,
      run: (bytes) => {
        const manifest = parseManifest('manifest', bytes);
        const { digest } =
          manifest.kind === 'image'
            ? manifest.configuration
            : chooseEntry('index', manifest.entries);
        return DIGEST.test(digest) ? undefined : 'names something by no digest';
      },
    },
    {
      name: 'configurations of images',
      seeds: documents.filter((one) => textOf(one).startsWith('{"os"')),
      errors: ERRORS,
      run: (bytes) => {
        const { environment, command, user } = parseConfiguration('configuration', bytes);
        const isText = [...environment, ...command, user].every((one) => typeof one === 'string');
        return isText ? undefined : 'has something else than texts';
      },
    },
  ];
}

function registryTargets(): readonly ImageTarget[] {
  const digest = `sha256:${'ab'.repeat(32)}`;
  const auth = Buffer.from(`user:${SECRET}`).toString('base64');
  const auths = { 'https://index.docker.io/v1/': { auth }, 'a.example/b': { password: SECRET } };
  return [
    {
      name: 'references of images',
      seeds: ['alpine', `localhost:5000/a/b:v1@${digest}`, `a.example/c_d@${digest}`].map(bytesOf),
      errors: ERRORS,
      run: (bytes) => {
        const image = parseReference(textOf(bytes));
        const url = URL.parse(`https://${image.registry}/v2/${image.repository}/manifests/x`);
        const isSame = url?.pathname === `/v2/${image.repository}/manifests/x`;
        return isSame && url.username === '' ? undefined : 'leads to another address';
      },
    },
    {
      name: 'credentials of registries',
      seeds: [bytesOf(JSON.stringify({ auths, credsStore: 'x', credHelpers: { b: 'y' } }))],
      errors: ERRORS,
      secrets: [SECRET, auth],
      run: (bytes) => {
        const json = parseJson('config.json', bytes);
        const found = fromFile(json, ['docker.io/library/alpine', 'docker.io', 'a.example/b']);
        return found === undefined ? 'refused' : undefined;
      },
    },
    {
      name: 'demands of registries',
      seeds: ['Basic realm="x"', 'Bearer realm="https://a.example/t",service=b,scope="c:d:e"'].map(
        bytesOf,
      ),
      errors: [],
      run: (bytes) => (parseChallenges(textOf(bytes)).length === 0 ? 'refused' : undefined),
    },
  ];
}

function fileTargets(): readonly ImageTarget[] {
  const long = `${'directory/'.repeat(15)}${'name'.repeat(30)}`;
  const files = {
    'etc/passwd': PASSWD,
    'etc/.wh.x': '',
    'etc/group': { link: 'passwd' },
    [long]: '',
  };
  const layers = (['gnu', 'pax'] as const).flatMap((tar) =>
    (['none', 'gzip', 'zstd'] as const).map((compression) =>
      makeLayer(files, { tar, compression }),
    ),
  );
  return [
    {
      name: 'layers of images',
      seeds: layers,
      errors: ERRORS,
      run: async (bytes) => {
        const descriptor = { digest: digestOf(bytes), mediaType: TYPE, size: bytes.byteLength };
        const facts = await readLayer(descriptor, Readable.from([bytes]), WANTED);
        await readUserFiles(1, () => Promise.resolve(facts));
        return [...facts.keys()].every((path) => WANTED.includes(path))
          ? undefined
          : 'says something of other files';
      },
    },
    {
      name: 'users of images',
      seeds: [bytesOf(`${PASSWD}\0${GROUP}`)],
      errors: ERRORS,
      run: async (bytes) => {
        const [passwd, group] = textOf(bytes).split('\0');
        const { uid, gid, groups } = await lookUpUser('app', () =>
          Promise.resolve({ passwd, group }),
        );
        const isNumber = (one: number): boolean =>
          Number.isInteger(one) && one >= 0 && one < 2 ** 32;
        return [uid, gid, ...groups].every(isNumber) ? undefined : 'gives no numbers';
      },
    },
  ];
}
