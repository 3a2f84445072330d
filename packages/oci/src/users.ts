/**
 * Resolves an image's USER against its `/etc/passwd` and `/etc/group`, as containerd does
 * (pkg/oci/spec_opts.go). The group after a colon replaces the user's own, as the OCI image
 * specification says. The kubelet drops it, so `generate` writes it into the pod.
 */
import type { ImageUser } from './configuration.ts';
import { ImageError } from './errors.ts';
import type { UserFiles } from './layers/image-files.ts';

interface Account {
  readonly name: string;
  readonly uid: number;
  readonly gid: number;
}

const ROOT: ImageUser = { uid: 0, gid: 0, groups: [] };
/** The largest valid id; 0xffffffff means none. */
const ID_MAX = 0xfffffffe;

/**
 * @param user as the image's configuration has it, or a number that the pod names
 * @param files read only where they matter: root needs no groups, and a host without the
 *   image's layers gives it none
 * @throws ImageError IMAGE_USER_UNKNOWN; and what `files` throws
 */
export async function lookUpUser(
  user: string,
  files: () => Promise<UserFiles>,
): Promise<ImageUser> {
  const [name = '', groupName = ''] = user.split(':');
  const found = await lookUpAccount(user, name, files);
  if (groupName === '') return found;
  const gid = await lookUpGroup(user, groupName, files);
  return { ...found, gid, groups: found.groups.filter((one) => one !== gid) };
}

async function lookUpGroup(
  user: string,
  name: string,
  files: () => Promise<UserFiles>,
): Promise<number> {
  const named = async (): Promise<string> =>
    linesOf((await files()).group ?? '').find(([one]) => one === name)?.[2] ?? '';
  const gid = isId(name) ? name : await named();
  if (isId(gid) && Number(gid) <= ID_MAX) return Number(gid);
  throw unknown(user, `a GID up to ${ID_MAX}, or a group in /etc/group`, 'no such group');
}

async function lookUpAccount(
  user: string,
  name: string,
  files: () => Promise<UserFiles>,
): Promise<ImageUser> {
  const isNumber = /^[+-]?[0-9]+$/.test(name);
  const uid = Number(name);
  if (name === '' || (isNumber && uid === 0)) return ROOT;
  if (isNumber && (uid < 0 || uid > ID_MAX)) {
    throw unknown(user, `a number up to ${ID_MAX}`, 'a number beyond it');
  }
  const { passwd, group } = await files();
  const account = accountsOf(passwd ?? '').find((one) =>
    isNumber ? one.uid === uid : one.name === name,
  );
  if (account === undefined) {
    // A numeric user needs no entry; its group is then root.
    if (isNumber) return { uid, gid: 0, groups: [] };
    const found = passwd === undefined ? 'an image without /etc/passwd' : 'no such user';
    throw unknown(user, `${name} in the image's /etc/passwd`, found);
  }
  const { gid } = account;
  if (account.uid > ID_MAX || gid > ID_MAX) {
    throw unknown(user, `numbers up to ${ID_MAX} in /etc/passwd`, 'a number beyond it');
  }
  const groups = account.uid === 0 ? [] : groupsOf(group ?? '', account.name);
  if (groups.some((one) => one > ID_MAX)) {
    throw unknown(user, `numbers up to ${ID_MAX} in /etc/group`, 'a number beyond it');
  }
  const others = [...new Set(groups)].filter((one) => one !== gid).toSorted((a, b) => a - b);
  return { uid: account.uid, gid, groups: others };
}

/** Skips lines without numeric ids, so that a corrupt line can never resolve to root. */
function accountsOf(passwd: string): readonly Account[] {
  return linesOf(passwd).flatMap(([name = '', , uid = '', gid = '']) =>
    isId(uid) && isId(gid) ? [{ name, uid: Number(uid), gid: Number(gid) }] : [],
  );
}

/** Groups that list a user. As in containerd, a group with the user's own name is skipped. */
function groupsOf(group: string, user: string): readonly number[] {
  return linesOf(group).flatMap(([name = '', , gid = '', members = '']) => {
    const isListed = !name.startsWith('#') && name !== user && members.split(',').includes(user);
    return isListed && isId(gid) ? [Number(gid)] : [];
  });
}

function linesOf(text: string): readonly (readonly string[])[] {
  return text.split('\n').map((line) => line.trim().split(':'));
}

function isId(text: string): boolean {
  return /^[0-9]+$/.test(text);
}

function unknown(user: string, expected: string, found: string): ImageError {
  const what = `USER ${user.slice(0, 200)}`;
  return new ImageError('IMAGE_USER_UNKNOWN', { what, expected, found });
}
