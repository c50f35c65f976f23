// @ts-check
/** The manual's book, opened from disk and from the site. */

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { launch } from './browser.js';
import { Site } from './sandbox.js';

const skip = spawnSync('mdbook', ['--version']).status !== 0 && 'needs mdBook';

test('the book is searchable from disk and on the site, and keeps to its policy', { skip }, async (t) => {
  const site = await Site.start();
  t.after(() => site.close());
  const browser = await launch();
  t.after(() => browser.close());
  for (const root of [`${pathToFileURL(join(site.folder, 'manual'))}/`, `${site.root}manual/`]) {
    const page = await browser.newPage({ viewport: { width: 360, height: 740 }, offline: root.startsWith('file:') });
    /** @type {string[]} */
    const problems = [];
    page.on('console', (message) => message.type() === 'error' && problems.push(message.text()));
    page.on('pageerror', (error) => problems.push(error.message));
    page.on('request', (request) => request.url().startsWith(root) || problems.push(request.url()));

    // This page has Rust examples, for which mdBook would ask the Rust playground.
    await page.goto(`${root}protocol/docs/driver.html`);
    await page.click('#mdbook-search-toggle');
    await page.locator('#mdbook-searchbar').pressSequentially('inject flaw');
    await page.click('#mdbook-searchresults a[href*="find-a-flaw"]');
    await page.click('main a[href$="certificate.rs.html"]');
    await page.locator('pre', { hasText: 'VotersRepeated' }).waitFor();
    await page.click('nav a');
    await page.click('main a[href$="tour.html"]');
    await page.waitForURL(/tour\.html$/);
    const widths = await page.$$eval('img', (images) => images.map((image) => image.naturalWidth && image.width));
    assert.ok(widths.length && widths.every((width) => width > 0 && width <= 360), String(widths));
    assert.deepEqual(problems, []);
    await assert.rejects(page.addScriptTag({ content: 'document.title = "ran"' }), /Content Security Policy/);
  }
  await t.test('a search leads to a section, and marks its words legibly', () => checkSearch(browser, site));
});

/** @param {import('playwright-core').Browser} browser @param {Site} site */
async function checkSearch(browser, site) {
  const front = pathToFileURL(join(site.folder, 'manual/index.html'));
  for (const colorScheme of /** @type {const} */ (['light', 'dark'])) {
    const page = await browser.newPage({ offline: true, colorScheme });
    await page.goto(`${front}?search=${encodeURIComponent('forgotten passphrase')}`);
    await page.locator('#mdbook-searchresults li a').first().click();
    const mark = page.locator(':target mark', { hasText: 'passphrase' });
    const { color, backgroundColor } = await mark.evaluate((element) => {
      const { color, backgroundColor } = getComputedStyle(element);
      return { color, backgroundColor };
    });
    const [darker = 0, lighter = 0] = [color, backgroundColor].map(luminance).sort((a, b) => a - b);
    assert.ok((lighter + 0.05) / (darker + 0.05) >= 4.5, `${colorScheme}: ${color} on ${backgroundColor}`);
  }
}

/** The relative luminance of an `rgb(…)` colour, as WCAG defines it. @param {string} colour */
function luminance(colour) {
  const channels = (colour.match(/\d+/g) ?? []).map((value) => Number(value) / 255);
  const [red = 0, green = 0, blue = 0] = channels.map((value) =>
    value <= 0.04045 ? value / 12.92 : ((value + 0.055) / 1.055) ** 2.4,
  );
  return 0.2126 * red + 0.7152 * green + 0.0722 * blue;
}

test('the diagrams keep their text inside the frame in a wide font', async (t) => {
  const browser = await launch();
  t.after(() => browser.close());
  const page = await browser.newPage();
  const folder = new URL('../../../protocol/docs/diagrams/', import.meta.url);
  const names = readdirSync(folder).filter((name) => name.endsWith('.svg'));
  assert.ok(names.length);
  const clipped = [];
  for (const name of names) {
    await page.goto(new URL(name, folder).href);
    clipped.push(
      ...(await page.$eval('svg', (/** @type {SVGSVGElement} */ svg) =>
        [...svg.querySelectorAll('text')].flatMap((text) => {
          // Linux falls back to this font if it has no substitute for Arial.
          text.style.fontFamily = '"DejaVu Sans", sans-serif';
          const { x, width } = text.getBBox();
          return x < 4 || x + width > svg.viewBox.baseVal.width - 4 ? [text.textContent] : [];
        }),
      )),
    );
  }
  assert.deepEqual(clipped, []);
});
