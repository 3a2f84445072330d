/**
 * Writes the chart that Helm installs: the approved objects under the original chart's name and
 * version. It has no logic and none of the original's files, so Helm can neither render other pods
 * nor store a held value. Unlike a post-renderer, it also covers the hooks of Helm 3.
 */
import { mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { DeploymentFile } from '@witan/kubernetes';
import { fieldsOf } from '@witan/core';
import { RECORD_ANNOTATION } from './record.ts';
import type { Rendering } from './render.ts';

/** The contents of the chart. */
export interface RenderedChart extends Pick<Rendering, 'metadata' | 'notes'> {
  readonly files: readonly DeploymentFile[];
  readonly record: string;
}

export async function writeChart(directory: string, chart: RenderedChart): Promise<void> {
  const { dependencies: _rendered, annotations, ...metadata } = chart.metadata;
  const own = { ...fieldsOf(annotations), [RECORD_ANNOTATION]: chart.record };
  const write = async (name: string, text: string): Promise<void> => {
    await mkdir(dirname(join(directory, name)), { recursive: true });
    await writeFile(join(directory, name), text);
  };
  // The text is read from a file, because it may contain braces.
  const include = async (name: string, text: string): Promise<void> => {
    await write(`rendered/${name}`, text);
    await write(`templates/${name}`, `{{ .Files.Get "rendered/${name}" }}`);
  };
  await write('Chart.yaml', JSON.stringify({ ...metadata, apiVersion: 'v2', annotations: own }));
  // Helm installs the objects of one kind in the order of their files.
  const ordered = chart.files.toSorted((left, right) => (left.name < right.name ? -1 : 1));
  for (const [index, { name, text }] of ordered.entries()) {
    const base = (name.split('/').at(-1) ?? '').replace(/\.\w+$/, '').replaceAll(/[^\w-]/g, '-');
    await include(`${String(index).padStart(4, '0')}-${base}.yaml`, text);
  }
  if (chart.notes !== '') await include('NOTES.txt', chart.notes);
}
