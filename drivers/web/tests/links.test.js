// @ts-check
/** The choice of links, with simulated sockets and time. */

import assert from 'node:assert/strict';
import { test } from 'node:test';

import { Links } from '../page/node/links.js';
import { Routes } from '../page/node/routes.js';
import { STALL_MS } from '../page/node/stall.js';

const STEP_MS = 100;

/**
 * Runs a page for five minutes. Node 0 serves it, and it learns of the nodes after 1 once it has two links.
 *
 * @param {import('node:test').TestContext} context
 * @param {((now: number) => number)[]} nodes The time of the newest block that each delivers.
 * @param {(now: number, linked: number[]) => number} [pendingSince] When the oldest pending bet was made.
 */
function run(context, nodes, pendingSince = () => Infinity) {
  let now = 0;
  let blockTime = 0;
  let dials = 0;
  /** @type {Set<Socket>} */
  const sockets = new Set();
  class Socket {
    /** @type {((event: {data: number[]}) => void) | null} */
    onmessage = null;

    /** @param {string} url */
    constructor(url) {
      this.node = Number(new URL(url).port) - 1;
      sockets.add(this);
      dials++;
    }

    close() {
      sockets.delete(this);
    }
  }
  Object.assign(globalThis, { WebSocket: Socket });
  context.mock.timers.enable({ apis: ['setTimeout'] });
  context.mock.method(performance, 'now', () => now);
  const routes = new Routes({ read: () => null, write() {} }, new URL('http://127.0.0.1:1/'));
  const linked = () => [...sockets].map(({ node }) => node);
  const links = new Links(routes, {
    opened() {},
    received() {},
    closed() {},
    peerAt: (link) => `link ${link}`,
    prove: () => '',
    blockTime: () => blockTime,
    pendingSince: () => pendingSince(now, linked()),
    lacksKey: () => false,
  });
  const directory = nodes.map((_, node) => ({ peer: `node ${node}`, address: `127.0.0.1:${node + 1}` }));
  routes.addDirectory(directory.slice(0, 2));
  links.want(true);
  for (; now < 300_000; now += STEP_MS) {
    context.mock.timers.tick(STEP_MS);
    if (now === 5000) routes.addDirectory(directory);
    for (const socket of sockets) {
      socket.onmessage?.({ data: [] });
      blockTime = Math.max(blockTime, nodes[socket.node]?.(now) ?? 0);
    }
    if (now >= 5000) assert.equal(sockets.size, Math.min(nodes.length, 2));
  }
  return { linked: linked(), dials };
}

const idle = (/** @type {number} */ now) => now - (now % 16_000);
const stalled = () => 0;
const slow = (/** @type {number} */ now) => now / 4;

test('links that deliver nothing are replaced until one does', (context) => {
  assert.deepEqual(run(context, [stalled, stalled, stalled, stalled, idle]).linked, [0, 4]);
});

test('links that deliver old blocks slowly are replaced', (context) => {
  assert.deepEqual(run(context, [slow, slow, idle]), { linked: [0, 2], dials: 3 });
});

test('links to an idle network stay', (context) => {
  assert.deepEqual(run(context, [idle, idle, idle]), { linked: [0, 1], dials: 2 });
});

test('stalled links stay if there is no other node', (context) => {
  assert.deepEqual(run(context, [stalled, stalled]), { linked: [0, 1], dials: 2 });
});

/** A bet after 10 seconds, which is pending until this node is linked. @param {number} [honest] */
const betThrough =
  (honest = -1) =>
  (/** @type {number} */ now, /** @type {number[]} */ linked) =>
    now < 10_000 || linked.includes(honest) ? Infinity : 10_000;

test('links that drop a bet are replaced until one does not', (context) => {
  assert.deepEqual(run(context, [idle, idle, idle, idle, idle], betThrough(4)).linked, [0, 4]);
});

test('bets that become final in time replace no link', (context) => {
  assert.deepEqual(
    run(context, [idle, idle, idle], (now) => now - (now % 4000)),
    { linked: [0, 1], dials: 2 },
  );
});

test('a pending bet leaves the only link alone', (context) => {
  assert.deepEqual(run(context, [idle], betThrough()), { linked: [0], dials: 1 });
});

test('a bet that no node gets into a block replaces links ever more slowly', (context) => {
  // After 5, 10, 20, 40 and 80 seconds, and then once a minute.
  assert.equal(run(context, [idle, idle, idle], betThrough()).dials, 2 + 5 + 3);
});

test('a pending bet adds only a few dials to those of a stalled network', (context) => {
  const { dials } = run(context, [stalled, stalled, stalled], betThrough());
  assert.ok(dials <= 2 + 300_000 / STALL_MS + 3, `${dials} dials`);
});

test('a gateway’s reason decides whether its refusal is final, and how often it is dialled', (context) => {
  const DENIED = 3;
  let now = 0;
  /** @type {Socket[]} */
  const dialled = [];
  class Socket {
    /** @type {((event: {data: number[]}) => void) | null} */
    onmessage = null;

    constructor() {
      dialled.push(this);
    }

    close() {}
  }
  Object.assign(globalThis, { WebSocket: Socket });
  context.mock.timers.enable({ apis: ['setTimeout'] });
  context.mock.method(performance, 'now', () => now);
  const outcome = (/** @type {string} */ reason) => {
    const routes = new Routes({ read: () => null, write() {} }, null);
    routes.addTicket({ gateways: [{ url: 'https://gateway.test/', token: 'T' }], nodes: [{ link: '00', door: '00' }] });
    const links = new Links(routes, {
      opened() {},
      received() {},
      closed() {},
      peerAt: () => null,
      prove: () => '',
      blockTime: () => 0,
      pendingSince: () => Infinity,
      lacksKey: () => false,
    });
    links.want(true);
    let dials = 0;
    for (const end = now + 300_000; now < end; now += STEP_MS) {
      context.mock.timers.tick(STEP_MS);
      dials += dialled.length;
      dialled.pop()?.onmessage?.({ data: [DENIED, reason.length, ...new TextEncoder().encode(reason)] });
    }
    links.want(false);
    return { isRefused: links.areRefused, isFull: links.areFull, isEager: dials > 30 };
  };
  assert.deepEqual(outcome('the access token is wrong or missing'), { isRefused: true, isFull: false, isEager: false });
  assert.deepEqual(outcome('the gateway has too many clients'), { isRefused: false, isFull: true, isEager: true });
  assert.deepEqual(outcome('the handshake timed out'), { isRefused: false, isFull: false, isEager: true });
});

/**
 * Runs a page for 400 seconds. Node 0 serves it and has a second address, and it disconnects the page after each
 * handshake. Node 1 is down. Returns the seconds at which each was dialled.
 *
 * @param {import('node:test').TestContext} context
 * @param {(now: number) => boolean} lacksKey
 */
function runShutOut(context, lacksKey) {
  let now = 0;
  /** @type {[number[], number[]]} */
  const dials = [[], []];
  /** @type {Socket[]} */
  const sockets = [];
  class Socket {
    /** @type {((event: {data: number[]}) => void) | null} */
    onmessage = null;
    /** @type {(() => void) | null} */
    onclose = null;

    /** @param {string} url */
    constructor(url) {
      this.isUp = new URL(url).port !== '2';
      dials[this.isUp ? 0 : 1].push(Math.floor(now / 1000));
      sockets.push(this);
    }

    close() {}
  }
  Object.assign(globalThis, { WebSocket: Socket });
  context.mock.timers.enable({ apis: ['setTimeout'] });
  context.mock.method(performance, 'now', () => now);
  const routes = new Routes({ read: () => null, write() {} }, new URL('http://127.0.0.1:1/'));
  routes.addDirectory([
    { peer: 'node 1', address: '127.0.0.1:2' },
    { peer: 'node 0', address: '127.0.0.1:3' },
  ]);
  const links = new Links(routes, {
    opened() {},
    received() {},
    closed() {},
    peerAt: () => 'node 0',
    prove: () => '',
    blockTime: () => 0,
    pendingSince: () => Infinity,
    lacksKey: () => lacksKey(now),
  });
  links.want(true);
  for (; now < 400_000; now += STEP_MS) {
    context.mock.timers.tick(STEP_MS);
    for (const socket of sockets.splice(0)) {
      if (socket.isUp) socket.onmessage?.({ data: [] });
      socket.onclose?.();
    }
    // The player switches to another app and back.
    if (now === 20_000) links.hurry();
  }
  return dials;
}

test('a page without the network key redials a node only after its penalty has decayed', (context) => {
  const [penalising, down] = runShutOut(context, () => true);
  assert.deepEqual(penalising, [0, 150, 300]);
  assert.ok(down.length > 50, 'one node’s claim must not delay the dials to others');
});

test('a page redials within seconds once it no longer lacks the network key', (context) => {
  const [[first, second = Infinity]] = runShutOut(context, (now) => now < 30_000);
  assert.ok(first === 0 && second >= 30 && second <= 35, `dialled at ${first} and ${second}`);
});

test('a page plays on over two other nodes, and finds its server at another address', (context) => {
  let now = 0;
  /** The node at each port. @type {Record<string, string>} */
  const running = { 1: 'host', 2: 'anna', 3: 'ben', 4: 'cleo' };
  /** In the order of the links' numbers. @type {Socket[]} */
  const sockets = [];
  class Socket {
    /** @type {((event: {data: number[]}) => void) | null} */
    onmessage = null;
    /** @type {(() => void) | null} */
    onclose = null;
    isOpen = true;

    /** @param {string} url */
    constructor(url) {
      this.port = new URL(url).port;
      sockets.push(this);
    }

    close() {
      this.isOpen = false;
    }
  }
  Object.assign(globalThis, { WebSocket: Socket });
  context.mock.timers.enable({ apis: ['setTimeout'] });
  context.mock.method(performance, 'now', () => now);
  const routes = new Routes({ read: () => null, write() {} }, new URL('http://127.0.0.1:1/'));
  const links = new Links(routes, {
    opened() {},
    received() {},
    closed() {},
    peerAt: (link) => running[sockets[link - 1]?.port ?? ''] ?? null,
    prove: () => '',
    blockTime: () => now,
    pendingSince: () => Infinity,
    lacksKey: () => false,
  });
  const open = () => sockets.filter(({ isOpen }) => isOpen);
  /** Passes on a peer's directory, and returns the nodes that are linked two seconds later. */
  const linked = () => {
    routes.addDirectory(Object.entries(running).map(([port, peer]) => ({ peer, address: `127.0.0.1:${port}` })));
    links.review();
    for (const end = now + 2000; now < end; now += STEP_MS) {
      context.mock.timers.tick(STEP_MS);
      for (const socket of open()) (running[socket.port] ? socket.onmessage : socket.onclose)?.({ data: [] });
    }
    return open().map(({ port }) => running[port]);
  };
  links.want(true);
  assert.ok(linked().includes('host'));
  delete running[1];
  assert.equal(linked().length, 2);
  running[5] = 'host';
  assert.ok(linked().includes('host'));
});

test('a server whose address opens no WebSocket is dialled by name, on a local network only', (context) => {
  let now = 0;
  /** @type {string[]} */
  const dialled = [];
  class Socket {
    /** @param {string} url */
    constructor(url) {
      dialled.push(url);
    }
  }
  Object.assign(globalThis, { WebSocket: Socket });
  context.mock.timers.enable({ apis: ['setTimeout'] });
  context.mock.method(performance, 'now', () => now);
  for (const server of ['http://192.168.1.20:7713/', 'https://craps.example/']) {
    const owner = {
      opened() {},
      received() {},
      closed() {},
      peerAt: () => null,
      prove: () => '',
      blockTime: () => 0,
      pendingSince: () => Infinity,
      lacksKey: () => false,
    };
    const links = new Links(new Routes({ read: () => null, write() {} }, new URL(server)), owner);
    links.want(true);
    context.mock.timers.tick(STEP_MS);
    now += 3000;
    assert.equal(links.unopenedMs(server), 3000);
    links.suggest('bitcraps-87acb39d.local:7713');
    context.mock.timers.tick(STEP_MS);
  }
  assert.deepEqual(dialled, [
    'ws://192.168.1.20:7713/link',
    'ws://bitcraps-87acb39d.local:7713/link',
    'wss://craps.example/link',
  ]);
});

test('a page dials its server within 1.5 seconds of its return, after few failed WebSockets', async (context) => {
  let now = 0;
  /** @type {Socket[]} */
  const sockets = [];
  class Socket {
    /** @type {(() => void) | null} */
    onclose = null;
    since = now;

    constructor() {
      sockets.push(this);
    }

    close() {}
  }
  Object.assign(globalThis, { WebSocket: Socket });
  context.mock.timers.enable({ apis: ['setTimeout'] });
  context.mock.method(performance, 'now', () => now);
  for (const isBlackHole of [false, true]) {
    const end = now + 45_000;
    const links = new Links(new Routes({ read: () => null, write() {} }, new URL('http://127.0.0.1:1/')), {
      opened() {},
      received() {},
      closed() {},
      peerAt: () => null,
      prove: () => '',
      blockTime: () => 0,
      pendingSince: () => Infinity,
      lacksKey: () => false,
      probeServer: () => Promise.resolve(now >= end),
    });
    links.want(true);
    for (; now <= end + 1500; now += STEP_MS) {
      context.mock.timers.tick(STEP_MS);
      if (!isBlackHole && now < end) sockets.at(-1)?.onclose?.();
      await Promise.resolve();
    }
    links.want(false);
    const dials = sockets.splice(0).map(({ since }) => since - end);
    assert.ok(dials.length <= 5 && dials.some((time) => time >= 0), `dialled at ${dials.join()}`);
  }
});
