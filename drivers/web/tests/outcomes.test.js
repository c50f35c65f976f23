// @ts-check
/** What a phone tells its player when the reply to a bet is lost. */

import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { test } from 'node:test';
import { Refused } from '../page/node/core.js';
import { execute } from '../page/node/node.js';
import { launchWith } from './browser.js';
import { Night } from './network.js';
import { PATIENCE, PHONE, atTable, closePages, hasChips, isUp, place, press, visit } from './people.js';
import { shoot } from './screens.js';

test('only a refusal without effect is shown as a plain failure', async () => {
  for (const [code, effect, message] of /** @type {any[][]} */ ([
    ['table_full', 'none', 'refused'],
    ['nonce_used', 'none', 'refused'],
    ['table_full', 'unknown', 'Refused. That is not confirmed, so it may still go through.'],
    ['nonce_used', 'unknown', /^That may have gone through/],
  ])) {
    /** @type {any} */
    const node = { submit: () => ({ outcome: Promise.reject(new Refused('refused', 'refused', { code }, effect)) }) };
    await assert.rejects(execute(node, { type: 'sit', table: 1 }), { message });
  }
});

test('a bet whose reply is lost for 100 blocks is placed once, and never said to have failed', async (t) => {
  const [browser, night] = await launchWith(Night.start());
  t.after(() => Promise.all([browser.close(), night.close()]));
  const page = await visit(browser, night.link, PHONE);

  // Frames are encrypted, so the host is asked whether the bet has arrived before each is delivered.
  const bets = async () => (await night.command('table', 'show', '1')).bets.length;
  /** @type {'open' | 'watched' | 'cut'} */
  let line = 'open';
  const events = new EventEmitter();
  const deadline = new AbortController();
  const cut = once(events, 'cut', { signal: deadline.signal });
  await page.routeWebSocket('**/link', (socket) => {
    if (line === 'cut') return void socket.close();
    const server = socket.connectToServer();
    let queue = Promise.resolve();
    server.onMessage((frame) => {
      queue = queue.then(async () => {
        if (line === 'watched' && (await bets()) === 2) line = 'cut';
        if (line === 'cut') events.emit('cut');
        await (line === 'cut' ? socket.close() : socket.send(frame));
      });
    });
  });
  await page.reload();
  await atTable(page);
  await place(page, 'pass');
  const errors = await page.locator('#toast').evaluateHandle((toast) => {
    /** @type {string[]} */
    const seen = [];
    const note = () => toast.hasAttribute('data-bad') && toast.textContent && seen.push(toast.textContent);
    new MutationObserver(note).observe(toast, { attributes: true, childList: true, subtree: true });
    return seen;
  });

  line = 'watched';
  await press(page, '#felt [data-bet="field"]');
  await page.locator('#toast', { hasText: 'Not known yet' }).waitFor();
  await shoot(page, 'not-known-yet');
  // On a slow machine, the page's timer can fire before the host has been asked.
  setTimeout(() => deadline.abort('the host never showed the bet'), PATIENCE).unref();
  await cut;
  const { address } = await night.command('status');
  for (let block = 0; block < 100; block++) await night.operate({ type: 'transfer', to: address, amount: 1 });
  line = 'open';

  await page.locator('#toast', { hasText: 'Your bet went through.' }).waitFor();
  await isUp(page, 'field', 5);
  await hasChips(page, 490);
  assert.deepEqual(await errors.jsonValue(), []);
  await closePages(browser);
});
