// @ts-check
/**
 * The Windows programs under Wine, for `.ci/windows`. `BITCRAPS` names a script that runs `bitcraps.exe`, with scripts
 * for `bitcraps-sim` and `probe` beside it. `LINUX_PROGRAMS` names the folder of the Linux programs.
 */

import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, readdir, readlink, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { launch } from '../browser.js';
import { Night, ask, freePort, start } from '../network.js';
import { PATIENCE, WIDE, closePages, go, landed, place, roll, visit } from '../people.js';

const WINDOWS = process.env.BITCRAPS ?? '';
const LINUX = join(process.env.LINUX_PROGRAMS ?? '', 'bitcraps');
const PROBE = join(dirname(WINDOWS), 'probe');
const LOCAL = ['--listen', '127.0.0.1:0', '--lan', 'off'];

let folder = '';
/** @type {import('../network.js').Running[]} */
const started = [];

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'bitcraps-wine-'));
  await writeFile(join(folder, 'rules.json'), JSON.stringify({ window_ms: 1000, shooter_ms: 3_600_000 }));
});
afterEach(async () => {
  await Promise.all(started.splice(0).map((program) => program.stop('SIGKILL')));
  await rm(folder, { recursive: true, force: true, maxRetries: 5 });
});

/** Runs a program to its end, and returns its output. @param {string} program @param {string[]} words */
const run = async (program, ...words) => (await promisify(execFile)(program, words)).stdout;

/** Runs a command of either platform. @param {string} program @param {string} home @param {string[]} words */
const command = async (program, home, ...words) =>
  JSON.parse(await run(program, '--data-dir', home, '--json', ...words));

/** Starts a program that is killed after the test. @param {string[]} words @param {string} ready */
async function begin(words, ready) {
  const running = await start(words, ready);
  started.push(running);
  return running;
}

/** Starts or resumes a night. @param {string} program @param {string} home */
async function host(program, home) {
  const options = [
    '--as',
    'Anna',
    '--buy-in',
    '500',
    '--rules',
    join(folder, 'rules.json'),
    '--web',
    `127.0.0.1:${await freePort()}`,
  ];
  return begin([program, '--data-dir', home, '--json', 'host', ...options, ...LOCAL], '"hosting"');
}

/** Returns the chips of all bets at table 1. @param {string} program @param {string} home */
async function staked(program, home) {
  /** @type {{bets: {amount: number}[]}} */
  const { bets } = await command(program, home, 'table', 'show', '1');
  return bets.reduce((sum, bet) => sum + bet.amount, 0);
}

/** @param {string} what @param {() => Promise<boolean>} holds */
async function until(what, holds) {
  const deadline = Date.now() + 3 * PATIENCE;
  while (!(await holds())) {
    assert.ok(Date.now() < deadline, `timed out waiting until ${what}`);
    await sleep(500);
  }
}

test('a browser plays 10 rolls at a Windows host', async (context) => {
  const night = await Night.start();
  context.after(() => night.close());
  const browser = await launch();
  context.after(() => browser.close());
  const page = await visit(browser, night.link, WIDE);
  await go(page, 'sit');
  for (let rolls = 0; rolls < 10; rolls += 1) {
    // The shooter needs a line bet, and a field bet is decided by every roll.
    const { bets } = await night.command('table', 'show', '1');
    if (bets.length === 0) await place(page, 'pass');
    await place(page, 'field');
    await landed(page, await roll(page));
  }
  assert.equal((await night.command('table', 'show', '1')).round, 11);
  await closePages(browser);
});

test('20 kills of the only validator lose no final bet', async () => {
  const home = join(folder, 'host');
  let running = await host(WINDOWS, home);
  await ask(home, ['sit', '1']);
  let final = 0;
  for (let kills = 0; kills < 20; kills += 1) {
    ({ on_table: final } = await ask(home, ['bet', '1', 'pass', '5']));
    // Every other kill hits the node while it works on one more bet, which may be lost.
    if (kills % 2) await ask(home, ['bet', '1', 'pass', '5', '--no-wait']);
    await running.stop('SIGKILL');
    running = await host(WINDOWS, home);
    assert.ok([0, 5 * (kills % 2)].includes((await staked(WINDOWS, home)) - final), `after kill ${kills + 1}`);
  }
  assert.ok(final >= 100);
  await running.stop();
  assert.equal((await ask(home, ['store', 'check'])).sound, true);
  await ask(home, ['audit', 'verify']);
});

test('a backup of a running node restores a lost directory, and replaces a journal', async () => {
  const [old, fresh, target] = [join(folder, 'old'), join(folder, 'new'), join(folder, 'backups')];
  const running = await host(WINDOWS, old);
  await ask(old, ['sit', '1']);
  await ask(old, ['backup', 'create', '--target', target]);
  await ask(old, ['bet', '1', 'pass', '25']);
  await ask(old, ['backup', 'create', '--target', target]);
  const { phrase } = await ask(old, ['key', 'export']);
  await running.stop('SIGKILL');
  await rm(old, { recursive: true });

  await ask(fresh, ['key', 'import'], phrase);
  await ask(fresh, ['backup', 'verify', '--target', target]);
  await ask(fresh, ['backup', 'restore', '--target', target]);
  await ask(fresh, ['backup', 'restore', '--target', target, '--replace']);
  assert.ok(existsSync(join(fresh, 'journal.replaced-1')));
  await begin([WINDOWS, '--data-dir', fresh, 'node', '--accept-lost-journal', ...LOCAL], 'ready:');
  await ask(fresh, ['bet', '1', 'pass', '5']);
  assert.equal(await staked(WINDOWS, fresh), 30);
});

test('a data directory moves from Linux to Windows and back, and the reverse', async () => {
  for (const [number, programs] of [
    [LINUX, WINDOWS, LINUX],
    [WINDOWS, LINUX, WINDOWS],
  ].entries()) {
    const home = join(folder, `host ${number}`);
    for (const [turn, program] of programs.entries()) {
      // A copy from Windows has no Unix permissions; this is the manual's step.
      if (turn > 0 && program === LINUX) await run('chmod', '-R', 'go=', home);
      const running = await host(program, home);
      if (turn === 0) await command(program, home, 'sit', '1');
      assert.equal((await command(program, home, 'bet', '1', 'pass', '5')).on_table, 5 * (turn + 1));
      await running.stop();
    }
  }
});

test('a Windows validator completes the quorum of a network with three Linux ones', async () => {
  const nodes = await Promise.all(
    [WINDOWS, LINUX, LINUX, LINUX].map(async (program, number) => {
      const home = join(folder, `node-${number}`);
      const { card, address } = await command(program, home, 'key', 'card');
      return { program, home, card, address, listen: `127.0.0.1:${await freePort()}` };
    }),
  );
  const [windows, linux] = nodes;
  assert.ok(windows && linux);
  await command(
    LINUX,
    linux.home,
    'network',
    'new',
    '--name',
    'mixed',
    ...nodes.flatMap(({ card }) => ['--validator', card]),
  );
  const common = [
    'node',
    '--lan',
    'off',
    '--genesis',
    join(linux.home, 'genesis'),
    '--peers',
    nodes.map(({ listen }) => listen).join(),
  ];
  const running = await Promise.all(
    nodes.map(({ program, home, listen }) =>
      begin([program, '--data-dir', home, ...common, '--listen', listen], 'ready:'),
    ),
  );
  await command(LINUX, linux.home, 'transfer', windows.address, '7');
  await ask(windows.home, ['table', 'open', 'Mixed', '20000', '--rules', join(folder, 'rules.json')]);
  await ask(windows.home, ['sit', '1']);
  await ask(windows.home, ['bet', '1', 'pass', '5']);
  await until('the validators have a dice key', async () =>
    (await ask(windows.home, ['status'])).dice.state.startsWith('in use'),
  );
  await ask(windows.home, ['roll', '1']);
  await until('Linux has the roll', async () => (await command(LINUX, linux.home, 'table', 'show', '1')).round === 2);
  // From now on, every block needs the vote of the Windows node.
  await running[3]?.stop();
  await ask(windows.home, ['transfer', linux.address, '7']);
  await until('both platforms have the same state', async () => {
    const [one, other] = await Promise.all([ask(windows.home, ['status']), command(LINUX, linux.home, 'status')]);
    return one.state_root === other.state_root;
  });
});

test('the simulator gives the same digest as on Linux', async (context) => {
  const words = ['run', '--seed', '7', '--rolls', '3', '--json'];
  const [windows, linux] = await Promise.all(
    [WINDOWS, LINUX].map(async (program) => JSON.parse(await run(`${program}-sim`, ...words)).digest),
  );
  assert.match(windows, /^[0-9a-f]+$/);
  assert.equal(windows, linux);
  context.diagnostic(`digest ${windows}`);
});

test('closing the window stops the node cleanly', async () => {
  const home = join(folder, 'host');
  await (await host(WINDOWS, home)).stop();
  const child = spawn(WINDOWS, ['--data-dir', home, 'node', ...LOCAL], { stdio: ['ignore', 'pipe', 'ignore'] });
  const closed = once(child, 'close');
  let output = '';
  child.stdout.on('data', (data) => (output += data));
  await until('the node is ready', async () => output.includes('ready:'));
  const id = (await readFile(join(home, 'lock.pid'), 'utf8')).trim();
  await assert.rejects(ask(home, ['node']), new RegExp(`in use by process ${id}`));
  await run(PROBE, 'close', id);
  assert.deepEqual(await closed, [0, null]);
  assert.match(output, /stopping/);
});

test('plugins reach the node, and their processes end with it', async () => {
  const home = join(folder, 'host');
  const directory = join(home, 'plugins', 'idle');
  await mkdir(directory, { recursive: true });
  await writeFile(join(directory, 'idle.cmd'), 'bitcraps --json status >status.json\r\nping -n 600 127.0.0.1\r\n');
  const player =
    'name = "player"\nrun = ["bitcraps-player", "3-point molly", "1", "100"]\nrights = ["read", "play"]\nbudget = 100';
  await writeFile(join(home, 'bitcraps.toml'), `[[plugin]]\nname = "idle"\nrun = ["./idle"]\n[[plugin]]\n${player}\n`);
  const programs = async () => {
    const read = async (/** @type {string} */ id) =>
      (await readlink(`/proc/${id}/cwd`)).startsWith(dirname(directory)) ? readFile(`/proc/${id}/cmdline`, 'utf8') : '';
    return (await Promise.all((await readdir('/proc')).map((id) => read(id).catch(() => '')))).join('');
  };
  for (const signal of /** @type {const} */ (['SIGKILL', 'SIGINT'])) {
    const running = await host(WINDOWS, home);
    await until('the plugin has a child process', async () => (await programs()).includes('ping'));
    assert.equal(JSON.parse(await readFile(join(directory, 'status.json'), 'utf8')).validators, 1);
    await until('the player has sat down', async () => (await ask(home, ['table', 'show', '1'])).seats.length > 0);
    await running.stop(signal);
    await until(`the plugins have ended after ${signal}`, async () => (await programs()) === '');
  }
});

test('the pipe admits only its owner, and a client sends nothing to the pipe of another user', async () => {
  const home = join(folder, "Pat O'Neil");
  const running = await host(WINDOWS, home);
  const pipe = await readFile(join(home, 'api.pipe'), 'utf8');
  assert.match(await run(PROBE, 'describe', pipe), /^O:(S-1-5-21-[\d-]+)D:\(A;;FA;;;\1\)\s*$/);
  await running.stop('SIGKILL');
  await assert.rejects(ask(home, ['status']), /no node is running.*--data-dir '.*Pat O''Neil'/);

  const foreign = await begin([PROBE, 'foreign', pipe], 'listening');
  const received = foreign.nextLine();
  await assert.rejects(ask(home, ['status']), /belongs to another user/);
  assert.equal(await received, 'received 0 bytes');
});

test('data goes under LOCALAPPDATA, and what Windows cannot do is refused', async () => {
  assert.match(await run(WINDOWS, 'config', 'show'), /C:\\users\\[^\\]+\\AppData\\Local\\bitcraps/);
  await assert.rejects(ask(folder, ['dev', '--processes', '--chaos', 'pause']), /Windows cannot pause a process/);
  const home = join(folder, 'host');
  await (await host(WINDOWS, home)).stop();
  await assert.rejects(ask(home, ['game', 'export', join(folder, 'night-20:30')]), /does not allow ':'/);
  await writeFile(join(home, 'bitcraps.toml'), '[[plugin]]\nname = "aux"\nrun = ["bitcraps"]\n');
  await assert.rejects(ask(home, ['node']), /reserves this name/);
});

test('`dev` stops its processes without signals', async () => {
  await run(WINDOWS, 'dev', '--processes', '--nodes', '2', '--bots', '1', '--rolls', '2');
});
