// @ts-check
/**
 * Calls the protocol core, which is compiled to WebAssembly.
 *
 * @module
 */

import { DownloadError, ROOT, download } from './origin.js';

/** Why something was refused: `code` as in the local API, and a message for people. */
export class Refused extends Error {
  /** @param {string} code @param {string} message @param {import('../../types.js').Cause | null} [cause] @param {string | null} [effect] */
  constructor(code, message, cause, effect) {
    super(message);
    this.name = 'Refused';
    this.code = code;
    this.cause = cause;
    this.effect = effect;
  }
}

/** The node's exports; `src/abi.rs` says what each does. @typedef {Record<string, any>} Exports */

/** One instance of the core. Bytes go in and come out; JSON is text in them. */
export class Core {
  #exports;

  /** @param {WebAssembly.Instance} instance */
  constructor(instance) {
    this.#exports = /** @type {Exports} */ (instance.exports);
  }

  /** @param {WebAssembly.Module} module */
  static async of(module) {
    return new Core(await WebAssembly.instantiate(module, {}));
  }

  /**
   * Calls a function whose answer is not in the output.
   *
   * @param {string} name
   * @param {number[]} numbers
   * @param {Uint8Array} [input]
   * @returns {number}
   */
  run(name, numbers = [], input = new Uint8Array()) {
    const at = this.#exports.input(input.length);
    new Uint8Array(this.#exports.memory.buffer, at, input.length).set(input);
    return this.#exports[name](...numbers);
  }

  /** The last call's bytes. */
  output() {
    const { memory, output, output_length } = this.#exports;
    return new Uint8Array(memory.buffer, output(), output_length()).slice();
  }

  /** The last call's bytes, which are JSON. */
  json() {
    return JSON.parse(decoder.decode(this.output()));
  }

  /**
   * Calls a function that answers in JSON, or refuses.
   *
   * @param {string} name
   * @param {number[]} [numbers]
   * @param {Uint8Array} [input]
   */
  call(name, numbers, input) {
    const refuses = this.run(name, numbers, input) !== 0;
    const answer = this.json();
    if (refuses) throw new Refused(answer.code, answer.message, answer.cause);
    return answer;
  }

  /** Applies one of the rules in `src/rules.rs`. @param {unknown} call */
  rule(call) {
    return this.call('rule', [], encode(JSON.stringify(call)));
  }

  /** Calls one of the stateless functions in `src/tool.rs`. @param {{tool: string} & Record<string, unknown>} call */
  tool(call) {
    return this.call('tool', [], encode(JSON.stringify(call)));
  }
}

const decoder = new TextDecoder();
/** @param {string} text */
export const encode = (text) => new TextEncoder().encode(text);
/** @param {Uint8Array} bytes */
export const hex = (bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
/** @param {string} digits */
export const unhex = (digits) => Uint8Array.from(digits.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
/** Works on pages without HTTPS, too. */
export const random = () => hex(crypto.getRandomValues(new Uint8Array(32)));

/** The core's program. */
export async function load() {
  const { status, bytes } = await download(new URL('node.wasm', ROOT));
  if (status !== 200) throw new DownloadError("the server does not have the page's program");
  return WebAssembly.compile(bytes);
}
