// @ts-check
/**
 * The sandbox's open table, as `drivers/sandbox/site` assembles it, on a plain file server. `BITCRAPS_SHOTS` names a folder for
 * screenshots.
 */

import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { DOUBLE_TAP_MS } from '../page/ui/taps.js';
import { launch, renderersOf } from './browser.js';
import { playSandbox } from './one-player.js';
import { PATIENCE, WIDE, arrive, button, choose, closePages, hasChips, press, wrong } from './people.js';
import { FIRST_BET_BYTES, Site, enter, fits, isOffered, play, weigh } from './sandbox.js';
import { SIZES, audit, drawn, shoot } from './screens.js';

/** @typedef {import('playwright-core').Page} Page */

const FREEZE_MS = 70_000;
const ONE_TAB = 'All four validators run in this tab, so this shows how the game works, not that it is fair.';

/** @type {import('playwright-core').Browser} */
let browser;
/** @type {Site} */
let site;
/** It is frozen while the other tests run. @type {Awaited<ReturnType<typeof freeze>> | undefined} */
let frozen;

before(async () => {
  site = await Site.start();
  browser = await launch();
});
afterEach(async () => {
  await closePages(browser);
  site.replaced.clear();
  site.requests.length = 0;
});
after(async () => {
  frozen?.thaw();
  await Promise.all([frozen?.browser.close(), browser?.close()]);
  await site?.close();
});

/** Plays in a browser of its own, and then stops the page's process, as a phone does with a background tab. */
async function freeze() {
  const browser = await launch();
  try {
    const page = await site.visit(browser, SIZES.small);
    await play(page);
    const ids = await renderersOf(browser);
    for (const id of ids) process.kill(id, 'SIGSTOP');
    return { browser, page, since: Date.now(), thaw: () => ids.splice(0).forEach((id) => process.kill(id, 'SIGCONT')) };
  } catch (error) {
    await browser.close();
    throw error;
  }
}

/** Waits for the panel's sentence. @param {Page} page @param {RegExp} sentence */
const says = (page, sentence) => page.locator('#summary[role="status"]', { hasText: sentence }).waitFor();

// A test rather than a hook, so that a run of selected tests does not pay for it.
test('a tab plays before it is frozen', async () => {
  frozen = await freeze();
});

test('one tap leads to a seat, a bet and a verified roll, from a few files of the site', async (t) => {
  const page = await arrive(browser, 'about:blank', WIDE);
  /** @type {string[]} */
  const urls = [];
  page.context().on('request', (request) => urls.push(`${request.method()} ${request.url()}`));
  page.on('websocket', (socket) => urls.push(socket.url()));
  page.on('console', (message) => message.type() === 'error' && wrong.push(message.text()));
  await page.goto(site.tableLink);
  await isOffered(page);
  await page.locator('.one-tab', { hasText: ONE_TAB }).waitFor();

  // The first bet needs no file that has not loaded yet.
  const bytes = await weigh(site);
  t.diagnostic(`${bytes} bytes`);

  await audit(page);
  await playSandbox({
    name: 'chromium',
    evaluate: (run, ...values) => page.evaluate(`(${run})(...${JSON.stringify(values)})`),
    click: (x, y) => page.mouse.click(x, y),
    type: (text) => page.keyboard.type(text),
    reload: () => page.reload(),
    screenshot: (path) => page.screenshot({ path }),
  });
  await page.keyboard.press('Escape');

  await choose(page, 'Ask for a re-buy');
  await page.locator('#purse', { hasText: /^(1,9|2,0)\d\d chips/ }).waitFor();
  await page.locator('#menu').click();
  const entries = await page.locator('#menu-sheet[open] li').allTextContents();
  t.diagnostic(entries.join(', '));
  assert.doesNotMatch(entries.join(), /Invite|break|Send|tables|name|More/);
  await button(page, 'About').click();
  await page.locator('#menu-page[open]', { hasText: ONE_TAB }).waitFor();
  assert.equal(await page.getByRole('button', { name: 'Back up', includeHidden: true }).count(), 0);
  assert.deepEqual(
    urls.filter((url) => !url.replace(/^(GET|HEAD) /, '').startsWith(site.root)),
    [],
  );
  assert.ok(bytes <= FIRST_BET_BYTES, `${bytes} bytes`);
});

test('the ordinary page links to the sandbox, and requests none of its files', async () => {
  const page = await arrive(browser, site.root, WIDE);
  await page.getByRole('heading', { name: 'You need an invitation' }).waitFor();
  assert.equal(await page.getByRole('link', { name: 'Try the sandbox' }).getAttribute('href'), 'sandbox.html');
  await shoot(page, 'root');
  assert.ok(site.requests.includes('node.wasm'));
  assert.deepEqual(
    site.requests.filter((name) => name.includes('sandbox')),
    [],
  );
  assert.doesNotMatch((await site.read('files.txt')).toString(), /sandbox/);
});

/** @param {Page} page @param {string} selector */
async function byKeyboard(page, selector) {
  const target = page.locator(selector);
  const isRadio = selector.includes('input');
  // Tab stops at the checked radio button, and an arrow moves on from there.
  const stop = isRadio ? page.locator('#cards :checked') : target;
  const hasFocus = (/** @type {typeof target} */ element) => element.evaluate((it) => it === document.activeElement);
  const key = await stop.evaluate((it) =>
    it.compareDocumentPosition(document.activeElement ?? it) & 4 ? 'Shift+Tab' : 'Tab',
  );
  for (let presses = 0; !(await hasFocus(stop)); presses += 1) {
    assert.ok(presses < 40, `${key} does not reach ${selector}`);
    await page.keyboard.press(key);
  }
  if (isRadio) while (!(await hasFocus(target))) await page.keyboard.press('ArrowRight');
  else {
    // The page takes a quicker second Enter for a double tap.
    await sleep(DOUBLE_TAP_MS + 20);
    await page.keyboard.press('Enter');
  }
}

/** Uses every control. @param {Page} page @param {(page: Page, selector: string) => Promise<unknown>} use @param {string} name */
async function breakNetwork(page, use, name) {
  const isSheet = page.viewportSize()?.width !== WIDE.width;
  const control = async (/** @type {number} */ validator, /** @type {string} */ what) => {
    await use(page, `#cards input[value="${validator - 1}"]`);
    const selector = `[data-control="${what}"][aria-label$="${validator}"][aria-disabled="false"]`;
    await page.locator(selector).waitFor();
    await use(page, selector);
  };
  /** Runs steps for which a phone must close the sheet. @param {() => Promise<unknown>} steps */
  const atTable = async (steps) => {
    if (isSheet) await use(page, '#panel-sheet .sheet-close');
    await steps();
    if (isSheet) await use(page, '#strip');
  };
  const look = async (/** @type {string} */ state) => {
    await shoot(page, `${name}-${state}`);
    await atTable(async () => {
      await fits(page);
      if (isSheet) await shoot(page, `${name}-${state}-table`);
    });
  };
  // Rolls are slow without a GPU, so only one visitor plays after every fault.
  const playOn = () => name === 'mouse' && play(page);

  await playOn();
  if (isSheet) await use(page, '#strip');
  await says(page, /^All four validators are voting/);
  await look('healthy');

  await control(1, 'crash');
  await says(page, /^Validator 1 has crashed/);
  await atTable(() => play(page));
  await control(2, 'cut_off');
  await says(page, /^Two validators are down, so there is no quorum/);
  await page.locator('[data-control="wipe"][aria-disabled="true"]').click({ force: true });
  await page.locator('#control-hint', { hasText: 'needs all four voting' }).waitFor();
  await use(page, '#cards input[value="0"]');
  await look('no-quorum');
  await audit(page, isSheet ? '#panel-sheet' : '#panel, #top');
  assert.ok(await page.locator('#no-quorum').isVisible());
  await page.locator('#strip', { hasText: 'Validators: 1 Crashed, 2 Cut off, 3 Voting, 4 Voting' }).waitFor();

  await control(1, 'restart');
  await says(page, /^Validator 2 is cut off/);
  await playOn();
  await control(2, 'reconnect');
  await says(page, /^Validator [12] is voting again/);

  await control(3, 'wipe');
  await playOn();
  await says(page, /^Validator 3 is voting again/);

  await control(4, 'vote_twice');
  await says(page, /^Validator 4 was caught voting twice/);
  await page.locator('#views [data-equivocator]:nth-of-type(4)').first().waitFor({ state: 'attached' });
  await look('caught');
  await playOn();
}

for (const [name, size, use] of /** @type {const} */ ([
  ['mouse', WIDE, press],
  ['touch', SIZES.small, press],
  ['keyboard', WIDE, byKeyboard],
]))
  test(`every control works by ${name}`, async () => breakNetwork(await site.visit(browser, size), use, name));

test('the list of views holds still when scrolled up, and a closed panel only announces', async () => {
  const page = await site.visit(browser, WIDE);
  const list = page.locator('#views');
  while (await list.evaluate((it) => it.scrollHeight < it.clientHeight + 50)) await play(page);
  await list.hover();
  await page.mouse.wheel(0, -50);
  await page.locator('#views-latest').waitFor();
  const held = await list.textContent();
  await play(page);
  assert.equal(await list.textContent(), held);
  await page.locator('#views-latest').click();
  assert.notEqual(await list.textContent(), held);

  await page.locator('[data-control="crash"]').click();
  await says(page, /^Validator 1 has crashed/);
  // The panel closes in the task of the click, and so before the validator has restarted.
  const closed = await page.evaluate(() => {
    for (const selector of ['[data-control="restart"]', '#strip'])
      /** @type {HTMLElement} */ (document.querySelector(selector)).click();
    return document.getElementById('panel')?.textContent;
  });
  await page.locator('#announcer[role="status"]', { hasText: /is voting again/ }).waitFor({ state: 'attached' });
  await play(page);
  assert.equal(await page.locator('#panel').textContent(), closed);
  for (const size of Object.values(SIZES)) {
    await page.setViewportSize(size);
    await drawn(page);
    await fits(page);
  }
});

test('a visit touches no real game and no other tab, and a reload starts a new network', async () => {
  const page = await arrive(browser, `${site.root}icon.svg`, WIDE);
  const context = page.context();
  const [seed, id] = ['11'.repeat(32), '22'.repeat(32)];
  const real = { latest: id, [`${id}.key`]: seed, [`${id}.network`]: id, key: seed, guided: 'true' };
  await page.evaluate((real) => {
    for (const [name, value] of Object.entries(real)) localStorage.setItem(`bitcraps.${name}`, value);
    sessionStorage.setItem('bitcraps.host', 'secret');
    sessionStorage.setItem('bitcraps.name', 'Maya');
  }, real);
  const stored = async () => ({
    lasting: await context.storageState({ indexedDB: true }),
    ofTab: await page.evaluate(() => JSON.stringify(Object.entries(sessionStorage).sort())),
  });
  const before = await stored();
  const networkOf = (/** @type {Page} */ tab) => /game=(\w{64})/.exec(tab.url())?.[1];

  // A real game's return link and host link, with the name of this page.
  const pasted = `#key=${seed}&host=${seed}&game=${id}`;
  const other = await context.newPage();
  other.setDefaultTimeout(PATIENCE);
  await page.goto(site.tableLink + pasted);
  await enter(page);
  await other.goto(site.tableLink);
  await enter(other);
  const [first, address] = [networkOf(page), page.url()];
  assert.equal(new Set([first, networkOf(other), id, undefined]).size, 4);
  await page.evaluate(
    (hash) =>
      new Promise((resolve) => {
        location.hash = hash;
        const timer = setInterval(() => location.hash !== hash && resolve(clearInterval(timer)), 10);
      }),
    pasted,
  );
  assert.equal(await page.evaluate(() => location.href), address);
  await play(page);
  await hasChips(other, 1000);
  await play(other);
  await other.close();

  // The first reload has the old network's id in its address, and the second an old ticket.
  await button(page, 'Start over').click();
  await page.waitForURL(/#.*ticket/i);
  await page.reload();
  await enter(page);
  assert.equal(new Set([first, networkOf(page), undefined]).size, 3);
  await page.goto(`${site.root}icon.svg`);
  assert.deepEqual(await stored(), before);
});

test('a missing file, an unfit browser and a trap give a message and "Start over"', async () => {
  const page = await arrive(browser, 'about:blank', SIZES.small);
  const fails = async (/** @type {RegExp} */ message) => {
    await page
      .locator('#sandbox-failure[open]', { hasText: message })
      .getByRole('button', { name: 'Start over' })
      .waitFor();
  };
  // This also turns the cache off.
  await page.context().route('**/*', (route) => route.continue());
  /** @type {[string, Uint8Array | null][]} */
  const files = [
    ['sandbox/worker.js', null],
    ['sandbox/sandbox.wasm', await site.read('index.html')],
    ['sandbox/sandbox.wasm', null],
  ];
  for (const file of files) {
    site.replaced = new Map([file]);
    await page.goto(site.tableLink);
    await fails(/files didn’t load/);
  }
  await audit(page);
  site.replaced.clear();
  await press(page, '#sandbox-failure .primary');
  await enter(page);

  // A start without a seed makes the real module panic.
  await page
    .workers()[0]
    ?.evaluate(async (url) => {
      const { prototype } = (await import(url)).Core;
      const { run } = prototype;
      prototype.run = function () {
        return run.call(this, 'start', [0, 0]);
      };
    }, `${site.root}node/core.js`)
    .catch(() => {});
  await fails(/program has failed.*RuntimeError/);

  // An older browser ignores the options, and runs a classic script.
  await page.addInitScript(() => {
    window.Worker = class extends Worker {
      /** @param {string | URL} url */
      constructor(url) {
        super(url);
      }
    };
  });
  await press(page, '#sandbox-failure .primary');
  await fails(/can’t run the validators/);
});

test('the next roll settles after the tab was frozen for 70 seconds', async () => {
  const { page, since, thaw } = (frozen ??= await freeze());
  const woken = page.evaluate(() => Date.now());
  await sleep(Math.max(0, since + FREEZE_MS - Date.now()));
  thaw();
  assert.ok((await woken) - since >= FREEZE_MS - 100, 'the page ran while it was frozen');
  await play(page);
});
