// @ts-check
/** A node that serves the page and lies to it: the player is told, and nothing of it is believed. */

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { launch } from './browser.js';
import { example, start } from './network.js';
import { WIDE, place, press, roll, visit, wrong } from './people.js';
import { fromSource } from './source.js';

/** @type {import('playwright-core').Browser} */
let browser;
/** @type {import('./network.js').Running} */
let node;
/** @type {{port: number, close: () => void} | undefined} */
let front;
/** The link to its table, with 500 chips for the first. */
let link = new URL('http://localhost');

before(async () => {
  [browser, node] = await Promise.all([launch(), start([example('dishonest')], '#ticket')]);
  link = new URL(node.line);
  if (process.env.BITCRAPS_PAGE !== 'source') return;
  front = await fromSource(Number(link.port));
  link.port = String(front.port);
});
after(async () => {
  front?.close();
  await browser?.close();
  await node?.stop();
});

test('a player learns that the node lies, and what to do', async () => {
  const page = await visit(browser, link.href, WIDE);
  const banner = page.locator('#banner');
  // While it is honest it is a node like any other.
  await place(page, 'pass');
  await roll(page);
  assert.equal(await banner.isVisible(), false);
  const purse = (await page.locator('#purse').textContent()) ?? '';

  // It says that everybody has a million chips.
  node.tell('lie');
  // It replies only to unknown commands. Without waiting, the bet could get an honest answer.
  node.tell('sync');
  await node.nextLine();
  await press(page, '[data-bet="any7"]');
  await banner.filter({ hasText: 'sent a false proof' }).waitFor();
  const said = (await banner.textContent()) ?? '';
  assert.match(said, /your chips are safe/);
  assert.match(said, /24 words.* another member’s link/);
  assert.equal(await page.locator('#purse').textContent(), purse);
  await page.locator('#waits', { hasText: 'Waiting for an answer that can be verified.' }).waitFor();

  // Who comes back learns it, too.
  await page.reload();
  await banner.filter({ hasText: 'sent a false proof' }).waitFor();
  assert.equal(await page.getByText(/1.000.000/).count(), 0);
  await page.context().close();
  assert.deepEqual(wrong, []);
});
