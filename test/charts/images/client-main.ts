/**
 * The test's pod in the release. It relays CONNECT requests, so that the test calls Services from
 * inside the mesh, and returns a variable for GET /NAME, so that it learns generated passwords.
 */
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { pipeline } from 'node:stream';

process.on('SIGTERM', () => process.exit(0));
createServer(({ url = '' }, response) => response.end(process.env[url.slice(1)]))
  .on('connect', ({ url = '' }, socket) => {
    const [host = '', port] = url.split(':');
    const upstream = connect(Number(port), host);
    upstream.on('connect', () => socket.write('HTTP/1.1 200 OK\r\n\r\n'));
    pipeline(socket, upstream, socket, () => upstream.destroy());
  })
  .listen(8080);
