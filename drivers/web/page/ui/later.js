// @ts-check
/**
 * Loads the parts of the page that the first bet does not need.
 *
 * Browsers may cache a failed import for the life of the document, so a retry imports the module under another URL.
 * That cannot repair a module that it imports in turn. Only a reload does, which the player is offered.
 *
 * @module
 */

import { ROOT, download, servedVersion } from '../node/origin.js';
import { text } from '../text/format.js';
import { hideBar, showBar } from './bar.js';
import { h } from './dom.js';

/** The delay before a player is told that a part is loading. */
const NOTICE_MS = 1500;
/** The time after which an import counts as stalled. It may still finish. */
const STALL_MS = 6000;
const STYLES_RETRY_MS = 3000;
/** The delays before the retries. After the last, only a reload is left. */
const RETRIES_MS = [300, 1000, 3000, 5000, 10_000, 20_000, 30_000, 60_000];
/** The number of failed attempts after which the player gets advice. */
const QUIET_ATTEMPTS = 3;

/** The version that the server had when the page loaded. */
export const loadedVersion = servedVersion();

/** The paths of all modules, once they are known. @type {string[]} */
let modules = [];
/** The modules that a retry has loaded, by path. @type {Map<string | undefined, unknown>} */
const copies = new Map();
/** The imports that the player has been told about. @type {Set<unknown>} */
const overdue = new Set();
let advice = '';
let retries = 0;
let reload = () => location.reload();

/** @param {number} ms @returns {Promise<undefined>} */
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/**
 * Imports a module on demand: `later(() => import('./x.js'))`. It never rejects: it retries, and tells the player what to do.
 *
 * @template T
 * @param {() => Promise<T>} load
 * @returns {Promise<T>}
 */
export async function later(load) {
  const report = () => {
    overdue.add(load);
    showState();
  };
  const timer = setTimeout(report, NOTICE_MS);
  const module = await importWithRetries(
    load,
    () => pathOf(load),
    () => {
      advice ||= text.partFailed;
      report();
    },
  );
  clearTimeout(timer);
  if (overdue.delete(load)) showState();
  return module;
}

/**
 * Adds a style sheet, and retries until it has loaded.
 *
 * @param {URL} url
 * @param {boolean} [isBase] Whether it goes before the sheets of the screens, so that those override it.
 * @returns {Promise<unknown>}
 */
export function loadStyles(url, isBase = false) {
  return new Promise((resolve) => {
    const link = h('link', { rel: 'stylesheet', href: url.href, onload: resolve });
    link.addEventListener('error', () => {
      link.remove();
      setTimeout(() => resolve(loadStyles(url, isBase)), STYLES_RETRY_MS);
    });
    document.head.insertBefore(link, isBase ? document.querySelector('link[href$="night/night.css"]') : null);
  });
}

/** All parts share one message, so that one's failure does not replace the result of a tap. */
function showState() {
  if (!overdue.size) {
    advice = '';
    hideBar(overdue);
  } else if (advice) showBar(overdue, advice, [text.again, tryAgain]);
  else showBar(overdue, text.loading);
}

async function tryAgain() {
  showBar(overdue, text.loading);
  // Without a server, a reload would replace the game with the browser's error page.
  if ((await servedVersion()) === null) {
    advice = text.noServer;
    showState();
  } else if (overdue.size) reload();
}

/** Sets the function that reloads the page without losing the player's key. @param {() => void} action */
export function setReload(action) {
  reload = action;
}

/** Imports all modules, so that each opens at once, even while the server is down or after its upgrade. */
export async function preload() {
  const untilServed = async () => {
    while (!(await isServed())) await sleep(STALL_MS);
  };
  await untilServed();
  // One at a time, so that an outage spoils only one.
  for (const path of modules) {
    const loading = importWithRetries(
      () => import(new URL(path, ROOT).href),
      () => path,
    );
    if (!(await Promise.race([loading, sleep(STALL_MS)]))) await untilServed();
  }
}

/** Whether the server responds, with this page's version. It also fetches the list of modules. */
async function isServed() {
  const [loaded, served] = await Promise.all([loadedVersion, servedVersion()]);
  if (served === null || (loaded && served !== loaded)) return false;
  if (modules.length) return true;
  const list = await download(new URL('files.txt', ROOT)).catch(() => null);
  modules =
    new TextDecoder()
      .decode(list?.bytes)
      .match(/"page\/\w+\/.+\.js"/g)
      ?.map((path) => path.slice('"page/'.length, -1)) ?? [];
  return list !== null;
}

/** Returns the path of the module that a function imports, if only one fits. @param {() => unknown} load */
function pathOf(load) {
  const ending = /import\(['"][./]*(\/.+?)['"]/.exec(String(load))?.[1];
  const paths = modules.filter((path) => ending && `/${path}`.endsWith(ending));
  return paths.length === 1 ? paths[0] : undefined;
}

/** @template T @param {() => Promise<T>} load @param {() => string | undefined} findPath @param {() => void} [onFailure] @returns {Promise<T>} */
async function importWithRetries(load, findPath, onFailure) {
  const copy = () => /** @type {T | undefined} */ (copies.get(findPath()));
  /** @type {Promise<T>[]} */
  const attempts = [Promise.resolve(copy() ?? load())];
  // Network errors are type errors. Others are bugs, or come from a mix of two versions.
  attempts[0]?.catch((error) => error instanceof TypeError || console.error(error));
  const loaded = () => Promise.any(attempts).catch(() => undefined);
  for (const delay of RETRIES_MS) {
    const module = await Promise.race([loaded(), sleep(STALL_MS)]);
    if (module) return module;
    if (attempts.length >= QUIET_ATTEMPTS) onFailure?.();
    await sleep(delay);
    attempts.push(retry());
    attempts.at(-1)?.catch(() => {});
  }
  return (await loaded()) ?? new Promise(() => {});

  async function retry() {
    if (!(await isServed())) throw new Error('the server does not have this version');
    const path = findPath();
    if (!path) return load();
    const module = copy() ?? (await import(new URL(`${path}?retry=${++retries}`, ROOT).href));
    copies.set(path, copy() ?? module);
    return /** @type {T} */ (copy());
  }
}
