// @ts-check
/**
 * A small internet of network namespaces: public servers, homes behind routers, a name server and a
 * certificate authority. It must run inside `run`.
 *
 * @module
 */

import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { X509Certificate, createHash } from 'node:crypto';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, mkdtempSync, openSync, readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

const PUBLIC = '203.0.113';
/** The name server and the certificate authority. `run` writes this address to resolv.conf. */
const AUTHORITY = `${PUBLIC}.3`;
export const ACME = `https://${AUTHORITY}:14000/dir`;

/** The nftables rules of each kind of router. All of them drop unsolicited packets and allow DNS. */
const ROUTERS = {
  'port-preserving': { mapping: '', outbound: '' },
  symmetric: { mapping: 'fully-random', outbound: '' },
  'UDP-less': { mapping: '', outbound: 'meta l4proto != udp' },
  'web-only': { mapping: '', outbound: 'tcp dport { 80, 443 }' },
};

/** @typedef {keyof typeof ROUTERS} Router */
/** @typedef {{delayMs: number, lossPercent: number}} Impairment One way, between any two machines. */

/** Polls until `probe` returns a truthy value. @template T @param {string} what @param {() => T | Promise<T>} probe */
export async function until(what, probe, seconds = 120) {
  for (const end = Date.now() + seconds * 1000; ; await sleep(200)) {
    const value = await probe();
    if (value) return value;
    assert.ok(Date.now() < end, `timed out waiting for ${what}`);
  }
}

/** @param {string} words */
const ip = (words) => execFileSync('ip', words.split(' '), { encoding: 'utf8', stdio: 'pipe' });

export class Internet {
  folder = mkdtempSync(join(process.env.LAB_DIR ?? assert.fail('start the lab with `run`'), 'lab-'));
  /** The roots for the gateways' certificates and for the authority's own. */
  roots = join(this.folder, 'roots.pem');
  /** The hash of the issuing key, as Chromium's command line takes it. */
  issuer = '';
  /** @type {Map<string, import('node:child_process').ChildProcess>} */
  #processes = new Map();
  /** The length of each log when its program was last killed. @type {Map<string, number>} */
  #ends = new Map();
  /** @type {string[]} */
  #namespaces = [];
  /** The next unused last byte of an address. */
  #next = 10;
  /** @type {Map<string, string>} */
  #subnets = new Map();

  /** @param {Impairment} [impairment] */
  constructor(impairment) {
    this.impairment = impairment;
    ip('link add name hub type bridge');
    ip(`address add ${PUBLIC}.254/24 dev hub`);
    ip('link set hub up');
  }

  /** Runs a program on a machine to its end, and returns its output. @param {string} machine @param {string[]} words @param {string} [input] */
  run(machine, words, input) {
    return execFileSync('ip', ['netns', 'exec', machine, ...words], {
      cwd: this.folder,
      encoding: 'utf8',
      input,
      stdio: 'pipe',
    });
  }

  /** Starts a program that logs to `log(name)`. @param {string} name @param {string | null} machine @param {string[]} words @param {object} [env] */
  start(name, machine, words, env = {}) {
    const log = openSync(join(this.folder, `${name}.log`), 'a');
    const [program = '', ...rest] = machine ? ['ip', 'netns', 'exec', machine, ...words] : words;
    const child = spawn(program, rest, {
      cwd: this.folder,
      env: { ...process.env, ...env },
      stdio: ['pipe', log, log],
    });
    this.#processes.set(name, child);
    return child;
  }

  /** Starts a program and returns its first new line that contains `text`. @param {string} text @param {Parameters<Internet['start']>} program */
  startUntil(text, ...program) {
    const [name] = program;
    const child = this.start(...program);
    const earlier = this.#ends.get(name) ?? 0;
    return until(`"${text}" from ${name}`, () => {
      assert.equal(child.exitCode, null, `${name} has stopped:\n${this.log(name)}`);
      return this.log(name)
        .slice(earlier)
        .split('\n')
        .slice(0, -1)
        .find((line) => line.includes(text));
    });
  }

  /** @param {string} name */
  log(name) {
    return readFileSync(join(this.folder, `${name}.log`), 'utf8');
  }

  /** @param {string} name @param {NodeJS.Signals} [signal] */
  async kill(name, signal = 'SIGKILL') {
    const child = this.#processes.get(name);
    if (child?.kill(signal)) await once(child, 'exit');
    this.#ends.set(name, this.log(name).length);
  }

  /** @param {string} name */
  #namespace(name) {
    ip(`netns add ${name}`);
    ip(`-n ${name} link set lo up`);
    this.#namespaces.push(name);
  }

  /** @param {string} machine @param {string} address @param {string} router */
  #configure(machine, address, router) {
    ip(`-n ${machine} -4 address flush dev wan`);
    ip(`-n ${machine} address add ${address}/24 dev wan`);
    ip(`-n ${machine} link set wan up`);
    ip(`-n ${machine} route replace default via ${router}`);
    return address;
  }

  /** Adds a machine with a public address, and returns that. @param {string} name */
  async server(name, address = `${PUBLIC}.${this.#next++}`) {
    this.#namespace(name);
    const port = `port${this.#namespaces.length}`;
    if (this.impairment) {
      // A packet crosses two of these lines.
      const half = [this.impairment.delayMs / 2, this.impairment.lossPercent / 2].map(String);
      const line = fileURLToPath(new URL('line.py', import.meta.url));
      await this.startUntil('ready', port, null, ['python3', line, port, 'wan', ...half]);
      ip(`link set wan netns ${name}`);
    } else {
      ip(`link add name ${port} type veth peer name wan netns ${name}`);
    }
    ip(`link set ${port} master hub up`);
    return this.#configure(name, address, `${PUBLIC}.254`);
  }

  /** Adds a machine behind a router of its own. @param {string} name @param {Router} kind */
  async home(name, kind) {
    const [router, subnet] = [`${name}-router`, `192.168.${this.#next}`];
    await this.server(router);
    this.#namespace(name);
    this.#subnets.set(name, subnet);
    ip(`-n ${router} link add name lan type veth peer name wan netns ${name}`);
    ip(`-n ${router} address add ${subnet}.1/24 dev lan`);
    ip(`-n ${router} link set lan up`);
    this.run(router, ['sysctl', '-qw', 'net.ipv4.ip_forward=1']);
    // Without the input chain, a peer's early packet would occupy the port that is to be preserved.
    this.run(
      router,
      ['nft', '-f', '-'],
      `table ip router {
      chain postrouting { type nat hook postrouting priority srcnat; oifname "wan" masquerade ${ROUTERS[kind].mapping}; }
      chain input { type filter hook input priority filter; iifname "wan" drop; }
      chain forward {
        type filter hook forward priority filter; policy drop;
        ct state established,related accept
        iifname "lan" udp dport 53 accept
        iifname "lan" ct state new ${ROUTERS[kind].outbound} accept
      }
    }\n`,
    );
    return this.#configure(name, `${subnet}.2`, `${subnet}.1`);
  }

  /**
   * Waits until a machine's link is up and its IPv6 link-local address has passed duplicate address detection.
   * Chromium aborts its requests with ERR_NETWORK_CHANGED when either happens.
   *
   * @param {string} name
   */
  settled(name) {
    const hasIpv6 = ip(`-n ${name} -6 address show dev lo`) !== '';
    const isUp = () => ip(`-n ${name} link show dev wan`).includes('state UP');
    const hasAddress = () => ip(`-n ${name} -6 address show dev wan scope link -tentative`).includes('inet6');
    return until(`the network of ${name}`, () => isUp() && (!hasIpv6 || hasAddress()));
  }

  /** Gives a home's router a new public address, unnoticed by the machine. @param {string} name */
  renumber(name) {
    this.#configure(`${name}-router`, `${PUBLIC}.${this.#next++}`, `${PUBLIC}.254`);
  }

  /** Changes a machine's own and public address, as from Wi-Fi to mobile data. @param {string} name */
  move(name) {
    const subnet = this.#subnets.get(name);
    this.#configure(name, `${subnet}.${this.#next}`, `${subnet}.1`);
    this.renumber(name);
  }

  /** Returns the bytes that a machine has sent, including headers. @param {string} machine @returns {number} */
  sent(machine) {
    return JSON.parse(ip(`-n ${machine} -json -stats link show wan`))[0].stats64.tx.bytes;
  }

  /** Starts the name server and pebble, an ACME server. */
  async authority() {
    await this.server('authority', AUTHORITY);
    const certificate = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout acme.key -out acme.pem -subj /CN=lab -addext subjectAltName=IP:${AUTHORITY} -addext basicConstraints=CA:FALSE`;
    this.run('authority', ['openssl', ...certificate.split(' ')]);
    const pebble = {
      listenAddress: ':14000',
      managementListenAddress: ':15000',
      certificate: 'acme.pem',
      privateKey: 'acme.key',
      httpPort: 80,
      tlsPort: 443,
    };
    writeFileSync(join(this.folder, 'pebble.json'), JSON.stringify({ pebble }));
    this.start(
      'dns',
      'authority',
      'pebble-challtestsrv -dns01 :53 -defaultIPv4= -defaultIPv6= -http01= -https01= -tlsalpn01='.split(' '),
    );
    const env = { PEBBLE_VA_NOSLEEP: '1', PEBBLE_WFE_NONCEREJECT: '0' };
    this.start('pebble', 'authority', `pebble -config pebble.json -dnsserver ${AUTHORITY}:53`.split(' '), env);
    const get = (/** @type {string} */ path) =>
      this.#curl('--cacert', 'acme.pem', `https://${AUTHORITY}:15000/${path}/0`);
    writeFileSync(this.roots, `${get('roots')}\n${readFileSync(join(this.folder, 'acme.pem'))}`);
    const key = new X509Certificate(get('intermediates')).publicKey.export({ type: 'spki', format: 'der' });
    this.issuer = createHash('sha256').update(key).digest('base64');
  }

  /** Adds a DNS record. @param {string} host @param {string} address */
  register(host, address) {
    this.#curl('--data', JSON.stringify({ host, addresses: [address] }), `http://${AUTHORITY}:8055/add-a`);
  }

  /** @param {string[]} words */
  #curl(...words) {
    return this.run('authority', [
      'curl',
      '--silent',
      '--fail',
      '--retry',
      '30',
      '--retry-delay',
      '1',
      '--retry-all-errors',
      ...words,
    ]);
  }

  /** Stops all programs and removes all machines. @param {string} name The subdirectory for logs. */
  async close(name) {
    for (const process of [...this.#processes.keys()].reverse()) await this.kill(process);
    if (process.env.LAB_LOGS) {
      const kept = join(process.env.LAB_LOGS, name.replace(/\W+/g, '-'));
      mkdirSync(kept, { recursive: true });
      for (const file of readdirSync(this.folder))
        if (/\.(log|png)$/.test(file)) copyFileSync(join(this.folder, file), join(kept, file));
    }
    // Deleting a namespace removes its devices only later, and the next scenario reuses their names.
    for (const { ifname } of JSON.parse(ip('-json link show master hub'))) if (ifname) ip(`link delete ${ifname}`);
    for (const namespace of this.#namespaces) ip(`netns delete ${namespace}`);
    ip('link delete hub');
  }
}
