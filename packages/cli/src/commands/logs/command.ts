/** Defines `witan logs`. */
import { VERIFY_CODES } from '../../exit-codes.ts';
import { command, repeatable, type Definition } from '../define.ts';
import { CLUSTER, MANIFEST } from '../flags.ts';

export const LOGS_COMMANDS: readonly Definition[] = [
  command('logs <source>', {
    description: 'decrypt and verify the logs of a pod that was deployed with --encrypt-logs',
    flags: {
      '-n, --namespace <name>': 'namespace of the pod (default: from the kubectl context)',
      '-c, --container <name>': 'show only this container',
      '-f, --follow': 'keep printing new lines',
      '-p, --previous': 'show only the run before the last restart (default: all runs)',
      '--since <time>': 'show only newer lines: a duration such as 10m, or an RFC 3339 time',
      '--timestamps': 'start each line with its time',
      '--prefix': 'start each line with its workload, pod and container',
      '--workload <name>': 'accept only logs of this workload (default: that of the pod)',
      '--key <file>': repeatable('private key of a reader (default: the keys of the context)'),
      '--root-ca <file>': repeatable('trust these root certificates, and ask no Coordinator'),
      ...MANIFEST,
      ...CLUSTER,
    },
    notes: `
  The source is a pod, TYPE/NAME for the newest pod of a workload, or - for a saved log on
  standard input. With --json, each line is one object.`,
    example: 'witan logs deployment/web --namespace shop --previous',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./logs.ts')).logs(...args),
  }),
];
