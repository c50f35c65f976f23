// @ts-check
/** The page's parser of the host's notices, on the golden file of the Rust parser. Needs no browser. */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';

import { BREAKS, STOPPED, isNotice, termsOf } from '../page/night/notices.js';

const golden = JSON.parse(readFileSync(new URL('../../../protocol/src/night/notices.json', import.meta.url), 'utf8'));

test('notices match the golden file', () => {
  for (const [notice, { goal = null, hold = null, rebuys }] of Object.entries(golden.plans)) {
    const terms = termsOf(notice);
    assert.deepEqual({ notice, goal: terms?.goal, hold: terms?.hold }, { notice, goal, hold });
    assert.equal(terms?.rebuys?.limit, rebuys?.limit, notice);
  }
  for (const [notice, terms] of Object.entries(golden.terms))
    assert.deepEqual([isNotice(notice), termsOf(notice)], [true, terms], notice);
  const others = [golden.stopped, golden.breaks_off, golden.breaks_on];
  assert.deepEqual([STOPPED, `${BREAKS}off`, `${BREAKS}on`], others);
  for (const notice of [...others, ...golden.not_plans, ...golden.not_terms])
    assert.equal(termsOf(notice), null, notice);
});
