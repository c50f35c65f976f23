// @ts-check
/** A night that `bitcraps host` runs, without any network option, on a network with only IPv6. */

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { launch } from './browser.js';
import { GUEST, HOUSE, ip, plug, unplug } from './cable.js';
import { ask, node, start } from './network.js';
import { PHONE, hasChips, landed, place, press, roll, visit, wrong } from './people.js';

const skip = plug() || false;
const options = { skip, timeout: 600_000 };
/** @type {import('./network.js').Running | undefined} */
let host;
let folder = '';
let link = '';

/** The command for the data directory `name` on a machine. @param {{namespace: string}} machine @param {string} name @param {string[]} words */
const on = ({ namespace }, name, ...words) => ['ip', 'netns', 'exec', namespace, ...node(join(folder, name), ...words)];

/** Returns a command's output, whatever its exit code. @param {string[]} command */
const outputOf = ([program = '', ...words]) => spawnSync(program, words, { encoding: 'utf8' }).stdout;

before(async () => {
  if (skip) return;
  for (const [index, { namespace, device }] of [HOUSE, GUEST].entries()) {
    ip(`-n ${namespace} address flush dev ${device}`);
    for (const network of ['2001:db8::', 'fe80::'])
      ip(`-n ${namespace} address add ${network}${index + 1}/64 dev ${device} nodad`);
  }
  folder = await mkdtemp(join(tmpdir(), 'bitcraps-ipv6-'));
  // The house never throws before the test does.
  const rules = join(folder, 'rules.json');
  await writeFile(rules, JSON.stringify({ window_ms: 1000, shooter_ms: 3_600_000 }));
  host = await start(on(HOUSE, 'host', '--json', 'host', '--public', '--buy-in', '500', '--rules', rules), '"hosting"');
  link = JSON.parse(host.line).link;
});
after(async () => {
  await host?.stop();
  unplug();
  if (folder) await rm(folder, { recursive: true, force: true });
});

test('a phone with only IPv6 joins, bets and is settled', options, async (t) => {
  assert.equal(new URL(link).host, '[2001:db8::1]:7713');
  const browser = await launch(GUEST.namespace);
  t.after(() => browser.close());
  const page = await visit(browser, link, PHONE, 'Maya');
  await hasChips(page, 500);
  await place(page, 'pass');
  // Every roll settles this bet.
  await press(page, '#more');
  await press(page, '#board [data-bet="any7"]');
  await hasChips(page, 490);
  const total = (await landed(page, await roll(page))).reduce((sum, face) => sum + face);
  const balance = { 7: 525, 11: 500 }[total] ?? 490;
  await page.locator('#net', { hasText: /^You / }).waitFor();
  await hasChips(page, balance);
  assert.equal((await ask(join(folder, 'host'), ['balance', 'Maya'])).balance, balance);
  assert.deepEqual(wrong, []);

  const diagnosis = outputOf(on(HOUSE, 'host', 'doctor'));
  assert.match(diagnosis, /^ok +addresses: \[2001:db8::1\] \(house\)$/m);
  assert.match(diagnosis, /^ok +link: .*other devices have connected/m);
});

test('a laptop with only IPv6 discovers the host, and joins with the link', options, async (t) => {
  while (!outputOf(on(GUEST, 'ben', 'nearby')).includes('[2001:db8::1]:7711')) await sleep(200, null, t);
  const guest = await start(on(GUEST, 'ben', 'join', link, '--name', 'Ben'), 'ready: ');
  t.after(() => guest.stop());
  while ((await ask(join(folder, 'ben'), ['balance'])).balance !== 500) await sleep(200, null, t);
});

for (const [name, peer] of Object.entries({ with: `[fe80::1%${GUEST.device}]:7711`, without: '[fe80::1]:7711' })) {
  test(`a node follows a link-local peer ${name} a zone`, options, async (t) => {
    const flags = ['--genesis', join(folder, 'host', 'genesis'), '--listen', 'off', '--lan', 'off', '--peers', peer];
    const guest = await start(on(GUEST, name, 'node', ...flags), 'ready: ');
    t.after(() => guest.stop());
    while (!(await ask(join(folder, name), ['status'])).height) await sleep(200, null, t);
  });
}
