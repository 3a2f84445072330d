/** The text of a log on a terminal. */
import { printable } from '@witan/core';
import type { ContainerEvent, Finding } from './stream.ts';

/** A line without its line break, and with control characters escaped. */
export function lineText({ text }: ContainerEvent): string {
  return printable(text.endsWith('\r') ? text.slice(0, -1) : text, '\t');
}

/** One line for standard error, about anything but a line of output. */
export function noteText(event: ContainerEvent | Finding): string {
  if (!('container' in event)) {
    const label = event.kind === 'warning' ? 'Warning' : event.kind.toUpperCase();
    return `${label}: ${printable(event.text)}\n`;
  }
  const { kind, container, time, text } = event;
  const when = new Date(time).toISOString();
  if (kind === 'start') return `Container ${container} started at ${when}.\n`;
  const loss = `${printable(text)} bytes of ${container} were dropped before ${when}`;
  return `Warning: ${loss}, because the log sidecar did not keep up\n`;
}
