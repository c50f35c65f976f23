// @ts-check
/**
 * Two game nights on four phones and a TV, at a real `bitcraps host` over plain HTTP. The tests run in order.
 * `BITCRAPS_ROLLS` is the least number of rolls before each last hand. `BITCRAPS_SHOTS` names a folder for screenshots.
 */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { launch } from './browser.js';
import { GUEST, HOUSE, plug, unplug } from './cable.js';
import { Night, joinAs } from './network.js';
import {
  PATIENCE,
  arrive,
  atTable,
  balance,
  button,
  go,
  hasChips,
  isUp,
  landed,
  place,
  press,
  tap,
  wrong,
} from './people.js';
import { SIZES } from './screens.js';

/** @typedef {import('playwright-core').Page} Page */
/** @typedef {{name: string, key: string, page: Page, bets: string[]}} Player `bets` are made whenever they are open, the line bet first. */
/** @typedef {{dice: [number, number], shooter: string, isSevenOut: boolean, nets: Map<string, number>}} Roll */

const ROLLS = Number(process.env.BITCRAPS_ROLLS ?? 2);
const SHOTS = process.env.BITCRAPS_SHOTS;
/** Screenshots show the default betting time. */
const WINDOW_MS = SHOTS ? 20_000 : 1000;
const TV = { width: 1280, height: 720 };
/** The size of the picture in the README. */
const PICTURE = { width: 1152, height: 720 };
/** With fewer chips, a player makes only the line bet. */
const RESERVE = 150;
/** Longer than the interval at which the server pushes a header to an idle page. */
const IDLE_SECONDS = 10;
const MAX_IDLE_BYTES_PER_SECOND = 500;
/** An encrypted ping: frame type, nonce, flags, packet type and authentication tag. */
const PING_BYTES = 1 + 8 + 1 + 1 + 16;

/** @type {import('playwright-core').Browser} */
let browser;
/** @type {Night} */
let night;
/** @type {Page} */
let tv;
/** Her traffic and animations are counted. @type {Player} */
let maya;
/** He goes broke. @type {Player} */
let bert;
/** She loses her connection. @type {Player} */
let chloe;
/** Those who have joined. @type {Player[]} */
const players = [];
/** The current night according to the node. */
let chain = {
  table: 1,
  point: 0,
  rolls: /** @type {Roll[]} */ ([]),
  nets: /** @type {Map<string, number>} */ (new Map()),
};
/** Maya's HTTP requests and sent frames other than pings, and the bytes that she has received. */
let traffic = { requests: 0, received: 0 };
const wifi = { isOn: true, sockets: /** @type {import('playwright-core').WebSocketRoute[]} */ ([]) };

before(async () => {
  // Without namespaces, the browser sends what is meant for the host's address to the loopback interface.
  const hasCable = process.env.BITCRAPS_PAGE !== 'source' && !plug();
  const flags = [
    '--no-proxy-server',
    ...(hasCable ? [] : [`--host-resolver-rules=MAP ${HOUSE.address} 127.0.0.1, MAP * ~NOTFOUND`]),
  ];
  browser = await launch(hasCable ? GUEST.namespace : undefined, flags);
  night = await Night.start(
    [],
    { window_ms: WINDOW_MS, ...(SHOTS && { shooter_ms: 540_000 }) },
    hasCable ? HOUSE : { address: HOUSE.address },
  );
});
after(async () => {
  await browser?.close();
  await night?.close();
  unplug();
  assert.deepEqual(wrong, []);
});

let hasFailed = false;

/** A test that is skipped after an earlier one has failed. @param {string} name @param {(context: import('node:test').TestContext) => Promise<void>} run */
const stage = (name, run) =>
  test(name, async (context) => {
    if (hasFailed) return context.skip('an earlier stage has failed');
    await run(context).catch(async (error) => {
      hasFailed = true;
      for (const { name, page } of players) await shoot(`failed-${name}`, page, false);
      throw error;
    });
  });

const pages = () => [...players.map(({ page }) => page), tv];
const spot = (/** @type {string} */ bet) => `#felt [data-bet="${bet}"]`;
const seat = (/** @type {Player} */ { key }) => `#rail [data-player="${key}"]`;

/** @param {string} name @param {Page} page @param {boolean} [withTv] */
async function shoot(name, page, withTv = true) {
  if (!SHOTS) return;
  await Promise.all([
    page.screenshot({ path: join(SHOTS, `${name}.png`) }),
    withTv && tv.screenshot({ path: join(SHOTS, `${name}-tv.png`) }),
  ]);
}

/** Saves a picture of the sheet that these taps open. @param {string} name @param {Page} page @param {string[]} taps */
async function shootSheet(name, page, ...taps) {
  if (!SHOTS) return;
  for (const selector of taps) await press(page, selector);
  await page.locator(`#${name}[open]`).waitFor();
  await shoot(name, page, false);
  while (await page.locator('dialog[open]').count()) await page.keyboard.press('Escape');
}

/** @param {string} name @param {Page} page @param {string[]} bets @returns {Promise<Player>} */
async function admit(name, page, bets) {
  await joinAs(page, page.url() === 'about:blank' ? night.link : page.url(), name);
  await atTable(page);
  await hasChips(page, 500);
  const player = { name, page, bets, key: (await night.command('balance', name)).peer };
  players.push(player);
  await tv.locator(seat(player), { hasText: name }).waitFor();
  return player;
}

/** Makes those of a player's bets that are open and not up yet. @param {Player} player */
async function bet({ page, bets }) {
  for (const name of (await balance(page)) < RESERVE ? bets.slice(0, 1) : bets) {
    if (!(await page.locator(`${spot(name)}:not([data-closed], [data-up])`).count())) continue;
    await press(page, spot(name));
    await page.locator(`${spot(name)}[data-up]:not([data-sent])`).waitFor();
  }
}

/** Plays one roll, records it from the node, and checks the dice on the pages. @param {Player[]} [present] @param {boolean} [isLastHand] */
async function roll(present = players, isLastHand = false) {
  const round = chain.rolls.length + 1;
  await Promise.all(present.map(bet));
  const { shooter: key } = await night.command('table', 'show', String(chain.table));
  const shooter = present.find((player) => player.key === key) ?? assert.fail(`the shooter ${key} is absent`);
  await Promise.all(
    present
      .filter((player) => player !== shooter)
      .map(async (player) => {
        // A page without chips has sent Ready by itself.
        if (!(await player.page.locator('#go[data-action="stay"]').count())) await go(player.page, 'ready');
        await tv.locator(`${seat(player)}[data-state="ready"]`).waitFor();
      }),
  );
  await go(shooter.page, 'roll');
  await tv
    .locator(`#play[data-round="${round + 1}"], #closing`)
    .first()
    .waitFor({ state: 'attached' });

  const [{ dice }, { tonight }] = await Promise.all([
    night.command('receipt', `${chain.table}:${round}`, '--anybody'),
    night.command('standings'),
  ]);
  const total = dice[0] + dice[1];
  const isSevenOut = chain.point > 0 && total === 7;
  if (chain.point === 0) chain.point = [4, 5, 6, 8, 9, 10].includes(total) ? total : 0;
  else if (isSevenOut || total === chain.point) chain.point = 0;
  // The pages add up receipts, so this takes the differences between standings.
  /** @type {Map<string, number>} */
  const sums = new Map(tonight.players.map((/** @type {any} */ { player, net }) => [player.peer, net]));
  const nets = new Map([...sums].map(([player, net]) => [player, net - (chain.nets.get(player) ?? 0)]));
  chain.nets = sums;
  chain.rolls.push({ dice, shooter: key, isSevenOut, nets });

  // The table's last roll is shown only for a moment; `journey.test.js` covers it.
  if (isLastHand && isSevenOut) return;
  const watching = [...present.map(({ page }) => page), tv];
  assert.deepEqual(
    await Promise.all(watching.map((page) => landed(page, round))),
    watching.map(() => dice),
  );
}

/** Calls the last hand with a point on, and plays it out. @param {string} name For the screenshots. */
async function playLastHand(name) {
  while (!chain.point) await roll();
  await night.command('game', 'last-hand');
  await Promise.all(
    pages().map((page) => page.locator('#waits', { hasText: 'Last hand!' }).waitFor({ state: 'attached' })),
  );
  await shoot(name, maya.page);
  do await roll(players, true);
  while (!chain.rolls.at(-1)?.isSevenOut);
}

/** Reads a page's closing screen, once it has all figures. @param {Page} page */
async function closingOn(page) {
  await page
    .locator('#closing[data-state="complete"]:not(:has(#closing-standings tbody tr:not([data-chips])))')
    .waitFor();
  return page.evaluate(() => {
    const data = (/** @type {string} */ id) => document.getElementById(id)?.dataset ?? {};
    const rows = (/** @type {string} */ id) =>
      [...document.querySelectorAll(`#${id} tbody tr`)].map((row) => /** @type {HTMLTableRowElement} */ (row));
    const number = (/** @type {Element | null | undefined} */ cell) =>
      Number(cell?.textContent.replace('−', '-').replace(/[^\d-]/g, ''));
    return {
      night: Number(data('closing').night),
      rolls: Number(data('closing').rolls),
      standings: rows('closing-standings').map(({ cells }) => ({
        rank: number(cells[0]),
        name: cells[1]?.querySelector('bdi')?.textContent.replace(' (you)', ''),
        boughtIn: number(cells[2]),
        chips: number(cells[3]),
        net: number(cells[4]),
      })),
      bank: number(document.querySelector('#closing [data-row="bank"] .net')),
      hand: { shooter: data('closing-hand').player, rolls: number(document.querySelector('#closing-hand b')) },
      win: number(document.querySelector('#closing-win b')) || 0,
      winners: data('closing-win').player?.split(' ').sort() ?? [],
      dice: rows('closing-dice').map(({ cells }) => number(cells[1])),
      series: Object.fromEntries(
        rows('closing-series').map(({ cells, dataset }) => [dataset.player, [...cells].slice(1).map(number)]),
      ),
    };
  });
}

/** Compares the closing screens with `bitcraps standings`, and with the figures of the node's rolls. @param {number} number The night's. */
async function checkClosing(number) {
  const shown = await Promise.all(pages().map(closingOn));
  const { host, night: current, tonight } = await night.command('standings');
  const { rolls } = chain;
  /** @type {any[]} */
  const rows = tonight.players.filter((/** @type {any} */ { player }) => player.peer !== host);
  assert.deepEqual(
    [current, rows.map(({ player }) => player.peer).sort()],
    [number, players.map(({ key }) => key).sort()],
  );

  // Nobody passes the dice during a hand.
  const ends = rolls.flatMap(({ isSevenOut }, index) => (isSevenOut ? [index] : []));
  const hands = ends.map((end, index) => ({ shooter: rolls[end]?.shooter, rolls: end - (ends[index - 1] ?? -1) }));
  const longest = Math.max(...hands.map((hand) => hand.rolls));
  const win = Math.max(0, ...rolls.flatMap(({ nets }) => [...nets.values()]));
  const winners = players
    .map(({ key }) => key)
    .filter((key) => win > 0 && rolls.some(({ nets }) => nets.get(key) === win));
  const series = players.map(({ key }) => {
    const sums = rolls.map((_, last) =>
      rolls.slice(0, last + 1).reduce((sum, { nets }) => sum + (nets.get(key) ?? 0), 0),
    );
    return [key, [Math.max(0, ...sums), Math.min(0, ...sums), sums.at(-1)]];
  });
  const expected = {
    night: number,
    rolls: rolls.length,
    standings: rows.map(({ player, chips, net, bought_in: boughtIn }) => ({
      rank: 1 + rows.filter((other) => other.net > net).length,
      name: player.called,
      chips,
      net,
      boughtIn,
    })),
    bank: tonight.bank_net,
    hand: hands.find((hand) => hand.rolls === longest),
    win,
    winners: winners.sort(),
    dice: Array.from({ length: 11 }, (_, index) => rolls.filter(({ dice }) => dice[0] + dice[1] === index + 2).length),
    series: Object.fromEntries(series),
  };
  assert.deepEqual(
    shown,
    shown.map(() => expected),
  );
  return expected;
}

stage('three friends join over plain HTTP, and see each other', async () => {
  tv = await arrive(browser, `${night.link}&tv`, TV);
  await atTable(tv);
  const phone = (size = SIZES.small) => arrive(browser, 'about:blank', size);
  bert = await admit('Bert', await phone(), ['pass', 'field']);

  const sideways = await phone(SIZES.sideways);
  await sideways.routeWebSocket('**/link', (socket) => {
    if (!wifi.isOn) return void socket.close();
    wifi.sockets.push(socket, socket.connectToServer());
  });
  chloe = await admit('Chloe', sideways, ['dont_pass', 'place:8']);

  const page = await phone();
  page.on('request', () => (traffic.requests += 1));
  page.on('websocket', (socket) => {
    socket.on('framesent', ({ payload }) => (traffic.requests += Number(payload.length !== PING_BYTES)));
    socket.on('framereceived', ({ payload }) => (traffic.received += payload.length));
  });
  if (SHOTS)
    await page.route('**/main.js', (route) => shoot('loading', page, false).finally(() => route.continue()), {
      times: 1,
    });
  await page.goto(night.link);
  await page.locator('#entrance', { hasText: 'Bert' }).filter({ hasText: 'Chloe' }).waitFor();
  await shoot('join', page);
  maya = await admit('Maya', page, ['pass', 'odds:pass', 'place:6']);

  for (const each of pages()) {
    assert.deepEqual(await each.evaluate(() => [location.protocol, location.hostname, isSecureContext]), [
      'http:',
      HOUSE.address,
      false,
    ]);
    for (const player of players) await each.locator(`${seat(player)}[data-state="arrived"]`).waitFor();
  }
  await shoot('members', page);
});

stage('a broke shooter passes the dice on, and a dropped phone learns what it has missed', async () => {
  for (const { page } of [bert, chloe]) await press(page, '#skip');
  await go(bert.page, 'sit');
  await bert.page.locator('#play[data-turn]').waitFor();
  await place(maya.page, 'pass');
  await shoot('first-bet', maya.page);
  await shootSheet('details', maya.page, '#explain', spot('dont_pass'));
  await shootSheet('rules-sheet', maya.page, '#explain', spot('pass'), '#details >> text="How to play"');
  await place(chloe.page, 'field');
  const { seats } = await night.command('table', 'show', '1');
  assert.deepEqual(seats.map((/** @type {any} */ { player }) => player).sort(), players.map(({ key }) => key).sort());

  await press(bert.page, '#tray [value="500"]');
  await press(bert.page, spot('field'));
  await bert.page.locator('#all-in-yes[aria-disabled="false"]').waitFor();
  await shoot('all-in', bert.page, false);
  await press(bert.page, '#all-in-yes');
  await isUp(bert.page, 'field', 500);
  await maya.page.locator('#play[data-turn]').waitFor();

  wifi.isOn = false;
  await chloe.page.context().setOffline(true);
  await Promise.all(wifi.sockets.splice(0).map((socket) => socket.close()));
  await chloe.page.locator('#banner', { hasText: 'Reconnecting' }).waitFor();
  await press(chloe.page, spot('place:8'));
  await shoot('offline', chloe.page, false);
  // Maya has the dice for both rolls, as the first cannot be a seven-out.
  await roll([maya]);
  await roll([maya]);
  await chloe.page.context().setOffline(false);
  wifi.isOn = true;
  const net = chain.nets.get(chloe.key) ?? 0;
  await chloe.page
    .locator('#missed', {
      hasText: `You missed 2 rolls. You ${net > 0 ? 'won' : 'lost'} ${Math.abs(net)}. Not placed, so you kept the chips: 6 on Place 8.`,
    })
    .waitFor();
  await shoot('missed', chloe.page, false);
  await press(chloe.page, '#missed-sheet .primary');
  await hasChips(chloe.page, 500 + net);
});

stage('a player without chips buys in again', async () => {
  // If the field has won, Bert gives his chips away.
  const left = 500 + (chain.nets.get(bert.key) ?? 0);
  await hasChips(bert.page, left);
  if (left > 0) {
    await tap(button(bert.page, 'Maya: chips and bets'));
    await bert.page.locator('#field-gift').fill(String(left));
    await tap(button(bert.page, 'Send chips'));
    await hasChips(bert.page, 0);
    await bert.page.keyboard.press('Escape');
  }
  await bert.page.locator('#go[data-action="rebuy"]').waitFor();
  await shoot('broke', bert.page);
  await go(bert.page, 'rebuy');
  await bert.page.locator('#go:not([data-action])').waitFor();
  await night.command('game', 'rebuy', 'Bert');
  await hasChips(bert.page, 500);
});

stage('a friend arrives during a hand', async () => {
  while (!chain.point) await roll();
  const dev = await admit('Dev', await arrive(browser, 'about:blank', SIZES.phone), ['pass', 'come']);
  await dev.page.locator(`${spot('come')}[data-hinted]`).waitFor();
  await shoot('late', dev.page, false);
  await Promise.all(players.map(bet));
  await maya.page.locator('#preview ol').waitFor();
  await shoot('point', maya.page);
  if (SHOTS) {
    await dev.page.setViewportSize(PICTURE);
    await bet({ ...dev, bets: ['place:6', 'place:8', 'field', 'hard:8'] });
    await press(dev.page, '#skip');
    await dev.page.locator('#toast:empty').waitFor({ state: 'attached' });
    await shoot('table', dev.page, false);
    await dev.page.setViewportSize(SIZES.phone);
  }
  await shootSheet('player-sheet', maya.page, `${seat(chloe)} button`);
  await press(dev.page, '#chat');
  await dev.page.locator('#say').fill('Sorry I’m late! Come on, dice!');
  await dev.page.keyboard.press('Enter');
  await tv.locator('#bubbles', { hasText: 'Come on, dice!' }).waitFor();
  await shoot('chat', maya.page);
  await dev.page.keyboard.press('Escape');
});

/** @type {unknown} */
let firstClosing;

stage('after the last hand, every page has the figures of the night', async () => {
  while (chain.rolls.length < ROLLS) await roll();
  await playLastHand('last-hand');
  firstClosing = await checkClosing(1);
  await shoot('closing', maya.page);
  if (SHOTS) await maya.page.screenshot({ path: join(SHOTS, 'closing-whole.png'), fullPage: true });
  await chloe.page.reload();
  assert.deepEqual(await closingOn(chloe.page), firstClosing);
});

stage('after a restart of the host, the open pages go to the new table', async () => {
  await night.stop();
  assert.deepEqual(
    await Promise.all(pages().map(closingOn)),
    pages().map(() => firstClosing),
  );
  await night.run(true);
  chain = { table: 2, point: 0, rolls: [], nets: new Map() };
  await Promise.all(
    pages().map(async (page) => {
      await page.waitForURL(/table=2/);
      await page.locator('#play[data-round="1"]').waitFor();
      assert.equal(await page.locator('#closing').count(), 0);
    }),
  );
  await shoot('next-night', maya.page);
  for (const { name, page } of players) await hasChips(page, (await night.command('balance', name)).balance);
});

stage('the dice tumble once for each roll', async () => {
  await maya.page.emulateMedia({ reducedMotion: 'no-preference' });
  const tumbles = await maya.page.evaluateHandle(() => {
    const tumbles = { count: 0 };
    const { animate } = Element.prototype;
    Element.prototype.animate = function (...rest) {
      if (this.matches('#dice > :first-child')) tumbles.count += 1;
      return animate.apply(this, rest);
    };
    return tumbles;
  });
  for (let round = 1; round <= ROLLS; round += 1) {
    await roll();
    assert.equal(await tumbles.evaluate(({ count }) => count), round);
  }
  await maya.page.emulateMedia({ reducedMotion: 'reduce' });
});

stage('an idle page sends only pings, and receives little', async (context) => {
  assert.ok(traffic.requests > 0 && traffic.received > 0, 'the traffic is not counted');
  // The last roll's requests may come late on a busy machine, but a poll spoils every period.
  for (const end = Date.now() + PATIENCE; ;) {
    traffic = { requests: 0, received: 0 };
    await sleep(IDLE_SECONDS * 1000);
    const summary = `${traffic.requests} requests and ${traffic.received} bytes received in ${IDLE_SECONDS} s`;
    context.diagnostic(summary);
    if (!traffic.requests && traffic.received > 0 && traffic.received < MAX_IDLE_BYTES_PER_SECOND * IDLE_SECONDS)
      return;
    assert.ok(Date.now() < end, summary);
  }
});

stage('the second night ends with its own figures', async (context) => {
  await playLastHand('second-last-hand');
  const { rolls } = await checkClosing(2);
  await shoot('second-closing', maya.page);
  context.diagnostic(`${rolls} rolls in the second night`);
});
