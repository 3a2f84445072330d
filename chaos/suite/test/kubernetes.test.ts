/** What is said when a command or a pod does not do as it should; kubectl is the test's own. */
import { expect, it } from 'vitest';
import { run } from '../src/fixture/pods/commands.ts';
import { until } from '../src/until.ts';
import { Kubernetes } from '../src/fixture/pods/kubernetes.ts';
import { useKubectl } from './support/kubectl.ts';

it('tells what a command said that failed', async () => {
  await expect(run('sh', ['-c', 'echo one >&2; echo two >&2; exit 3'])).rejects.toMatchObject({
    code: 'SUITE_COMMAND_FAILED',
    fields: { found: 3, said: 'one | two' },
  });
  expect(await run('cat', [], { input: 'heard' })).toBe('heard');
});

it('says what it waited for', async () => {
  const never = until('rain', 1, () => Promise.resolve(undefined));
  await expect(never).rejects.toMatchObject({
    code: 'SUITE_STEP_LATE',
    fields: { expected: 'rain' },
  });
});

it('gives the last words of a pod that has ended', async () => {
  await useKubectl(`case "$*" in
  *logs*) echo 'no such file'; echo 'bye' ;;
  *) echo '{"metadata":{"name":"work","uid":"1"},"spec":{},"status":{"phase":"Failed"}}' ;;
esac`);
  await expect(new Kubernetes('shop').started('work')).rejects.toMatchObject({
    code: 'SUITE_POD_ENDED',
    fields: { pod: 'work', said: 'no such file | bye' },
  });
});
