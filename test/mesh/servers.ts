/** Starts unmodified servers in pods. */
import { once } from 'node:events';
import { realpathSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { dirname, join } from 'node:path';
import { HOST_IPV4, MARKER } from './host.ts';
import { findProgram, until, type Program } from './machine.ts';
import type { Pod } from './pod.ts';

/** Answers every connection with the pod's name, then echoes. Appends its input to `received`. */
export function startEcho(pod: Pod, port: number, bind = '[::]'): Promise<Program> {
  const listen = `TCP${bind.startsWith('[') ? 6 : 4}-LISTEN:${port},bind=${bind},fork,reuseaddr`;
  const answer = `SYSTEM:"echo ${pod.name}; tee -a received"`;
  return pod.serve(port, `touch received; exec socat -t 60 ${listen},backlog=512 ${answer}`);
}

/** A script that sends the marker, half-closes, and prints the answer. */
export function call(target: string): string {
  return `echo ${MARKER} | socat -t 60 - TCP:${target}`;
}

/** A script that prints what a server sends, and fails if the connection is reset. */
export function download(target: string): string {
  return `exec 3<>/dev/tcp/${target.replace(/:(\d+)$/, '/$1')}; cat <&3`;
}

/** Serves the pod's name, the client's address and the marker on port 8080. */
export function startNginx(pod: Pod): Promise<Program> {
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'];
  writeFileSync(
    join(pod.directory, 'nginx.conf'),
    `daemon off; master_process off; user root; pid nginx.pid; worker_rlimit_nofile 16384;
    events { worker_connections 16000; }
    http {
      access_log off; keepalive_requests 1000000000; keepalive_timeout 600;
      ${temporary.map((name) => `${name}_temp_path temporary;`).join(' ')}
      server {
        listen 8080 backlog=4096; listen [::]:8080;
        location / { return 200 "${pod.name} $remote_addr ${MARKER}\\n"; }
        location /files/ { alias ${pod.directory}/; sendfile on; }
        location /moved { absolute_redirect off; return 302 /files/ready; }
      }
    }`,
  );
  return pod.serve(8080, 'exec nginx -p . -e stderr -c nginx.conf');
}

/** Runs a web server on the host. */
export async function withOutsideServer(use: () => Promise<void>): Promise<void> {
  const server = createServer((_request, response) => response.end('outside'));
  await once(server.listen(8443, HOST_IPV4), 'listening');
  await use().finally(() => server.close().closeAllConnections());
}

/** A command of PostgreSQL with its full path. */
export function postgresProgram(name: string): string {
  return join(dirname(realpathSync(findProgram('initdb') ?? '')), name);
}

/** @param client the host name or address range that `pg_hba.conf` accepts */
export async function startPostgres(pod: Pod, client: string): Promise<void> {
  await pod.run(
    `${postgresProgram('initdb')} --no-sync --locale=C -U postgres -A trust data
    printf 'host all all ${client} trust\\nlocal all all trust\\n' > data/pg_hba.conf`,
    'nobody',
  );
  const options = "-D data -k . -c listen_addresses='*' -c fsync=off";
  const server = await pod.serve(5432, `exec ${postgresProgram('postgres')} ${options}`, 'nobody');
  await until('PostgreSQL', () => server.output.includes('ready to accept connections'));
}
