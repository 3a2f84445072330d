/** The application of the scenario `secret-uses`. It prints only digests of its values. */
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';

const [, , role = '', argument = ''] = process.argv;
const read = (path: string): string => (existsSync(path) ? readFileSync(path, 'utf8') : '');
const sha256 = (text = ''): string => createHash('sha256').update(text).digest('hex');

const VARIABLES = ['PASSWORD', 'DB_user', 'URL', 'PLAIN', 'SETTING'];
const FILES = ['/etc/app.conf', '/etc/password', '/etc/server.properties', '/login/password'];

/** Prints the algorithm and audience of a token now, and again when its file has a new one. */
function watchToken(name: string): void {
  const first = read(`/witan/tokens/${name}`);
  const print = (event: string, token: string): void => {
    const [header, claims] = token
      .split('.', 2)
      .map(
        (part) => JSON.parse(Buffer.from(part, 'base64url').toString()) as Record<string, string>,
      );
    console.log(`${event} ${name} ${header?.['alg']} ${claims?.['aud']}`);
  };
  print('found', first);
  const timer = setInterval(() => {
    const token = read(`/witan/tokens/${name}`);
    if (token === first) return;
    print('replaced', token);
    timer.close();
  }, 500);
}

if (role === 'prepare') {
  writeFileSync('/out/server.properties', `password=${process.env['PASSWORD']}`);
} else {
  const seen = Object.fromEntries<string | boolean>([
    ...VARIABLES.map((name) => [name, sha256(process.env[name])] as const),
    ...FILES.map((path) => [path, sha256(read(path))] as const),
    ['argument', sha256(argument)],
    ['token', read('/login/token').startsWith('eyJ')],
  ] as const);
  writeFileSync(`/tmp/${role}`, JSON.stringify(seen));
}
if (role === 'main') {
  if (existsSync('/witan/tokens'))
    for (const name of readdirSync('/witan/tokens')) watchToken(name);
  process.on('SIGTERM', () => process.exit());
  const timer = setInterval(() => {
    const all = ['main', 'probe', 'hook'].map((name) => read(`/tmp/${name}`));
    if (all.includes('')) return;
    console.log(`seen [${all.join()}]`);
    timer.close();
  }, 500);
  setInterval(() => undefined, 60_000);
}
