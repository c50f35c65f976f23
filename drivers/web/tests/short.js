// @ts-check
/**
 * Runs the tests that `.ci/run` has time for: `node tests/short.js [FILE…]`. These are all files that start no browser,
 * and one test of each main journey. `npm test` runs every test.
 */

import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { finished } from 'node:stream/promises';
import { run } from 'node:test';
import { spec } from 'node:test/reporters';
import { fileURLToPath } from 'node:url';

/** The journeys' tests, by file. One that does not run is a failure. @type {Record<string, string[]>} */
const JOURNEYS = {
  'journey.test.js': ['two friends open links, bet, roll, and get paid', 'a night counts down to its goal, and closes'],
  'tournament.test.js': ['a tournament goes on without a closed and a frozen phone, which return without a step'],
  'readme.test.js': ['the README’s command gives three phones and a TV a fair tournament, and a stranger nothing'],
  'audit.test.js': ['a page checks the scores, and catches a host that edits one'],
  'sandbox-tournament.test.js': [
    'the sandbox opens on the first stake, and one tap brings a roll that phone and TV have checked',
  ],
  'sandbox.test.js': ['one tap leads to a seat, a bet and a verified roll, from a few files of the site'],
  'reach.test.js': ['a page from a static host plays through gateways, and outlives a node and a gateway'],
  'restored.test.js': ['a page explains a restore, and rejoins with its key only after a tap'],
  'group.test.js': ['a name and three taps lead to a first bet, and a returning player is not asked again'],
  'code.test.js': ['a remote control turns the join screen into the lobby, which survives a reload'],
  'dishonest.test.js': ['a player learns that the node lies, and what to do'],
  'outcomes.test.js': ['a bet whose reply is lost for 100 blocks is placed once, and never said to have failed'],
  'refusals.test.js': ['a real node reports causes'],
};
// The shell needs about half the CPU time, because it has no address bar to draw for each profile.
process.env.BITCRAPS_CHROMIUM ??= 'chromium-headless-shell';
const FOLDER = fileURLToPath(new URL('.', import.meta.url));

/** Whether a file imports a browser's driver, also through other files here. @param {string} file @returns {boolean} */
function startsBrowser(file) {
  const files = new Set([file]);
  for (const name of files) {
    const text = readFileSync(join(FOLDER, name), 'utf8');
    if (/ from '(playwright|puppeteer)-core'/.test(text)) return true;
    for (const [, imported = ''] of text.matchAll(/ from '\.\/(.+)'/g)) files.add(imported);
  }
  return false;
}

/** Runs the tests with these names, or all tests of the files. @param {string[]} files @param {string[]} [names] */
async function runTests(files, names) {
  if (!files.length) return;
  const missing = new Set(names);
  const tests = run({
    files: files.map((file) => join(FOLDER, file)),
    concurrency: 3,
    testNamePatterns: names?.map((name) => `^${name.replace(/[^\w\s,]/g, '.')}$`),
  });
  tests.on('test:pass', ({ name, skip, todo }) => skip || todo || missing.delete(name));
  tests.on('test:fail', ({ name }) => {
    missing.delete(name);
    process.exitCode = 1;
  });
  const report = tests.compose(new spec());
  report.pipe(process.stdout);
  await finished(report);
  for (const name of missing) {
    console.error(`The test "${name}" did not run. If it was renamed or moved, correct JOURNEYS in tests/short.js.`);
    process.exitCode = 1;
  }
}

const plain = readdirSync(FOLDER).filter((file) => file.endsWith('.test.js') && !startsBrowser(file));
const all = [...plain, ...Object.keys(JOURNEYS)];
const chosen = process.argv.length > 2 ? process.argv.slice(2) : all;
if (chosen.some((file) => !all.includes(file))) {
  console.error(`usage: node tests/short.js [FILE…], where the files are among ${all.join(', ')}`);
  process.exit(2);
}
const journeys = chosen.filter((file) => file in JOURNEYS);
await runTests(chosen.filter((file) => !(file in JOURNEYS)));
await runTests(
  journeys,
  journeys.flatMap((file) => JOURNEYS[file] ?? []),
);
