// @ts-check
/** The script `drivers/sandbox/site`, run in a copy of the checkout whose path has spaces. It needs no browser. */

import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { gunzipSync } from 'node:zlib';
import { Linter } from 'eslint';
import { pageFiles, pathOf } from './source.js';

const SCRIPT = '<script type="module" src="main.js"></script>';
const NO_MDBOOK = spawnSync('mdbook', ['--version']).status !== 0 && 'needs mdBook';

/** The copy's directory `drivers`. */
let checkout = '';
/** @type {import('node:child_process').ChildProcess[]} */
const servers = [];

beforeEach(() => {
  checkout = join(mkdtempSync(join(tmpdir(), 'bitcraps site ')), 'drivers');
  for (const path of ['web/files.txt', 'web/page', 'sandbox/site', 'sandbox/page', 'sandbox/built', 'docs/book'])
    cpSync(new URL(`../../${path}`, import.meta.url), join(checkout, path), { recursive: true });
  cpSync(pathOf('built/'), join(checkout, 'web/built'), { recursive: true });
  writeFileSync(join(checkout, 'docs/book/SUMMARY.md'), '# Summary\n\n[Front](../README.md)\n');
  writeFileSync(join(checkout, 'docs/README.md'), '# Front\n\n[source](../web/page/index.html), `[code](kept)`\n');
});
afterEach(() => {
  for (const server of servers.splice(0)) server.kill('SIGKILL');
  rmSync(join(checkout, '..'), { recursive: true });
});

/** @param {string} path */
const read = (path) => readFileSync(join(checkout, path));
/** @param {string} path @param {(text: string) => string} change */
const edit = (path, change) => writeFileSync(join(checkout, path), change(String(read(path))));
/** @param {string[]} args */
const site = (...args) => spawnSync('python3', ['sandbox/site', ...args], { cwd: checkout, encoding: 'utf8' });

/** @param {RegExp} message @param {string[]} args */
function assertFails(message, ...args) {
  const { status, stderr } = site(...args);
  assert.match(stderr, message);
  assert.equal(status, 1);
}

/** Returns a script's tokens with their lines, a style sheet without its comments, or any other file. @param {string} name @param {Buffer} bytes */
function codeOf(name, bytes) {
  if (name.endsWith('.css'))
    return String(bytes)
      .replace(/\s*\/\*.*?\*\/\s*|\s+/gs, ' ')
      .replace(/ +/g, ' ')
      .trim();
  if (!name.endsWith('.js')) return bytes;
  const linter = new Linter();
  linter.verify(String(bytes), { linterOptions: { noInlineConfig: true } });
  return linter.getSourceCode().ast.tokens.map(({ value, loc }) => `${loc.start.line} ${value}`);
}

/** Starts the server, and returns the address that it prints. @param {string[]} args */
async function serve(...args) {
  const child = spawn('python3', [join(checkout, 'sandbox/site'), ...args]);
  servers.push(child);
  let output = '';
  child.stderr.on('data', (text) => (output += text));
  const exited = once(child, 'close').then(([status]) => ({ status, output }));
  await new Promise((resolve, reject) => {
    child.stdout.on('data', (text) => (output += text).includes('Ctrl-C') && resolve(null));
    exited.then(() => reject(new Error(output)), reject);
  });
  return { child, exited, url: new URL(/http:\S+/.exec(output)?.[0] ?? '') };
}

for (const newline of ['\n', '\r\n']) {
  test(`the site is the ordinary page plus the sandbox, with lines that end in ${JSON.stringify(newline)}`, async () => {
    for (const path of ['web/files.txt', 'web/page/index.html', 'sandbox/site'])
      edit(path, (text) => text.replaceAll('\n', newline));
    assert.equal(site('my site').status, 0);
    for (const [name, path] of await pageFiles()) {
      if (name === 'index.html') continue;
      const source = { 'files.txt': 'web/files.txt' }[name];
      const expected = codeOf(name, source ? read(source) : readFileSync(path));
      assert.ok(isDeepStrictEqual(codeOf(name, read(`my site/${name}`)), expected), name);
    }
    const links = ['panel', 'views', 'sandbox', 'room'].map(
      (name) => `<link rel="stylesheet" href="sandbox/${name}.css">`,
    );
    const entry = [...links, '<script type="module" src="sandbox/main.js"></script>'].join(`${newline}    `);
    const index = String(read('web/page/index.html'));
    assert.equal(String(read('my site/index.html')).replace(/<template>.*<\/template>/, ''), index);
    assert.equal(
      String(read('my site/sandbox.html')).replace(/<meta name="description".*">/, ''),
      index.replace(SCRIPT, entry).replace("'none';", "'none'; frame-src 'self';"),
    );
    for (const name of readdirSync(join(checkout, 'sandbox/page')))
      assert.deepEqual(codeOf(name, read(`my site/sandbox/${name}`)), codeOf(name, read(`sandbox/page/${name}`)));
    assert.doesNotMatch(String(read('my site/main.js')), /@module/);
    assert.ok(read('my site/sandbox/licences.txt').equals(read('sandbox/built/licences.txt')));
    assert.ok(read('my site/sandbox/sandbox.wasm').equals(gunzipSync(read('sandbox/built/sandbox.wasm.gz'))));
  });
}

test('with only Python, the manual is plain text, whose links lead to copies of source files', () => {
  const python = String(spawnSync('python3', ['-c', 'import sys; print(sys.executable)']).stdout).trim();
  assert.equal(spawnSync(python, ['sandbox/site', 'out'], { cwd: checkout, env: { PATH: checkout } }).status, 0);
  const copy = 'source/drivers/web/page/index.html.html';
  const text = `[source](<a href="${copy}">../web/page/index.html</a>), \`[code](kept)\``;
  assert.ok(String(read('out/manual/index.html')).includes(text));
  assert.match(String(read(`out/manual/${copy}`)), /&lt;script type="module"/);
});

test('the book refuses dead links and anchors, unlisted pages and foreign directories', { skip: NO_MDBOOK }, () => {
  /** @param {string} folder */
  const build = (folder) => spawnSync('python3', ['docs/book/build', folder], { cwd: checkout, encoding: 'utf8' });
  assert.equal(build('out').status, 0);
  assert.match(build('web').stderr, /neither empty nor an earlier book/);
  edit('docs/README.md', () => '# Front\n\n[a](#front) [b](#back) [c](gone.rs)\n');
  for (const args of [['init'], ['add', 'drivers/docs']])
    spawnSync('git', args, { cwd: join(checkout, '..'), env: { PATH: process.env.PATH } });
  const { status, stderr } = build('out');
  assert.deepEqual(stderr.trim().split('\n'), [
    'error: drivers/docs/book/SUMMARY.md: drivers/docs/book/README.md is not listed',
    'error: index.html: index.html has no anchor #back',
    'error: index.html: source/drivers/docs/gone.rs.html does not exist',
  ]);
  assert.equal(status, 1);
});

test('a second run replaces its own files, and no others', () => {
  mkdirSync(join(checkout, 'out'));
  writeFileSync(join(checkout, 'out/CNAME'), 'mine');
  writeFileSync(join(checkout, 'out/index.html'), 'mine');
  assertFails(/must not overwrite: index\.html\. Move them away/, 'out');
  assert.deepEqual(readdirSync(join(checkout, 'out')).sort(), ['CNAME', 'index.html']);
  assert.equal(String(read('out/index.html')), 'mine');

  rmSync(join(checkout, 'out/index.html'));
  assert.equal(site('out').status, 0);
  edit('web/page/main.js', () => 'newer();');
  assert.equal(site('out').status, 0);
  assert.deepEqual([read('out/main.js'), read('out/CNAME')].map(String), ['newer();', 'mine']);

  edit('out/main.js', () => 'edited();');
  assertFails(/must not overwrite: main\.js\./, 'out');
  assertFails(/cannot write the site: .* Choose another directory/, 'out/CNAME');
});

test('a changed index.html or a damaged module is an error that says what to do', () => {
  edit('sandbox/built/sandbox.wasm.gz', () => 'damaged');
  assertFails(/cannot unpack .*sandbox\.wasm\.gz: .* complete checkout/, 'out');
  const index = String(read('web/page/index.html'));
  for (const line of [SCRIPT, 'rel="stylesheet"']) {
    edit('web/page/index.html', () => index.replaceAll(line, ''));
    assertFails(/index\.html must have .* update sandbox_page/, 'out');
  }
});

test('the server leads to the sandbox, and sends only the site, with its types and compressed', async () => {
  const { url } = await serve();
  site('out');
  assert.equal((await fetch(url.origin)).url, `http://127.0.0.1:${url.port}/sandbox.html`);
  assert.equal((await fetch(`${url.origin}/manual/`)).url, `${url.origin}/manual/index.html`);
  for (const [name, type, source] of /** @type {const} */ ([
    ['index.html', 'text/html; charset=utf-8', read('out/index.html')],
    ['sandbox/main.js?retry=1', 'text/javascript; charset=utf-8', read('out/sandbox/main.js')],
    ['sandbox/sandbox.css', 'text/css; charset=utf-8', read('out/sandbox/sandbox.css')],
    ['node.wasm', 'application/wasm', read('web/built/node.wasm')],
    ['sandbox/sandbox.wasm', 'application/wasm', gunzipSync(read('sandbox/built/sandbox.wasm.gz'))],
  ])) {
    const response = await fetch(new URL(name, url));
    const headers = ['content-type', 'content-encoding', 'cache-control'].map((key) => response.headers.get(key));
    assert.deepEqual(headers, [type, 'gzip', 'no-cache'], name);
    assert.ok(source.equals(Buffer.from(await response.arrayBuffer())), name);
  }
  for (const name of ['sandbox/', 'sandbox/site', '..%2Fsandbox%2Fsite'])
    assert.equal((await fetch(new URL(name, url))).status, 404, name);
  if (process.platform === 'linux') {
    // This fails if the server listens on all addresses.
    const other = createServer().listen(Number(url.port), '127.0.0.2');
    await once(other, 'listening');
    other.close();
  }
});

test('a second server takes a free port, revalidates cached files, and both stop cleanly', async () => {
  const first = await serve();
  assertFails(/cannot listen on port \d+: .* omit --port/, '--port', first.url.port);
  edit('web/page/main.js', () => 'newer();');
  const second = await serve();
  assert.notEqual(second.url.port, first.url.port);

  const headers = { 'if-none-match': (await fetch(first.url)).headers.get('etag') ?? '' };
  assert.equal((await fetch(first.url, { headers })).status, 304);
  assert.equal((await fetch(second.url, { headers })).status, 200);

  first.child.kill('SIGINT');
  second.child.kill('SIGTERM');
  for (const { exited, url } of [first, second])
    assert.deepEqual(await exited, {
      status: 0,
      output: `Open ${url}\nThe manual is at ${url.origin}/manual/\nPress Ctrl-C to stop.\n`,
    });
});

test('the sandbox has a description for link previews, and names its source only if told', () => {
  site('out');
  assert.match(String(read('out/sandbox.html')), /<meta property="og:description" content="A craps[^"]+"><\/head>/);
  site('out', '--source', 'https://example.org/"a"');
  assert.match(String(read('out/sandbox.html')), /"code-repository" href="https:\/\/example.org\/&quot;a&quot;">/);
  assert.match(site('out', '--source', 'example.org').stderr, /starts with https/);
});

test('--bind chooses the address', { skip: process.platform !== 'linux' }, async () => {
  const { url } = await serve('--bind', '127.0.0.2', '--port', '0');
  assert.deepEqual([url.hostname, (await fetch(url)).status], ['127.0.0.2', 200]);
  assert.match(site('--bind', '127.0.0.1:80').stderr, /give only an IP address/);
  assert.match(site('--bind', '127.0.0.1', 'out').stderr, /omit it or DIR/);
});
