// @ts-check
/**
 * A page from another machine over plain HTTP, where browsers withhold functions that they have on
 * `localhost`. Also, the address that `host` chooses on laptops with several networks.
 */

import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { launchWith } from './browser.js';
import { GUEST, HOUSE, ip, plug, unplug } from './cable.js';
import { Network, ask, joinAs, node, start } from './network.js';
import { PHONE, arrive, choose, hasChips, place, tap, visit, wrong } from './people.js';

const skip = plug() || false;
/** @type {Network | undefined} */
let network;
/** @type {import('playwright-core').Browser | undefined} */
let browser;

before(async () => {
  if (skip) return;
  [browser, network] = await launchWith(Network.start(HOUSE), GUEST.namespace);
});
after(async () => {
  await browser?.close();
  await network?.close();
  unplug();
});

test('a phone on the same network plays, and gets its chips back, over plain HTTP', { skip }, async () => {
  assert.ok(network && browser);
  const link = await network.link(await network.openTable('kitchen'));
  assert.ok(link.startsWith(`http://${HOUSE.address}:`));
  const page = await arrive(browser, link, PHONE);
  await joinAs(page, link, 'Maya');
  await hasChips(page, 500);
  assert.equal(await page.evaluate(() => isSecureContext || 'subtle' in crypto || 'clipboard' in navigator), false);
  await place(page, 'pass');

  await choose(page, 'Invite');
  await tap(page.getByRole('button', { name: 'Copy' }));
  await page.getByRole('button', { name: 'Copied' }).waitFor();
  assert.ok((await page.locator('#invite-link').inputValue()).startsWith(`http://${HOUSE.address}:`));
  assert.equal(await page.getByText('This address only works on this device').count(), 0);
  await page.context().close();

  const other = await arrive(browser, link, PHONE);
  await tap(other.locator('#join-return'));
  await other.locator('#field-former').fill('Maya');
  await other.keyboard.press('Enter');
  await network.command('game', 'return', 'Maya', await other.locator('#return-code:not(:empty)').innerText());
  await hasChips(other, 495);
  await other.context().close();
  assert.deepEqual(wrong, []);
});

/** Runs a script in the guest's namespace, and returns what it prints. @param {string} script */
const asGuest = (script) =>
  execFileSync('ip', ['netns', 'exec', GUEST.namespace, process.execPath, '-e', script], { encoding: 'utf8' });

/** Numbers the laptops, each of which has its own cable to the guest. */
let laptops = 0;
/** The limit for a test that waits for a line of the console. */
const options = { skip, timeout: 600_000 };

/**
 * Starts `host`, with its default addresses, on a laptop whose `wlan0` is on the guest's network.
 *
 * @param {import('node:test').TestContext} context
 * @param {Record<string, string>} others The laptop's other interfaces, which lead nowhere, and their addresses.
 * @param {string[]} routes
 */
async function laptop(context, others = {}, routes = []) {
  const number = ++laptops;
  const namespace = `craps-laptop-${number}-${process.pid}`;
  const cable = `cable${number}`;
  const address = `192.168.${number}.1`;
  const folder = await mkdtemp(join(tmpdir(), 'bitcraps-laptop-'));
  /** @type {import('./network.js').Running[]} */
  const programs = [];
  ip(`netns add ${namespace}`);
  context.after(async () => {
    await Promise.all(programs.map((program) => program.stop()));
    ip(`netns delete ${namespace}`);
    await rm(folder, { recursive: true, force: true });
  });
  /** @param {string} words */
  const configure = (words) => ip(`-n ${namespace} ${words}`);
  configure(`link add wlan0 type veth peer name ${cable} netns ${GUEST.namespace}`);
  // An IPv6 address would appear a second or two later, and Chromium aborts its requests at a change of network.
  ip(`-n ${GUEST.namespace} link set ${cable} addrgenmode none`);
  ip(`-n ${GUEST.namespace} address add 192.168.${number}.2/24 dev ${cable}`);
  ip(`-n ${GUEST.namespace} link set ${cable} up`);
  for (const [index, name] of Object.keys(others).entries()) {
    configure(`link add ${name} type veth peer name end${index}`);
    configure(`link set end${index} up`);
  }
  for (const [name, own] of Object.entries({ wlan0: address, ...others })) {
    configure(`address add ${own}/24 dev ${name}`);
    configure(`link set ${name} up`);
  }
  configure('link set lo up');
  for (const route of routes) configure(`route add ${route}`);

  /** Starts a node without mDNS, so that only the link leads to the host. @param {string} where @param {string} name @param {string[]} words @param {string} ready */
  async function run(where, name, words, ready) {
    const program = await start(
      ['ip', 'netns', 'exec', where, ...node(join(folder, name), ...words, '--lan', 'off')],
      ready,
    );
    programs.push(program);
    return program;
  }
  const host = await run(namespace, 'host', ['--json', 'host', '--buy-in', '500'], '"hosting"');
  /** @param {string[]} words */
  const command = (...words) => ask(join(folder, 'host'), words);
  return {
    host,
    address,
    configure,
    command,
    /** @type {string} */
    link: JSON.parse(host.line).link,
    /** The state of the check `link` of `doctor`, whose other checks depend on the machine. @returns {string} */
    diagnosis() {
      const [program = '', ...words] = node(join(folder, 'host'), 'doctor');
      return spawnSync(program, words, { encoding: 'utf8' }).stdout.match(/^\w+ +link: .*/m)?.[0] ?? '';
    },
    /** Returns the status of a request for the host's state that claims to come from `origin`. @param {string} page @param {string} origin */
    statusFrom(page, origin) {
      const request = { method: 'POST', headers: { origin, 'content-type': 'application/json' }, body: '{}' };
      return Number(
        asGuest(
          `fetch('${page}host/state', ${JSON.stringify(request)}).then(({ status }) => console.log(String(status)))`,
        ),
      );
    },
    /** Fetches the page of `link` as the guest, passes the link to `join`, and bets. @param {string} link */
    async joinAndBet(link) {
      assert.match(
        asGuest(`fetch('${link}').then((response) => response.text()).then(console.log)`),
        /<!doctype html>/i,
      );
      await run(GUEST.namespace, 'guest', ['join', link, '--name', 'Ben'], 'ready: ');
      const guest = join(folder, 'guest');
      while ((await ask(guest, ['balance'])).balance !== 500) await sleep(200);
      await ask(guest, ['sit', '1']);
      await ask(guest, ['bet', '1', 'pass', '5']);
    },
  };
}

/** Opens `link` on the guest's phone, and bets. @param {string} link */
async function openAndBet(link) {
  assert.ok(browser);
  const page = await visit(browser, link, PHONE);
  await place(page, 'pass');
  await page.context().close();
  assert.deepEqual(wrong, []);
}

test(
  'a phone reaches a host with a full-tunnel VPN, and doctor names the firewall until then',
  options,
  async (context) => {
    const { link, address, diagnosis } = await laptop(context, { tun0: '10.8.0.6' }, [
      'default dev wlan0',
      '0.0.0.0/1 dev tun0',
      '128.0.0.0/1 dev tun0',
    ]);
    assert.equal(new URL(link).hostname, address);
    assert.match(diagnosis(), /^ok .*firewall allow TCP 7713 and 7711/);
    await openAndBet(link);
    assert.match(diagnosis(), /^ok .*other devices have connected/);
  },
);

test('a guest reaches a host without a default route', options, async (context) => {
  const { link, joinAndBet } = await laptop(context);
  await joinAndBet(link);
});

test('a guest reaches a host with container bridges', options, async (context) => {
  const { link, joinAndBet } = await laptop(context, {
    docker0: '172.17.0.1',
    'br-3f2a9c0d11be': '172.18.0.1',
    virbr0: '10.0.3.1',
  });
  await joinAndBet(link);
});

test('guests reach a host whose address has changed', options, async (context) => {
  const { host, address, configure, command, diagnosis, statusFrom, joinAndBet } = await laptop(context);
  // The address is watched once the console answers.
  const answer = host.lineWith('"hosting"');
  host.tell('link');
  await answer;
  const offline = host.lineWith('lost its network');
  configure('address flush dev wlan0');
  await offline;
  assert.match(diagnosis(), /^FAIL .*only on this computer/);

  const moved = `${address}00`;
  const invitation = host.lineWith('"hosting"');
  configure(`address add ${moved}/24 dev wlan0`);
  const { link } = JSON.parse(await invitation);
  const page = `http://${moved}:7713/`;
  assert.ok(link.startsWith(page), link);
  assert.equal((await command('status')).web, page);
  assert.ok((await command('invite', '--link')).link.startsWith(page));
  // The old address may now be another machine's.
  assert.deepEqual(
    [moved, address].map((from) => statusFrom(page, `http://${from}:7713`)),
    [401, 403],
  );
  await openAndBet(link);
  await joinAndBet(link);

  assert.ok(browser);
  const tools = await visit(browser, (await command('game', 'host-link', '--remote')).link, PHONE, 'Hosty');
  await choose(tools, 'Invite');
  assert.ok((await tools.locator('#invite-link').inputValue()).startsWith(page));
  await tools.context().close();
});
