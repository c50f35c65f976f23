// @ts-check
/**
 * Drives Chromium, for `page_rows.py`. It performs the request on each line of its input, and then prints the
 * request's number and the paths that the page has loaded meanwhile.
 *
 * @module
 */

import assert from 'node:assert/strict';
import process from 'node:process';
import { createInterface } from 'node:readline';
import { launch } from '../../drivers/web/tests/browser.js';
import { joinAs } from '../../drivers/web/tests/network.js';
import { PHONE, WIDE, arrive, closePages } from '../../drivers/web/tests/people.js';

/**
 * @typedef {object} Request Its parts are performed in this order.
 * @property {number} id
 * @property {'phone' | 'tv'} [screen] Makes a new page with a new profile.
 * @property {string} [open] An address to open.
 * @property {string} [join] The name under which to join.
 * @property {boolean} [reload]
 * @property {string[]} [download] Paths to fetch without running them. WebAssembly is compiled.
 * @property {string} [until] A selector to wait for.
 * @property {boolean} [close] Closes the page, and fails if it has reported an error.
 */

/** A first load checks only about three rolls of a tournament a second. */
const TIMEOUT_MS = 240_000;

/** Runs in the page. @param {string[]} paths */
async function download(paths) {
  const load = async (/** @type {string} */ path) => {
    const response = await fetch(path);
    return path.endsWith('.wasm') ? WebAssembly.compileStreaming(response) : response.arrayBuffer();
  };
  await Promise.all(paths.map(load));
}

const browser = await launch();
/** @type {string[]} */
const paths = [];

/** @param {Request['screen']} screen */
async function newPage(screen) {
  const page = await arrive(browser, 'about:blank', screen === 'tv' ? WIDE : PHONE);
  page.setDefaultTimeout(TIMEOUT_MS);
  page.context().on('request', (request) => {
    if (request.url().startsWith('http')) paths.push(new URL(request.url()).pathname);
  });
  return page;
}

try {
  let page;
  for await (const line of createInterface({ input: process.stdin })) {
    /** @type {Request} */
    const request = JSON.parse(line);
    if (request.screen) page = await newPage(request.screen);
    assert.ok(page, 'the first request names a screen');
    if (request.open) await page.goto(request.open);
    if (request.join) await joinAs(page, page.url(), request.join);
    if (request.reload) await page.reload();
    if (request.download) await page.evaluate(download, request.download);
    if (request.until) await page.locator(request.until).waitFor({ state: 'attached' });
    if (request.close) await closePages(browser);
    console.log(JSON.stringify({ id: request.id, paths: paths.splice(0) }));
  }
} finally {
  await browser.close();
}
