// @ts-check
/** The TV's lobby and an ordinary night, on the fixture node. `show.test.js` has a tournament, and `code.test.js` the way there. */

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { keyOf, after as afterRoll, scene } from './scenes.js';
import { SIZES, Screens, audit, drawn, measure, shoot, show } from './screens.js';

/** @typedef {import('playwright-core').Page} Page */

/** @type {Screens} */
let screens;
before(async () => (screens = await Screens.start()));
after(() => screens?.close());

const TV = { size: SIZES.laptop, hash: '&tv' };
const STARTED_MS = 1000;

/**
 * A night at which the first player sits, and the others have only joined.
 *
 * @param {string[]} names
 * @param {Parameters<typeof scene>[1]} [options]
 */
function night(names, options) {
  const answers = scene('comeout', { players: [{ name: names[0] ?? '' }], shooter: 0, round: 1, ...options });
  const keys = names.map((_, index) => keyOf(index && index + 1));
  const players = keys.map((peer) => ({ player: { peer }, bought_in: 500, net: 0, chips: 500, on_table: 0 }));
  const standings = { players, others_net: 0, bank_net: 0, bank_chips: 0 };
  const terms = { table: 1, night: 1, started_ms: STARTED_MS, host: { peer: keyOf(1) } };
  return {
    ...answers,
    names: Object.fromEntries(keys.map((key, index) => [key, names[index] ?? ''])),
    game: { ...terms, tonight: standings, overall: standings },
  };
}

const FEW = ['Maya', 'Bert', 'Chloe'];
const TWELVE = [
  ...FEW,
  'Alexandra Wolfeschlegelstein',
  'WWWWWWWWWWWWWWWWWWWW',
  'Dev',
  'Eli',
  'Francesca',
  'Gus',
  'Hannelore',
  'Ibrahim',
  'Jo',
];
const TV_SIZES = [{ width: 960, height: 540 }, { width: 1920, height: 1080 }, SIZES.laptop];
const HOST = keyOf(99);

/**
 * A night with terms, at which everybody sits and the third phone is off. With `played`, it is a tournament.
 *
 * @param {string[]} names
 * @param {{lobby?: boolean, round?: number, played?: number, scores?: number[]}} state
 */
function contest(names, { lobby = false, round = 1, played, scores = [] }) {
  const players = names.map((name) => ({ name }));
  const answers = scene('comeout', { players, shooter: 1, round, hosting: { paused: lobby } });
  const rows = names
    .map((_, index) => ({ key: keyOf(index), chips: scores[index] ?? 500 }))
    .map(({ key, chips }) => ({ key, player: { peer: key }, chips, net: chips - 500, bought_in: 500, on_table: 0 }))
    .sort((a, b) => b.net - a.net);
  const results = { players: rows, others_net: 0, bank_net: 0, bank_chips: 0 };
  const shared = { table: 1, night: 1, started_ms: 0, tonight: results, overall: results };
  const tournament = {
    chips: 500,
    stakes: [10, 25, 50],
    come_outs: 8,
    played,
    next_roll: round,
    scores: Object.fromEntries(scores.map((score, index) => [keyOf(index), { score, missed: 0, skipped: 0 }])),
  };
  return {
    ...answers,
    table: { ...answers.table, owner: HOST },
    game: { ...shared, host: { peer: HOST } },
    night: { ...shared, is_open: true },
    terms: {
      table: 1,
      started_ms: 0,
      lobby,
      goal: played === undefined ? { rolls: 120, last_round: 120 } : null,
      offline: [keyOf(2)],
      tournament: played === undefined ? null : tournament,
    },
  };
}

/** Fails if the page or one of these parts overflows on any TV. @param {Page} page @param {string} selector */
async function fitsEveryTv(page, selector) {
  for (const size of TV_SIZES) {
    await page.setViewportSize(size);
    await drawn(page);
    await drawn(page);
    const overflowing = await page
      .locator(`html, ${selector}`)
      .evaluateAll((all) =>
        all
          .filter((box) => box.scrollHeight > box.clientHeight + 1 || box.scrollWidth > box.clientWidth + 1)
          .map((box) => box.id || box.tagName),
      );
    assert.deepEqual({ size, overflowing }, { size, overflowing: [] });
  }
}

/** Records the text of each banner as it appears, and returns a function that waits for the next ones. @param {Page} page */
async function recordBanners(page) {
  const seen = await page.locator('#tv-highlights').evaluateHandle((element) => {
    /** @type {string[]} */
    const seen = [];
    new MutationObserver((changes) => {
      const early = document.querySelector('[data-tumbling]') ? 'before the dice: ' : '';
      for (const { target, addedNodes } of changes) if (addedNodes.length) seen.push(early + target.textContent);
    }).observe(element, { childList: true, subtree: true });
    return seen;
  });
  return async (/** @type {string[]} */ ...expected) => {
    await page.waitForFunction(({ seen, count }) => seen.length >= count, { seen, count: expected.length });
    assert.deepEqual(await seen.evaluate((seen) => seen.splice(0)), expected);
  };
}

/** @param {Page} page @param {boolean} isLobby */
const showsLobby = (page, isLobby) =>
  Promise.all([
    page.locator('#tv-welcome').waitFor({ state: isLobby ? 'visible' : 'hidden' }),
    page.locator('#felt').waitFor({ state: isLobby ? 'hidden' : 'visible' }),
  ]);

test('the TV is a lobby until the first roll of each night', () =>
  screens.open(night(['Maya', 'Bert']), TV, async (page) => {
    await showsLobby(page, true);
    await page.locator('#rail', { hasText: 'Bert' }).waitFor();
    assert.deepEqual(await page.locator('#rail .who').allTextContents(), ['MayaShooter', 'BertJust joined']);
    await audit(page);
    await show(page, night(['Maya', 'Bert'], { seat: { rolling: true } }));
    await showsLobby(page, false);

    // The host has started another night at the same table.
    const later = afterRoll(night(['Maya', 'Bert'], { round: 8 }), [3, 4], 'seven_out');
    await show(page, { ...later, game: { ...later.game, night: 2 } });
    await showsLobby(page, true);
    await page.getByText('Night 2.').waitFor();
    await show(page, { ...later, roll: { ...later.roll, time_ms: STARTED_MS + 1 } });
    await showsLobby(page, false);
  }));

test('a night without the host’s lobby starts at a person’s first bet, even if it comes down', () => {
  const betting = (/** @type {string} */ name) => night([name], { players: [{ name, bets: { pass: 5 } }] });
  return screens.open(betting('bot-1'), TV, async (page) => {
    await showsLobby(page, true);
    await show(page, betting('Maya'));
    await showsLobby(page, false);
    await show(page, night(['Maya']));
    await showsLobby(page, false);
  });
});

test('a full lobby fits every TV, and shows people before bots', () => {
  const bots = Array.from({ length: 12 }, (_, index) => `bot-${index + 1}`);
  const people = ['Alexandra Wolfeschlegelstein', 'Bert', 'Chloe', 'Dev', 'Eli'];
  const shared = { table: 1, night: 1, started_ms: STARTED_MS };
  const results = { players: [], others_net: 0, bank_net: 0 };
  const answers = {
    ...night(['Maya', ...bots, ...people]),
    night: { ...shared, is_open: true, tonight: results, overall: results },
    terms: { ...shared, goal: { rolls: 120, last_round: 120 }, equal_chips: 1250 },
  };
  return screens.open(answers, TV, async (page) => {
    await page.locator('#tv-welcome', { hasText: '120 rolls' }).waitFor();
    await showsLobby(page, true);
    await page.locator('#others', { hasText: '+4' }).waitFor();
    await fitsEveryTv(page, '#rail, #tv-welcome, #tv-welcome h2, #waits');
    const initials = await page
      .locator('#rail .avatar')
      .evaluateAll((all) => all.map(({ dataset }) => dataset.initial));
    assert.equal(initials.join(' '), 'M 1 2 3 4 5 6 7 8 A B C D E');
    await shoot(page, 'lobby-full');

    await show(page, night(['Maya', ...bots, ...people], { seat: { rolling: true } }));
    await page.locator('#tv-standings', { hasText: 'and 10 more' }).waitFor();
    await shoot(page, 'standings-full');
    assert.ok(await page.locator('#tv-standings').evaluate((box) => box.scrollHeight <= box.clientHeight + 1));
  });
});

test('the TV marks the bets that are off, and a result covers no name', () => {
  /** @type {import('./scenes.js').Player[]} */
  const players = [
    { name: 'Maya', bets: { 'place:6': 12, 'come:8': 5, 'odds:come:8': 10, 'hard:8': 2, pass: 5 } },
    { name: 'bot-1', bets: { 'place:6': 6, 'place:9': 10, pass: 10 } },
    { name: 'bot-12', bets: { 'place:6': 18, dont_pass: 10, 'lay:4': 40 } },
  ];
  const nets = { Maya: { pass: -15 }, 'bot-1': { pass: 1250 } };
  const answers = afterRoll(scene('comeout', { players }), [3, 4], 'natural', nets);
  for (const up of answers.table.bets) up.working = up.amount === 18 || !/^(place|odds|hard|lay)/.test(up.bet);
  return screens.open(answers, TV, async (page) => {
    await page.locator('#tv-standings').waitFor();
    const tags = (/** @type {number} */ number) =>
      page.locator(`[data-number="${number}"] .tag`).evaluateAll((all) =>
        all.map((tag) =>
          [...tag.children]
            .map((part) => part.textContent)
            .concat(tag.dataset.off ?? [])
            .join(' '),
        ),
      );
    assert.deepEqual(await tags(6), ['M 12 OFF', '1 6 OFF', '12 18']);
    assert.deepEqual(await tags(8), ['M 5', 'M 10 OFF']);
    assert.deepEqual((await measure(page)).faults, ['no purse']);
    await shoot(page, 'tv-off');
  });
});

for (const [kind, played, part] of /** @type {const} */ ([
  ['a night', undefined, 'felt'],
  ['a tournament', 0, 'tv-show'],
])) {
  test(`the TV leaves its lobby as soon as the host starts ${kind}`, () =>
    screens.open(contest(FEW, { lobby: true, played }), TV, async (page) => {
      await page.locator('#tv-welcome li').first().waitFor();
      await showsLobby(page, true);
      await show(page, contest(FEW, { played }));
      await page.locator('#tv-welcome').waitFor({ state: 'hidden' });
      await page.locator(`#${part}`).waitFor();
      assert.equal(await page.locator('#felt:visible, #tv-show:visible').count(), 1);
      await shoot(page, `tv-start-${part}`);
    }));
}

test('a made point, a seven-out and a new leader get a banner once the dice have landed', () => {
  /** @param {number} round @param {string} call @param {number[]} scores */
  const rolled = (round, call, scores) =>
    afterRoll(contest(FEW, { round, scores }), call === 'seven_out' ? [3, 4] : [4, 4], call);
  return screens.open(rolled(7, 'seven_out', [510, 490, 480]), { ...TV, motion: true }, async (page) => {
    const banners = await recordBanners(page);
    await page.locator('#goal', { hasText: 'Maya leads' }).waitFor();
    assert.equal(await page.locator('#tv-highlights').textContent(), '');
    await show(page, rolled(8, 'point_made', [520, 540, 470]));
    await banners('Point made!The pass line wins.', 'Bert takes the lead!');
    await shoot(page, 'tv-point-made');
    await show(page, rolled(9, 'seven_out', [510, 530, 480]));
    await banners('Seven out!The pass line loses.');
    await page.locator('#tv-roll').waitFor({ state: 'hidden' });
    await show(page, rolled(10, 'point_set', [530, 530, 480]));
    await banners('Maya and Bert share the lead!');
    await show(page, rolled(11, 'point_stays', [535, 530, 480]));
    await banners('Maya takes the lead!');
  });
});

test('the field lights up only for a bet on it, and goes out before the next roll', () =>
  screens.open(contest(FEW, { round: 7 }), TV, async (page) => {
    const field = page.locator('#felt [data-bet="field"]');
    await page.locator('#tv-standings').waitFor();
    await show(page, afterRoll(contest(FEW, { round: 8 }), [4, 5], 'point_stays'));
    await page.locator('#words', { hasText: 'Nine' }).waitFor();
    assert.equal(await field.getAttribute('data-result'), null);
    const isLit = await field.evaluateHandle((spot) => () => getComputedStyle(spot).boxShadow !== 'none');
    await show(page, afterRoll(contest(FEW, { round: 9 }), [4, 6], 'point_stays', { Bert: { field: 5 } }));
    await field.and(page.locator('[data-result="won"]')).waitFor();
    await page.waitForFunction((isLit) => !isLit(), isLit);
  }));

test('a phone loads no styles of the TV', () =>
  screens.open(contest(FEW, { played: 0 }), { size: SIZES.small }, async (page) => {
    const sheets = () => [...document.styleSheets].filter(({ href }) => /\/tv\b/.test(href ?? '')).length;
    await page.locator('link[href$="closing.css"]').waitFor({ state: 'attached' });
    assert.equal(await page.evaluate(sheets), 0);
    await page.evaluate(() => void (location.hash += '&tv'));
    await page.locator('#tv-show').waitFor();
    assert.equal(await page.evaluate(sheets), 4);
  }));

test('a tournament’s lobby has the rules, each player once, and an example that moves only if it may', () =>
  screens.open(contest(TWELVE, { lobby: true, played: 0 }), TV, async (page) => {
    await page.locator('#tv-welcome', { hasText: /starts with 500.*stake 10.*stake 25.*stake 50/ }).waitFor();
    await page.locator('#rail', { hasText: 'Jo' }).waitFor();
    await shoot(page, 'tv-lobby-twelve');
    assert.equal(await page.locator('#tv-welcome li').count(), 3);
    assert.deepEqual(await page.locator('bdi:visible').allTextContents(), TWELVE);
    assert.deepEqual(await page.locator('#rail [data-state="offline"] bdi').allTextContents(), ['Chloe']);
    assert.match(await page.locator('#tv-example').ariaSnapshot(), /An example hand[^]*Put 10 on Pass[^]*Pass wins 10/);
    await fitsEveryTv(page, '#rail, #tv-welcome, #tv-example, #waits');
    await audit(page);
    const isMoving = () => document.getElementById('tv-example')?.getAnimations({ subtree: true }).length;
    assert.equal(await page.evaluate(isMoving), 0);
    await page.emulateMedia({ reducedMotion: 'no-preference' });
    await page.waitForFunction(isMoving);
  }));

test('two champions with long names, and many winners, fit a full lobby', () => {
  const answers = contest(TWELVE, { lobby: true, played: 0 });
  const wins = Object.fromEntries([1, 2, 3, 4, 5, 6].map((seat) => [keyOf(seat), 13 - 2 * seat]));
  const terms = { ...answers.terms, holders: [keyOf(3), keyOf(4)], wins };
  return screens.open({ ...answers, terms }, TV, async (page) => {
    await page.locator('#tv-champions', { hasText: /Champions.*Alexandra.*Bert 11 wins/ }).waitFor();
    await page.locator('#rail .crown').nth(1).waitFor();
    await shoot(page, 'tv-lobby-champions');
    await fitsEveryTv(page, '#tv-welcome, #tv-champions, #tv-champions ol');
  });
});
