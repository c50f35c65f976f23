// @ts-check
/** The ways in which a player gets their chips back, on a real `bitcraps host` with a private network. */

import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { launchWith } from './browser.js';
import { Night, joinAs } from './network.js';
import { PHONE, WIDE, arrive, button, choose, closePages, hasChips, tap } from './people.js';
import { audit } from './screens.js';

/** @typedef {import('playwright-core').Page} Page */

const LINK_WARNING = 'Continue only if you saved this link yourself.';

/** @type {import('playwright-core').Browser} */
let browser;
/** @type {Night} */
let night;

before(async () => {
  [browser, night] = await launchWith(Night.start());
});
afterEach(() => closePages(browser));
after(async () => {
  await browser?.close();
  await night?.close();
});

/** @param {Page} page */
const codeOf = (page) => page.locator('#return-code', { hasText: /\w{3}-\w{3}-\w{3}/ }).innerText();
/** @param {Page} page */
const keyOf = (page) => page.evaluate(() => localStorage.getItem('bitcraps.key'));
/** The names of the players whose keys the host has. @returns {Promise<string[]>} */
const copies = async () =>
  (await night.command('game', 'key-copies')).players.map((/** @type {{called: string}} */ { called }) => called);

/** Joins in a new browser. @param {string} link @param {string} name */
async function join(link, name) {
  const page = await arrive(browser, link, PHONE);
  await joinAs(page, link, name);
  return page;
}

/** Asks the host for a player's chips, and returns the code. @param {Page} page @param {string} name */
async function askFor(page, name) {
  await page.locator('#join-return').click();
  await page.locator('#field-former').fill(name);
  await button(page, 'Ask the host').click();
  return codeOf(page);
}

test('the host returns a key at a new address and in another browser, and an impostor gets nothing', async () => {
  const maya = await arrive(browser, night.link, PHONE);
  /** @type {string[]} */
  const traffic = [];
  maya.on('request', (request) => traffic.push(request.postData() ?? ''));
  maya.on(
    'response',
    (response) =>
      response.url().endsWith('/keys') &&
      void response.text().then(
        (text) => traffic.push(text),
        () => {},
      ),
  );
  await joinAs(maya, night.link, 'Maya');
  await night.command('transfer', 'Maya', '77');
  await hasChips(maya, 577);
  const key = await keyOf(maya);
  await maya.goto('about:blank');
  await night.stop();
  await night.run();

  await maya.goto(night.link);
  await maya.locator('#join-name').fill(' maya');
  await tap(maya.locator('#join-go'));
  await tap(button(maya, 'I’m Maya: get my 577 chips back'));
  const code = await codeOf(maya);
  await audit(maya);
  const eve = await arrive(browser, night.link, PHONE);
  const stolen = await askFor(eve, 'Maya');
  assert.notEqual(stolen, code);
  await assert.rejects(night.command('game', 'return', 'Eve', stolen), /no key copy/);
  night.type(`return maya ${code.toLowerCase()}`);
  await hasChips(maya, 577);
  assert.equal(await keyOf(maya), key);
  assert.ok(key && traffic.some((text) => text.includes('deposit')) && !traffic.some((text) => text.includes(key)));
  await maya.context().close();

  const host = await join(night.hostLink, 'Hosty');
  const other = await arrive(browser, night.link, WIDE);
  const second = await askFor(other, 'Maya');
  await host.locator('#menu-badge', { hasText: '1' }).waitFor();
  await choose(host, 'Host tools (1 waiting)');
  await host.getByLabel('Code on Maya’s screen').fill('123');
  await button(host, 'Give Maya’s chips back').click();
  await host.locator('#host-tools [role="alert"]', { hasText: 'nine letters' }).waitFor();
  // The request disappears when the player's phone locks.
  const typed = await host.evaluate(async () => {
    const { hostLink } = await import(new URL('host/host-link.js', location.href).href);
    hostLink.state.returns = [];
    hostLink.dispatchEvent(new Event('change'));
    return /** @type {HTMLInputElement | null} */ (document.querySelector('#host-tools input[name^="code-"]'))?.value;
  });
  assert.equal(typed, '123');
  await host.getByLabel('Code on Maya’s screen').fill(second);
  await button(host, 'Give Maya’s chips back').click();
  await hasChips(other, 577);
  assert.equal(await codeOf(eve), stolen);
  assert.notEqual(await keyOf(eve), key);
});

test('a return link needs no host, and a replaced key keeps its chips', async () => {
  const rita = await join(await night.voucher(300), 'Rita');
  await choose(rita, 'Invite');
  await rita.getByText('This game is private').waitFor();
  assert.equal(await rita.locator('#invite-link').count(), 0);
  await rita.keyboard.press('Escape');
  await choose(rita, 'Key and recovery');
  await button(rita, 'Remove the spare key').click();
  await rita.locator('#copy-state', { hasText: 'no spare key' }).waitFor();
  await rita.getByText('Your return link', { exact: true }).click();
  const link = await rita.locator('#return-link').inputValue();
  await audit(rita);
  await rita.context().close();

  const phone = await arrive(browser, night.origin, PHONE);
  await phone.getByText('This game is private').waitFor();
  await phone.goto(link);
  await phone.getByText(LINK_WARNING).waitFor();
  await tap(button(phone, 'Play as Rita with 300 chips'));
  await hasChips(phone, 300);
  assert.equal(new URL(phone.url()).hash, '#table=1');
  await phone.context().close();

  const sam = await join(await night.voucher(200), 'Sam');
  await choose(sam, 'Key and recovery');
  await button(sam, 'Play with another key').click();
  await sam.getByText('Use a return link or 24 words').click();
  await sam.locator('#field-secret').fill(link.replace(night.origin, 'http://192.0.2.1:7713/'));
  await button(sam, 'Use this key').click();
  await sam.getByText('This browser plays as Sam, with 200 chips').waitFor();
  await sam.getByText(LINK_WARNING).waitFor();
  await sam.locator('#switch-key').click();
  await hasChips(sam, 300);
  await choose(sam, 'Key and recovery');
  await sam.locator('#copy-state', { hasText: 'no spare key' }).waitFor();
  await button(sam, 'Switch to Sam, with 200 chips').click();
  await sam.locator('#switch-key').click();
  await hasChips(sam, 200);
  assert.deepEqual(
    (await copies()).filter((name) => name === 'Rita' || name === 'Sam'),
    ['Sam'],
  );
});

test('a copy that another device removed stays removed, and a stale tab cannot switch keys', async () => {
  const first = await join(await night.voucher(), 'Tess');
  await hasChips(first, 500);
  const key = await keyOf(first);
  await choose(first, 'Key and recovery');
  await first.getByText('Your return link', { exact: true }).click();
  const link = await first.locator('#return-link').inputValue();
  await first.goto('about:blank');
  const second = await arrive(browser, link, PHONE);
  await tap(button(second, 'Play as Tess with 500 chips'));
  await hasChips(second, 500);
  await choose(second, 'Key and recovery');
  await button(second, 'Remove the spare key').click();
  await second.locator('#copy-state', { hasText: 'no spare key' }).waitFor();
  await second.context().close();
  await first.goto(`${night.origin}#table=1`);
  await first.waitForFunction(() => localStorage.getItem('bitcraps.copy')?.endsWith(' unwanted'));
  assert.ok(!(await copies()).includes('Tess'));

  await choose(first, 'Key and recovery');
  await button(first, 'Play with another key').click();
  await first.getByText('Use a return link or 24 words').click();
  await first.locator('#field-secret').fill(`${night.origin}#key=${'09'.repeat(32)}`);
  await button(first, 'Use this key').click();
  await first.locator('#switch-key').waitFor();
  // A newer tab announces itself like this. Channels get a message in the order of their creation.
  await first.evaluate(
    () =>
      new Promise((resolve) => {
        new BroadcastChannel('bitcraps').onmessage = () => resolve(null);
        new BroadcastChannel('bitcraps').postMessage('open');
      }),
  );
  await first.locator('#switch-key').dispatchEvent('click');
  await first.locator('#recovery [role="alert"]', { hasText: /reload|again/i }).waitFor({ state: 'attached' });
  assert.equal(await keyOf(first), key);
});

test('a browser without storage keeps its key until the player accepts a return link', async () => {
  const page = await arrive(browser, 'about:blank', PHONE);
  await page.addInitScript(() =>
    Object.defineProperty(window, 'localStorage', {
      get: () => {
        throw new Error('blocked');
      },
    }),
  );
  await joinAs(page, await night.voucher(), 'Uma');
  await hasChips(page, 500);
  await page.evaluate(() => void (location.hash = `table=1&key=${'09'.repeat(32)}`));
  await page.getByText(LINK_WARNING).waitFor();
  await page.getByText('This browser plays as Uma, with 500 chips, and cannot save').waitFor();
  assert.equal(new URL(page.url()).hash, '#table=1');
  await page.keyboard.press('Escape');
  await hasChips(page, 500);
});

test('a key that an older page stored still loads, and is uploaded only on request', async () => {
  const page = await arrive(browser, `${night.origin}network.json`, PHONE);
  // The page of release 0.2.0 stored its key like this.
  await page.evaluate(() => localStorage.setItem('bitcraps.key', '07'.repeat(32)));
  await joinAs(page, await night.voucher(), 'Olga');
  await hasChips(page, 500);
  assert.equal(
    (await night.command('balance', 'Olga')).peer,
    'ea4a6c63e29c520abef5507b132ec5f9954776aebebe7b92421eea691446d22c',
  );
  await choose(page, 'Key and recovery');
  await page.locator('#copy-state', { hasText: 'no spare key' }).waitFor();
  assert.ok(!(await copies()).includes('Olga'));
  await button(page, 'Leave a spare key with the host').click();
  await button(page, 'Remove the spare key').waitFor();
  assert.ok((await copies()).includes('Olga'));
});

test('players join without a copy if the operator turns copies off, or the server has no such route', async () => {
  await night.command('game', 'key-copies', 'off');
  for (const name of ['Nina', 'Otto']) {
    const page = await arrive(browser, 'about:blank', PHONE);
    if (name === 'Otto')
      await page.route('**/keys', (route) => route.fulfill({ status: 405, body: 'only GET and HEAD are allowed' }));
    await joinAs(page, await night.voucher(), name);
    await hasChips(page, 500);
    await choose(page, 'Key and recovery');
    await page.locator('#copy-state', { hasText: 'keeps no spare keys' }).waitFor();
    assert.ok(!(await copies()).includes(name));
    await page.context().close();
  }
});
