// @ts-check
/** A page returns to a game that was restored from a backup. */

import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { launchWith } from './browser.js';
import { Night, joinAs, node, start } from './network.js';
import { arrive, button, closePages, hasChips, place, tap } from './people.js';
import { audit } from './screens.js';

test('a page explains a restore, and rejoins with its key only after a tap', async (context) => {
  const [browser, night] = await launchWith(Night.start());
  context.after(() => Promise.all([browser.close(), night.close()]));
  const target = ['--target', join(night.folder, 'backups')];
  await night.command('backup', 'create', ...target);
  const page = await arrive(browser, night.link, { width: 360, height: 640 });
  await joinAs(page, night.link, 'Maya');
  await place(page, 'field');
  const key = () => page.evaluate(() => localStorage.getItem('bitcraps.key'));
  const before = await key();

  await night.restart(async (home, web) => {
    await rm(join(home, 'journal'), { recursive: true });
    await night.command('backup', 'restore', ...target);
    return start(node(home, 'node', '--accept-lost-journal', '--listen', 'off', '--lan', 'off', '--web', web), 'ready');
  });
  const message = page.locator('#restored[open]', { hasText: 'may be undone' });
  await message.waitFor();
  await audit(page);
  await page.keyboard.press('Escape');
  await page.reload();
  await message.waitFor();

  await tap(button(page, 'Rejoin the game'));
  await button(page, 'Join with 500 chips').waitFor();
  await joinAs(page, page.url(), 'Maya');
  await hasChips(page, 500);
  await place(page, 'field');
  assert.equal(await key(), before);
  await closePages(browser);
});
