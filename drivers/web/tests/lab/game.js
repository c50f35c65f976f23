// @ts-check
/**
 * A hosted game in the lab, set up with `gateway`, `host` and `join` as the manual says.
 *
 * @module
 */

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { launch } from '../browser.js';
import { joinAs, node } from '../network.js';
import { PHONE, arrive, atTable, go, hasChips, landed, place, press, wrong } from '../people.js';
import { ACME, Internet, until } from './internet.js';

/** The validators, each on a machine of that name. The first is the host. */
export const VALIDATORS = /** @type {const} */ (['anna', 'ben', 'cleo', 'dev']);
/** The page's default chip. */
const STAKE = 5;

/** @typedef {import('./internet.js').Router} Router */

/**
 * @typedef {object} Player
 * @property {string} name
 * @property {string} key
 * @property {(bet: string) => Promise<unknown>} bet Resolves when the bet is final.
 * @property {() => Promise<unknown>} roll
 * @property {import('playwright-core').Page} [page]
 */

export class Game {
  /** @type {Player[]} */
  players = [];
  /** The `--via` options for all gateways. @type {string[]} */
  via = [];
  link = '';
  /** @type {import('playwright-core').Browser[]} */
  #browsers = [];

  /** Creates an empty internet that is removed after the test. @param {import('node:test').TestContext} test @param {import('./internet.js').Impairment} [impairment] */
  static async create(test, impairment) {
    const game = new Game(new Internet(impairment));
    test.after(() => game.close(test.name));
    await game.internet.authority();
    return game;
  }

  /** @param {Internet} internet */
  constructor(internet) {
    this.internet = internet;
    this.env = { BITCRAPS_VIA_ROOTS: internet.roots };
  }

  /** Runs a command on a machine, and returns its JSON result. @param {string} machine @param {string[]} words */
  async ask(machine, ...words) {
    const command = ['netns', 'exec', machine, ...node(machine, '--json', ...words)];
    const options = { cwd: this.internet.folder, env: { ...process.env, ...this.env }, timeout: 120_000 };
    return JSON.parse((await promisify(execFile)('ip', command, options)).stdout);
  }

  /** Starts `bitcraps` on a machine, and returns the JSON line with the key `ready`. @param {string} machine @param {string} ready @param {string[]} words */
  async start(machine, ready, ...words) {
    return JSON.parse(
      await this.internet.startUntil(`"${ready}":`, machine, machine, node(machine, '--json', ...words), this.env),
    );
  }

  /** @param {string} name */
  async addGateway(name) {
    this.internet.register(`${name}.test`, await this.internet.server(name));
    this.via.push('--via', (await this.startGateway(name)).via);
  }

  /** @param {string} name */
  startGateway(name) {
    return this.start(
      name,
      'ready',
      'gateway',
      `${name}.test`,
      '--acme-directory',
      ACME,
      '--acme-roots',
      this.internet.roots,
    );
  }

  /** Hosts a game, and makes three friends validators. @param {(Router | 'public')[]} routers */
  async host(routers) {
    const [host, ...friends] = VALIDATORS;
    for (const [index, name] of VALIDATORS.entries()) {
      const router = routers[index] ?? 'public';
      await (router === 'public' ? this.internet.server(name) : this.internet.home(name, router));
    }
    // The house never throws before the test does.
    writeFileSync(join(this.internet.folder, 'rules.json'), JSON.stringify({ window_ms: 100, shooter_ms: 3_600_000 }));
    ({ link: this.link } = await this.start(
      host,
      'hosting',
      'host',
      '--as',
      host,
      '--rules',
      'rules.json',
      ...this.via,
    ));
    await Promise.all(
      friends.map((name) => this.start(name, 'ready', 'join', this.link, '--name', name, '--validate')),
    );
    await until('the applications', () =>
      this.ask(host, 'network', 'confirm', ...friends).then(
        () => true,
        () => false,
      ),
    );
    for (const name of VALIDATORS) {
      await until(`four validators at ${name}`, async () => (await this.ask(name, 'status')).validators === 4);
    }
  }

  /** Seats the operator of a node. @param {string} name */
  async seat(name) {
    const { peer: key } = await this.ask(name, 'balance');
    const { seats } = await this.ask(name, 'table', 'show', '1');
    if (!seats.some((/** @type {{player: string}} */ { player }) => player === key)) await this.ask(name, 'sit', '1');
    const bet = (/** @type {string} */ bet) => this.ask(name, 'bet', '1', bet, String(STAKE));
    this.players.push({ name, key, bet, roll: () => this.ask(name, 'roll', '1') });
  }

  /** Opens the link in a browser behind a router of its own. @param {string} name @param {Router} router */
  async addBrowser(name, router) {
    await this.internet.home(name, router);
    await this.internet.settled(name);
    const browser = await launch(name, [`--ignore-certificate-errors-spki-list=${this.internet.issuer}`]);
    this.#browsers.push(browser);
    const page = await arrive(browser, this.link, PHONE);
    await joinAs(page, this.link, name);
    await atTable(page);
    await hasChips(page, 1000);
    await press(page, '#skip');
    await page.exposeFunction('note', (/** @type {string} */ text) => this.#note(`${name}'s page: ${text}`));
    await page.locator('#toast').evaluate((toast) => {
      const { note } = /** @type {any} */ (window);
      new MutationObserver(() => toast.textContent && note(toast.textContent)).observe(toast, {
        childList: true,
        subtree: true,
        characterData: true,
      });
    });
    const { peer: key } = await until(`the name ${name}`, () => this.ask('anna', 'balance', name).catch(() => null));
    this.players.push({ name, key, page, bet: (bet) => place(page, bet, STAKE), roll: () => go(page, 'roll') });
  }

  /** Appends a line to `game.log`. @param {string} text */
  #note(text) {
    appendFileSync(join(this.internet.folder, 'game.log'), `${new Date().toISOString()} ${text}\n`);
  }

  /** Returns a node's view of the table once `test` holds. @param {string} witness @param {(table: any) => unknown} test */
  #table(witness, test = () => true) {
    return until(`the table at ${witness}`, async () => {
      const table = await this.ask(witness, 'table', 'show', '1', '--stale');
      return test(table) && table;
    });
  }

  /** Lets every player bet on the field. Returns the milliseconds until each bet was final. @param {string} [absent] */
  bet(absent) {
    const start = performance.now();
    const present = this.players.filter(({ name }) => name !== absent);
    return Promise.all(present.map(({ bet }) => bet('field').then(() => performance.now() - start)));
  }

  /** Checks that each field bet counts exactly once, and rolls. Every page must show the dice. @param {string} [absent] */
  async roll(absent) {
    const witness = VALIDATORS.find((name) => name !== absent) ?? '';
    const present = this.players.filter(({ name }) => name !== absent);
    const stake = (/** @type {any} */ table, /** @type {string} */ key, /** @type {string} */ bet) =>
      table.bets.find((/** @type {any} */ it) => it.player === key && it.bet === bet)?.amount;
    const table = await this.#table(witness, (table) => present.every(({ key }) => stake(table, key, 'field')));
    assert.deepEqual(
      present.map(({ key }) => stake(table, key, 'field')),
      present.map(() => STAKE),
    );

    const shooter = this.players.find(({ key }) => key === table.shooter) ?? assert.fail('the table has no shooter');
    if (!table.point && !stake(table, shooter.key, 'pass')) await shooter.bet('pass');
    await shooter.roll();
    const { history } = await this.#table(witness, ({ round }) => round > table.round);
    for (const { name, page } of present) {
      if (page) assert.deepEqual(await landed(page, table.round), history.at(-1));
      else await this.#table(name, ({ round }) => round > table.round);
    }
  }

  /** Plays whole rolls, and returns the milliseconds that each bet took. @param {number} rolls */
  async play(rolls) {
    const times = [];
    for (let roll = 0; roll < rolls; roll += 1) {
      const round = await this.bet();
      times.push(...round);
      this.#note(`bets final after ${round.map(Math.round).join(', ')} ms`);
      await this.roll();
      this.#note(`roll ${roll + 1} of ${rolls}`);
    }
    return times;
  }

  /** Returns how each of the six pairs of validators is linked: `tcp`, `direct`, `relayed` or `none`. */
  async paths() {
    const statuses = await Promise.all(VALIDATORS.map((name) => this.ask(name, 'status')));
    return statuses.flatMap(({ peers, routes }, index) =>
      statuses.slice(index + 1).map(({ peer }) => {
        const isPeer = (/** @type {any} */ it) => it.peer === peer;
        if (peers.find(isPeer)?.path === 'tcp') return 'tcp';
        return routes.find(isPeer)?.route ?? 'none';
      }),
    );
  }

  /** @param {string} name */
  async close(name) {
    for (const [index, browser] of this.#browsers.entries()) {
      const path = join(this.internet.folder, `browser-${index}.png`);
      await browser.contexts()[0]?.pages()[0]?.screenshot({ path });
      await browser.close();
    }
    await this.internet.close(name);
    assert.deepEqual(wrong.splice(0), []);
  }
}
