/** The charts, by the names of their directories, in the order in which they are checked. */
import type { Application } from '../application.ts';
import { etcd } from './etcd.ts';
import { miniflux } from './miniflux.ts';
import { nats } from './nats.ts';
import { postgres } from './postgres.ts';
import { prometheus } from './prometheus.ts';
import { traefik } from './traefik.ts';
import { valkey } from './valkey.ts';
import { vault } from './vault.ts';

export const APPLICATIONS: ReadonlyMap<string, Application> = new Map(
  Object.entries({ nats, valkey, postgres, etcd, traefik, miniflux, vault, prometheus }),
);

/** The named charts, and those that they need. @throws Error for an unknown name */
export function select(names: readonly string[]): ReadonlyMap<string, Application> {
  const wanted = names.flatMap((name) => {
    const application = APPLICATIONS.get(name);
    if (application === undefined) throw new Error(`there is no chart ${name}; see --help`);
    return [name, ...(application.needs ?? [])];
  });
  return new Map([...APPLICATIONS].filter(([name]) => wanted.includes(name)));
}
