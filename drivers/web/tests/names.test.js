// @ts-check
/** Labels of players on the page. Needs no browser. */

import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';

import { label, learn, setHost } from '../page/social/names.js';
import { colourAmong } from '../page/ui/avatar.js';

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

test('without a plan, twelve players have twelve colours, and none that a plan has given out', () => {
  for (let table = 0; table < 50; table += 1) {
    const keys = Array.from({ length: 12 }, (_, seat) => createHash('sha256').update(`${table} ${seat}`).digest('hex'));
    const coloursOf = (/** @type {string[]} */ present, planned = {}) =>
      present.map((key) => colourAmong(key, present, planned));
    assert.equal(new Set(coloursOf(keys)).size, 12);
    assert.deepEqual(coloursOf(keys.slice(0, 5)), coloursOf(keys).slice(0, 5));
    assert.equal(new Set([0, 1, ...coloursOf(keys.slice(2), { a: 0, b: 1 })]).size, 12);
  }
});
