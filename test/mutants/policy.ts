/**
 * Holes in the rules: every condition left out once, and what else a careless change could open.
 * Attacks and changed fields have to notice each: `npm run mutants -- policy` seeds them.
 */
import { readFileSync } from 'node:fs';

/** A change of the rules that must not pass. */
export interface Hole {
  readonly name: string;
  /** Text that the rules have once. */
  readonly from: string;
  readonly to: string;
}

const RULES = readFileSync(
  new URL('../../packages/kubernetes/src/policy/rules.rego', import.meta.url),
  'utf8',
);

/** Text of the rules, with what stands there when it is gone. */
const CHANGES: readonly (readonly [string, string])[] = [
  ['default SetPolicyRequest := false', 'default SetPolicyRequest := true'],
  ['default WriteStreamRequest := false', 'default WriteStreamRequest := true'],
  [
    'ReadStreamRequest if {\n	container := container_of(input.container_id)\n	container.logs\n',
    'ReadStreamRequest if {\n	input.container_id\n',
  ],
  ['	not data.pstate.sandbox\n', ''],
  ['	input.guest_hook_path == ""\n', ''],
  ['	input.kernel_modules == []\n', ''],
  ['	not data.pstate.names[id]\n', ''],
  ['	is_safe_link(parts)\n', ''],
  ['	not data.pstate.containers[name].started\n', ''],
  ['		data.pstate.ran[earlier]\n', ''],
  ['		not is_created(earlier)\n', ''],
  ['	every earlier in container.running { is_running(earlier) }\n', ''],
  ['	container.started == false\n', ''],
  ['	input.signal in stop_signals\n	one :=', '	one :='],
  ['	not data.pstate.containers[one].signalled\n', ''],
  ['array.concat(of_disks, of_later)', 'of_disks'],
  [
    '	data.pstate.containers[one].id == input.container_id\n	may_end(one)\n',
    '	data.pstate.containers[one]\n',
  ],
  ['	count(fixed - entries) == 0\n', ''],
  ['	count(names) == count(given)\n', ''],
  ['	parts[1] == expected[1]\n', ''],
  ['	storage.mount_point == input.OCI.Root.Path\n', ''],
  ['	substring(rest, 17, -1) == expected.copied\n', ''],
  ['	storage.fstype == "ext4"\n', ''],
  ['	value == declared.terminationLog\n', ''],
  ['	count(missing) == 0\n', '	missing\n'],
  ['	count(missing_usual) == 0\n', '	missing_usual\n'],
  ['		may_hide(path)\n', '		path\n'],
  ['mount.source\n	is_encrypted_disk(storage)\n', 'mount.source\n'],
  ['	input.OCI.Hooks in {null, no_hooks}\n', ''],
  ['	sent[at] in container.shadowed\n', ''],
  ['	later > at\n	key_of', '	later != at\n	key_of'],
  ['	count(gpu_annotations) == declared.gpus\n', ''],
  ['	count({value | some value in gpu_annotations}) == declared.gpus\n', ''],
  ['	count({device.id | some device in gpus}) == count(gpus)\n', ''],
  ['	gpu_annotations[concat("", ["cdi.k8s.io/", device.id])]\n', ''],
  ['	count(hidden_mounts) == 0\n', ''],
  ['	depths == sort(depths)', '	depths'],
  [
    'sort(mount.options) == as_sent(split(allowed, " "))',
    'concat(" ", sort(mount.options)) == allowed',
  ],
  ['	storage.shared == true', '	storage.driver'],
  ['	has_no_nul(part)\n', ''],
  ['	keeps_group(user, container)\n', ''],
  ['	annotations[cri_keys.type] == type\n', ''],
];

/** All of them. @throws Error where the rules have no list of conditions any more */
export function holes(): readonly Hole[] {
  const lists = [
    ['creation', /creation_conditions := \[([^\]]+)\]/],
    ['a container', /some condition in \[("container"[^\]]+)\]/],
  ] as const;
  const conditions = lists.flatMap(([of, list]) => {
    const [, text = ''] = list.exec(RULES) ?? [];
    if (text === '') throw new Error(`no conditions for ${list.source}`);
    return [...text.matchAll(/"[^"]+"/g)].map(([name]): Hole => {
      const shorter = text.replace(name, '"user"');
      // The list still has to have one: a user that is wrong is noticed anyway.
      return { name: `without the condition of ${of} ${name}`, from: text, to: shorter };
    });
  });
  const changes = CHANGES.map(([from, to]): Hole => {
    return { name: `${from.trim()} -> ${to.trim()}`, from, to };
  });
  // The other one is for people: without a declaration nothing else holds either.
  const own = conditions.filter(({ name }) => !/"(user|declaration)"$/.test(name));
  return [...own, ...changes];
}
