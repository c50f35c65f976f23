// @ts-check
/** Phones bet again within seconds of the end of an outage. Needs an idle machine: `.ci/long outage`. */

import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { launch } from './browser.js';
import { GUEST, HOUSE, ip, plug, unplug } from './cable.js';
import { Night, node, start } from './network.js';
import { PHONE, hasChips, place, visit } from './people.js';

const OUTAGE_MS = 40_000;
const LIMIT_MS = 3000;
const skip = plug() || false;
after(unplug);

/**
 * @param {import('node:test').TestContext} context
 * @param {string} link
 * @param {() => unknown} begin
 * @param {() => unknown} end
 * @param {string} [namespace]
 */
async function betAfterOutage(context, link, begin, end, namespace) {
  const browser = await launch(namespace);
  context.after(() => browser.close());
  const pages = [];
  for (const name of ['Maya', 'Noor', 'Ben']) pages.push(await visit(browser, link, PHONE, name));
  await Promise.all(pages.map((page) => place(page, 'pass')));
  await begin();
  const banners = pages.map((page) => page.locator('#banner', { hasText: 'Reconnecting' }));
  await Promise.all([sleep(OUTAGE_MS), ...banners.map((banner) => banner.waitFor({ timeout: OUTAGE_MS }))]);
  await end();
  const ended = performance.now();
  const times = await Promise.all(
    pages.map(async (page) => {
      await page.waitForFunction(() => !document.getElementById('banner')?.textContent?.includes('Reconnecting'));
      await place(page, 'field');
      return Math.round(performance.now() - ended);
    }),
  );
  context.diagnostic(`bets final after ${times.join(', ')} ms`);
  await Promise.all(pages.map((page) => hasChips(page, 490)));
  assert.ok(Math.max(...times) <= LIMIT_MS);
}

/** Drops or passes all packets of the host, without telling any sender. @param {boolean} isLost */
function losePackets(isLost) {
  for (const { namespace, device } of [HOUSE, GUEST]) {
    const rules = `table inet outage { chain lost { type filter hook input priority 0 ; iifname ${device} drop ; } ; }`;
    ip(`netns exec ${namespace} nft ${isLost ? rules : 'delete table inet outage'}`);
  }
}

test('the Wi-Fi loses every packet', { skip }, async (context) => {
  const night = await Night.start([], {}, HOUSE);
  context.after(() => night.close());
  await betAfterOutage(
    context,
    night.link,
    () => losePackets(true),
    () => losePackets(false),
    GUEST.namespace,
  );
});

test('the host is killed', async (context) => {
  const night = await Night.start();
  context.after(() => night.close());
  await betAfterOutage(
    context,
    night.link,
    () => night.stop('SIGKILL'),
    () => night.run(true),
  );
});

test('the host is killed behind a gateway', async (context) => {
  const folder = await mkdtemp(join(tmpdir(), 'bitcraps-outage-'));
  const gateway = await start(node(folder, '--json', 'gateway', '--plain-http', '127.0.0.1:0'), '"ready"');
  const { via, listen } = JSON.parse(gateway.line);
  const night = await Night.start(['--via', via]);
  context.after(async () => {
    await Promise.all([night.close(), gateway.stop()]);
    await rm(folder, { recursive: true, force: true });
  });
  // The host returns on another port, so that only the gateway leads to it.
  await betAfterOutage(
    context,
    night.link.replace(/^[^#]*/, `http://${listen}/`),
    () => night.stop('SIGKILL'),
    () => night.run(),
  );
});
