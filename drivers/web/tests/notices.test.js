// @ts-check
/** The page's parser of `[night]` notices, on the golden file of the Rust parser. Needs no browser. */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';

import { termsOf } from '../page/night/state.js';

const golden = JSON.parse(readFileSync(new URL('../../api/src/night-notices.json', import.meta.url), 'utf8'));
const record = { night: { table: 1, started_ms: 1000 } };

test('notices match the golden file', () => {
  for (const [notice, { goal = null, hold = null }] of Object.entries(golden.plans)) {
    const terms = termsOf(notice, record);
    assert.deepEqual({ notice, goal: terms?.goal, hold: terms?.hold }, { notice, goal, hold });
  }
  for (const notice of [golden.stopped, ...golden.not_plans]) assert.equal(termsOf(notice, record), null, notice);
});
