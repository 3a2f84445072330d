/**
 * A release without a record: one of plain Helm or of Witan 0.3.0, or the Secrets that an
 * uninstallation has left. Only the values that the chart generates come from the cluster.
 */
import { CliError } from '../../../errors.ts';
import { titleOf } from '../../../kubernetes/objects.ts';
import { credentialIn } from './certificates.ts';
import { effectsOf, generatedIn, isAnnotation, type Generated } from './differences.ts';
import { fieldsIn, keysIn, ofKind, placeOf, withFields, type Document } from './documents.ts';
import { DIGEST, fromBase64 } from './encodings.ts';
import { matches } from './local-api.ts';
import { PLACEHOLDER } from './masking.ts';
import { fill, isBlock, isWhole, randomPartsOf, TOKEN } from './patterns.ts';
import type { Rendering } from './renderer.ts';
import type { Run } from './run.ts';
import { conflict } from './stored.ts';

const PRINTABLE = /^[ -~]+$/;

/**
 * @param fresh what the chart renders for a first installation
 * @returns the Secrets and ConfigMaps of the release, as a record would have them
 * @throws CliError CLI_HELD_VALUE_NOT_ADOPTED, CLI_HELD_VALUE_CONFLICT, CLI_KUBECTL_FAILED
 */
export async function takeOver(run: Run, fresh: Rendering): Promise<readonly Document[]> {
  const { job, request, stored } = run;
  const kinds = request.isUpgrade ? ['Secret', 'ConfigMap'] : ['Secret'];
  const own = [...new Set(kinds.flatMap((kind) => ofKind(fresh.documents, kind)))];
  const wanted = own
    .flatMap(({ objects }) => objects)
    .filter((one) => request.isUpgrade || fresh.lookups.some((each) => matches(each, one)));
  const live = await job.session.steps.live(wanted);
  const values = new Map(live.flatMap((one) => fieldsIn(one)).map((one) => [one.name, one.text]));
  values.delete('');
  const held = run.heldIn(fresh.documents);
  const isStored = (name: string): boolean =>
    request.stored.has(name) || (held.has(name) && stored.has(name));
  const isOpen = (name: string): boolean =>
    Boolean(values.get(name)) && !isStored(name) && !request.isReplaced(name);
  const keys = [...keysIn(own).values()];
  const known = keys
    .map(({ name }) => name)
    .filter((name) => isStored(name) && !request.stored.has(name));
  await refuseStale(run, fresh, known, values);
  const differs = keys.some(({ name, text }) => isOpen(name) && values.get(name) !== text);
  const generated = (differs ? await generatedIn(run, fresh) : []).filter((one) =>
    isOpen(one.name),
  );
  const taken = takenValues(run, generated, values, held);
  await refuseInjection(run, fresh, own, taken);
  const open = [...taken.keys()].filter((name) => !held.has(name));
  if (open.length > 0) run.warn(`the host has supplied these generated values: ${open.join(', ')}`);
  for (const [name, text] of taken) if (held.has(name)) stored.adopt(name, text);
  if (!request.isUpgrade) return [];
  const existing = new Set(live.map(titleOf));
  for (const { name, object } of keys) if (isStored(name)) existing.add(titleOf(object));
  return withFields(
    own.filter(({ objects }) => objects.some((one) => existing.has(titleOf(one)))),
    new Map(
      keys.map(({ id, name, text }) => [id, isStored(name) ? '' : (taken.get(name) ?? text)]),
    ),
  );
}

/** A value from an earlier installation must not replace the one that plain pods use now. */
async function refuseStale(
  run: Run,
  fresh: Rendering,
  names: readonly string[],
  values: ReadonlyMap<string, string>,
): Promise<void> {
  const { request, stored } = run;
  const open = names.filter(
    (name) =>
      !(values.get(name) || PLACEHOLDER).includes(PLACEHOLDER) &&
      !request.isReplaced(name) &&
      request.isKept?.(name) !== true,
  );
  if (open.length === 0) return;
  const supplied = keysIn(fresh.documents);
  await stored.read(open);
  for (const name of open) {
    if (stored.get(name) === values.get(name)) run.warn(`the host has seen ${name}; change it`);
    else if (supplied.get(name)?.text !== values.get(name)) {
      const expected = `witan secret delete ${name} and --adopt, or --keep-secret ${name}`;
      throw conflict(name, 'Kubernetes has another value than the stored one', expected);
    }
  }
}

function takenValues(
  { job, request }: Run,
  generated: readonly Generated[],
  values: ReadonlyMap<string, string>,
  held: ReadonlySet<string>,
): ReadonlyMap<string, string> {
  const taken = new Map<string, string>();
  for (const field of generated) {
    const { name } = field;
    const live = values.get(name) ?? '';
    const options = `a supplied value, witan secret set, or --replace-secret ${name}`;
    if (live.includes(PLACEHOLDER)) {
      if (!request.isUpgrade) continue;
      const expected = held.has(name) ? options : `--hold-secrets, or --replace-secret ${name}`;
      throw conflict(name, 'Kubernetes has only the placeholder of this value', expected);
    }
    const text = validated(field, live);
    if (text !== undefined) taken.set(name, text);
    else if (held.has(name))
      throw conflict(name, 'the value in Kubernetes is not one that the chart generates', options);
  }
  const adopted = [...taken.keys()].filter((name) => held.has(name) || job.options.strict);
  if (adopted.length > 0 && job.options.adopt !== true)
    throw new CliError('CLI_HELD_VALUE_NOT_ADOPTED', { fields: { found: adopted.join(', ') } });
  return taken;
}

/** The chart's text with the random parts of the live value, if those have the right form. */
function validated(field: Generated, live: string): string | undefined {
  const parts = randomPartsOf(field, live).map((part) => part ?? '');
  const isValid = parts.every((part, at) => {
    const own = field.random[at] ?? '';
    if (credentialIn(own) !== undefined) return isPlainCredential(part);
    if (isBlock(own)) return isBlock(part);
    if (!isWhole(field)) return TOKEN.test(part);
    // A user may have chosen the password, and some charts generate raw bytes.
    return (
      !PRINTABLE.test(own + field.again.trim()) || (PRINTABLE.test(part) && !part.includes('{{'))
    );
  });
  return isValid ? fill(field, parts) : undefined;
}

/** Whether the text is one key or certificate, and nothing else. */
export function isPlainCredential(text: string): boolean {
  const plain = text.startsWith('-') ? text : fromBase64(text).trim();
  return isBlock(text) && isBlock(plain) && credentialIn(text) !== undefined;
}

/** A value with special characters may change only the keys of Secrets, and their checksums. */
async function refuseInjection(
  run: Run,
  fresh: Rendering,
  documents: readonly Document[],
  taken: ReadonlyMap<string, string>,
): Promise<void> {
  const keys = new Map([...taken].filter(([, text]) => !TOKEN.test(text) && !isBlock(text.trim())));
  if (keys.size === 0) return;
  const scenario = { ...fresh.scenario, isUpgrade: run.request.isUpgrade, documents };
  const base = run.renderer.require(await run.renderer.render(scenario));
  const other = await run.renderer.render({
    ...scenario,
    keys: new Map([...scenario.keys, ...keys]),
  });
  const known = keysIn(base.documents);
  const [effect] = await effectsOf(run, [base, other], (fields) =>
    fields.filter((one) => !known.has(one.name) && !(isAnnotation(one) && DIGEST.test(one.text))),
  );
  if (effect === undefined) return;
  const found = `the value in Kubernetes has special characters, and changes ${placeOf(effect)}`;
  throw conflict([...keys.keys()].join(', '), found, 'the value in the chart’s values');
}
