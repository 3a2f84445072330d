/**
 * Writes what an initializer writes, as the user and groups of its container, without capabilities:
 * `node write-as.ts USER GROUP GROUPS DIRECTORY [OUTPUT_GROUP]`. It loads its code as root, since
 * the repository may be closed to others, and changes then.
 */
import { mkdirSync, rmdirSync } from 'node:fs';
import { writeOutput } from '../../packages/initializer/src/shared/files/files.ts';

const [user = '', group = '', groups = '', directory = '', outputGroup] = process.argv.slice(2);

// Root was started without capabilities and in its groups; another user loses them here.
if (user !== '0') {
  process.setgroups?.(groups.split(',').map(Number));
  process.setgid?.(Number(group));
  process.setuid?.(Number(user));
}

await writeOutput(
  { directory, group: outputGroup === undefined ? undefined : Number(outputGroup) },
  [
    { name: 'secrets/database', content: 'secret', mode: 0o400 },
    { name: 'key.pem', content: 'key', mode: 0o400 },
    { name: 'cert.pem', content: 'certificate', mode: 0o444 },
  ],
);

// What configfs-tsm takes: a directory in one that is root's, with mode 0755.
try {
  mkdirSync(`${directory}/../configfs/report`);
  rmdirSync(`${directory}/../configfs/report`);
  console.log('configfs');
} catch {
  console.log('no configfs');
}
