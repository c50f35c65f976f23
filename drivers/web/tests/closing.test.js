// @ts-check
/** The end of a night: its figures, the closing screen, and the way to the next night. */

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { figuresOf } from '../page/night/figures.js';
import { standingsCsv } from '../page/night/files.js';
import { RollLog } from '../page/night/log.js';
import { ranking } from '../page/night/ranking.js';
import { NightRecord } from '../page/night/record.js';
import { summaryOf } from '../page/night/summary.js';
import './rules.js';
import { Night } from './network.js';
import { PHONE, WIDE, arrive, atTable, choose, go, place, visit, wrong } from './people.js';
import { keyOf, scene } from './scenes.js';
import { SIZES, Screens, audit, drawn, show } from './screens.js';
import { signed } from './signed.js';

/** @typedef {import('playwright-core').Page} Page */
/** @typedef {import('../types.js').Roll} Roll */

const STARTED_MS = 1_800_000_000_000;
const HOST = keyOf(1);
const TVS = [
  { width: 960, height: 540 },
  { width: 1920, height: 1080 },
];
const NAMES = [
  'Maya',
  'Anna',
  'Bert',
  'Chloe',
  'Dev',
  'Eli',
  'Wilhelmina Wolfeschlegelstein',
  'Gus',
  'Hana',
  'Ivo',
  'Jo',
  'Kim',
  'Lu',
  'Max',
];

/** @type {Screens} */
let screens;
before(async () => void (screens = await Screens.start()));
after(() => screens.close());

/** @param {number} round @param {{nets?: Record<string, number>, dice?: number[], call?: string, shooter?: string | null, at?: number}} [facts] @returns {Roll} */
function rollOf(
  round,
  { nets = {}, dice = [3, 5], call = 'point_stays', shooter = 'a', at = STARTED_MS + round } = {},
) {
  const results = Object.fromEntries(Object.entries(nets).map(([key, net]) => [key, { net, bets: [], moved: [] }]));
  return /** @type {any} */ ({
    round,
    dice,
    time_ms: at,
    shooter,
    own: { round, dice, call, words: call, point: null, net: 0, bets: [], moved: [] },
    results,
  });
}

/** @param {Record<string, number>} nets */
function resultsOf(nets) {
  const players = Object.entries(nets)
    .map(([key, net]) => ({ key, net, bought_in: 500 }))
    .sort((a, b) => b.net - a.net);
  return { players, others_net: 0, bank_net: 0 - players.reduce((sum, { net }) => sum + net, 0) };
}

/** @param {Record<string, number>} nets */
const nightOf = (nets) => ({
  table: 1,
  is_open: false,
  night: 3,
  started_ms: STARTED_MS,
  link_expires_ms: 0,
  tonight: resultsOf(nets),
  overall: resultsOf(nets),
});

/** A made-up night that has ended. @param {number} players @param {number} count The number of rolls. */
function played(players, count) {
  let seed = 7;
  const random = (/** @type {number} */ limit) => (seed = (seed * 48_271) % 2_147_483_647) % limit;
  const keys = NAMES.slice(0, players).map((_, index) => keyOf(index));
  let hands = 0;
  const rolls = Array.from({ length: count }, (_, index) => {
    const [a, b, shooter] = [1 + random(6), 1 + random(6), keys[hands % players]];
    const nets = Object.fromEntries(keys.filter(() => random(3) > 0).map((key) => [key, 5 * (random(13) - 6)]));
    hands += Number(a + b === 7);
    return rollOf(index + 1, { nets, dice: [a, b], call: a + b === 7 ? 'seven_out' : 'point_stays', shooter });
  });
  const night = nightOf(
    Object.fromEntries(keys.map((key) => [key, rolls.reduce((sum, { results }) => sum + (results[key]?.net ?? 0), 0)])),
  );
  const open = scene('comeout', {
    round: count + 1,
    shooter: 0,
    players: NAMES.slice(0, players).map((name) => ({ name })),
  });
  return {
    rolls,
    night,
    open,
    closed: { ...open, night, rolls: Object.fromEntries(rolls.map((roll) => [roll.round, roll])) },
  };
}

/** Returns a log that is filled from the receipts of a closed table, and the number of requests. @param {Roll[]} rolls */
async function filled(rolls, log = new RollLog(STARTED_MS)) {
  let requests = 0;
  await log.fill(async (wanted) => {
    requests += 1;
    return rolls.find(({ round }) => round === wanted) ?? null;
  }, true);
  return { log, requests };
}

test('the log finds all rolls of a closed table, and none of an earlier night', async () => {
  for (const [earlier, count] of /** @type {const} */ ([
    [0, 0],
    [0, 1],
    [0, 2],
    [0, 500],
    [1, 0],
    [300, 0],
    [300, 1],
    [700, 37],
  ])) {
    const rolls = Array.from({ length: earlier + count }, (_, index) =>
      rollOf(index + 1, { nets: { a: 5 }, at: STARTED_MS + index - earlier }),
    );
    // The oldest receipts of the earlier night are evicted.
    const { log, requests } = await filled(rolls.slice(Math.floor(earlier / 2)));
    assert.deepEqual(
      log.entries.map(({ round }) => round),
      rolls.slice(earlier).map(({ round }) => round),
    );
    assert.ok(log.explains(resultsOf({ a: 5 * count })));
    assert.ok(requests <= count + 32, `${requests} requests for ${count} rolls`);
    assert.deepEqual(RollLog.parse(STARTED_MS, JSON.parse(JSON.stringify(log))).entries, log.entries);
  }
});

test('the log is incomplete without any one roll, even one that decided nothing', async () => {
  const rolls = [rollOf(1), rollOf(2, { nets: { a: 5 } }), rollOf(3), rollOf(4, { nets: { a: -5, b: 5 } })];
  for (const gone of [null, ...rolls]) {
    const { log } = await filled(rolls.filter((roll) => roll !== gone));
    assert.equal(log.explains(resultsOf({ a: 0, b: 5 })), gone === null, `without roll ${gone?.round}`);
  }
});

test('the figures of a night', async () => {
  const { log } = await filled([
    rollOf(1, { nets: { a: 10, b: -5 }, dice: [3, 4], call: 'natural' }),
    rollOf(2, { nets: { a: -20 }, dice: [3, 4], call: 'seven_out' }),
    rollOf(3),
    rollOf(4, { shooter: 'b', nets: { b: 30 }, dice: [6, 6] }),
    rollOf(5, { shooter: null }),
    rollOf(6, { shooter: 'b', nets: { a: 30 }, dice: [1, 6], call: 'seven_out' }),
  ]);
  const { dice, ...others } = figuresOf(log.entries, ['a', 'b']);
  assert.deepEqual(others, {
    rolls: 6,
    // Passing the dice does not end a hand.
    longestHand: { shooter: 'b', rolls: 4 },
    biggestWin: { players: ['b', 'a'], net: 30 },
    series: new Map([
      ['a', [0, 10, -10, -10, -10, -10, 20]],
      ['b', [0, -5, -5, -5, 25, 25, 25]],
    ]),
  });
  assert.deepEqual(
    dice.map(({ count }) => count),
    [0, 0, 0, 0, 0, 3, 2, 0, 0, 0, 1],
  );
  assert.deepEqual(
    dice.map(({ expected }) => expected * 6),
    [1, 2, 3, 4, 5, 6, 5, 4, 3, 2, 1],
  );
});

/** A key that stands for a short name. @param {string} name */
const keyFor = (name) => (name === HOST ? HOST : Buffer.from(name.padEnd(32)).toString('hex'));

/** @template T @param {Record<string, T>} values By short name. */
const byKey = (values) => Object.fromEntries(Object.entries(values).map(([name, value]) => [keyFor(name), value]));

/** A closed night. @param {Record<string, number>} nets By short name. @param {object} [terms] */
function recordOf(nets, terms = {}) {
  const record = new NightRecord('', HOST, nightOf(byKey(nets)));
  record.updateSigned(signed(terms));
  for (const name of Object.keys(nets)) record.members.set(keyFor(name), { name, colour: 0, balance: 0 });
  return record;
}

/** @param {NightRecord} record */
const summarise = (record) => summaryOf(record, { own: '', name: '', isLoading: false });

test('the headline fits ties, losses, one player and nobody', () => {
  const headline = (/** @type {Record<string, number>} */ nets) => {
    const bettors = Object.keys(nets).filter((name) => name !== 'Idle');
    const { title, detail } = summarise(recordOf(nets, { bettors: bettors.map(keyFor) }));
    return `${title}|${detail}`;
  };
  /** @type {Record<string, number>[]} */
  const nights = [
    { A: 1, B: -5 },
    { A: 20, B: 20, C: 0 },
    { A: -5, B: -9 },
    { A: 7 },
    { A: -7 },
    { A: 0, B: 0 },
    {},
    { Idle: 0, A: -5, B: -9 },
    { [HOST]: 50, A: 5, B: 0 },
    { Idle: 0 },
    { [HOST]: 5 },
  ];
  assert.deepEqual(nights.map(headline), [
    'A wins the night|Up 1 chip.',
    'A and B share first place|Up 20 chips each.',
    'A comes out on top|Down 5 chips. Nobody beat the house.',
    'A beat the house|Up 7 chips.',
    'The house beat A|Down 7 chips.',
    'Everybody broke even|',
    'Nobody played tonight|',
    'A comes out on top|Down 5 chips. Nobody beat the house.',
    'A wins the night|Up 5 chips.',
    'Nobody played tonight|',
    'No winner tonight|',
  ]);
});

test('only players who bet in time have a place, on the screen and in the CSV file', () => {
  const [bettors, contenders] = [['even'], ['even', 'a', 'b', 'c']].map((names) => names.map(keyFor));
  const terms = { bettors, season_bettors: bettors, contenders, received: byKey({ even: 40 }) };
  const record = recordOf({ [HOST]: 9, even: 0, idle: 0, late: -1, a: -5, b: -5, c: -7 }, terms);
  const places = (/** @type {'tonight' | 'overall'} */ period) =>
    ranking(record.standings, period, record).map(({ key, place }) => `${place} ${record.members.get(key)?.name}`);
  assert.deepEqual(places('tonight'), ['1 even', '2 a', '2 b', '4 c', `null ${HOST}`, 'null idle', 'null late']);
  assert.deepEqual(places('overall').slice(0, 2), ['1 even', '2 late']);
  const lines = standingsCsv(summarise(record)).split('\r\n');
  assert.deepEqual(
    lines
      .slice(1, -2)
      .map((line) => JSON.parse(`[${line}]`))
      .map(([, , place, name, , , , , , , received]) => [place, name, received].join()),
    ['1,even,40', '2,a,0', '2,b,0', '4,c,0', `,${HOST},0`, ',idle,0', ',late,0'],
  );
});

test('the CSV file has the chips that a player brought, and no idle bank account', () => {
  const record = recordOf({}, { brought: byKey({ a: 973 }) });
  const players = [
    { key: HOST, bought_in: 0, net: 0 },
    { key: keyFor('a'), bought_in: 594, net: -5 },
  ];
  record.night.tonight = { players, others_net: 2, bank_net: 3 };
  record.members.set(keyFor('a'), { name: 'Ann', colour: 0, balance: 1562 });
  assert.deepEqual(standingsCsv(summarise(record)).replaceAll('"', '').trim().split('\r\n'), [
    'period,kind,place,player,key,brought,bought_in,chips,on_table,net,received,score,missed',
    `night 3,player,1,Ann,${keyFor('a')},973,594,1562,0,-5,0,,`,
    'night 3,others,,,,,,,,2,,,',
    'night 3,bank,,,,,,,,3,,,',
  ]);
});

test('a closed night keeps its rows, whoever joins or is forgotten later', () => {
  const terms = { closed: byKey({ a: 500, b: 500 }), nets: byKey({ a: -5, b: -9 }) };
  const present = recordOf({ a: -5, b: -9 }, terms);
  assert.equal(present.update(nightOf(byKey({ a: -5, b: -9, late: 0 }))), false);
  const latecomer = recordOf({ b: -9, late: 0 }, terms);
  Object.assign(latecomer.night.tonight, { others_net: -5, bank_net: 14 });
  latecomer.members = present.members;
  assert.equal(standingsCsv(summarise(latecomer)), standingsCsv(summarise(present)));
});

test('the host’s list cannot leave out the winner, or change a proved result', () => {
  const { rows } = summarise(recordOf({ a: -5, b: -9 }, { closed: byKey({ b: 500 }), nets: byKey({ b: 100 }) }));
  assert.deepEqual(
    rows.map(({ place, name, net }) => `${place} ${name} ${net}`),
    ['1 a -5', '2 b -9'],
  );
});

/** Finds what is cut off or overlaps on the closing screen. @param {Page} page */
const faultsOf = (page) =>
  page.evaluate(() => {
    const { scrollWidth, scrollHeight } = document.documentElement;
    const faults =
      scrollWidth > innerWidth || (document.body.matches('.tv') && scrollHeight > innerHeight)
        ? ['the page scrolls']
        : [];
    for (const part of document.querySelectorAll('#closing .standings, #closing-records > *, #closing section')) {
      if (part.scrollHeight > part.clientHeight + 2 || part.scrollWidth > part.clientWidth + 1)
        faults.push(`${part.id} is cut off`);
    }
    for (const chart of document.querySelectorAll('.closing-chart svg')) {
      const frame = chart.getBoundingClientRect();
      const labels = [...chart.querySelectorAll('text')].map((label) => ({
        text: label.textContent,
        box: label.getBoundingClientRect(),
      }));
      labels.forEach(({ text, box }, index) => {
        // A text's box is taller than its letters.
        const slack = box.height / 5;
        if (
          box.left < frame.left - 1 ||
          box.right > frame.right + 1 ||
          box.top < frame.top - slack ||
          box.bottom > frame.bottom + slack
        )
          faults.push(`${text} is cut off`);
        const other = labels
          .slice(index + 1)
          .find(
            (next) =>
              next.box.left < box.right &&
              box.left < next.box.right &&
              Math.abs(next.box.top - box.top) < box.height - slack,
          );
        if (other) faults.push(`${text} overlaps ${other.text}`);
      });
    }
    return faults;
  });

/** @param {Page} page @param {string} name */
async function inspect(page, name) {
  await drawn(page);
  if (process.env.BITCRAPS_SHOTS)
    await page.screenshot({ path: join(process.env.BITCRAPS_SHOTS, `closing-${name}.png`), fullPage: true });
  assert.deepEqual(await faultsOf(page), [], name);
}

/** Taps a button, and returns the file that it saves. @param {Page} page @param {string} selector */
async function saved(page, selector) {
  const [download] = await Promise.all([page.waitForEvent('download'), page.locator(selector).click()]);
  if (process.env.BITCRAPS_SHOTS) await download.saveAs(join(process.env.BITCRAPS_SHOTS, download.suggestedFilename()));
  return readFile(await download.path());
}

/** Returns a step that stores all rolls but the last, as a page that was there has. @param {ReturnType<typeof played>} night */
const withRolls =
  ({ rolls, night, open }) =>
  (/** @type {Page} */ page) => {
    const log = new RollLog(STARTED_MS);
    for (const roll of rolls.slice(0, -1)) log.add(roll);
    const record = {
      version: 1,
      network: open.status.network,
      host: HOST,
      night: { ...night, is_open: true },
      name: 'Kitchen',
      members: [],
      log,
    };
    return page.addInitScript((text) => localStorage.setItem('bitcraps.night', text), JSON.stringify(record));
  };

/** Closes the table. Without the receipt of a further roll, the page does not linger. @param {Page} page @param {import('./scenes.js').Answers} closed @param {string} state */
async function close(page, closed, state) {
  await show(page, closed);
  await page.locator(`#closing[data-state="${state}"]`).waitFor();
}

for (const [players, count] of /** @type {const} */ ([
  [1, 1],
  [4, 60],
  [14, 500],
])) {
  test(`the closing screen of ${players} players and ${count} rolls fits phones and a TV`, async () => {
    const night = played(players, count);
    await screens.open(night.open, { size: SIZES.small, prepare: withRolls(night) }, async (page) => {
      await close(page, night.closed, 'complete');
      assert.equal(await page.locator('#closing').getAttribute('data-rolls'), String(count));
      for (const name of /** @type {const} */ (['small', 'sideways', 'laptop'])) {
        await page.setViewportSize(SIZES[name]);
        await inspect(page, `${players}-${name}`);
      }
      if (players === 4) {
        await audit(page);
        assert.equal((await saved(page, '#closing-picture')).toString('latin1', 1, 4), 'PNG');
      }
      await page.evaluate(() => (location.hash += '&tv'));
      await page.locator('.tv #closing').waitFor();
      for (const size of TVS) {
        await page.setViewportSize(size);
        await inspect(page, `${players}-tv-${size.height}`);
      }
    });
  });
}

test('without all rolls, the closing screen has standings but no records', async () => {
  const { open, closed, night } = played(2, 5);
  delete closed.rolls[1];
  closed.names[keyOf(0)] = open.names[keyOf(0)] = '=1+1';
  await screens.open(open, { size: SIZES.small }, async (page) => {
    await close(page, closed, 'missing');
    assert.equal(await page.locator('#closing-records, .closing-chart').count(), 0);
    await page.locator('#closing-note', { hasText: 'no longer available' }).waitFor();
    await page.locator('#closing [data-chips]').nth(1).waitFor();
    await inspect(page, 'missing');
    const [own, host] = [keyOf(0), HOST].map((key) => night.tonight.players.find((row) => row.key === key)?.net);
    const lines = [
      `"night 3","player","1","'=1+1#1010","${keyOf(0)}","0","500","546","0","${own}","0","",""`,
      `"night 3","player","","Anna","${HOST}","0","500","546","0","${host}","0","",""`,
    ];
    assert.deepEqual(
      String(await saved(page, '#closing-csv'))
        .split('\r\n')
        .slice(1),
      [...lines, `"night 3","bank","","","","","","","","${night.tonight.bank_net}","","",""`, ''],
    );
  });
});

test('a new night at the same table has only its own rolls', async () => {
  const earlier = played(2, 6);
  const rolls = {
    ...earlier.closed.rolls,
    7: rollOf(7, { nets: { [keyOf(0)]: 15 }, shooter: keyOf(0), at: STARTED_MS + 200 }),
  };
  const night = { ...nightOf({ [keyOf(0)]: 15 }), night: 4, started_ms: STARTED_MS + 100 };
  const open = scene('comeout', { round: 8 });
  await screens.open(open, { size: SIZES.small, prepare: withRolls(earlier) }, async (page) => {
    await close(page, { ...open, night, rolls }, 'complete');
    await page.locator('#closing[data-night="4"][data-rolls="1"] #closing-win[data-value="15"]').waitFor();
  });
});

test('a page that has missed the end of a night shows it before the next one', async () => {
  const [maya, bert] = [keyOf(0), keyOf(2)];
  const earlier = played(3, 6);
  // The page last saw 10 and -10. Bert then won 50, and has lost 5 in the new night.
  earlier.night.tonight = resultsOf({ [maya]: 10, [bert]: -10 });
  earlier.night.overall = resultsOf({ [maya]: 110, [bert]: -10 });
  const tonight = { ...resultsOf({ [bert]: -5 }), players: [{ key: bert, bought_in: 0, net: -5 }] };
  const overall = resultsOf({ [maya]: 110, [bert]: 35 });
  const night = { ...earlier.night, is_open: true, night: 4, started_ms: STARTED_MS + 100, tonight, overall };
  const prepare = withRolls(earlier);
  await screens.open({ ...earlier.open, night: null }, { size: SIZES.small, prepare }, async (page) => {
    await show(page, { ...scene('comeout', { round: 9 }), night });
    await page.locator('#closing[data-night="3"] #closing-title', { hasText: 'Bert wins the night' }).waitFor();
    assert.deepEqual(await page.locator('#closing tbody .net').allTextContents(), ['+40', '+10', '+110', '+40']);
    // The host still knows that Bert came late.
    const previous = { started_ms: STARTED_MS, contenders: [maya], received: {} };
    await show(page, {
      ...scene('comeout', { round: 9, hosting: { paused: true } }),
      night,
      terms: { started_ms: night.started_ms, previous },
    });
    await page.locator('#closing-title', { hasText: 'Maya beat the house' }).waitFor();
    await inspect(page, 'missed');
    await audit(page);
    await page.keyboard.press('Tab');
    await page.keyboard.press('Enter');
    await atTable(page);
  });
});

/** Waits until a page has all figures, and returns its standings. @param {Page} page */
async function standingsOn(page) {
  await page.locator('#closing[data-state="complete"] #closing-standings [data-chips]').waitFor();
  return page.evaluate(() => ({
    rolls: Number(document.getElementById('closing')?.dataset.rolls),
    players: [...document.querySelectorAll('#closing-standings tbody tr')].map((row) =>
      ['player', 'chips', 'net'].map((name) => row.getAttribute(`data-${name}`)),
    ),
  }));
}

test('pages show the final standings, keep them, and go to the next night', async (t) => {
  const night = await Night.start(['--public'], { window_ms: 0 });
  t.after(() => night.close());
  const page = await visit(screens.browser, night.link, PHONE);
  t.after(() => Promise.all(screens.browser.contexts().map((context) => context.close())));
  await place(page, 'pass');
  await go(page, 'roll');
  await page.locator('#play[data-round="2"]').waitFor();
  // The house plays out whatever the roll has left up.
  await night.command('table', 'close', '1');
  const shown = await standingsOn(page);
  const { host, tonight } = await night.command('standings');
  const players = tonight.players.filter((/** @type {any} */ { player }) => player.peer !== host);
  assert.deepEqual(
    shown.players,
    players.map((/** @type {any} */ { player, chips, net }) => [player.peer, chips, net].map(String)),
  );
  await choose(page, 'Standings');
  await page.locator('#standings-sheet tbody', { hasText: 'Maya' }).waitFor();

  await page.reload();
  assert.deepEqual(await standingsOn(page), shown);
  // This page knows neither the host nor any roll.
  const tv = await arrive(screens.browser, `${night.origin}#table=1&tv`, WIDE);
  assert.deepEqual(await standingsOn(tv), shown);

  await night.stop();
  await night.run(true);
  for (const open of [page, tv]) {
    await open.waitForURL(/#table=2/);
    await atTable(open);
    assert.equal(await open.locator('#closing').count(), 0);
  }
  await page.goto('about:blank');
  await page.goto(`${night.origin}#table=1`);
  await page.waitForURL(/#table=2/);
  await place(page, 'pass');

  // Between hands, the table closes at once. The host stops as soon as the page has heard of it.
  await night.command('game', 'last-hand');
  await page.waitForFunction(() => JSON.parse(localStorage.getItem('bitcraps.night') ?? '{}').night?.is_open === false);
  await night.stop();
  await page.locator('#closing[data-night="2"] #closing-title').waitFor();
  assert.deepEqual(wrong, []);
});
