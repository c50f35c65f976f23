// @ts-check
/** The manual's book, opened from disk and from the site. */

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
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
});
