// @ts-check
/** The page's parser of `[night]` notices, on the golden file of the Rust parser. Needs no browser. */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';

import { BREAKS, STOPPED, termsOf } from '../page/night/state.js';

const golden = JSON.parse(readFileSync(new URL('../../api/src/night-notices.json', import.meta.url), 'utf8'));
const record = { night: { table: 1, started_ms: 1000 } };

test('notices match the golden file', () => {
  for (const [notice, { goal = null, hold = null }] of Object.entries(golden.plans)) {
    const terms = termsOf(notice, record);
    assert.deepEqual({ notice, goal: terms?.goal, hold: terms?.hold }, { notice, goal, hold });
  }
  const others = [golden.stopped, golden.breaks_off, golden.breaks_on];
  assert.deepEqual([STOPPED, `${BREAKS}off`, `${BREAKS}on`], others);
  for (const notice of [...others, ...golden.not_plans]) assert.equal(termsOf(notice, record), null, notice);
});
