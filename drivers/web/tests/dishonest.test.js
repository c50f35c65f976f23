// @ts-check
/** Nodes that serve the page, and forge its responses or drop its bets. */

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { launchWith } from './browser.js';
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
  [browser, node] = await launchWith(start([example('dishonest')], '#ticket'));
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

test('a bet that both linked nodes drop is placed once, through a third', { timeout: 120_000 }, async (t) => {
  const droppers = await start([example('dishonest'), '--droppers'], '#ticket');
  t.after(() => droppers.stop());
  const link = new URL(droppers.line);
  if (front) {
    const own = await fromSource(Number(link.port));
    t.after(own.close);
    link.port = String(own.port);
  }
  const page = await browser.newPage();
  // A document of the page's origin that starts no node of its own.
  await page.goto(new URL('/network.json', link).href);
  const player = await page.evaluateHandle(async (ticket) => {
    const { PageNode } = await import(new URL('node/node.js', location.href).href);
    const node = await PageNode.open({ ticket });
    await node.claim();
    await node.submit({ type: 'sit', table: 1 }).outcome;
    return node;
  }, link.href);
  await page.waitForFunction((node) => node.condition.peers.length === 2, player);

  droppers.tell('drop');
  await droppers.lineWith('the honest node');
  const result = await player.evaluate(async (node) => {
    const peers = () => node.condition.peers.map((/** @type {{peer: string}} */ { peer }) => peer);
    const before = peers();
    const { state } = await node.submit({ type: 'bet', table: 1, round: 1, bet: 'pass', amount: 5 }).outcome;
    const added = peers().filter((/** @type {string} */ peer) => !before.includes(peer)).length;
    // A repeat of the bet would have taken effect before a later transaction.
    await node.submit({ type: 'set_name', name: 'Maya' }).outcome;
    const { balance, on_table: onTable } = await node.seat(1);
    return { state, added, balance, onTable };
  });
  assert.deepEqual(result, { state: 'final', added: 1, balance: 495, onTable: 5 });
});
