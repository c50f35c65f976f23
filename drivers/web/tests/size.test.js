// @ts-check
/** The size of the page. For a quick build of `node.wasm`, it is an estimate of the release's. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { firstFiles, pathOf, sizeRatio } from './source.js';

/** The limit on the compressed files that the first bet needs. */
const FIRST_BET_BYTES = 900_000;

test('the files of the first bet are small', async (t) => {
  const ratio = await sizeRatio(pathOf('built/inputs.txt'));
  const sizes = [...(await firstFiles())].map(([name, size]) => (name === 'node.wasm' ? size / ratio : size));
  const total = Math.round(sizes.reduce((sum, size) => sum + size));
  t.diagnostic(`${total} bytes`);
  assert.ok(total <= FIRST_BET_BYTES, `${total} bytes: load more with later(), or shrink node.wasm`);
});
