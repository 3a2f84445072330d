/** Lays out who calls whom as SVG shapes: callers on the left, their targets on the right. */

/** A connection that is allowed. */
export interface GraphEdge {
  readonly from: string;
  readonly to: string;
  /** Drawn dashed. */
  readonly isException: boolean;
}

/** An SVG element. Only `text` contains names; pages insert it as text. */
export interface Shape {
  readonly tag: 'path' | 'text';
  readonly attributes: Readonly<Record<string, string | number>>;
  readonly text?: string;
}

/** The attributes of an `svg` element, and its children. */
export interface Drawing {
  readonly attributes: Shape['attributes'];
  readonly shapes: readonly Shape[];
}

/** A larger graph is unreadable, and only listed. */
const EDGES_MAX = 300;
/** In SVG units. CHARACTER is the advance of a monospace font, with some room. */
const [MARGIN_MIN, ARROW, ROW, GAP, CHARACTER] = [280, 300, 28, 8, 8];

/** @returns undefined if there is nothing to draw, or too much */
export function drawCallGraph(edges: readonly GraphEdge[]): Drawing | undefined {
  if (edges.length === 0 || edges.length > EDGES_MAX) return undefined;
  const callers = [...new Set(edges.map(({ from }) => from))];
  const targets = [...new Set(edges.map(({ to }) => to))];
  const longest = Math.max(...[...callers, ...targets].map(({ length }) => length));
  const left = Math.max(MARGIN_MIN, longest * CHARACTER + GAP);
  const right = left + ARROW;
  const height = ROW * Math.max(callers.length, targets.length);
  const yOf = (names: readonly string[], name: string): number =>
    Math.round(((names.indexOf(name) + 0.5) * height) / names.length);
  const labels = (names: readonly string[], x: number, anchor: string): readonly Shape[] =>
    names.map((name) => ({
      tag: 'text',
      attributes: { x, y: yOf(names, name) + 4, 'text-anchor': anchor, fill: 'currentColor' },
      text: name,
    }));
  const middle = (left + right) / 2;
  const arrows = edges.map(({ from, to, isException }): Shape => {
    const [start, end] = [yOf(callers, from), yOf(targets, to)];
    const curve = `M${left} ${start}C${middle} ${start} ${middle} ${end} ${right} ${end}`;
    const line = { d: `${curve}m-7 -4l7 4l-7 4`, fill: 'none', stroke: 'currentColor' };
    return { tag: 'path', attributes: { ...line, ...(isException && { 'stroke-dasharray': 5 }) } };
  });
  const label = 'Callers on the left, their targets on the right; exceptions are dashed';
  return {
    attributes: {
      viewBox: `0 0 ${right + left} ${height}`,
      'font-size': 13,
      'font-family': 'ui-monospace, monospace',
      role: 'img',
      'aria-label': label,
    },
    shapes: [
      ...arrows,
      ...labels(callers, left - GAP, 'end'),
      ...labels(targets, right + GAP, 'start'),
    ],
  };
}
