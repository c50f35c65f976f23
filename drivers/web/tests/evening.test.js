// @ts-check
/**
 * Nights and their rematches on phones and a TV. The host runs them from her phone; commands only read the
 * standings. `BITCRAPS_SHOTS` names a folder for screenshots.
 */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { launchWith } from './browser.js';
import { Night, joinAs } from './network.js';
import { WIDE, arrive, atTable, button, choose, go, hasChips, place, press, visit, wrong } from './people.js';
import { SIZES, audit } from './screens.js';

/** @typedef {import('playwright-core').Page} Page */

const ROLLS = 20;
const SHOTS = process.env.BITCRAPS_SHOTS;
/** A small TV is quicker to draw. */
const TV = SHOTS ? { width: 1280, height: 720 } : { width: 960, height: 540 };

/** The pages of one evening. */
class Room {
  /** By name. @type {Map<string, Page>} */
  phones = new Map();
  /** The number of the next roll. */
  round = 1;

  /** @param {Night} night @param {Page} tv */
  constructor(night, tv) {
    this.night = night;
    this.tv = tv;
  }

  get pages() {
    return [...this.phones.values(), this.tv];
  }

  /** Waits until every page shows something. @param {string} selector @param {string | RegExp} [hasText] */
  async shows(selector, hasText) {
    await Promise.all(this.pages.map((page) => page.locator(selector, { hasText }).waitFor()));
  }

  /** @param {string} name @param {Page} phone */
  async shoot(name, phone, fullPage = false) {
    if (!SHOTS) return;
    await phone.screenshot({ path: join(SHOTS, `evening-${name}.png`), fullPage });
    await phone.setViewportSize(WIDE);
    await phone.screenshot({ path: join(SHOTS, `evening-${name}-wide.png`) });
    await phone.setViewportSize(SIZES.small);
    await this.tv.screenshot({ path: join(SHOTS, `evening-${name}-tv.png`) });
  }

  /** Waits until every page's lobby lists everybody. */
  async gathers() {
    for (const name of this.phones.keys())
      await this.shows('#night-lobby:not([hidden]) li, .tv-lobby .seat:not([data-state="arrived"])', name);
  }

  /** Ends the lobby. @param {Page} host */
  async start(host) {
    await this.gathers();
    await go(host, 'start');
    this.round = 1;
    await this.shows('#goal');
  }

  /** The shooter's name and phone. */
  async shooter() {
    const seat = this.tv.locator(`#play[data-round="${this.round}"] .seat[data-state="shooter"]`);
    const name = (await seat.getAttribute('title')) ?? '';
    return { name, page: this.phones.get(name) ?? assert.fail(`${name} has no phone`) };
  }

  /** The shooter bets the pass line if necessary, and rolls. Returns whether the table is still open. */
  async roll() {
    const { page } = await this.shooter();
    await page.locator(`#play[data-round="${this.round}"][data-turn]`).waitFor();
    const hasPoint = await page.locator('#felt .box[data-point]').count();
    if (!(await page.locator('#go[data-action="roll"]').count())) await place(page, hasPoint ? 'field' : 'pass');
    await go(page, 'roll');
    this.round += 1;
    const outcome = await this.tv.waitForFunction(
      (round) => {
        if (document.querySelector('#closing')) return 'closed';
        if (!document.querySelector(`#play[data-round="${round}"] #dice[data-round="${round - 1}"]`)) return '';
        // A closed table shows its last roll for a moment.
        const isLast =
          document.querySelector('#words[data-call="seven_out"]') &&
          /Last hand/.test(document.querySelector('#waits')?.textContent ?? '');
        return isLast ? '' : document.querySelector('#words[data-call]') && 'open';
      },
      this.round,
      { polling: 100 },
    );
    return (await outcome.jsonValue()) === 'open';
  }

  /** Everybody bets another amount on the field, so that the results differ. */
  async firstRoll() {
    const bet = async (/** @type {Page} */ page, /** @type {number} */ index) => {
      for (let chips = 5; chips <= 5 * (index + 1); chips += 5) await place(page, 'field', chips);
    };
    await Promise.all([...this.phones.values()].map(bet));
    await this.roll();
  }

  /** Checks every page's countdown, and the TV's leader against the standings. */
  async checkCountdown() {
    const left = ROLLS + 1 - this.round;
    await this.shows('#goal strong', new RegExp(`^${left} rolls? left$`));
    const { tonight } = await this.night.command('standings');
    /** @type {any[]} */
    const placed = tonight.players.filter((/** @type {any} */ { place }) => place);
    const leaders = placed.filter(({ place }) => place === 1);
    const text = placed.every(({ net }) => net === 0)
      ? 'No leader yet'
      : leaders.length > 1
        ? `${leaders.length} tied`
        : `${leaders[0].player.called} leads`;
    await this.tv.locator('#leader', { hasText: text }).waitFor();
  }

  /** The closing screens' tables according to `bitcraps standings`. @param {number} number The night's. */
  async standings(number) {
    const { host, night, tonight, overall } = await this.night.command('standings');
    const rows = (/** @type {any[]} */ players) => [
      ...players.filter(({ place }) => place),
      ...players.filter(({ place, player }) => !place && player.peer !== host),
    ];
    assert.equal(night, number);
    return {
      tonight: rows(tonight.players).map((row) => [row.place, row.player.called, row.bought_in, row.chips, row.net]),
      received: rows(tonight.players).map((row) => row.received ?? 0),
      bank: tonight.bank_net,
      season: rows(number > 1 ? overall.players : [])
        .filter(({ place }) => place)
        .map((row) => [row.place, row.player.called, row.net]),
    };
  }

  /** Waits until these pages' closing screens have the expected tables. @param {object} expected */
  async checkClosing(expected, pages = this.pages) {
    for (const page of pages) {
      await page.locator('#closing[data-kind="final"][data-state="complete"]').waitFor();
      // Names, balances and places arrive one after the other.
      await page.waitForFunction(readClosing, JSON.stringify(expected), { polling: 100 }).catch(() => {});
      assert.deepEqual(await page.evaluate(readClosing, ''), expected);
    }
  }
}

/** Returns the closing screen's tables, or `null` if their JSON differs from `wanted`. It runs in the page. @param {string} wanted */
function readClosing(wanted) {
  const read = (/** @type {Element} */ cell) =>
    cell.querySelector('bdi')?.textContent.replace(' (you)', '') ??
    (cell.textContent === '–' ? null : Number(cell.textContent.replace('−', '-').replace(',', '')));
  const rows = (/** @type {string} */ selector) =>
    [...document.querySelectorAll(selector)].map((row) => [...row.children].map(read));
  const tables = {
    tonight: rows('#closing-standings tbody tr'),
    received: [...document.querySelectorAll('#closing-standings tbody th')].map(({ textContent }) =>
      Number(/received\s(\d+)/.exec(textContent)?.[1] ?? 0),
    ),
    bank: rows('#closing [data-row="bank"]')[0]?.at(-1),
    season: rows('#closing-season tbody tr'),
  };
  return !wanted || JSON.stringify(tables) === wanted ? tables : null;
}

/** Opens the host's tools, and closes them after these steps. @param {Page} host @param {() => Promise<unknown>} steps */
async function withTools(host, steps) {
  await host.locator('#menu').click();
  const entry = host.locator('#menu-sheet[open]').getByRole('button', { name: /^Host tools/ });
  do await entry.click();
  while (await entry.count());
  await steps();
  await host.keyboard.press('Escape');
}

/** Returns a function that runs a step, unless an earlier one has failed. @param {import('node:test').TestContext} context @param {Room} room */
function stepsOf(context, room) {
  let hasFailed = false;
  return (/** @type {string} */ name, /** @type {() => Promise<void>} */ run) =>
    context.test(name, { skip: hasFailed }, () =>
      run().catch(async (error) => {
        hasFailed = true;
        for (const [player, page] of room.phones) await room.shoot(`failed-${player}`, page);
        throw error;
      }),
    );
}

test('a night of 20 rolls and a rematch, without the terminal', async (context) => {
  const [browser, night] = await launchWith(Night.start([], { window_ms: 0 }));
  context.after(() => browser.close().finally(() => night.close()));
  const phone = (/** @type {string} */ link) => arrive(browser, link, SIZES.small);
  const tv = await arrive(browser, `${night.link}&tv`, TV);
  const [anna, bert, cleo] = [await phone(night.hostLink), await phone(night.link), await phone(night.link)];
  const room = new Room(night, tv);
  const step = stepsOf(context, room);

  await step('the host joins under her own name, and sets the terms', async () => {
    for (const [name, page] of Object.entries({ Anna: anna, Bert: bert, Cleo: cleo })) room.phones.set(name, page);
    // The TV knows the bank's account by her name, until she takes it.
    await atTable(tv);
    await button(anna, 'Join with 500 chips').waitFor();
    assert.equal(await anna.locator('#join-name').inputValue(), 'Anna');
    assert.equal(await anna.locator('#join-hint').textContent(), '');
    await press(anna, '#join-go');
    await joinAs(bert, bert.url(), 'Bert');
    await joinAs(cleo, cleo.url(), 'Cleo');
    await Promise.all([anna, bert, cleo].map((page) => hasChips(page, 500)));
    await Promise.all([anna, bert, cleo].map((page) => press(page, '#skip')));
    await room.shows('.seat[title="Anna"]');

    await withTools(anna, async () => {
      await anna.getByLabel('Goal, in rolls').fill(String(ROLLS));
      await anna.getByLabel('Re-buys per player').fill('1');
      await anna.keyboard.press('Enter');
      await room.shows('#goal', '20 rolls left');
      await button(anna, 'Add a bot').click();
      await tv.locator('.seat[title="bot-1"]:not([data-state="arrived"])').waitFor();
      await audit(anna);
      await room.shoot('tools', anna);
      await button(anna, 'Remove a bot').click();
      await tv.locator('.seat[title="bot-1"]:not([data-state="arrived"])').waitFor({ state: 'detached' });
    });
    await room.firstRoll();
    await room.checkCountdown();
    await tv.locator('.seat[title="bot-1"]').waitFor({ state: 'detached' });
  });

  await step('the second re-buy is refused', async () => {
    await choose(bert, 'Ask for a re-buy');
    await withTools(anna, async () => {
      await button(anna, 'Give 500: Bert').click();
      await bert.locator('#toast', { hasText: 'Your re-buy is here' }).waitFor();
    });
    await choose(bert, 'Ask for a re-buy');
    await bert.locator('#toast', { hasText: 'No re-buys left: tonight’s limit is 1.' }).waitFor();
  });

  await step('one player asks for a break, and another ends it', async () => {
    while (room.round <= 4) await room.roll();
    const { name, page } = await room.shooter();
    const other = page === bert ? cleo : bert;
    await choose(page, 'Ask for a break');
    await room.shows('#waits', new RegExp(`(You|${name}) asked for a break`));
    await room.shoot('break', other);
    await press(other, '#go[data-action="resume"][aria-disabled="false"]');
    await room.shows('#play:not([data-hold])');
    await choose(other, 'Ask for a break');
    await other.locator('#toast', { hasText: 'Ask again after the next roll' }).waitFor();
  });

  await step('a restart of the host keeps the count', async () => {
    while (room.round <= 8) await room.roll();
    await room.checkCountdown();
    await room.shoot('countdown', bert);
    await night.stop();
    await room.shows('#closing-title', 'The host has stopped');
    for (const name of [...room.phones.keys(), 'bot-1']) await room.shows('#closing-standings tbody tr', name);
    await room.shoot('stopped', bert);
    await night.run(true);
    // Each start has a new host link.
    await anna.goto('about:blank');
    await anna.goto(night.hostLink);
    await room.checkCountdown();
  });

  /** @type {object} */
  let first = {};

  await step('the last hand is called by itself, and the closing figures are those of the command', async () => {
    while (room.round < ROLLS) assert.ok(await room.roll(), 'the table has closed early');
    await room.checkCountdown();
    while (await room.roll()) await tv.locator('#goal strong', { hasText: 'Last hand' }).waitFor();
    await room.shows(`#closing[data-rolls="${room.round - 1}"]`);
    first = await room.standings(1);
    await room.checkClosing(first);
    await room.shoot('closing', anna);
  });

  await step('a latecomer is told that the night is over, and changes nothing', async () => {
    const dev = await phone(night.link);
    await dev.locator('#entrance', { hasText: 'This night is over' }).waitFor();
    await joinAs(dev, dev.url(), 'Dev');
    await dev.locator('#closing-next', { hasText: 'This night is over' }).waitFor();
    await room.checkClosing(first, [dev, ...room.pages]);
    await dev.context().close();
    const { tonight } = await night.command('standings');
    assert.ok(!tonight.players.some((/** @type {any} */ { player, place }) => player.called === 'Dev' && place));
  });

  await step('the host starts a rematch and calls its last hand, and the season adds up', async () => {
    assert.equal(await bert.locator('#closing-again:visible').count(), 0);
    await press(anna, '#closing-again');
    await room.start(anna);
    await room.checkCountdown();
    await room.firstRoll();
    await withTools(anna, async () => {
      for (let tap = 0; tap < 2; tap += 1) await button(anna, 'Last hand').click();
      await tv.locator('#goal strong', { hasText: 'Last hand' }).waitFor();
    });
    while (await room.roll());
    await room.shows('#closing[data-night="2"]');
    await room.checkClosing(await room.standings(2));
    await audit(anna);
    await room.shoot('season', bert, true);
  });
  assert.deepEqual(wrong, []);
});

test('a night with a lobby, a second key, a latecomer and a rematch with equal chips', async (context) => {
  // The first roll cannot be a seven-out, so the last hand always goes on after the goal.
  const flags = ['--lobby', '--rolls', '1', '--rebuys', '0'];
  const terms = /Win the most chips in one shooter’s turn\. ?No extra chips/;
  const [browser, night] = await launchWith(Night.start(flags, { window_ms: 0 }));
  context.after(() => browser.close().finally(() => night.close()));
  const phone = (link = night.link) => arrive(browser, link, SIZES.small);
  const tv = await arrive(browser, `${night.link}&tv`, TV);
  const [anna, bert] = [await phone(night.hostLink), await phone()];
  const room = new Room(night, tv);
  const step = stepsOf(context, room);
  const enter = async (/** @type {string} */ name, /** @type {Page} */ page) => {
    room.phones.set(name, page);
    await page.locator('#join-go:enabled').waitFor();
    await joinAs(page, page.url(), name);
    await hasChips(page, 500);
  };
  const rowOf = async (/** @type {string} */ name) =>
    (await night.command('standings')).tonight.players.find((/** @type {any} */ { player }) => player.called === name);

  await step('the first guest reads the terms, and waits until the host starts', async () => {
    await bert.locator('#join-terms', { hasText: terms }).waitFor();
    await enter('Bert', bert);
    await bert.locator('#go:not([data-action])', { hasText: 'You’re in' }).waitFor();
    assert.equal(await bert.locator('.spot:visible').count(), 0);
    await enter('Anna', anna);
    await room.shows('#night-lobby:not([hidden]), #tv-welcome', terms);
    await room.gathers();
    await room.shoot('lobby', anna);
    await room.start(anna);
    await room.shoot('start', bert);
    await room.firstRoll();
    const rows = [await rowOf('Anna'), await rowOf('Bert')];
    const gap = Math.abs(rows[0].net - rows[1].net);
    for (const { player, place } of rows) {
      const hasText = gap === 0 ? /Tied|No leader/ : place === 1 ? `1st, ${gap} ahead` : `2nd, ${gap} behind`;
      await room.phones.get(player.called)?.locator('#leader', { hasText }).waitFor();
    }
  });

  await step('chips from a second key are shown to the host and on the TV', async () => {
    const { chips } = await rowOf('Bert');
    const second = await visit(browser, night.link, SIZES.small, 'Twin');
    await button(second, 'Bert: chips and bets').click();
    await second.locator('#field-gift').fill('499');
    await button(second, 'Send chips').click();
    await hasChips(second, 1);
    await second.context().close();
    const row = tv.locator('#tv-standings tr', { hasText: /Bert.*received.499/ });
    await row.locator('.held', { hasText: (chips + 499).toLocaleString('en') }).waitFor();
    await withTools(anna, () =>
      anna.locator('#host-tools .card', { hasText: 'Bert has received 499 chips' }).waitFor(),
    );
    await room.shoot('race', bert);
  });

  await step('a latecomer plays without a place, and the closing figures are those of the command', async () => {
    const dev = await phone();
    await dev.locator('#join-terms', { hasText: 'no place' }).waitFor();
    await room.shoot('join', dev);
    await enter('Dev', dev);
    await place(dev, 'field');
    await dev.locator('#leader', { hasText: 'Late: no place' }).waitFor();
    while (await room.roll());
    await room.shows('#closing-standings tr', /Dev.*late/);
    assert.equal((await rowOf('Dev')).place, null);
    await bert.reload();
    await room.checkClosing(await room.standings(1));
    await room.shoot('fair-closing', anna);
  });

  await step('the rematch gathers everybody with equal chips, and has its own figures', async () => {
    const rows = await Promise.all([...room.phones.keys()].map(rowOf));
    const level = Math.max(...rows.map(({ chips }) => chips));
    await press(anna, '#closing-equal');
    await room.gathers();
    for (const page of room.phones.values()) await hasChips(page, level);
    await room.shows('#night-lobby:not([hidden]), #tv-welcome', `topped up to ${level.toLocaleString('en')} chips`);
    await room.shoot('rematch', bert);
    await room.start(anna);
    await room.firstRoll();
    while (await room.roll());
    await room.shows('#closing[data-night="2"]');
    const standings = await room.standings(2);
    // The screen adds the chips that each player brought to the top-up.
    for (const row of standings.tonight) row[2] = level;
    await room.checkClosing(standings);
    assert.deepEqual(
      standings.tonight.map(([place, , , chips, net]) => [place > 0, chips - net]),
      Array(3).fill([true, level]),
    );
    assert.deepEqual(standings.received, [0, 0, 0]);
  });
  assert.deepEqual(wrong, []);
});

test('the table rests while its only player is away', async (context) => {
  const [browser, night] = await launchWith(Night.start([], { window_ms: 5000, shooter_ms: 5000 }));
  context.after(() => browser.close().finally(() => night.close()));
  const page = await visit(browser, night.link, SIZES.small);
  // A place bet is off on the come-out, so it outlasts the house's roll.
  await place(page, 'place:6', 6);
  await page.locator('#waits', { hasText: 'the table rests' }).waitFor();
  await page.locator('#play[data-round="2"]').waitFor();
  await press(page, '#go[data-action="resume"][aria-disabled="false"]');
  await page.locator('#play:not([data-round="2"])').waitFor();
  assert.deepEqual(wrong, []);
});
