// @ts-check
/**
 * Gives the page's modules the rules of the real `node.wasm`, in a test without a browser.
 *
 * @module
 */

import { readFile } from 'node:fs/promises';
import { useRulesOf } from '../page/night/rules.js';
import { Core } from '../page/node/core.js';
import { pathOf } from './source.js';

export const core = await Core.of(await WebAssembly.compile(await readFile(pathOf('built/node.wasm'))));
useRulesOf(core);
