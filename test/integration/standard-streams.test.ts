/**
 * `-` for every file of every command. The cases come from the command tree, so a new option is
 * covered; if its command stops before it opens the file, add what it needs to `COMPANIONS`.
 */
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { sampleFirmware, sampleKernel } from '@witan/attestation/testing';
import { run, type RunOptions } from '@witan/cli';
import { makeHardware } from '@witan/client/testing';
import { EXAMPLE } from '@witan/devcluster';
import { commonVendor } from '@witan/tee-sim/testing';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { fileParametersOf } from '../../packages/cli/src/stdio/file-parameters.ts';
import { writeKataRelease } from '../../packages/cli/testing/kata-release.ts';
import { useDeployment } from '../support/deployment.ts';
import { createProgram } from '../../packages/cli/src/program.ts';

type Command = Parameters<typeof fileParametersOf>[0];

const test = useDeployment({ slotCount: 1 });
const hardware = makeHardware();
const start = process.cwd();
const commands = new Map<string, Command>();

function collect(command: Command, path: readonly string[]): void {
  if (command.commands.length === 0) commands.set(path.join(' '), command);
  for (const one of command.commands) collect(one, [...path, one.name()]);
}
const quiet = { env: {}, stdout: () => undefined, stderr: () => undefined };
collect(createProgram(quiet), []);

const CASES = [...commands].flatMap(([path, command]) =>
  fileParametersOf(command).map((one) => ({ ...one, path, command, title: `${path} ${one.name}` })),
);
type Case = (typeof CASES)[number];

const TCB = '--minimum-tcb Genoa:bootloader=10,tee=0,snp=23,microcode=84';

/** Valid values for the parameters that a case needs, by the title of the case. Later ones win. */
const COMPANIONS: readonly (readonly [RegExp, string])[] = [
  [/^(set|approve) /, '--manifest next.json'],
  [/^(generate|deploy) /, `--file ${EXAMPLE} --owner bob.pub.pem --reference-values values.json`],
  [/^(evidence|check) /, '<file> evidence.bin <directory> kata --runtime-class kata-qemu-snp'],
  [/^evidence (measure|reference-values) /, `--firmware firmware --vcpus 1 --max-vcpus 1 ${TCB}`],
  [/^evidence measure --initrd/, '--kernel kernel'],
  [/^evidence (measure|ref\S+) --(evidence|endorsements|trust-root)/, '--evidence evidence.bin'],
  [/^evidence (measure|ref\S+) --(evidence|endorsements|trust-root)/, '--minimum-tcb none'],
  [
    /^evidence verify --(token|jwks|signing)/,
    `--token token --signing-key alice.pem --trust-root root.der`,
  ],
  [/^receipt get /, '--generation 1'],
  [/^receipt verify /, '<file> receipt'],
  [/^approve --(prepare|out)/, '--owner-key alice.pem'],
  [/ --prepare$/, '--owner-key none --owner alice'],
  [/ --attach$/, '--prepare prepared'],
  [/^cluster (scale|remove) /, '<n> 3 <slot> witan-0'],
  [/^rotate /, '<step> prepare <name> database <policy> stable'],
  [/^purge /, '<patterns> * --delete-data true'],
  [/^floor (get|watch) --keeper/, '--keeper ENDPOINT'],
  [/^floor .* --keeper/, '--keeper-ca root.pem --keeper-cert root.pem --keeper-key alice.pem'],
  [/^share get /, '--owner alice'],
  [/^share (open|verify) /, '--share shares/alice.share.jwe --key alice.pem --out opened'],
  [/^(share verify|recover|backup restore) /, '--share alice.share'],
  [/^secret /, '<name> key <names> key'],
  [/^secret set --(?!file|config)/, '--from-file values.json --salt-file salt'],
  [/^secret set --config/, `--file ${EXAMPLE}`],
  [/^secret set --(from-file|salt-file)/, '--owner-key alice.pem'],
  [/^application grant /, '--key bob.pub.pem'],
  [/^application revoke /, '--all true'],
  [/^certificate /, '<certificate> shop/tls --name shop.example --tls-key bob.key.pem --out csr'],
  [/^certificate request --out/, '<certificate> blog/tls --owner-key alice.pem'],
  [/^backup /, '<file> backup'],
  [/^endorsements push /, '<file> bundle.json'],
  [/^logs /, '--key alice.pem'],
  [/^connect /, '<target> orders:80 --via 127.0.0.1:1 --manifest next.json'],
  [/^calls /, '--owner-key alice.pem'],
  [/^backup save /, '<file> another-backup'],
  [/^backup restore --(key|share|owner-key)/, '--accept-loss true'],
  [/^backup restore --owner-key/, '--manifest next.json'],
  [/^backup extract /, '--out extracted'],
  [
    /^install /,
    `--tee snp --image registry.invalid/a@sha256:${'1'.repeat(64)} --owner bob.pub.pem`,
  ],
  [/^install /, '--reference-values-from guest.json --runtime-class kata-qemu-snp'],
  [/^install --azure-values/, '--hardened-image true'],
];

/** These need more than this cluster has, such as Kubernetes, a mesh, a CA or a proposal. */
const NOT_REACHED = new RegExp(
  `^(?:${[
    '(?:deploy|helm|upgrade|scale|volume|rollback|application remove|backup schedule) ',
    'cluster (?:remove|confirm) --(?:owner-key|prepare|attach)',
    'approve --(?:from-file|file|config|salt-file)',
    'approvals --out',
    'doctor --owner-key',
    'evidence (?:gpu|azure)-values ',
    'install --(?:owner-key|recovery-owner)',
    'application grant --out',
    // As for application remove, this file is read only on first contact.
    'application (?:grant|revoke|pause|resume) --manifest',
    'certificate set --(?:tls-key|owner-key|prepare|attach)',
    'recover --owner-key',
    'backup extract --(?:settings|reference-values-from)',
    'evidence verify --event-log',
    'floor identity --reference-values',
    'policy check <request>',
  ].join('|')})`,
);

/** Runs in the test's directory, without a PATH, so that no other program can start. */
async function witan(
  line: string,
  input: Uint8Array | string = '',
  more: Partial<RunOptions> = {},
) {
  const [out, err]: [Buffer[], string[]] = [[], []];
  const stdin = Readable.from([Buffer.from(input)]);
  const env = {
    HOME: test.directory,
    PATH: join(test.directory, 'none'),
    WITAN_CONFIG_HOME: join(test.directory, 'config'),
    WITAN_ENDPOINTS: test.current.cluster.endpoints.join(','),
    WITAN_ENDORSEMENTS: join(test.directory, 'endorsements'),
    WITAN_IMAGE_OFFLINE: 'true',
    WITAN_ENDORSEMENTS_OFFLINE: 'true',
  };
  const write = (data: string | Uint8Array): void => void out.push(Buffer.from(data));
  const stderr = (text: string): void => void err.push(text);
  const launch = { measurement: 'd1'.repeat(48), hostData: '01'.repeat(32) };
  const ports = { stdin, stdout: write, stdoutBytes: write, stderr };
  const evidenceProvider = (): ReturnType<typeof hardware.provider> => hardware.provider(launch);
  const code = await run({ argv: line.split(' '), env, evidenceProvider, ...ports, ...more });
  return { code, stdout: Buffer.concat(out), stderr: err.join(''), isRead: stdin.readableEnded };
}

/** The command with `-` for the parameter, its companions, and `missing` for anything required. */
function lineOf({ path, command, name, title }: Case): string {
  const pairs = COMPANIONS.filter(([pattern]) => pattern.test(title))
    .flatMap(([, text]) => [...text.matchAll(/(--\S+|<\w+>) (?!--)(\S+)/g)])
    .map(([, key = '', value = '']) => [key, value] as const);
  const values = new Map([...pairs, [name, '-']]);
  const operands = command.registeredArguments.flatMap(
    (one) => values.get(`<${one.name()}>`) ?? (one.required ? 'missing' : []),
  );
  const options = command.options.flatMap(({ long = '', mandatory }) => {
    if (long === '--offline') return [long];
    const value = values.get(long) ?? (mandatory ? 'missing' : 'none');
    if (value === 'true') return [long];
    return value === 'none' ? [] : [long, value];
  });
  const [endpoint] = test.current.cluster.endpoints;
  return [path, ...operands, ...options].join(' ').replace('ENDPOINT', `https://${endpoint}`);
}

async function succeed(line: string, input?: Uint8Array | string): Promise<Buffer> {
  const { code, stdout, stderr } = await witan(line, input);
  expect(code, `${line}: ${stderr}`).toBe(0);
  return stdout;
}

beforeAll(async () => {
  process.chdir(test.directory);
  const { manifestFile, ownerKeyFile, cluster } = test.current;
  const manifest = JSON.parse(await readFile(manifestFile, 'utf8')) as object;
  const files = {
    'alice.pem': await readFile(ownerKeyFile),
    'next.json': JSON.stringify({ ...manifest, tokenIssuer: 'https://id.example.com' }),
    'values.json': await readFile(cluster.layout.referenceValues),
    'root.der': commonVendor('Milan').rootCertificate,
    firmware: sampleFirmware(),
    kernel: sampleKernel(),
  };
  for (const [name, content] of Object.entries(files)) await writeFile(name, content);
  await writeKataRelease('kata');
  for (const line of [
    `verify --manifest ${manifestFile}`,
    'root-ca --out root.pem',
    'owner create --name bob',
    'evidence collect --out evidence.bin',
    'evidence reference-values kata --runtime-class kata-qemu-snp --max-vcpus 2 ' +
      `${TCB} --out guest.json`,
    'receipt get --generation 1 --out receipt',
    'share get --all --out shares',
    'share open --share shares/alice.share.jwe --key alice.pem --out alice.share',
    'approve --manifest next.json --owner alice --prepare prepared',
    'secret set key --from-file values.json --owner-key alice.pem',
    'backup save backup',
    'endorsements export --out bundle.json --offline',
  ]) {
    await succeed(line);
  }
});
afterAll(() => process.chdir(start));

describe.each(CASES.filter(({ role }) => role !== 'printed'))('$title', (one) => {
  it(`takes - as ${one.role}`, async () => {
    const { code, stdout, stderr, isRead } = await witan(lineOf(one), 'not such a file');
    expect((await readdir('.')).filter((name) => name.startsWith('-'))).toEqual([]);
    expect(stderr).not.toMatch(/ENOENT.*'-/);
    const isAsExpected = {
      refused: code === 2 && stderr.includes(one.reason ?? ''),
      input: isRead,
      // The result is the only thing that these commands print otherwise.
      output: code === 0 && stdout.length > 0 && stderr !== '',
      printed: false,
    }[one.role];
    expect(isAsExpected || NOT_REACHED.test(one.title), `${one.title}: ${stderr}`).toBe(true);
  });
});

it('pipes a backup, with the result on standard error also as JSON', async () => {
  const { stdout, stderr } = await witan('backup save - --json');
  expect(JSON.parse(stderr.trim().split('\n').at(-1) ?? '')).toMatchObject({ ok: true, file: '-' });
  expect(String(await succeed('backup verify - --key alice.pem', stdout))).toContain(
    'decrypted: 1',
  );
});

it('pipes the same bytes that it writes to a file', async () => {
  expect(await succeed('root-ca --out -')).toEqual(await readFile('root.pem'));
  await succeed(
    'endorsements import - --offline',
    await succeed('endorsements export --out - --offline'),
  );
});

it.each([
  ['confidential', 'backup save -'],
  ['confidential', 'share open --share shares/alice.share.jwe --key alice.pem --out -'],
  ['binary', 'evidence collect --out -'],
])('prints nothing %s on a terminal: %s', async (kind, line) => {
  const { code, stdout, stderr } = await witan(line, '', { isOutputTerminal: true });
  expect([code, stdout.length, stderr]).toEqual([2, 0, expect.stringContaining(kind)]);
});

it.each([
  'set --manifest - --owner-key -',
  'set --manifest next.json --owner-key - --owner-key -',
  // Otherwise the private key would become the value.
  'secret set key --owner-key -',
  'evidence verify evidence.bin --signing-key alice.pem --token - --jwks -',
])('refuses two files on one stream: %s', async (line) => {
  const { code, stderr } = await witan(line, await readFile('alice.pem'));
  expect([code, stderr]).toEqual([2, expect.stringContaining('already uses standard')]);
});

it('sets a manifest from standard input, which it reads several times', async () => {
  await succeed('set --manifest - --owner-key alice.pem', await readFile('next.json'));
  const verified = await witan('verify --manifest -', await readFile('next.json'));
  expect(verified).toMatchObject({ code: 0, isRead: true });
});
