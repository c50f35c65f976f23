// @ts-check
/** The page outlives the nodes and gateways through which it plays, and keeps networks apart where one address serves many. */

import assert from 'node:assert/strict';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Profile, temporaryStore } from '../page/node/profile.js';
import { Routes } from '../page/node/routes.js';
import { launchWith } from './browser.js';
import { ask, freePort, joinAs, node, start } from './network.js';
import { PATIENCE, PHONE, arrive, atTable, choose, closePages, hasChips, isUp, place, press, roll } from './people.js';
import { fromSource, pageFiles } from './source.js';

/** @typedef {import('./network.js').Running} Running */
/** @typedef {import('playwright-core').Page} Page */

const VALIDATORS = [0, 1, 2, 3];
const BASE = '/games/craps/';

let folder = '';
/** @type {import('playwright-core').Browser} */
let browser;
/** @type {{running: Running, via: string, host: string}[]} */
const gateways = [];
/** @type {{running: Running | null, command: string[], web: number}[]} */
const nodes = [];
/** A static host, which serves the page's files under {@link BASE} and nothing else. @type {import('node:http').Server} */
let site;
let siteUrl = '';

/** Runs a command of a validator. @param {number} index @param {string[]} words */
const command = (index, ...words) => ask(join(folder, `node-${index}`), words);
const running = () => VALIDATORS.filter((index) => nodes[index]?.running);

/** @param {number} index */
async function run(index) {
  const it = nodes[index];
  if (it && !it.running) it.running = await start(it.command, '"ready"');
}

/** @param {number} index */
async function kill(index) {
  const it = nodes[index];
  await it?.running?.stop('SIGKILL');
  if (it) it.running = null;
}

/** Waits until two running validators have a subscribed page, and returns them. */
async function linkedNodes() {
  for (const end = Date.now() + PATIENCE; Date.now() < end; await sleep(200)) {
    const all = await Promise.all(
      running().map(async (index) => ((await command(index, 'status')).subscribers ? [index] : [])),
    );
    if (all.flat().length >= 2) return all.flat();
  }
  return assert.fail('the page is not linked to two nodes');
}

/** Opens a table where the house never throws before the test does. Returns it with a ticket from validator 0. @param {string} name */
async function invite(name) {
  const { table } = await command(0, 'table', 'open', name, '20000', '--rules', join(folder, 'rules.json'));
  return { table, ticket: (await command(0, 'invite', '--chips', '500', '--table', String(table))).ticket };
}

/** Adds 5 chips to the field bet during a failure, and checks that exactly those were bet. @param {Page} page @param {() => Promise<unknown>} fail @param {number} total */
async function betDuring(page, fail, total) {
  await press(page, '#felt [data-bet="field"]');
  await fail();
  await isUp(page, 'field', total);
  await hasChips(page, 500 - 5 - total);
}

before(async () => {
  folder = await mkdtemp(join(tmpdir(), 'bitcraps-reach-'));
  await writeFile(join(folder, 'rules.json'), JSON.stringify({ window_ms: 100, shooter_ms: 3_600_000 }));
  for (const name of ['gateway-a', 'gateway-b']) {
    const gateway = await start(
      node(join(folder, name), '--json', 'gateway', '--plain-http', '127.0.0.1:0'),
      '"ready"',
    );
    const { via, listen } = JSON.parse(gateway.line);
    gateways.push({ running: gateway, via, host: listen });
  }
  const cards = await Promise.all(VALIDATORS.map(async (index) => (await command(index, 'key', 'card')).card));
  await command(0, 'network', 'new', ...cards.flatMap((card) => ['--validator', card]));
  const ports = new Set();
  while (ports.size < 2 * VALIDATORS.length) ports.add(await freePort());
  const [peers, webs] = [
    [...ports].slice(0, VALIDATORS.length).map((port) => `127.0.0.1:${port}`),
    [...ports].slice(VALIDATORS.length),
  ];
  for (const index of VALIDATORS) {
    const genesis = index
      ? ['--genesis', join(folder, 'node-0', 'genesis'), '--peers', peers.slice(0, index).join()]
      : [];
    const flags = [
      '--listen',
      peers[index] ?? '',
      '--web',
      `127.0.0.1:${webs[index]}`,
      '--lan',
      'off',
      '--via',
      gateways.map(({ via }) => via).join(),
      ...genesis,
    ];
    nodes.push({
      running: null,
      command: node(join(folder, `node-${index}`), '--json', 'node', ...flags),
      web: webs[index],
    });
  }

  const files = await pageFiles();
  const types = /** @type {Record<string, string>} */ ({
    html: 'text/html',
    js: 'text/javascript',
    css: 'text/css',
    svg: 'image/svg+xml',
  });
  site = createServer(async (request, response) => {
    const name = request.url?.startsWith(BASE) ? request.url.slice(BASE.length) || 'index.html' : '';
    const path = request.method === 'GET' && files.get(name);
    if (path)
      response
        .writeHead(200, { 'content-type': types[name.replace(/.*\./, '')] ?? 'application/octet-stream' })
        .end(await readFile(path));
    else response.writeHead(404).end();
  });
  await new Promise((resolve) => site.listen(0, '127.0.0.1', () => resolve(null)));
  siteUrl = `http://127.0.0.1:${/** @type {import('node:net').AddressInfo} */ (site.address()).port}${BASE}`;
  const starts = VALIDATORS.map(run);
  // If one fails, the others must have started before they can be stopped.
  [browser] = await launchWith(Promise.allSettled(starts).then(async () => void (await Promise.all(starts))));
});

after(async () => {
  await browser?.close();
  site?.close();
  await Promise.all([...VALIDATORS.map(kill), ...gateways.map((gateway) => gateway.running.stop('SIGKILL'))]);
  await rm(folder, { recursive: true, force: true });
});

test('on a local network, a page plays on when the node that served it is killed', async (t) => {
  const web = nodes[0]?.web ?? 0;
  const front = process.env.BITCRAPS_PAGE === 'source' ? await fromSource(web) : null;
  t.after(() => front?.close());
  const { ticket } = await invite('kitchen');
  const page = await arrive(browser, 'about:blank', PHONE);
  // The gateways are out of reach, so only the directory of its server can lead the page to other nodes.
  await page.addInitScript(() => {
    window.WebSocket = class extends WebSocket {
      /** @param {string | URL} url */
      constructor(url) {
        if (!String(url).endsWith('/link')) throw new Error('blocked');
        super(url);
      }
    };
  });
  await joinAs(page, `http://127.0.0.1:${front?.port ?? web}/#${ticket}`, 'Maya');
  await atTable(page);
  await place(page, 'pass');
  assert.ok((await linkedNodes()).includes(0));
  await betDuring(page, () => kill(0), 5);
  await roll(page);
  await closePages(browser);
});

test('a page from a static host plays through gateways, and outlives a node and a gateway', async () => {
  await run(0);
  const { table, ticket } = await invite('porch');
  const page = await arrive(browser, siteUrl, PHONE);
  await page.getByText('You need an invitation').waitFor();
  /** @type {import('playwright-core').WebSocket[]} */
  const sockets = [];
  page.on('websocket', (socket) => sockets.push(socket));
  await page.goto('about:blank');
  await joinAs(page, `${siteUrl}#${ticket}`, 'Noor');
  await atTable(page);
  await place(page, 'pass');

  const [victim = 0] = await linkedNodes();
  await betDuring(page, () => kill(victim), 5);
  await linkedNodes();
  const used = gateways.find(({ host }) =>
    sockets.some((socket) => !socket.isClosed() && new URL(socket.url()).host === host),
  );
  await betDuring(page, () => used?.running.stop('SIGKILL') ?? assert.fail('no gateway is in use'), 10);
  assert.deepEqual(
    sockets.filter((socket) => new URL(socket.url()).pathname !== '/relay'),
    [],
  );

  // Without a ticket, the page returns to this game, by the routes that it has stored.
  await page.goto('about:blank');
  await page.goto(`${siteUrl}#table=${table}`);
  await hasChips(page, 485);
  await roll(page);

  // A return link is all that another browser needs.
  await choose(page, 'Key and recovery');
  await page.getByText('Your return link', { exact: true }).click();
  const link = await page.locator('#return-link').inputValue();
  await closePages(browser);
  const other = await arrive(browser, link, PHONE);
  await other.locator('#join-go', { hasText: 'Play as Noor' }).waitFor();
  await closePages(browser);
});

/** Returns the routes of a page from `server`, with one gateway in its ticket. @param {string | null} server */
function routesAt(server, profile = new Profile(temporaryStore())) {
  const routes = new Routes(profile, server === null ? null : new URL(server));
  routes.addTicket({
    gateways: [{ url: 'https://named.example/', token: 'T' }],
    nodes: [{ link: 'link', door: 'ticket' }],
  });
  return routes;
}

test('peers can add only page endpoints at the gateways of a ticket, and addresses near the page', () => {
  const addresses = [
    '127.0.0.1:1',
    '0x7f.1:2',
    '192.168.1.3:7713',
    'pi.local:7713',
    '192.0.2.1:7713',
    '10.0.0.1.other.example:80',
    '[2001:db8::1]:80',
    '0.0.0.0:1',
  ];
  const entries = [
    ...addresses.map((address) => ({ peer: 'p', address })),
    ...['named', 'other'].map((name) => ({ peer: 'p', url: `https://${name}.example/`, door: 'heard' })),
  ];
  const learned = (/** @type {string | null} */ server) => {
    const routes = routesAt(server);
    routes.addDirectory(entries);
    return routes.all
      .filter(({ peer }) => peer)
      .map(({ url }) => url.split('/')[2])
      .reverse();
  };
  assert.deepEqual(learned('http://127.0.0.1:7713/'), [...addresses.slice(0, 4), 'named.example']);
  assert.deepEqual(learned('http://192.168.1.2:7713/'), [...addresses.slice(2, 4), 'named.example']);
  for (const server of ['http://craps.example/', 'https://192.168.1.2/', null])
    assert.deepEqual(learned(server), ['named.example']);
});

test('a flood of page endpoints displaces neither those of the ticket nor one that has worked', () => {
  const profile = new Profile(temporaryStore());
  const routes = routesAt(null, profile);
  const hear = (/** @type {string} */ door) =>
    routes.addDirectory([{ peer: 'liar', url: 'https://named.example/', door }]);
  hear('worked');
  routes.prove(routes.all[0] ?? assert.fail(), 'honest');
  hear('worked');
  for (let door = 0; door < 100; door += 1) hear(`flood-${door}`);
  const { all } = new Routes(profile, null);
  assert.equal(all.length, 48);
  assert.deepEqual(
    all.filter(({ door }) => !door?.startsWith('flood')).map(({ door, peer }) => [door, peer]),
    [
      ['worked', 'honest'],
      ['ticket', undefined],
    ],
  );
});

test('a ticket displaces neither a gateway that has worked nor its token', () => {
  const profile = new Profile(temporaryStore());
  const first = routesAt(null, profile);
  const route = first.all[0] ?? assert.fail();
  first.prove(route, 'honest');
  const open = (/** @type {string[]} */ names, /** @type {string} */ token) => {
    const routes = new Routes(profile, null);
    routes.addTicket({
      gateways: names.map((name) => ({ url: `https://${name}.example/`, token })),
      nodes: [{ link: 'other', door: 'other' }],
    });
    return routes;
  };
  open(['a', 'b', 'c', 'd'], 'wrong');
  assert.equal(open(['named', 'e', 'f', 'g'], 'wrong').tokenFor(route), 'wrong');
  const later = new Routes(profile, null);
  assert.deepEqual(
    later.all.filter(({ isProved }) => isProved),
    [route],
  );
  const { gateways: shared } = later.forTicket();
  assert.deepEqual([shared.length, shared[0]], [4, 'https://named.example/?token=T']);
  open(['named'], 'rotated').prove(route, 'honest');
  assert.equal(new Routes(profile, null).tokenFor(route), 'rotated');
});

test('each network at one address has its own key, and a key from a node’s page stays in use', () => {
  const store = temporaryStore(
    (name) => ({ 'bitcraps.key': 'released', 'bitcraps.network': 'old', 'bitcraps.keys': 'private' })[name] ?? null,
  );
  const open = (/** @type {string} */ network, isServed = false) => {
    const profile = new Profile(store);
    profile.select(network, isServed);
    if (profile.read('key') === null) profile.write('key', `of ${network}`);
    return [profile.read('key'), profile.read('keys')];
  };
  const keys = [
    ['of a', null],
    ['released', 'private'],
    ['of b', null],
    ['of a', null],
    ['released', 'private'],
  ];
  assert.deepEqual(
    ['a', 'old', 'b', 'a', 'old'].map((network) => open(network)),
    keys,
  );
  assert.deepEqual(
    [open('a', true), open('new', true)],
    [
      ['of a', null],
      ['released', null],
    ],
  );
});
