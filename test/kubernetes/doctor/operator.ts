/** What an operator on call does: deploy, ask `witan doctor`, and run what it prints. */
import assert from 'node:assert/strict';
import { COORDINATORS, run, until, type Kubernetes, type Owner } from '@witan/suite';
import type { Finding } from '../../../packages/cli/src/diagnosis/findings.ts';
import { findShare } from '../checks/life.ts';
import { DB, PASSWORD, web } from './applications.ts';

const WAIT_MS = 60_000;
const POLL_MS = 1_000;
const ERROR_CODE = /\b(?:CLI|CLIENT|REPLICA)_[A-Z_]+|\b[A-Z]+_MISSING\b/;

export class Operator {
  readonly owner: Owner;
  readonly cluster: Kubernetes;
  /** What doctor has reported last, without the checks that passed. */
  problems: readonly Finding[] = [];
  #key = '';

  constructor(owner: Owner) {
    this.owner = owner;
    this.cluster = owner.cluster;
  }

  async install(): Promise<void> {
    const said = await this.run(`witan install --simulated --apply -n ${this.cluster.namespace}`);
    this.#key = /Back up (\S+):/.exec(said)?.[1] ?? assert.fail(said);
    this.owner.write('password.txt', PASSWORD);
    this.owner.write('db.json', DB);
    await this.deploy();
    await this.run(`witan deploy --application db -f db.json --mesh -n ${this.cluster.namespace}`);
  }

  deploy(version = '1'): Promise<string> {
    this.owner.write('web.json', web(version));
    return this.run(`witan deploy --application web -f web.json -n ${this.cluster.namespace}`);
  }

  /** Runs a command that must succeed. kubectl gets no namespace that the line does not have. */
  async run(line: string): Promise<string> {
    const [program = '', ...args] = line.split(' ');
    if (program === 'kubectl') return await run(program, args);
    const { code, stdout, stderr } = await this.owner.tryWitan(args);
    assert.equal(code, 0, `${line}\n${stderr}${stdout}`);
    assert.doesNotMatch(stderr + stdout, ERROR_CODE);
    return stderr + stdout;
  }

  /** Runs the command in a next step, with the operator's files in place of its placeholders. */
  async follow({ next }: Finding, command: RegExp, file = ''): Promise<string> {
    const [line] = command.exec(next) ?? assert.fail(`no ${command} in "${next}"`);
    const share = await findShare(this.owner);
    return await this.run(
      line.replace('FILE', file).replace('KEY', this.#key).replace('SHARE', share),
    );
  }

  /** Waits until doctor exits with code 1, and names this cause. */
  failure(cause: RegExp): Promise<Finding> {
    const look = async () =>
      (await this.#doctor()) === 1 &&
      this.problems.find(({ state, found }) => state === 'failed' && cause.test(found));
    return until(`doctor to fail with ${cause}`, WAIT_MS, look, POLL_MS);
  }

  /** Waits until Kubernetes has all pods ready, and doctor agrees. */
  async healthy(): Promise<void> {
    await this.cluster.ready(COORDINATORS, 3, WAIT_MS);
    await this.cluster.kubectl('rollout', 'status', 'deployment/web', `--timeout=${WAIT_MS}ms`);
    await this.cluster.ready('app in (web,db)', 2, WAIT_MS);
    await until('doctor to pass', WAIT_MS, async () => (await this.#doctor()) === 0, POLL_MS);
  }

  async #doctor(): Promise<number | null> {
    const { code, stdout, stderr } = await this.owner.tryWitan(['doctor', '--json']);
    const { findings } = JSON.parse(stdout) as { readonly findings?: readonly Finding[] };
    this.problems = (findings ?? assert.fail(stderr)).filter(({ state }) => state !== 'ok');
    return code;
  }
}
