/** Label selectors in the syntax of `kubectl --selector`. */
import { invalid, type Fields, type Located } from '../fields.ts';

/** Whether labels meet every requirement of a selector. */
export type Selector = (labels: Fields) => boolean;

const SELECTOR_CHARACTERS_MAX = 4096;
const KEY = String.raw`(?<key>[\w./-]+)`;
const EXISTS = new RegExp(`^(?<not>! ?)?${KEY}$`);
const EQUALS = new RegExp(String.raw`^${KEY} ?(?:(?<not>!)=|==?) ?(?<values>[\w.-]*)$`);
const IN_SET = new RegExp(String.raw`^${KEY} (?<not>not)?in ?\((?<values>[\w., -]+)\)$`);

/** @throws KubernetesError KUBERNETES_FIELD_INVALID */
export function parseSelector(located: Located<string>): Selector {
  const expected = 'a label selector, such as app=web,tier in (api, db)';
  if (located.value.length > SELECTOR_CHARACTERS_MAX) throw invalid(located, expected);
  // Commas inside parentheses separate values.
  const parts = located.value.replaceAll(/\s+/g, ' ').split(/,(?![^()]*\))/);
  const requirements = parts.map((part): Selector => {
    const text = part.trim();
    const match = EXISTS.exec(text) ?? EQUALS.exec(text) ?? IN_SET.exec(text);
    const { key, not, values } = match?.groups ?? {};
    if (key === undefined) throw invalid(located, expected);
    const allowed = values?.split(',').map((value) => value.trim());
    return (labels) => {
      const value = labels[key] ?? '';
      const isMet = Object.hasOwn(labels, key) && (allowed?.some((one) => one === value) ?? true);
      return isMet === (not === undefined);
    };
  });
  return (labels) => requirements.every((requirement) => requirement(labels));
}
