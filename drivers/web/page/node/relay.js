// @ts-check
/**
 * The two kinds of connection that carry a link's frames: a WebSocket to a node, and one to a gateway, which speaks
 * version 2 of iroh's relay protocol. `drivers/iroh/src/pages/datagram.rs` defines the datagrams inside that.
 *
 * @module
 */

import { hex, random, unhex } from './core.js';

/**
 * The events of a connection. None fires during a call to it, or after `close`.
 *
 * @typedef {object} Listener
 * @property {(mtu: number) => void} opened
 * @property {(frame: Uint8Array) => void} received
 * @property {(refusal?: Refusal) => void} closed
 */

/** Why a gateway refuses the page: it is full, which passes, or it denies access. @typedef {'full' | 'denied'} Refusal */

/** @typedef {{send: (frame: Uint8Array) => void, close: () => void}} Connection */

const [DIRECT_MTU, RELAYED_MTU] = [65_535, 16_384];
/** The relay's frame types. */
const [CHALLENGE, PROOF, ADMITTED, DENIED, SEND, RECEIVED, GONE, PING, PONG] = [0, 1, 2, 3, 4, 6, 8, 9, 10];
/** The page endpoint's datagram type for a frame. The only other one closes the link. */
const FRAME = 0;
/** The offset of a datagram in a relay's frame: after the type, a key and the congestion bits. */
const DATAGRAM_AT = 34;
/** The offset of the link's frame: after the datagram's type and sequence number. */
const FRAME_AT = DATAGRAM_AT + 5;
/** The interval at which an unanswered first frame is repeated. */
const REPEAT_MS = 1000;

/**
 * @param {string} url An HTTP URL.
 * @param {string[]} protocols
 * @param {Listener} listener
 * @returns {Connection}
 */
function openSocket(url, protocols, listener) {
  const socket = new WebSocket(url.replace(/^http/, 'ws'), protocols);
  socket.binaryType = 'arraybuffer';
  socket.onopen = () => listener.opened(DIRECT_MTU);
  socket.onmessage = ({ data }) => listener.received(new Uint8Array(data));
  socket.onclose = () => listener.closed();
  return {
    send(bytes) {
      if (socket.readyState === WebSocket.OPEN) socket.send(/** @type {BufferSource} */ (bytes));
    },
    close() {
      socket.onopen = socket.onmessage = socket.onclose = null;
      socket.close();
    },
  };
}

/**
 * Classifies a denial by the phrases in `protocol/docs/formats.md`. A timeout is an ordinary failure.
 *
 * @param {Uint8Array} body The reason's length and text.
 * @returns {Refusal | undefined}
 */
function refusalIn(body) {
  const reason = new TextDecoder().decode(body);
  if (reason.includes('too many clients')) return 'full';
  return reason.includes('timed out') ? undefined : 'denied';
}

/** Connects to a node that serves the page at `url`. @param {string} url @param {Listener} listener */
export const connectDirectly = (url, listener) => openSocket(`${url}link`, [], listener);

/**
 * Connects to a node's page endpoint, with a throwaway key. The gateway tells the node when that key has gone.
 *
 * A gateway silently drops the frames for an absent node. With `repeats`, the first is sent until the node answers.
 * A node that answers too slowly gets it twice, and closes the link.
 *
 * @param {{url: string, token: string | null, door: string, repeats?: boolean}} endpoint
 * @param {(seed: string, challenge: string) => string} prove Answers the gateway's challenge.
 * @param {Listener} listener
 * @returns {Connection}
 */
export function connectByRelay({ url, token, door, repeats }, prove, listener) {
  const key = unhex(door);
  let [sent, received, isOpen] = [0, 0, false];
  /** @type {ReturnType<typeof setInterval> | undefined} */
  let repeater;

  /** @param {Uint8Array} message */
  function onMessage(message) {
    const [type, body] = [message[0], message.subarray(1)];
    const isOfNode = isOpen && key.every((byte, at) => byte === body[at]);
    if (type === PING) {
      socket.send(Uint8Array.of(PONG, ...body.subarray(0, 8)));
    } else if (type === CHALLENGE && !isOpen && body.length === 16) {
      socket.send(Uint8Array.of(PROOF, ...unhex(prove(random(), hex(body)))));
    } else if (type === ADMITTED && !isOpen) {
      isOpen = true;
      listener.opened(RELAYED_MTU);
    } else if (type === DENIED) {
      listener.closed(refusalIn(body));
    } else if (type === GONE && isOfNode) {
      listener.closed();
    } else if (type === RECEIVED && isOfNode) {
      clearInterval(repeater);
      const isFrame = message[DATAGRAM_AT] === FRAME && message.length > FRAME_AT;
      // A gap means that a full relay has dropped a datagram. The core would blame the node for it.
      if (isFrame && new DataView(message.buffer).getUint32(DATAGRAM_AT + 1, true) === received++)
        listener.received(message.subarray(FRAME_AT));
      else listener.closed();
    }
  }

  const socket = openSocket(`${url}relay${token ? `?token=${token}` : ''}`, ['iroh-relay-v2'], {
    opened() {},
    received: onMessage,
    closed: listener.closed,
  });
  return {
    send(frame) {
      const message = new Uint8Array(FRAME_AT + frame.length);
      message.set([SEND, ...key, 0, FRAME]);
      new DataView(message.buffer).setUint32(DATAGRAM_AT + 1, sent++, true);
      message.set(frame, FRAME_AT);
      socket.send(message);
      if (repeats && sent === 1 && !received) repeater = setInterval(socket.send, REPEAT_MS, message);
    },
    close() {
      clearInterval(repeater);
      socket.close();
    },
  };
}
