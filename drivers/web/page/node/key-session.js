// @ts-check
/**
 * Requests about spare keys, to a host's node through a gateway. `drivers/iroh/src/pages/keys.rs` defines the session.
 *
 * The node signs the handshake with the host's key, so it does not matter who named the endpoint, or who runs the gateway.
 * Gateways and static hosts use HTTPS, so the browser's cryptography is available.
 *
 * @module
 */

import { joinText } from '../text/join.js';
import { Refused, encode, unhex } from './core.js';

/** @typedef {import('./relay.js').Connection} Connection */
/** @typedef {(listener: import('./relay.js').Listener) => Connection} Dial */

const HELLO = encode('bitcraps keys 1\n');
const DOMAIN = encode('bitcraps/1/key-requests\0');
const [PAGE, NODE] = [0, 1];
/** The timeout for connecting, and for each response. */
const TIMEOUT_MS = 10_000;
/** The time after which an unused connection gives up its slot at the page endpoint. */
const IDLE_MS = 5000;

const unsupported = () => new Refused('unsupported', joinText.noKeySession);
const unreachable = (code = 'unreachable') => new Refused(code, joinText.unreachableRelayed);

/** @param {Uint8Array[]} parts */
const concat = (...parts) => Uint8Array.from(parts.flatMap((part) => [...part]));

/** One connection to a page endpoint, on which each frame gets one frame in response. */
class Channel {
  #connection;
  /** @type {{resolve: (frame: Uint8Array) => void, reject: (why: Refused) => void} | null} */
  #waiting = null;
  isClosed = false;

  /** @param {Dial} dial */
  constructor(dial) {
    this.#connection = dial({
      opened: () => this.#waiting?.resolve(new Uint8Array()),
      received: (frame) => this.#waiting?.resolve(frame),
      closed: () => this.close(),
    });
    this.opened = this.#next();
  }

  /** @param {Uint8Array} frame */
  async exchange(frame) {
    if (this.isClosed) throw unreachable();
    this.#connection.send(frame);
    return this.#next();
  }

  close(why = unreachable()) {
    this.isClosed = true;
    this.#connection.close();
    this.#waiting?.reject(why);
  }

  /** @returns {Promise<Uint8Array>} */
  #next() {
    const timer = setTimeout(() => this.close(unreachable('timed_out')), TIMEOUT_MS);
    return new Promise((resolve, reject) => (this.#waiting = { resolve, reject })).finally(() => clearTimeout(timer));
  }
}

/** Runs the handshake, and returns the session's key. @param {Channel} channel @param {string} network @param {string} host */
async function shakeHands(channel, network, host) {
  await channel.opened;
  try {
    const { subtle } = crypto;
    const pair = /** @type {CryptoKeyPair} */ (await subtle.generateKey('X25519', false, ['deriveBits']));
    const own = new Uint8Array(await subtle.exportKey('raw', pair.publicKey));
    const reply = await channel.exchange(concat(HELLO, own));
    const [other, signature] = [reply.slice(0, 32), reply.slice(32)];
    const identity = await subtle.importKey('raw', unhex(host), 'Ed25519', false, ['verify']);
    if (!(await subtle.verify('Ed25519', identity, signature, concat(DOMAIN, unhex(network), own, other))))
      throw unsupported();
    const shared = await subtle.deriveBits(
      { name: 'X25519', public: await subtle.importKey('raw', other, 'X25519', false, []) },
      pair.privateKey,
      256,
    );
    const hkdf = { name: 'HKDF', hash: 'SHA-256', salt: new Uint8Array(), info: concat(HELLO, own, other) };
    return await subtle.deriveKey(
      hkdf,
      await subtle.importKey('raw', shared, 'HKDF', false, ['deriveKey']),
      { name: 'AES-GCM', length: 256 },
      false,
      ['encrypt', 'decrypt'],
    );
  } catch (error) {
    // The browser lacks an algorithm, or the node has closed the link or is not the host's.
    throw error instanceof Refused && error.code === 'timed_out' ? error : unsupported();
  }
}

/** @param {number} sender @param {number} number */
function cipherFor(sender, number) {
  const iv = new Uint8Array(12);
  new DataView(iv.buffer).setUint32(0, number, true);
  iv[4] = sender;
  return { name: 'AES-GCM', iv };
}

export class KeySession {
  #network;
  #endpoints;
  /** @type {{channel: Channel, key: CryptoKey, requests: number} | null} */
  #open = null;
  /** Settles after the latest request. @type {Promise<unknown>} */
  #queue = Promise.resolve();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #idle;

  /** @param {string} network @param {string} host The host's key. @param {() => Dial[]} endpoints Lists the endpoints where its node may be. */
  constructor(network, host, endpoints) {
    this.#network = network;
    this.host = host;
    this.#endpoints = endpoints;
  }

  /**
   * Rejects with the API's code, with `unreachable` or `timed_out`, or with `unsupported` if the host's node or this
   * browser has no such sessions.
   *
   * @param {object} body
   * @returns {Promise<any>}
   */
  request(body) {
    const response = this.#queue.then(async () => {
      clearTimeout(this.#idle);
      const answer = await this.#send(body).finally(
        () => (this.#idle = setTimeout(() => this.#open?.channel.close(), IDLE_MS)),
      );
      if (answer?.error) throw new Refused(answer.error.code, answer.error.message, answer.error.cause);
      return answer;
    });
    this.#queue = response.catch(() => {});
    return response;
  }

  /** @param {object} body */
  async #send(body) {
    if (!this.#open || this.#open.channel.isClosed) this.#open = await this.#connect();
    const { channel, key } = this.#open;
    const number = this.#open.requests++;
    const response = await channel.exchange(
      new Uint8Array(await crypto.subtle.encrypt(cipherFor(PAGE, number), key, encode(JSON.stringify(body)))),
    );
    try {
      return JSON.parse(
        new TextDecoder().decode(await crypto.subtle.decrypt(cipherFor(NODE, number), key, response.slice())),
      );
    } catch {
      channel.close();
      throw unreachable();
    }
  }

  /** Tries all endpoints at once, and keeps the first at which the host proves its key. */
  async #connect() {
    const channels = this.#endpoints().flatMap((dial) => {
      try {
        return [new Channel(dial)];
      } catch {
        // Browsers refuse some URLs outright.
        return [];
      }
    });
    const attempts = channels.map(async (channel) => ({
      channel,
      key: await shakeHands(channel, this.#network, this.host),
      requests: 0,
    }));
    const open = await Promise.any(attempts).catch(() => null);
    for (const channel of channels) if (channel !== open?.channel) channel.close();
    if (open) return open;
    const codes = await Promise.all(attempts.map((attempt) => attempt.catch(({ code }) => code)));
    if (codes.includes('timed_out')) throw unreachable('timed_out');
    // A node that has had a session is restarting or full.
    throw !this.#open && (codes.includes('unsupported') || !codes.length) ? unsupported() : unreachable();
  }
}
