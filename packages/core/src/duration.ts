/** The syntax of durations. It imports nothing, so that the CLI's help stays fast. */

const UNIT_SECONDS: Readonly<Record<string, number>> = {
  d: 86_400,
  h: 3600,
  m: 60,
  s: 1,
  ms: 0.001,
};

/** Reads a duration as Helm does, with days too. Returns undefined for any other text. */
export function durationSeconds(text: string): number | undefined {
  const parts = [...text.matchAll(/(\d{1,9}(?:\.\d*)?|\.\d+)(ms|[dhms])/gy)];
  if (text === '' || parts.map(([all]) => all).join('') !== text) return undefined;
  return parts.reduce(
    (sum, [, count, unit = '']) => sum + Number(count) * (UNIT_SECONDS[unit] ?? 0),
    0,
  );
}
