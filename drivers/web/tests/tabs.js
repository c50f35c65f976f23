// @ts-check
/**
 * One interface to a tab in Chromium, Firefox and WebKitGTK. Each tab has a browser of its own, with a new profile.
 *
 * @module
 */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdir, mkdtemp, readFile, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { launch as launchPuppeteer } from 'puppeteer-core';
import { find, launch, renderersOf } from './browser.js';
import { freePort } from './network.js';
import { PATIENCE, arrive, wrong } from './people.js';

/** @typedef {{width: number, height: number}} Size */

/**
 * A browser's tab.
 *
 * @typedef {object} Tab
 * @property {string} name The browser's name in the names of screenshots.
 * @property {(run: (...values: any[]) => unknown, ...values: unknown[]) => Promise<any>} evaluate
 * @property {(x: number, y: number) => Promise<unknown>} click Moves the mouse there first.
 * @property {(text: string) => Promise<unknown>} type
 * @property {() => Promise<unknown>} reload
 * @property {(path: string) => Promise<unknown>} screenshot
 * @property {(link: string) => Promise<unknown>} open
 * @property {() => Promise<string[]>} errors Returns and forgets the errors that its pages have reported.
 * @property {() => Promise<number[]>} processes The ids of the processes that run its page. It needs Linux.
 * @property {() => Promise<unknown>} quit
 */

export const BLANK = 'about:blank';

/** Turns off Firefox's own network traffic. The tests connect only to IP addresses, so DNS is off too. */
const FIREFOX_PREFERENCES = {
  'network.dns.disabled': true,
  'network.trr.mode': 5,
  'network.proxy.type': 0,
  'network.captive-portal-service.enabled': false,
  'network.connectivity-service.enabled': false,
  'app.update.auto': false,
  'app.normandy.enabled': false,
  'browser.region.update.enabled': false,
  'datareporting.policy.dataSubmissionEnabled': false,
  'dom.push.connection.enabled': false,
  'extensions.systemAddon.update.enabled': false,
  'toolkit.telemetry.enabled': false,
};

/** The loopback address in a form that is not a secure context, as a LAN address is not. */
const INSECURE_HOST = '[::ffff:127.0.0.1]';
/** Without a GPU, compositing takes seconds per frame. */
const WEBKIT_ENVIRONMENT = { WEBKIT_DISABLE_COMPOSITING_MODE: '1', WEBKIT_DISABLE_DMABUF_RENDERER: '1' };
const GTK_FILES = {
  // This turns on reduced motion. Animations are as slow as compositing.
  'settings.ini': '[Settings]\ngtk-enable-animations=false\n',
  // The toolbar would be wider than a phone.
  'gtk.css': 'button, entry { min-width: 0; padding: 0; margin: 0; }\n',
};

/** At a phone's size, it has a touch screen. @param {Size} size @returns {Promise<Tab>} */
export async function chromiumTab(size) {
  const browser = await launch();
  const page = await arrive(browser, BLANK, size);
  const hasTouch = await page.evaluate(() => navigator.maxTouchPoints > 0);
  return {
    name: 'chromium',
    evaluate: (run, ...values) => page.evaluate(`(${run})(...${JSON.stringify(values)})`),
    click: (x, y) => (hasTouch ? page.touchscreen.tap(x, y) : page.mouse.click(x, y)),
    type: (text) => page.keyboard.type(text),
    reload: () => page.reload(),
    screenshot: (path) => page.screenshot({ path }),
    open: (link) => page.goto(link),
    errors: async () => wrong.splice(0),
    processes: () => renderersOf(browser),
    quit: () => browser.close(),
  };
}

/**
 * It uses Puppeteer, because Playwright needs WebDriver BiDi commands that Firefox ESR lacks.
 *
 * @param {Size} size
 * @param {Record<string, unknown>} [preferences]
 * @returns {Promise<Tab>}
 */
export async function firefoxTab(size, preferences) {
  const browser = await launchPuppeteer({
    browser: 'firefox',
    executablePath: find('firefox-esr', 'firefox'),
    extraPrefsFirefox: { ...FIREFOX_PREFERENCES, ...preferences },
    defaultViewport: size,
    timeout: PATIENCE,
  });
  /** @type {string[]} */
  const errors = [];
  const page = await browser.newPage();
  page.setDefaultTimeout(PATIENCE);
  page.on('pageerror', (error) => errors.push(String(error)));
  page.on('console', (message) => message.type() === 'error' && errors.push(message.text()));
  return {
    name: 'firefox',
    evaluate: (run, ...values) => page.evaluate(run, ...values),
    click: (x, y) => page.mouse.move(x, y, { steps: 4 }).then(() => page.mouse.click(x, y)),
    type: (text) => page.keyboard.type(text),
    reload: () => page.reload(),
    screenshot: (path) => page.screenshot({ path }),
    open: (link) => page.goto(link),
    errors: async () => errors.splice(0),
    processes: () => descendantsOf(browser.process()?.pid),
    quit: () => browser.close(),
  };
}

/** It needs a display, and opens links outside a secure context. @param {Size} size @returns {Promise<Tab>} */
export async function webkitTab(size) {
  const { send, pid, quit } = await startWebDriver();
  /** @type {Tab['evaluate']} */
  const evaluate = (run, ...args) => send('/execute/sync', { script: `return (${run})(...arguments)`, args });
  /** The errors of earlier pages. @type {string[]} */
  const earlier = [];
  const takeErrors = () => evaluate(() => /** @type {any} */ (window).errors?.splice(0) ?? []);
  /** @param {string} command @param {object} body */
  async function navigate(command, body) {
    earlier.push(...(await takeErrors()));
    await send(command, body);
    await evaluate(collectErrors);
  }
  return {
    name: 'webkit',
    evaluate,
    click(x, y) {
      const actions = [
        { type: 'pointerMove', x, y },
        { type: 'pointerDown', button: 0 },
        { type: 'pointerUp', button: 0 },
      ];
      return send('/actions', {
        actions: [{ type: 'pointer', id: 'mouse', parameters: { pointerType: 'mouse' }, actions }],
      });
    },
    type: async (text) => send(`/element/${Object.values(await send('/element/active'))[0]}/value`, { text }),
    reload: () => navigate('/refresh', {}),
    screenshot: async (path) => writeFile(path, await send('/screenshot'), 'base64'),
    async open(link) {
      // The window's size includes its toolbar.
      const { width, height } = await send('/window/rect');
      const [innerWidth, innerHeight] = await evaluate(() => [window.innerWidth, window.innerHeight]);
      await send('/window/rect', {
        width: size.width + width - innerWidth,
        height: size.height + height - innerHeight,
      });
      await navigate('/url', { url: link.replace('127.0.0.1', INSECURE_HOST) });
      if (link === BLANK) return;
      assert.equal(await evaluate(() => isSecureContext), false);
      assert.ok(await evaluate(() => matchMedia('(prefers-reduced-motion: reduce)').matches));
    },
    errors: async () => [...earlier.splice(0), ...(await takeErrors())],
    processes: () => descendantsOf(pid),
    quit,
  };
}

/** Starts Debian's `webkit2gtk-driver`, and a session in it. */
async function startWebDriver() {
  const program = find('webkit2gtk-driver', 'WebKitWebDriver');
  const folder = await mkdtemp(join(tmpdir(), 'bitcraps-webkit-'));
  await mkdir(join(folder, 'gtk-3.0'));
  for (const [name, text] of Object.entries(GTK_FILES)) await writeFile(join(folder, 'gtk-3.0', name), text);
  const env = { ...process.env, ...WEBKIT_ENVIRONMENT, XDG_CONFIG_HOME: folder };
  const port = await freePort();
  const driver = spawn(program, [`--port=${port}`], { stdio: 'ignore', env });
  /** The URL of the driver, and then of its session. */
  let base = `http://127.0.0.1:${port}`;

  /** Sends a WebDriver command. @param {string} path @param {object} [body] @param {string} [method] @returns {Promise<any>} */
  async function send(path, body, method = body ? 'POST' : 'GET') {
    const response = await fetch(base + path, {
      method,
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(PATIENCE),
    });
    const { value } = await response.json();
    if (!response.ok) throw new Error(`${path}: ${value.error}: ${value.message}`);
    return value;
  }

  async function quit() {
    await send('', undefined, 'DELETE').catch(() => {});
    driver.kill();
    await rm(folder, { recursive: true, force: true });
  }

  for (const end = Date.now() + PATIENCE; Date.now() < end && !(await send('/status').catch(() => null));)
    await sleep(100);
  const capabilities = { alwaysMatch: { proxy: { proxyType: 'direct' } } };
  const session = await send('/session', { capabilities }).catch((error) => quit().then(() => Promise.reject(error)));
  base += `/session/${session.sessionId}`;
  return { send, pid: driver.pid, quit };
}

/** Runs in the page, because WebDriver has no console. */
function collectErrors() {
  const { errors } = Object.assign(window, { errors: /** @type {string[]} */ ([]) });
  addEventListener('error', ({ message }) => errors.push(message));
  addEventListener('unhandledrejection', ({ reason }) => errors.push(String(reason)));
  addEventListener('securitypolicyviolation', ({ violatedDirective }) => errors.push(violatedDirective));
  console.error = (error) => errors.push(String(error));
}

/** @param {number | undefined} root The id of a process that this module has started. */
async function descendantsOf(root) {
  assert.ok(root);
  const ids = (await readdir('/proc')).map(Number).filter(Boolean);
  const statuses = await Promise.all(ids.map((id) => readFile(`/proc/${id}/status`, 'utf8').catch(() => '')));
  const family = [root];
  for (const parent of family)
    family.push(...ids.filter((_, index) => statuses[index]?.includes(`\nPPid:\t${parent}\n`)));
  return family.slice(1);
}
