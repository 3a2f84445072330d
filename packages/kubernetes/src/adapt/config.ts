/** The configuration file of `witan generate`: default options, and settings for workloads. */
import { isObject } from '@witan/core';
import { annotationKeys } from '../inject/index.ts';
import { RUNTIME_CLASS_PREFIX } from '../objects/custom-kinds.ts';
import {
  asFields,
  asText,
  field,
  invalid,
  membersOf,
  optionalList,
  requiredField,
} from '../fields.ts';
import type { Fields, Located } from '../fields.ts';
import type { SecretRule } from '../held/secrets.ts';
import { CALLERS_ANNOTATION } from '../mesh/other-applications.ts';
import { mapIn } from '../objects/pods.ts';
import { locatorOf, type Locate } from '../problems/locate.ts';
import { attempt, type Position, type Report } from '../report.ts';
import { readSources, type DeploymentFile } from '../yaml/source.ts';
import { parseSelector } from './selector.ts';

/** What a rule can match of a pod template. */
export interface Subject {
  readonly kind: string;
  readonly name: string;
  readonly namespace: string;
  /** Those of the object, overridden by those of its pod template. */
  readonly labels: Fields;
}

/** One item of `workloads`. */
export interface WorkloadRule {
  readonly path: string;
  readonly position: Position | undefined;
  readonly matches: (subject: Subject) => boolean;
  /** True selects the pods; false excludes them from the selection. */
  readonly confidential: boolean | undefined;
  readonly runtimeClass: string | undefined;
  readonly annotations: Readonly<Record<string, string>>;
}

/** A parsed configuration file. */
export interface GenerateConfig {
  /** Values by the long name of an option; the command validates them. */
  readonly options: Located<Fields>;
  readonly rules: readonly WorkloadRule[];
  readonly secrets: readonly SecretRule[];
  /** Finds the lines of this file. */
  readonly locate: Locate;
}

const PREFIX = 'witan.dev/';

/** @throws KubernetesError only for a file that is too large; everything else is reported */
export function readConfig(file: DeploymentFile, report: Report): GenerateConfig {
  const sources = readSources([file], report);
  const locate = locatorOf(sources);
  const here: Report = (error) => report(error, locate(String(error.fields['path'])));
  const [document, second] = sources[0]?.documents ?? [];
  if (second !== undefined)
    here(invalid({ value: 'a second', path: second.place }, 'one document'));
  const top = { value: document?.fields ?? {}, path: `${document?.place ?? file.name}:` };
  checkKeys(top, ['options', 'workloads', 'secrets'], here);
  const listOf = <Rule>(key: string, read: (item: Located<Fields>, report: Report) => Rule) =>
    (attempt(here, () => optionalList(top, key)) ?? []).flatMap((item) => {
      const rule = attempt(here, () => read(asFields(item), here));
      return rule === undefined ? [] : [{ ...rule, position: locate(item.path) }];
    });
  const [rules, secrets] = [listOf('workloads', readRule), listOf('secrets', readSecretRule)];
  const options = attempt(here, () => mapIn(top, 'options')) ?? { ...top, value: {} };
  return { options, rules, secrets, locate };
}

function readRule(rule: Located<Fields>, report: Report): Omit<WorkloadRule, 'position'> {
  checkKeys(rule, ['match', 'confidential', 'runtimeClass', 'annotations'], report);
  const [confidential, runtimeClass] = [field(rule, 'confidential'), field(rule, 'runtimeClass')];
  if (confidential !== undefined && typeof confidential.value !== 'boolean') {
    throw invalid(confidential, 'true or false');
  }
  if (runtimeClass !== undefined && !asText(runtimeClass).startsWith(RUNTIME_CLASS_PREFIX)) {
    throw invalid(runtimeClass, `a runtime class that starts with ${RUNTIME_CLASS_PREFIX}`);
  }
  if (runtimeClass !== undefined && confidential?.value === false) {
    throw invalid(runtimeClass, 'no runtime class with confidential: false');
  }
  const isSelected = confidential === undefined ? undefined : confidential.value === true;
  const annotations = membersOf(mapIn(rule, 'annotations')).flatMap(([key, value]) => {
    const text = attempt(report, () => annotationValue(key, value));
    return text === undefined ? [] : [[key, text] as const];
  });
  return {
    path: rule.path,
    matches: readMatch(mapIn(rule, 'match'), report),
    confidential: runtimeClass === undefined ? isSelected : true,
    runtimeClass: runtimeClass && asText(runtimeClass),
    annotations: Object.fromEntries(annotations),
  };
}

function readSecretRule(rule: Located<Fields>, report: Report): Omit<SecretRule, 'position'> {
  checkKeys(rule, ['name', 'namespace', 'keys', 'held'], report);
  const [keys, held] = [optionalList(rule, 'keys').map(asText), field(rule, 'held')];
  if (held !== undefined && typeof held.value !== 'boolean') throw invalid(held, 'true or false');
  if (held?.value === false && keys.length > 0) throw invalid(held, 'no keys with held: false');
  const [name, namespace] = [asText(requiredField(rule, 'name')), field(rule, 'namespace')];
  const namespaces = (namespace === undefined ? '*' : asText(namespace)).split('*');
  return {
    path: rule.path,
    matches: (secret) => fits(secret.name, name.split('*')) && fits(secret.namespace, namespaces),
    held: keys.join(',') || String(held?.value !== false),
  };
}

function readMatch(match: Located<Fields>, report: Report): WorkloadRule['matches'] {
  const keys = ['kind', 'name', 'namespace'] as const;
  checkKeys(match, [...keys, 'selector'], report);
  const tests = keys.flatMap((key) => {
    const found = field(match, key);
    const parts = found === undefined ? undefined : asText(found).toLowerCase().split('*');
    return parts === undefined ? [] : [(one: Subject) => fits(one[key].toLowerCase(), parts)];
  });
  const selector = field(match, 'selector');
  const selects = selector && parseSelector({ ...selector, value: asText(selector) });
  return (subject) => tests.every((test) => test(subject)) && selects?.(subject.labels) !== false;
}

/** @param parts the text between the asterisks of a pattern */
function fits(text: string, [first = '', ...others]: readonly string[]): boolean {
  const last = others.pop();
  if (last === undefined) return text === first;
  let at = text.startsWith(first) ? first.length : Infinity;
  for (const part of others)
    at = text.includes(part, at) ? text.indexOf(part, at) + part.length : Infinity;
  return at <= text.length - last.length && text.endsWith(last);
}

/** Annotations are strings. The file may also have a number, a boolean or a list. */
function annotationValue(key: string, located: Located): string {
  const known: readonly string[] = [...annotationKeys(), CALLERS_ANNOTATION].toSorted();
  if (!known.includes(key) && (key.startsWith(PREFIX) || !/[./]/.test(key))) {
    throw invalid({ ...located, value: key }, known.join(', '));
  }
  const items: readonly unknown[] = Array.isArray(located.value) ? located.value : [located.value];
  if (items.some((item) => isObject(item) || Array.isArray(item))) {
    throw invalid(located, 'a string, or a list of strings');
  }
  return items.join(',');
}

function checkKeys(map: Located<Fields>, known: readonly string[], report: Report): void {
  for (const [key, { path }] of membersOf(map)) {
    if (!known.includes(key)) report(invalid({ value: key, path }, known.join(', ')));
  }
}
