/** Reads from a guest's kernel what the agent has set up. */
import type { Guest } from '../guest.ts';

/** By property, a text that is equal whenever the effect is. */
export type Observation = ReadonlyMap<string, string>;

const NETWORK = `
echo @loopback; ip -o link | grep ^1:; ip -o address | grep ^1:
for address in 127.0.0.53 ::1; do ip -o route get $address 2>&1 || true; done
ip route show table all | grep ' dev lo ' || true
echo @interfaces; ip -o link show type veth | cut -d ' ' -f 2-5; ip -o -4 address | cut -d ' ' -f 2-
ip -4 route; ip -4 neighbor`;

/** Waits for a program, because the agent replies before it has executed it. */
const processScript = (program: string): string => `
for try in $(seq 200); do
  file=$(grep -slx ${program} /proc/[0-9]*/comm || true); [ -z "$file" ] || break; sleep .05
done
cd "\${file%/comm}/root/"; p=\${file%/comm}
echo @credentials; grep -E '^(Uid|Gid|Groups):' $p/status
echo @capabilities; grep ^Cap $p/status
echo @no_new_privs; grep ^NoNewPrivs $p/status
echo @cgroup; grep ^0: $p/cgroup
echo @command; xargs -0 -n 1 <$p/cmdline; readlink $p/cwd
echo @environment; sort -z $p/environ | grep -zvE '^(KUBERNETES_|WORD=)' | xargs -0 -n 1
grep -zo ^WORD= $p/environ | xargs -0
echo @namespaces; for ns in cgroup ipc mnt net pid user uts; do
  [ "$(readlink $p/ns/$ns)" = "$(readlink /proc/1/ns/$ns)" ] || echo $ns; done
echo @owners; stat -c '%n %u %g %a' gate run dev/shm 2>/dev/null || true
echo @mounts; echo ${program}; cat $p/mountinfo`;

/** @param programs names of the processes to look at; rejects if one does not run */
export async function observe(guest: Guest, programs: readonly string[]): Promise<Observation> {
  const volumes = `echo @volumes; grep ' /run/kata-containers/sandbox/' /proc/1/mountinfo || true`;
  const script = [NETWORK, volumes, ...programs.map(processScript)].join('\n');
  const sections = (await guest.shell(script)).split(/^@/m).slice(1);
  const found = new Map<string, string>();
  for (const [property = '', ...lines] of sections.map((text) => text.trimEnd().split('\n'))) {
    const kept = property === 'mounts' ? mountsIn(lines, found.get('volumes') ?? '') : lines;
    found.set(property, [found.get(property) ?? [], kept].flat().join('\n'));
  }
  found.delete('volumes');
  const seen = new Map(
    [...found].map(([property, text]) => [property, normalized(property, text)]),
  );
  const cgroups = seen.get('cgroup')?.split('\n') ?? [];
  return seen.set(
    'deeper than the agent',
    String(cgroups.every((one) => /^(\/[^/]+){3}/.test(one))),
  );
}

function normalized(property: string, text: string): string {
  if (property === 'credentials') return text.replaceAll(/\b(\d+)( \1\b)+/g, '$1');
  // Guests have different cgroups on this machine.
  return text.replaceAll(/\S*\/guests\/[^/\s]+/g, '');
}

/** Each mount with its parent, so that a hidden one differs, and the volume that it shows. */
function mountsIn([program = '', ...lines]: readonly string[], volumes: string): readonly string[] {
  const rows = lines.map((line) => line.split(' '));
  const volumeRows = volumes.split('\n').map((line) => line.split(' '));
  const described = rows.map(([, parent, device, ...rest]) => {
    const above = rows.find(([id]) => id === parent)?.[4];
    const volume = volumeRows.find((row) => row[2] === device)?.[4];
    return [program, above, volume, ...rest].join(' ').replaceAll(/(shared|master):\d+/g, '$1');
  });
  return described.toSorted();
}
