// @ts-check
/**
 * A real network of this machine, as `bitcraps dev` makes it, whose first node serves the page.
 *
 * @module
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { request } from 'node:http';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { json } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { fromSource } from './source.js';

const target = process.env.CARGO_TARGET_DIR ?? fileURLToPath(new URL('../../../target', import.meta.url));
export const PROGRAM = process.env.BITCRAPS ?? join(target, 'full', 'bitcraps');

/**
 * Runs a command for a data directory, and returns what it prints.
 *
 * @param {string} folder
 * @param {string[]} words
 * @param {string} [input]
 */
export async function ask(folder, words, input = '') {
  const child = spawn(PROGRAM, ['--data-dir', folder, '--json', ...words], { stdio: ['pipe', 'pipe', 'pipe'] });
  const said = { out: '', error: '' };
  child.stdout.on('data', (data) => (said.out += data));
  child.stderr.on('data', (data) => (said.error += data));
  // A quick command can exit before this write, which then fails with EPIPE. The exit code decides.
  child.stdin.on('error', () => {});
  child.stdin.end(input);
  const code = await new Promise((resolve) => child.once('close', resolve));
  if (code !== 0) throw new Error(`"bitcraps ${words.join(' ')}" has failed: ${said.error}${said.out}`);
  return said.out ? JSON.parse(said.out) : null;
}

/** How long a program may take to say that it is ready, on a busy machine. */
const READY_MS = 60_000;

/**
 * A program that runs until it is stopped.
 *
 * @typedef {object} Running
 * @property {string} line The line in which it said that it is ready.
 * @property {(line: string) => void} tell Writes a line to its input.
 * @property {() => Promise<string>} nextLine Resolves with the next line that it prints.
 * @property {(text: string) => Promise<string>} lineWith Resolves with the next line that contains `text`.
 * @property {() => string} output Returns all that it has printed.
 * @property {(signal?: NodeJS.Signals) => Promise<void>} stop
 */

/**
 * Starts a program, and resolves when it prints a line with `ready`.
 *
 * @param {string[]} command
 * @param {string} ready
 * @returns {Promise<Running>}
 */
export async function start([program = PROGRAM, ...words], ready) {
  const child = spawn(program, words, { stdio: ['pipe', 'pipe', 'pipe'] });
  let said = '';
  child.stderr.on('data', (data) => (said += data));
  const lines = createInterface({ input: child.stdout });
  const line = await new Promise((resolve, reject) => {
    const late = setTimeout(() => {
      reject(new Error(`"${words.join(' ')}" does not say "${ready}": ${said}`));
      child.kill();
    }, READY_MS);
    lines.on('line', (line) => {
      said += `${line}\n`;
      if (!line.includes(ready)) return;
      clearTimeout(late);
      resolve(line);
    });
    child.once('error', () =>
      reject(new Error(`no ${program}: run "cargo test-all --no-run", or name bitcraps in BITCRAPS`)),
    );
    // Unlike `exit`, this follows the last output, which has the reason.
    child.once('close', () => {
      clearTimeout(late);
      reject(new Error(`"${words.join(' ')}" has stopped: ${said}`));
    });
  });
  return {
    line,
    tell: (words) => void child.stdin.write(`${words}\n`),
    nextLine: () => new Promise((resolve) => lines.once('line', resolve)),
    lineWith: (text) => new Promise((resolve) => lines.on('line', (line) => line.includes(text) && resolve(line))),
    output: () => said,
    async stop(signal = 'SIGINT') {
      if (child.exitCode !== null || child.signalCode !== null) return;
      const over = new Promise((resolve) => child.once('exit', resolve));
      child.kill(signal);
      await over;
    },
  };
}

/** The command of a node with this data directory. @param {string} folder @param {string[]} words */
export const node = (folder, ...words) => [PROGRAM, '--data-dir', folder, ...words];

/** A program that tests need beside `bitcraps`. @param {string} name */
export const example = (name) =>
  [join(dirname(PROGRAM), 'examples', name), join(target, 'full', 'examples', name)].find(existsSync) ?? name;

/** A port that nobody uses. @returns {Promise<number>} */
export const freePort = () =>
  new Promise((resolve) => {
    // Below the ports that the system assigns, so that no bind to port 0 takes it.
    const port = 11_000 + Math.floor(Math.random() * 19_000);
    const server = createServer().once('error', () => resolve(freePort()));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(port)));
  });

/** The number of times that a server is started while its ports are taken. */
const START_ATTEMPTS = 5;

/**
 * Repeats a start that finds a port taken. Another program can take a free port before the server listens on it.
 *
 * @template T
 * @param {() => Promise<T>} begin Chooses new ports each time.
 */
async function onFreePorts(begin) {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await begin();
    } catch (error) {
      if (attempt === START_ATTEMPTS || !/address already in use/i.test(String(error))) throw error;
    }
  }
}

/**
 * Closes `server` if `starting` fails, because the test then has no way to.
 *
 * @param {{close: () => Promise<void>}} server
 * @param {Promise<void>} starting
 */
const closeOnFailure = (server, starting) =>
  starting.catch(async (error) => {
    await server.close();
    throw error;
  });

export class Network {
  /** @type {Running | null} */
  #nodes = null;
  /** What serves the page from this folder instead. @type {{port: number, close: () => void} | null} */
  front = null;

  /** @param {string} folder @param {number} port @param {Place} place */
  constructor(folder, port, place) {
    this.folder = folder;
    this.port = port;
    this.place = place;
  }

  /**
   * @typedef {object} Place
   * @property {string} address Where the page is served.
   * @property {string} [namespace] The network namespace of the nodes. Its page is always the program's.
   *
   * @param {Place} [place]
   */
  static start(place = { address: '127.0.0.1' }) {
    // The nodes' ports are stored in the folder, so each attempt has a new one.
    return onFreePorts(async () => {
      const network = new Network(await mkdtemp(join(tmpdir(), 'bitcraps-page-')), await freePort(), place);
      await closeOnFailure(network, network.#begin());
      return network;
    });
  }

  async #begin() {
    await this.run();
    if (process.env.BITCRAPS_PAGE === 'source' && !this.place.namespace) this.front = await fromSource(this.port);
  }

  /** Starts the nodes, or starts them again. Resolves when they play. */
  async run() {
    const { address, namespace } = this.place;
    const there = namespace ? ['ip', 'netns', 'exec', namespace] : [];
    const dev = ['dev', '--bots', '1', '--state', this.folder, '--web', `${address}:${this.port}`];
    this.#nodes = await start([...there, PROGRAM, ...dev], '#ticket');
  }

  /** Runs a command of the first node. @param {string[]} words */
  command(...words) {
    return ask(join(this.folder, 'node-0'), words);
  }

  /** Opens a table where bets need little time, and where the house never throws before the test does. @param {string} name @param {object} [others] Further rules. */
  async openTable(name, others = {}) {
    const rules = join(this.folder, 'rules.json');
    await writeFile(rules, JSON.stringify({ window_ms: 1000, shooter_ms: 3_600_000, ...others }));
    const { table } = await this.command('table', 'open', name, '20000', '--rules', rules);
    return /** @type {number} */ (table);
  }

  /** The address of a table's page. @param {number} table */
  page(table) {
    return `http://${this.place.address}:${this.front?.port ?? this.port}/#table=${table}`;
  }

  /** A link that brings chips to a table. @param {number} table */
  async link(table) {
    const { ticket } = await this.command('invite', '--chips', '500', '--table', String(table));
    return this.page(table).replace(/#.*/, `#${ticket}`);
  }

  /** Stops all nodes. */
  async stop() {
    await this.#nodes?.stop();
  }

  async close() {
    this.front?.close();
    await this.stop();
    await rm(this.folder, { recursive: true, force: true });
  }
}

/** A game night as `bitcraps host` runs it: one validator, table 1, and one link for the group. */
export class Night {
  /** @type {Running | null} */
  #running = null;
  /** @type {{port: number, close: () => void} | null} */
  #front = null;
  #port = 0;
  /** The address of the page, with a final slash. */
  origin = '';
  /** The group link. */
  link = '';
  /** The private link that has the host's tools. */
  hostLink = '';
  /** The short forms of the group link. */
  shortCode = { address: '', code: '', link: '', qr_link: '' };

  /** @param {string} folder @param {string[]} flags @param {Place} [place] */
  constructor(folder, flags, place = { address: '127.0.0.1' }) {
    this.folder = folder;
    this.flags = flags;
    this.place = place;
  }

  /**
   * Hosts the table "Kitchen" as Anna, with a buy-in of 500.
   *
   * @param {string[]} [flags] Further options of `bitcraps host`.
   * @param {object} [rules] Further house rules. By default the house never throws before the test does.
   * @param {Place} [place] Without a namespace, the node listens on 127.0.0.1, and the address is only that of the links.
   */
  static async start(flags = [], rules = {}, place) {
    const folder = await mkdtemp(join(tmpdir(), 'bitcraps-night-'));
    const file = join(folder, 'rules.json');
    await writeFile(file, JSON.stringify({ window_ms: 1000, shooter_ms: 3_600_000, ...rules }));
    const night = new Night(folder, ['--rules', file, ...flags], place);
    await closeOnFailure(night, night.run());
    return night;
  }

  /** Starts the host, or starts it again. Browsers treat a new port as a new address. @param {boolean} [keepsAddress] */
  run(keepsAddress = false) {
    return keepsAddress ? this.#begin(true) : onFreePorts(() => this.#begin(false));
  }

  /** @param {boolean} keepsAddress */
  async #begin(keepsAddress) {
    const port = keepsAddress ? this.#port : await freePort();
    this.#port = port;
    const { address, namespace } = this.place;
    const [there, own] = namespace ? [['ip', 'netns', 'exec', namespace], address] : [[], '127.0.0.1'];
    const options = [
      '--as',
      'Anna',
      '--buy-in',
      '500',
      '--listen',
      `${own}:0`,
      '--lan',
      'off',
      '--web',
      `${own}:${port}`,
    ];
    this.#running = await start(
      [...there, ...node(join(this.folder, 'host'), '--json', 'host', 'Kitchen', ...options, ...this.flags)],
      '"hosting"',
    );
    if (process.env.BITCRAPS_PAGE === 'source' && !namespace)
      this.#front = await fromSource(port, keepsAddress ? this.#front?.port : 0);
    this.origin = `http://${address}:${this.#front?.port ?? port}/`;
    const { link, host_link: hostLink, short_code: shortCode } = JSON.parse(this.#running.line);
    this.shortCode = shortCode;
    [this.link, this.hostLink] = [this.here(link ?? ''), this.here(hostLink ?? '')];
  }

  /** Replaces the host's process with one that serves the same address. @param {(home: string, web: string) => Promise<Running>} begin */
  async restart(begin) {
    await this.#running?.stop();
    this.#running = await begin(join(this.folder, 'host'), `127.0.0.1:${this.#port}`);
  }

  /** Returns a link with the address of this run's page. @param {string} link */
  here(link) {
    return link.replace(/^[^#]*/, this.origin);
  }

  /** Returns a link with chips for one player. @param {number} [chips] */
  async voucher(chips = 500) {
    return this.here(`#${(await this.command('invite', '--chips', String(chips), '--table', '1')).ticket}`);
  }

  /** Runs a command of the host's node. @param {string[]} words */
  async command(...words) {
    try {
      return await ask(join(this.folder, 'host'), words);
    } catch (error) {
      if (!String(error).includes('"code":"halted"')) throw error;
      // Only the host's log has the reason, and its folder is removed after the test.
      throw new Error(`${String(error)}\nThe host printed:\n${this.#running?.output()}`, { cause: error });
    }
  }

  /** Makes an operation of the host final, for a fraction of a command's CPU time. @param {object} operation */
  async operate(operation) {
    const sent = request({
      socketPath: join(this.folder, 'host', 'api.sock'),
      method: 'POST',
      path: '/v1/transactions',
      headers: { 'content-type': 'application/json' },
    }).end(JSON.stringify({ operation, wait: true }));
    const result = /** @type {{state?: string}} */ (await json((await once(sent, 'response'))[0]));
    if (result.state !== 'final') throw new Error(`the operation is not final: ${JSON.stringify(result)}`);
  }

  /** Types a line into the host's console. @param {string} line */
  type(line) {
    this.#running?.tell(line);
  }

  /** @param {NodeJS.Signals} [signal] */
  async stop(signal) {
    this.#front?.close();
    await this.#running?.stop(signal);
  }

  async close() {
    await this.stop();
    await rm(this.folder, { recursive: true, force: true });
  }
}

/**
 * Opens an invitation, types a name and joins. Resolves when the join screen has gone.
 *
 * @param {import('playwright-core').Page} page
 * @param {string} link
 * @param {string} name
 */
export async function joinAs(page, link, name) {
  if (page.url() !== link) await page.goto(link);
  await page.locator('#join-name').fill(name);
  await page.locator('#join-go').click();
  // A name that was used before is first offered its old chips.
  const outcome = await page.waitForFunction(() =>
    !document.querySelector('#entrance') ? 'in' : document.querySelector('#recovery[open] #join-new') && 'asked',
  );
  if ((await outcome.jsonValue()) === 'asked') await page.locator('#join-new').click();
  await page.locator('#entrance').waitFor({ state: 'detached' });
}
