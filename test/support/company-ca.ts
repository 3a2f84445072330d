/** A root and an intermediate CA, run by OpenSSL. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { skipUnless, type SkipOptions } from '@witan/testkit/needs';

/** Skips a test that uses the CA. */
export const NEEDS_CA: SkipOptions = skipUnless(
  /^OpenSSL [3-9]/.test(String(spawnSync('openssl', ['version']).stdout)),
  'OpenSSL 3 is not installed',
);

const CONFIGURATION = `[ca]
default_ca = own
[own]
database = index
new_certs_dir = .
rand_serial = yes
serial = serial
unique_subject = no
default_md = sha256
copy_extensions = copy
policy = any
[any]
commonName = optional
[server]
extendedKeyUsage = serverAuth
[client]
extendedKeyUsage = clientAuth
`;

export class CompanyCa {
  readonly rootFile: string;
  readonly #directory: string;
  #issued = 0;

  constructor(directory: string) {
    this.#directory = directory;
    this.rootFile = join(directory, 'root.crt');
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, 'index'), '');
    writeFileSync(join(directory, 'ca.cnf'), CONFIGURATION);
    const create = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes';
    this.#openssl(`${create} -subj /CN=root -keyout root.key -out root.crt`);
    this.#openssl(`${create} -subj /CN=ca -keyout ca.key -out ca.crt -CA root.crt -CAkey root.key`);
  }

  /** @param days the validity, from now @returns the file with the chain */
  issue(request: string, days: readonly number[] = [-1, 89], use = 'server'): string {
    const [from, to] = days.map((count) =>
      new Date(Date.now() + count * 86_400_000).toISOString().replaceAll(/[-:T]|\.\d+/g, ''),
    );
    const leaf = this.#openssl(
      'ca -batch -notext -config ca.cnf -cert ca.crt -keyfile ca.key ' +
        `-extensions ${use} -startdate ${from} -enddate ${to} -in`,
      request,
    );
    const file = join(this.#directory, `${(this.#issued += 1)}.crt`);
    writeFileSync(file, leaf + readFileSync(join(this.#directory, 'ca.crt'), 'utf8'));
    return file;
  }

  #openssl(words: string, ...more: readonly string[]): string {
    const options = { cwd: this.#directory, encoding: 'utf8', stdio: 'pipe' } as const;
    return execFileSync('openssl', [...words.split(' '), ...more], options);
  }
}
