// @ts-check
/**
 * Serves the page from this folder in front of a node, so that a change can be tried without compiling
 * the program: `BITCRAPS_PAGE=source`. Everything else, its policy and its WebSocket too, is the node's.
 *
 * @module
 */

import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer, request as ask } from 'node:http';
import { connect } from 'node:net';
import { join, posix } from 'node:path';
import { pipeline } from 'node:stream';
import { gzipSync } from 'node:zlib';

/** Where a file is; `BITCRAPS_WEB_BUILT` names another folder for what is built, as it does for `build`. @param {string} path */
export function pathOf(path) {
  const built = process.env.BITCRAPS_WEB_BUILT;
  return built && path.startsWith('built/')
    ? join(built, path.slice('built/'.length))
    : new URL(`../${path}`, import.meta.url);
}

/** The compressed size of a quick build of `node.wasm` over that of `build --release`, measured at 0.5.0. */
const QUICK_RATIOS = { rustup: 1.4, Debian: 1.13 };

/** Returns the factor by which a module is larger than its release build. @param {string | URL} inputs Its `inputs.txt`. */
export async function sizeRatio(inputs) {
  const text = await readFile(inputs, 'utf8');
  return Object.entries(QUICK_RATIOS).find(([name]) => text.includes(`quick build with ${name}`))?.[1] ?? 1;
}

/** The page's files, each by its name in the browser. */
export async function pageFiles() {
  const list = await readFile(new URL('../files.txt', import.meta.url), 'utf8');
  return new Map(
    [...list.matchAll(/serve!\("(.+)", "(.+)"\)/g)].map(([, name = '', path = '']) => [name, pathOf(path)]),
  );
}

/** Returns the compressed size of `index.html` and of each file that it needs without `import()`. */
export async function firstFiles() {
  const files = await pageFiles();
  /** @type {Map<string, number>} */
  const sizes = new Map([['index.html', 0]]);
  for (const name of sizes.keys()) {
    const text = await readFile(files.get(name) ?? name, 'utf8');
    sizes.set(name, gzipSync(text, { level: 9 }).length);
    for (const [, path = ''] of text.matchAll(
      /(?:^import '| from '|(?:src|href)="|url\(['"]?)([\w./-]+\.(?:js|css|svg))/gm,
    )) {
      const needed = posix.join(name, '..', path);
      if (!sizes.has(needed)) sizes.set(needed, 0);
    }
  }
  return sizes.set('node.wasm', (await readFile(pathOf('built/node.wasm.gz'))).length);
}

/** @param {number} port The node's. @param {number} [own] @returns {Promise<{port: number, close: () => void}>} */
export async function fromSource(port, own = 0) {
  const files = await pageFiles();
  const server = createServer((request, response) => {
    const name = (request.url ?? '').slice(1).replace(/[?#].*/, '') || 'index.html';
    const path = files.get(name);
    const headers = { ...request.headers };
    delete headers['if-none-match'];
    delete headers['accept-encoding'];
    // A new connection each time, closed at once: the node admits only so many from one address.
    headers.connection = 'close';
    const asked = ask(
      { host: '127.0.0.1', port, path: request.url, method: request.method, headers, agent: false },
      async (answer) => {
        const body = path && (await readFile(path));
        const { etag, 'content-length': length, ...others } = answer.headers;
        // A file that the node does not have yet gets its type here.
        if (body && answer.statusCode === 404)
          response.writeHead(200, { 'content-type': name.endsWith('.css') ? 'text/css' : 'text/javascript' });
        else response.writeHead(answer.statusCode ?? 500, body ? others : answer.headers);
        (void etag, length);
        if (body) response.end(body);
        else answer.pipe(response);
      },
    );
    asked.on('error', () => response.destroy());
    response.on('close', () => asked.destroy());
    request.pipe(asked);
  });
  server.on('upgrade', (request, socket, head) => {
    const node = connect(port, '127.0.0.1', () => {
      const { rawHeaders } = request;
      const lines = rawHeaders.flatMap((name, index) => (index % 2 ? [] : [`${name}: ${rawHeaders[index + 1]}`]));
      node.write([`GET ${request.url} HTTP/1.1`, ...lines, '', ''].join('\r\n'));
      node.write(head);
    });
    // When one side ends, so does the other, however it came.
    pipeline(node, socket, node, () => {
      node.destroy();
      socket.destroy();
    });
  });
  await once(server.listen(own, '127.0.0.1'), 'listening');
  const address = /** @type {import('node:net').AddressInfo} */ (server.address());
  return { port: address.port, close: () => server.close() };
}
