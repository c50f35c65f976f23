// @ts-check
/**
 * Serves the page with saved answers instead of its node, under the same kind of policy as a node does.
 *
 * @module
 */

import { once } from 'node:events';
import { createServer } from 'node:http';
import { readFile } from 'node:fs/promises';
import { extname } from 'node:path';
import { pathOf } from './source.js';

export const TYPES = /** @type {Record<string, string>} */ ({
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript',
  '.css': 'text/css',
  '.svg': 'image/svg+xml',
  '.json': 'application/json',
  '.wasm': 'application/wasm',
});
/** The files that are not in `page/`. @type {Record<string, string>} */
const ELSEWHERE = { '/page/files.txt': 'files.txt', '/page/node.wasm': 'built/node.wasm' };
const POLICY =
  "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'";

/** @param {number} [port] @returns {Promise<{origin: string, close: () => void}>} */
export async function serve(port = 0) {
  const server = createServer(async (request, response) => {
    const { pathname } = new URL(request.url ?? '/', 'http://localhost');
    // The page is at /page/, as in this directory, so that the fixture node can import its modules.
    const name = pathname.endsWith('/') ? `${pathname}index.html` : pathname;
    if (name === '/page/node/node.js') {
      response.writeHead(302, { location: '/tests/fixture-node.js' }).end();
      return;
    }
    try {
      if (name.includes('..')) throw new Error('outside');
      const body = await readFile(pathOf(ELSEWHERE[name] ?? name.slice(1)));
      response.writeHead(200, {
        'content-type': TYPES[extname(name)] ?? 'application/octet-stream',
        'content-security-policy': POLICY,
      });
      response.end(body);
    } catch {
      response.writeHead(404).end();
    }
  });
  await once(server.listen(port, '127.0.0.1'), 'listening');
  const address = /** @type {import('node:net').AddressInfo} */ (server.address());
  return { origin: `http://127.0.0.1:${address.port}`, close: () => server.close() };
}
