/** The injector interface, and the text edits that are derived from an injector's changes. */
import fc from 'fast-check';
import { describe, expect, it, onTestFinished } from 'vitest';
import { parse, parseDocument, stringify } from 'yaml';
import { annotation } from '../../src/annotations.ts';
import { asSwitch, type Fields } from '../../src/fields.ts';
import { hostInputsOf } from '../../src/index.ts';
import { INJECTORS, manifestFields } from '../../src/inject/index.ts';
import { initializerContainer } from '../../src/inject/initializer.ts';
import { addContainer, type Injector } from '../../src/inject/injector.ts';
import { editText } from '../../src/yaml/edit.ts';
import { IMAGE, pod, transform, advising } from '../support/deployments.ts';
import { guestsOf, refusalsOf } from '../support/guest.ts';

function register(injector: Injector): void {
  (INJECTORS as Injector[]).push(injector);
  onTestFinished(() => void (INJECTORS as Injector[]).pop());
}

describe('one injector', () => {
  const NAME = 'witan-auditor';
  const auditor: Injector = {
    containers: { [NAME]: 'initializer' },
    inject(draft) {
      const container = initializerContainer(draft, NAME);
      addContainer(draft, { ...container, restartPolicy: 'Always' }, 'first');
    },
  };

  it('adds a sidecar that the policy treats as one of Witan’s containers', async () => {
    register(auditor);
    const [guest] = await guestsOf(pod(), { [IMAGE]: { Entrypoint: ['/app'] } });
    if (guest === undefined) throw new Error('no guest');
    const sidecar = guest.policy.containers[NAME];
    expect(sidecar?.logs).toBe(true);
    expect(sidecar?.arguments).toEqual(guest.policy.containers['witan-initializer']?.arguments);
    expect(sidecar?.mounts).not.toHaveProperty(['/witan/.started']);
    expect(guest.policy.containers['witan-initializer']?.running).toContain(NAME);
    expect(hostInputsOf(guest.policy).map(({ container }) => container)).not.toContain(NAME);
    expect(refusalsOf(guest)).toEqual([]);
  });

  it('is idempotent and reserves the name', () => {
    register(auditor);
    const { yaml, workloads } = transform(pod());
    expect(workloads[0]?.images).toEqual([IMAGE]);
    expect(transform(yaml).yaml).toBe(yaml);
    expect(() => transform(pod(`  initContainers: [{name: ${NAME}, image: x}]\n`))).toThrow(
      expect.objectContaining({ code: 'KUBERNETES_NAME_RESERVED' }),
    );
  });

  it('declares its annotation, measured setting, manifest field and warning', () => {
    const annotated = (value: string): string =>
      pod('', `  annotations: {witan.dev/audit: "${value}"}\n`);
    expect(() => transform(annotated('true'))).toThrow(advising('witan.dev/workload'));
    const AUDIT = { ...annotation('witan.dev/audit', asSwitch), needsNativeSidecars: true };
    const audit: Injector<{ isAudited: boolean }> = {
      annotations: [AUDIT],
      inject({ requested, measured, warnings }) {
        measured['audit'] = requested(AUDIT);
        warnings.push('is audited');
      },
      summarize: ({ requested }) => ({ isAudited: requested(AUDIT) === true }),
      manifestFields: ({ isAudited }, former) => ({ audit: [former['audit'], isAudited] }),
    };
    register(audit);
    const [workload] = transform(annotated('true')).workloads;
    if (workload === undefined) throw new Error('no workload');
    expect(workload.warnings).toEqual(['is audited']);
    expect(Buffer.from(workload.initdata).toString()).toMatch(/"audit": ?true/);
    expect(JSON.stringify(manifestFields(workload, { audit: false }))).toBe(
      '{"dnsNames":["web"],"ipAddresses":[],"secrets":[],' + '"audit":[false,true]}',
    );
    expect(() => transform(annotated('yes'))).toThrow(advising('"true" or "false"'));
    expect(() => transform(annotated('true'), { kubernetesMinor: 28 })).toThrow(
      advising('witan.dev/audit needs native sidecars'),
    );
  });

  it('can change the object outside of its pod template', () => {
    register({ inject: ({ object }) => Object.assign(object.value['metadata'] ?? {}, { a: 'b' }) });
    expect(transform(pod('', '  uid: x # kept\n')).yaml).toContain('  uid: x # kept\n  a: b\n');
  });
});

describe('text edits', () => {
  const edited = (text: string, after: Fields): string | undefined =>
    editText(text, parseDocument(text).contents, parse(text) as Fields, after);

  it('keep the comments of the list items that stay', () => {
    const text = 'l:\n# one\n- name: a # A\n- name: b\n  x: 1\n# three\n- name: c # C\n';
    expect(edited(text, { l: [{ name: 'a' }, { name: 'n' }, { name: 'c', y: 2 }] })).toBe(
      'l:\n# one\n- name: a # A\n- name: "n"\n# three\n- name: c # C\n  "y": 2\n',
    );
  });

  it('turn any list into any other, in block and flow style', () => {
    const name = fc.constantFrom('a', 'b', 'c', 'd');
    const item = fc.oneof(name, fc.record({ name, l: fc.array(name) }, { requiredKeys: [] }));
    const document = fc.record({ l: fc.array(item), z: name }, { noNullPrototype: true });
    const style = fc.constantFrom('block', 'flow');
    fc.assert(
      fc.property(document, document, style, (from, to, collectionStyle) => {
        const after = JSON.parse(JSON.stringify(to)) as Fields;
        const text = stringify(from, {
          collectionStyle: collectionStyle === 'flow' ? 'flow' : 'any',
        });
        expect(parse(edited(text, after) ?? '')).toEqual(after);
      }),
      { seed: 1, numRuns: 300 },
    );
  });
});
