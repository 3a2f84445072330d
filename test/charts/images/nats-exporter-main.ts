/** Stands in for NATS's exporter, which neither Debian nor conda-forge has. */
import { createServer } from 'node:http';

async function metrics(): Promise<string> {
  const response = await fetch(`${process.argv.at(-1)}varz`);
  const { routes } = (await response.json()) as { readonly routes: number };
  return `nats_varz_routes ${routes}\n`;
}

process.on('SIGTERM', () => process.exit(0));
createServer((_request, response) => {
  metrics().then(
    (body) => response.setHeader('content-type', 'text/plain; version=0.0.4').end(body),
    (error: unknown) => response.writeHead(502).end(String(error)),
  );
}).listen(7777);
