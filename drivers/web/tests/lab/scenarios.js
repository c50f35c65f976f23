// @ts-check
/** Play across routers. Start it with `run`. The tests measure pauses, so they need an otherwise idle machine. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Game, VALIDATORS } from './game.js';
import { until } from './internet.js';

/** @typedef {import('./internet.js').Router} Router */

const ROLLS = Number(process.env.LAB_ROLLS ?? 50);
const MAX_PAUSE_MS = 10_000;
/** @type {Router[]} */
const MIXED = ['port-preserving', 'symmetric', 'UDP-less', 'web-only'];

/** @param {Router} router */
const everywhere = (router) => VALIDATORS.map(() => router);

/** @param {number[]} times */
function summary(times) {
  const sorted = times.toSorted((a, b) => a - b);
  const at = (/** @type {number} */ share) => Math.round(sorted[Math.floor((sorted.length - 1) * share)] ?? NaN);
  return `p50 ${at(0.5)} ms, p95 ${at(0.95)} ms, max ${at(1)} ms`;
}

/** @param {Game} game @param {string} path */
const allLinks = (game, path) =>
  until(`six ${path} links`, async () => (await game.paths()).every((it) => it === path));

for (const impairment of [undefined, { delayMs: 50, lossPercent: 2 }]) {
  test(`four routers and two browsers, ${impairment ? '50 ms and 2 % loss' : 'clean lines'}`, async (context) => {
    const game = await Game.create(context, impairment);
    await game.addGateway('gateway');
    await game.host(MIXED);
    for (const name of VALIDATORS) await game.seat(name);
    await game.addBrowser('eli', 'symmetric');
    await game.addBrowser('farah', 'web-only');
    const times = await game.play(ROLLS);
    context.diagnostic(
      `${ROLLS} rolls, ${times.length} field bets: ${summary(times)}; links: ${(await game.paths()).join(' ')}`,
    );
  });
}

test('direct links outlive the gateway', async (context) => {
  const game = await Game.create(context);
  await game.addGateway('gateway');
  await game.host(everywhere('port-preserving'));
  for (const name of VALIDATORS) await game.seat(name);
  await allLinks(game, 'direct');
  await game.internet.kill('gateway');
  const times = await game.play(5);
  // Longer than every idle timeout.
  await sleep(60_000);
  times.push(...(await game.play(5)));
  const paths = await game.paths();
  context.diagnostic(`10 rolls without the gateway: ${summary(times)}; links: ${paths.join(' ')}`);
  assert.deepEqual(paths, Array(6).fill('direct'));
});

test('play resumes after the loss of a gateway, an address or a node', async (context) => {
  const game = await Game.create(context);
  const { internet } = game;
  const gateways = ['first', 'second'];
  for (const name of gateways) await game.addGateway(name);
  await game.host(MIXED);
  await game.addBrowser('eli', 'symmetric');
  await game.addBrowser('farah', 'web-only');
  await game.play(1);

  /** @type {string[]} */
  const slow = [];
  /** Measures from a fault until everybody's next bet is final. @param {string} name @param {() => unknown} fault @param {string} [absent] */
  async function measure(name, fault, absent) {
    await until('all links', async () => !(await game.paths()).includes('none'));
    // Time to reconnect to whatever was restarted last.
    await sleep(10_000);
    await fault();
    const pause = Math.max(...(await game.bet(absent)));
    context.diagnostic(`${name}: ${(pause / 1000).toFixed(1)} s`);
    if (pause >= MAX_PAUSE_MS) slow.push(name);
    await game.roll(absent);
  }

  // A page does not say which node it asks, so each node is killed in turn.
  for (const name of VALIDATORS) {
    await measure(`node ${name} killed`, () => internet.kill(name), name);
    await game.start(name, 'ready', 'node');
  }
  for (const name of VALIDATORS) await game.seat(name);
  for (const name of gateways) {
    await measure(`gateway ${name} killed`, () => internet.kill(name));
    await game.startGateway(name);
  }
  for (const name of ['anna', 'dev', 'eli'])
    await measure(`${name} moves to another network`, () => internet.move(name));
  for (const name of ['ben', 'farah'])
    await measure(`${name}'s router gets a new address`, () => internet.renumber(name));
  assert.deepEqual(slow, []);
});

test('a node with default settings contacts only its peers and the local network', async (context) => {
  const game = await Game.create(context);
  const { internet } = game;
  const [peer, own] = [await internet.server('anna'), await internet.home('ben', 'port-preserving')];
  const machines = { anna: peer, ben: own };
  for (const name of Object.keys(machines)) {
    await internet.startUntil(
      'listening on',
      `${name}-capture`,
      name,
      `tcpdump -Z root -Q out -U -i wan -w ${name}.pcap ip or ip6`.split(' '),
    );
  }
  const { link } = await game.start('anna', 'hosting', 'host');
  await game.start('ben', 'ready', 'join', link, '--name', 'ben');
  await game.seat('ben');
  await game.players[0]?.bet('pass');
  await sleep(45_000);

  const isLocal = (/** @type {string} */ address) => /^(224\.0\.0\.|ff02:|fe80:|192\.168\.)/.test(address);
  const router = JSON.parse(internet.run('ben-router', 'ip -json -4 address show wan'.split(' ')))[0].addr_info[0]
    .local;
  for (const [name, other] of Object.entries({ anna: router, ben: peer })) {
    await internet.kill(`${name}-capture`, 'SIGINT');
    const packets = internet.run(name, `tcpdump -Z root -n -q -r ${name}.pcap`.split(' ')).trim().split('\n');
    const targets = new Set(
      packets.map((line) => line.match(/ > ((?:\d+\.){3}\d+|[\da-f:]+?)(?:\.\d+)?: /)?.[1] ?? line),
    );
    context.diagnostic(`${name} sent ${packets.length} packets to ${[...targets].join(' ')}`);
    assert.deepEqual(
      [...targets].filter((address) => !isLocal(address)),
      [other],
    );
  }
});

/** @type {Record<string, Router | undefined>} */
const KINDS = { tcp: undefined, direct: 'port-preserving', relayed: 'UDP-less' };
for (const [path, router] of Object.entries(KINDS)) {
  test(`cost of ${path} links`, async (context) => {
    const rolls = 20;
    const game = await Game.create(context);
    if (router) await game.addGateway('gateway');
    await game.host(router ? everywhere(router) : []);
    await game.seat('ben');
    await allLinks(game, path);
    const sent = () => ({
      validators: VALIDATORS.reduce((sum, name) => sum + game.internet.sent(name), 0),
      gateway: router ? game.internet.sent('gateway') : 0,
    });
    const before = sent();
    const times = await game.play(rolls);
    const perRoll = (/** @type {keyof typeof before} */ who) =>
      `${Math.round((sent()[who] - before[who]) / rolls / 1000)} kB`;
    context.diagnostic(
      `bet to final: ${summary(times)}; sent per roll: ${perRoll('validators')} by the validators, ${perRoll('gateway')} by the gateway`,
    );
  });
}
