// @ts-check
/**
 * A page from another machine over plain HTTP, where browsers withhold functions that they have on
 * `localhost`: two network namespaces with a cable between them. Their addresses exist nowhere else.
 */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { after, before, test } from 'node:test';
import { launch } from './browser.js';
import { Network, joinAs } from './network.js';
import { PHONE, arrive, choose, hasChips, place, wrong } from './people.js';

const HOUSE = { namespace: `craps-house-${process.pid}`, device: 'house', address: '192.168.77.1' };
const GUEST = { namespace: `craps-guest-${process.pid}`, device: 'guest', address: '192.168.77.2' };

/** @param {string} words */
const ip = (words) => execFileSync('ip', words.split(' '), { stdio: 'pipe' });

/** Why there are no namespaces here; empty if there are. */
function refusal() {
  if (process.getuid?.() !== 0) return 'only root can make network namespaces';
  try {
    for (const { namespace } of [HOUSE, GUEST]) ip(`netns add ${namespace}`);
    return '';
  } catch (error) {
    return `"ip netns" does not work here: ${error instanceof Error ? error.message : error}`;
  }
}

const skip = refusal() || false;
/** @type {Network | undefined} */
let network;
/** @type {import('playwright-core').Browser | undefined} */
let browser;

before(async () => {
  if (skip) return;
  ip(`link add ${HOUSE.device} netns ${HOUSE.namespace} type veth peer name ${GUEST.device} netns ${GUEST.namespace}`);
  for (const { namespace, device, address } of [HOUSE, GUEST]) {
    ip(`-n ${namespace} address add ${address}/30 dev ${device}`);
    for (const name of ['lo', device]) ip(`-n ${namespace} link set ${name} up`);
  }
  [network, browser] = await Promise.all([Network.start(HOUSE), launch(GUEST.namespace)]);
});
after(async () => {
  await browser?.close();
  await network?.close();
  for (const { namespace } of [HOUSE, GUEST]) {
    try {
      ip(`netns delete ${namespace}`);
    } catch {
      // It was not made.
    }
  }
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
  await page.getByRole('button', { name: 'Copy' }).tap();
  await page.getByRole('button', { name: 'Copied' }).waitFor();
  assert.ok((await page.locator('#invite-link').inputValue()).startsWith(`http://${HOUSE.address}:`));
  assert.equal(await page.getByText('This address only works on this device').count(), 0);
  await page.context().close();

  const other = await arrive(browser, link, PHONE);
  await other.locator('#join-return').tap();
  await other.locator('#field-former').fill('Maya');
  await other.keyboard.press('Enter');
  await network.command('game', 'return', 'Maya', await other.locator('#return-code:not(:empty)').innerText());
  await hasChips(other, 495);
  await other.context().close();
  assert.deepEqual(wrong, []);
});
