// @ts-check
/** A game at its limit of 128 members, in the pages of a newcomer and of the host. */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { launchWith } from './browser.js';
import { Night, ask, joinAs } from './network.js';
import { PHONE, WIDE, arrive, button, choose, hasChips } from './people.js';
import { audit } from './screens.js';

test('a newcomer joins a full game once the host has forgotten an absent member', async (t) => {
  const [browser, night] = await launchWith(Night.start());
  t.after(() => Promise.all([browser.close(), night.close()]));
  for (let member = 1; member < 128; member += 1) {
    const { address } = await ask(join(night.folder, `member-${member}`), ['key', 'card']);
    await night.command('game', 'rebuy', address);
  }
  await night.stop();
  night.flags.push('--new-night');
  await night.run();

  const ben = await arrive(browser, night.link, PHONE);
  await ben.locator('#join-state', { hasText: /limit of 128 members.*Host tools/ }).waitFor();

  const host = await arrive(browser, night.hostLink, WIDE);
  await host.locator('#join-state', { hasText: 'limit of 128 members' }).waitFor();
  await host.locator('#join-go').click();
  await choose(host, 'Host tools');
  await host.locator('#link-terms', { hasText: 'The game is full' }).waitFor();
  const room = host.locator('#member-room');
  await audit(host);
  const forget = room.getByRole('button', { name: /^Forget: / }).first();
  await forget.click();
  await room.getByRole('alert').filter({ hasText: 'They keep their chips' }).waitFor();
  assert.equal((await night.command('game', 'show')).is_full, true);
  await forget.click();
  await room.filter({ hasText: 'room for only 1 more' }).waitFor();

  await button(ben, 'Try again').click();
  await joinAs(ben, ben.url(), 'Ben');
  await hasChips(ben, 500);
  await room.filter({ hasText: 'The game is full' }).waitFor();

  const [{ peer }] = (await night.command('game', 'show')).tonight.players
    .map((/** @type {any} */ { player }) => player)
    .filter((/** @type {any} */ { called }) => called === 'Ben');
  const refusal = await host.evaluate(async (player) => {
    const { hostLink } = await import(new URL('host/host-link.js', location.href).href);
    return hostLink.use({ type: 'forget', player }).catch(String);
  }, peer);
  assert.match(refusal, /only the members who have been away longest/);
});
