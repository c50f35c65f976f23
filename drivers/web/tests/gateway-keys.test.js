// @ts-check
/** Players who come through a real gateway keep their chips: after losing the browser's storage, and in a successor. */

import assert from 'node:assert/strict';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, afterEach, before, test } from 'node:test';
import { Profile, temporaryStore } from '../page/node/profile.js';
import { Routes } from '../page/node/routes.js';
import { launchWith } from './browser.js';
import { Night, ask, joinAs, node, start } from './network.js';
import { arrive, button, choose, closePages, hasChips, tap } from './people.js';
import { audit } from './screens.js';
import { fromSource } from './source.js';

/** @typedef {import('playwright-core').Page} Page */

const SMALL = { width: 360, height: 640 };
const HELLO = 'bitcraps keys 1\n';

let folder = '';
/** The address of the gateway's page. */
let site = '';
/** @type {import('playwright-core').Browser} */
let browser;
/** @type {import('./network.js').Running} */
let gateway;
/** @type {{port: number, close: () => void} | null} */
let front = null;
/** @type {Night} */
let night;
/** @type {Night[]} */
const successors = [];

before(async () => {
  folder = await mkdtemp(join(tmpdir(), 'bitcraps-gateway-keys-'));
  gateway = await start(node(join(folder, 'gateway'), '--json', 'gateway', '--plain-http', '127.0.0.1:0'), '"ready"');
  const { via, listen } = JSON.parse(gateway.line);
  if (process.env.BITCRAPS_PAGE === 'source') front = await fromSource(Number(listen.split(':')[1]));
  site = `http://${front ? `127.0.0.1:${front.port}` : listen}/`;
  [browser, night] = await launchWith(Night.start(['--via', via]));
});
afterEach(() => closePages(browser));
after(async () => {
  await browser?.close();
  front?.close();
  await Promise.all([night?.close(), ...successors.map((successor) => successor.stop()), gateway?.stop('SIGKILL')]);
  await rm(folder, { recursive: true, force: true });
});

/** @param {Night} game */
const linkTo = (game) => game.link.replace(game.origin, site);
/** The names of the players whose keys a host has. @param {Night} game @returns {Promise<string[]>} */
const copies = async (game) =>
  (await game.command('game', 'key-copies')).players.map((/** @type {{called: string}} */ { called }) => called);

/** Audits the screen, and saves a picture if asked to. @param {Page} page @param {string} name */
async function look(page, name) {
  await audit(page);
  if (process.env.BITCRAPS_SHOTS) await page.screenshot({ path: join(process.env.BITCRAPS_SHOTS, `${name}.png`) });
}

/** Joins the first game in a new browser. @param {string} name */
async function newPlayer(name) {
  const page = await arrive(browser, linkTo(night), SMALL);
  await joinAs(page, linkTo(night), name);
  await hasChips(page, 500);
  return page;
}

/** Gets a player's key back from the host, in a new browser. @param {Night} game @param {string} name */
async function recover(game, name) {
  const page = await arrive(browser, linkTo(game), SMALL);
  await page.locator('#join-return').click();
  await page.locator('#field-former').fill(name);
  await look(page, 'recovery');
  await button(page, 'Ask the host').click();
  await game.command(
    'game',
    'return',
    name,
    await page.locator('#return-code', { hasText: /\w{3}-\w{3}-\w{3}/ }).innerText(),
  );
  return page;
}

/** Stops a game, and hosts its successor: with the same key, or with the one in `name`'s directory. @param {Night} game @param {string} name */
async function succeed(game, name, isSameHost = true) {
  const [next, file] = [new Night(join(folder, name), game.flags), join(folder, `${name}.successor`)];
  const { network } = await game.command('status');
  await game.stop();
  await mkdir(next.folder, { recursive: true });
  const { card } = await (isSameHost ? game : next).command('key', 'card');
  await game.command('network', 'successor', 'found', '--validator', card, '--out', file);
  const joining = ['network', 'successor', 'join', file, '--network-key', `${file}.key`];
  if (isSameHost) await game.command(...joining, '--into', join(next.folder, 'host'));
  else await next.command(...joining, '--network', network);
  successors.push(next);
  await next.run();
  return next;
}

/** Opens a successor's link, takes the inherited key, and joins. @param {Page} page @param {Night} game @param {boolean} leavesKey */
async function moveTo(page, game, leavesKey) {
  await page.goto(linkTo(game));
  await page.getByText('This game lists your account from the earlier game “Kitchen”.').waitFor();
  await look(page, 'inherited');
  await tap(button(page, 'Continue with my chips'));
  await page.locator('#join-go', { hasText: 'Join with 500 chips' }).waitFor();
  assert.equal(await page.getByText('The host keeps a spare key').count(), Number(leavesKey));
  await tap(page.locator('#join-go'));
}

test('the host returns the key of a player who has lost their storage, and the gateway reads none of it', async () => {
  const maya = await arrive(browser, 'about:blank', SMALL);
  /** @type {(string | Buffer)[]} */
  const traffic = [];
  maya.on('websocket', (socket) => {
    socket.on('framesent', ({ payload }) => traffic.push(payload));
    socket.on('framereceived', ({ payload }) => traffic.push(payload));
  });
  await night.command('game', 'goal', '500');
  await joinAs(maya, linkTo(night), 'Maya');
  await night.command('transfer', 'Maya', '77');
  await hasChips(maya, 577);
  // The night's terms take the same path: this goal was announced before the page was there.
  await maya.locator('#goal', { hasText: '500 rolls left' }).waitFor();
  await choose(maya, 'Key and recovery');
  await tap(button(maya, 'Remove the spare key'));
  await maya.getByText('This table’s host is Anna.').waitFor();
  assert.deepEqual(await copies(night), []);
  await tap(button(maya, 'Leave a spare key with the host'));
  await button(maya, 'Remove the spare key').waitFor();
  await maya.getByText('Your return link', { exact: true }).click();
  const link = await maya.locator('#return-link').inputValue();
  assert.deepEqual(
    [HELLO, 'Maya', 'deposit'].map((text) => traffic.some((frame) => frame.includes(text))),
    [true, false, false],
  );
  await maya.context().close();

  const again = await recover(night, 'maya');
  await hasChips(again, 577);
  await again.context().close();

  // A removal contains the key, so a host's word is not enough to send one.
  const other = await arrive(browser, link, SMALL);
  await tap(button(other, 'Play as Maya with 577 chips'));
  await hasChips(other, 577);
  await choose(other, 'Key and recovery');
  await other.locator('#copy-state', { hasText: 'The host says that it has a spare key' }).waitFor();
  assert.equal(await other.locator('#copy-toggle').count(), 0);
});

test('a page leaves no key, and claims none, if the gateway changes the handshake', async () => {
  const page = await arrive(browser, 'about:blank', SMALL);
  let changed = 0;
  await page.routeWebSocket(/\/relay/, (socket) => {
    const server = socket.connectToServer();
    socket.onMessage((message) => {
      const frame = Buffer.from(message);
      if (frame.includes(HELLO)) frame.fill((changed += 1), frame.length - 32);
      server.send(frame);
    });
  });
  await joinAs(page, linkTo(night), 'Omar');
  await hasChips(page, 500);
  await choose(page, 'Key and recovery');
  await page.locator('#copy-state', { hasText: 'the host cannot keep a spare key' }).waitFor();
  assert.ok(changed > 0 && !(await copies(night)).includes('Omar'));
});

test('chips and spare keys follow a game through two successors, and a new host gets no key unasked', async () => {
  const [pia, quinn, rosa] = [await newPlayer('Pia'), await newPlayer('Quinn'), await newPlayer('Rosa')];
  await Promise.all([pia.goto('about:blank'), quinn.goto('about:blank'), rosa.context().close()]);
  // The third game's host needs chips for its bank.
  await night.command('transfer', (await ask(join(folder, 'third', 'host'), ['key', 'card'])).address, '200000');

  const second = await succeed(night, 'second');
  await moveTo(pia, second, true);
  await hasChips(pia, 1000);
  await pia.context().close();
  const returned = await recover(second, 'Rosa');
  await returned.locator('#join-go', { hasText: 'Join with 500 chips' }).waitFor();
  await returned.locator('#join-name').waitFor({ state: 'hidden' });
  await tap(returned.locator('#join-go'));
  await hasChips(returned, 1000);
  await returned.context().close();

  // Quinn has missed the second game.
  const third = await succeed(second, 'third', false);
  await moveTo(quinn, third, false);
  await hasChips(quinn, 1000);
  await choose(quinn, 'Key and recovery');
  await quinn.getByText('this host could use your chips there too').waitFor();
  await look(quinn, 'shared-key');
  assert.deepEqual(await copies(third), []);
});

test('forged routes cannot hide the page endpoint of a host, and another node’s endpoint is not tried', () => {
  const routes = new Routes(new Profile(temporaryStore()), null);
  const url = 'https://named.example/';
  routes.addTicket({
    gateways: [{ url, token: null }],
    nodes: [
      { link: 'a', door: 'other' },
      { link: 'b', door: 'host' },
    ],
  });
  routes.prove(routes.all.find(({ door }) => door === 'other') ?? assert.fail(), 'somebody');
  routes.addDirectory([
    { peer: 'liar', url, door: 'host' },
    ...Array.from({ length: 20 }, (_, number) => ({ peer: 'anna', url, door: `forged-${number}` })),
  ]);
  assert.deepEqual(
    routes.endpointsOf('anna').map(({ door }) => door?.replace(/-.*/, '')),
    ['host', ...Array(5).fill('forged')],
  );
});
