/**
 * Writes the chart that Helm installs: the approved objects under the original chart's name and
 * version. It has no logic and none of the original's files, so Helm can neither render other pods
 * nor store a held value. Unlike a post-renderer, it also covers the hooks of Helm 3.
 */
import { mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { DeploymentFile } from '@witan/kubernetes';
import { fieldsOf } from '@witan/core';
import { jsonForHelm, type ChartValues } from './values.ts';

/** The contents of the chart. */
export interface RenderedChart {
  /** The original Chart.yaml. */
  readonly metadata: Readonly<Record<string, unknown>>;
  readonly files: readonly DeploymentFile[];
  readonly notes: string;
  /** Added to those of Chart.yaml. */
  readonly annotations?: Readonly<Record<string, string>>;
  /** The contents of values.yaml, which a later `helm upgrade --reuse-values` builds on. */
  readonly defaults?: ChartValues | undefined;
}

/** Helm stores the files of a chart with each revision, but not those of its subcharts. */
const SUBCHART = { apiVersion: 'v2', name: 'witan-rendered', version: '1.0.0' };
/** Helm loads no file of more than 5 MiB. */
const PART_BYTES = 4 * 1024 * 1024;

export async function writeChart(directory: string, chart: RenderedChart): Promise<void> {
  const { dependencies: _rendered, ...metadata } = chart.metadata;
  const annotations = {
    ...fieldsOf(metadata['annotations']),
    ...chart.annotations,
  };
  await write(directory, 'Chart.yaml', jsonForHelm({ ...metadata, apiVersion: 'v2', annotations }));
  if (chart.defaults) await write(directory, 'values.yaml', jsonForHelm(chart.defaults));
  if (chart.notes !== '') await writeTemplate(directory, 'NOTES.txt', chart.notes);
  const subchart = join(directory, 'charts', SUBCHART.name);
  await write(subchart, 'Chart.yaml', jsonForHelm(SUBCHART));
  // Helm installs the objects of one kind in the order of their files.
  const ordered = chart.files.toSorted((left, right) => (left.name < right.name ? -1 : 1));
  for (const [index, { name, text }] of ordered.entries()) {
    const base = (name.split('/').at(-1) ?? '').replace(/\.\w+$/, '').replaceAll(/[^\w-]/g, '-');
    await writeTemplate(subchart, `${String(index).padStart(4, '0')}-${base}.yaml`, closed(text));
  }
}

/**
 * Ends each document with a comment. Helm 3 trims documents and Helm 4 adds a line break, which
 * would change a block scalar at the end after it was measured.
 */
function closed(text: string): string {
  const documents = text.split(/(?<=\n)(?=---(?:\s|$))/);
  return documents.map((one) => `${one}${one.endsWith('\n') ? '' : '\n'}#\n`).join('');
}

/** The template reads the text from files, because it may contain braces. */
async function writeTemplate(directory: string, name: string, text: string): Promise<void> {
  const bytes = Buffer.from(text);
  let template = '';
  for (let start = 0; start < bytes.length; start += PART_BYTES) {
    const part = `rendered/${name}.${start / PART_BYTES}`;
    await write(directory, part, bytes.subarray(start, start + PART_BYTES));
    template += `{{ .Files.Get "${part}" }}`;
  }
  await write(directory, `templates/${name}`, template);
}

async function write(directory: string, name: string, content: string | Uint8Array): Promise<void> {
  await mkdir(dirname(join(directory, name)), { recursive: true });
  await writeFile(join(directory, name), content);
}
