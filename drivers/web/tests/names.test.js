// @ts-check
/** Labels of players on the page. Needs no browser. */

import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';

import { label, learn, setHost } from '../page/social/names.js';
import { Palette } from '../page/ui/avatar.js';

test('no two players look the same, and nobody passes for you', async () => {
  const players = [
    ['a1', 'bert', 'bert'],
    ['a2', 'Zoë', 'Zoë'],
    ['b00001', 'anna', 'anna#b00001'],
    ['b00002', 'An\u200bna ', 'Anna#b00002'],
    ['b3', 'b\u0435rt', 'b\u0435rt#b300'],
    ['c1', 'Y0u', 'Y0u#c100'],
    ['c2', 'anna#b00001', 'anna_b00001#c200'],
    ['c3', 'player d00000', 'player d00000#c300'],
    ['d0000001', '\u3164', 'player d0000001'],
    ['d0000002', '', 'player d0000002'],
    ['f1', 'שרה', 'שרה'],
    ['f2', 'Саша', 'Саша'],
    ['f3', 'Νίκος', 'Νίκος'],
    ['f4', 'أحمد', 'أحمد'],
    ['f5', '민준', '민준'],
    // Whole names that look like those of another alphabet.
    ['91', 'Eva', 'Eva#9100'],
    ['92', '\u0395\u03bd\u03b1', '\u0395\u03bd\u03b1#9200'],
    ['93', '\u041c\u0435', '\u041c\u0435#9300'],
    ['94', 'דוד', 'דוד#9400'],
    ['95', 'דןד', 'דןד#9500'],
    ['e1', 'Host anna', 'Host anna'],
    ['e2', 'Host anna.', 'Host anna.#e200'],
  ];
  setHost('e1'.padEnd(64, '0'));
  const names = new Map(players.map(([digits = '', name = '']) => [digits.padEnd(64, '0'), name]));
  const keys = [...names.keys()];
  assert.equal(await learn(keys, (key) => Promise.resolve(names.get(key) ?? '')), true);
  assert.deepEqual(
    keys.map(label),
    players.map(([, , shown]) => shown),
  );
});

test('twelve players have twelve colours, which stay, and newcomers see the colour that others see', () => {
  for (let table = 0; table < 50; table += 1) {
    const keys = Array.from({ length: 14 }, (_, seat) => createHash('sha256').update(`${table} ${seat}`).digest('hex'));
    const tv = new Palette();
    // The chain lists arrivals by key.
    const first = keys.map((key, index) => tv.colour(key, keys.slice(0, index + 1).sort()));
    assert.equal(new Set(first.slice(0, 12)).size, 12);
    assert.deepEqual(
      keys.map((key) => tv.colour(key, [...keys].reverse())),
      first,
    );
    const own = keys.slice(0, 12).map((key, index) => new Palette().colour(key, [...keys.slice(0, index).sort(), key]));
    assert.deepEqual(own, first.slice(0, 12));
  }
});
