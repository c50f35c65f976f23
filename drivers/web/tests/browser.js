// @ts-check
/**
 * Starts the system's Chromium for the tests.
 *
 * @module
 */

import { accessSync, constants } from 'node:fs';
import { mkdtemp, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { chromium } from 'playwright-core';

/** The first of these programs on the path. The first name is also that of Debian's package. @param {string[]} names */
export function find(...names) {
  for (const folder of (process.env.PATH ?? '').split(delimiter)) {
    for (const name of names) {
      try {
        accessSync(join(folder, name), constants.X_OK);
        return join(folder, name);
      } catch {
        // Not here.
      }
    }
  }
  throw new Error(`no browser on the PATH: install the package "${names[0]}"`);
}

/**
 * A browser with a new profile, which talks to nobody but the page's server.
 *
 * @param {string} [namespace] The network namespace in which it runs.
 * @param {string[]} [flags] Further options of Chromium.
 */
export async function launch(namespace, flags = []) {
  const isRoot = process.getuid?.() === 0;
  const names = ['chromium', 'chromium-browser', 'google-chrome', 'google-chrome-stable'];
  let program = find(...(process.env.BITCRAPS_CHROMIUM ? [process.env.BITCRAPS_CHROMIUM] : []), ...names);
  if (namespace) {
    const script = join(await mkdtemp(join(tmpdir(), 'bitcraps-browser-')), 'chromium');
    await writeFile(script, `#!/bin/sh\nexec ip netns exec ${namespace} ${program} "$@"\n`, { mode: 0o755 });
    program = script;
  }
  return chromium.launch({
    executablePath: program,
    args: [
      '--headless',
      '--disable-gpu',
      '--disable-quic',
      '--no-first-run',
      '--disable-background-networking',
      '--disable-component-update',
      '--disable-sync',
      ...(isRoot ? ['--no-sandbox'] : []),
      ...flags,
    ],
  });
}

/**
 * Launches a browser while a server starts. If either fails, closes the other, which would keep the test running.
 *
 * @template {{close: () => unknown} | {stop: () => unknown} | void} T
 * @param {Promise<T>} starting
 * @param {string} [namespace]
 */
export async function launchWith(starting, namespace) {
  const launching = launch(namespace);
  const [browser, server] = await Promise.allSettled([launching, starting]);
  if (browser.status === 'fulfilled' && server.status === 'rejected') await browser.value.close();
  if (browser.status === 'rejected' && server.status === 'fulfilled' && server.value)
    await ('close' in server.value ? server.value.close() : server.value.stop());
  return Promise.all([launching, starting]);
}

/** The ids of the processes in which a browser runs its pages and their workers. @param {import('playwright-core').Browser} browser */
export async function renderersOf(browser) {
  const { processInfo } = await (await browser.newBrowserCDPSession()).send('SystemInfo.getProcessInfo');
  return processInfo.filter(({ type }) => type === 'renderer').map(({ id }) => id);
}
