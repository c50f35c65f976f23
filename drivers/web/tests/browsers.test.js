// @ts-check
/**
 * Keeps features out of the page that the oldest supported browsers lack. Chromium 108 is the browser of many TVs. It
 * looks up names in MDN's compatibility data, and needs no browser. ESLint checks the syntax.
 */

import assert from 'node:assert/strict';
import { readFile, readdir } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { test } from 'node:test';
import { pageFiles } from './source.js';

/** @typedef {{name: string, version: number}} Browser MDN's name of a browser, and its oldest supported version. */

const CHROME = { name: 'chrome', version: 108 };
const SAFARI = { name: 'safari', version: 16 };
const BROWSERS = [CHROME, SAFARI, { name: 'safari_ios', version: 16 }, { name: 'firefox', version: 121 }];

/** Newer features that the page works without, or whose missing part it does not need. */
const OPTIONAL = new Set([
  'content-visibility',
  'scrollbar-color',
  'scrollbar-width',
  'text-wrap',
  'accent-color', // Safari does not adjust the contrast.
  'outline', // Safari does not round its corners.
  'overscroll-behavior', // It has no effect where nothing scrolls.
  'paint-order', // It works in SVG.
  'AbortSignal.timeout', // Its error has another name.
  'share', // The page tests for it.
  'check', // The page's own method, not that of fonts.
]);

const { api, css, javascript } = createRequire(import.meta.url)('@mdn/browser-compat-data');

/**
 * Whether the browser lacks a feature, or a part of it, that a later version has.
 * @param {Browser} browser @param {any} feature @param {string} [vendor] The prefix, such as `-webkit-`.
 */
function isNewer({ name, version }, feature, vendor) {
  const versions = [feature?.__compat?.support[name] ?? []]
    .flat()
    .filter(({ prefix, flags, alternative_name: alias }) => prefix === vendor && !flags && !alias)
    .filter(({ partial_implementation: isPartial, version_removed: removed }) => !(isPartial && removed))
    .map(({ version_added: added }) => parseFloat(String(added).replace('≤', '')))
    .filter(Number.isFinite);
  return versions.length > 0 && Math.min(...versions) > version;
}

/** The names of which every feature is newer. @param {Browser} browser @param {[string, any][]} features */
function onlyNewer(browser, features) {
  const older = new Set(features.filter(([, feature]) => !isNewer(browser, feature)).map(([name]) => name));
  return new Set(features.map(([name]) => name).filter((name) => !older.has(name)));
}

/** @param {any} parent @returns {[string, any][]} */
const childrenOf = (parent) => Object.entries(parent ?? {}).filter(([name]) => name !== '__compat');
/** @param {any} parent @returns {[string, any][]} */
const descendantsOf = (parent) => childrenOf(parent).flatMap((child) => [child, ...descendantsOf(child[1])]);

const classes = { ...api, ...javascript.builtins };

/** The newer methods and CSS functions, by browser. */
const NEWER = new Map(
  BROWSERS.map((browser) => {
    // A script has no types, so a method counts only if no older class has one of its name.
    const older = Object.values(classes).filter((type) => !isNewer(browser, type));
    const methods = onlyNewer(browser, older.flatMap(childrenOf));
    return [browser, { methods, functions: onlyNewer(browser, descendantsOf(css.types)) }];
  }),
);

/** @param {string} text @param {RegExp} pattern */
const matches = (text, pattern) => [...text.matchAll(pattern)].map(([, a = '', b = '']) => ({ a, b }));

/** @param {Browser} browser @param {string} source */
function newerInScript(browser, source) {
  const code = source.replace(/\/\*[^]*?\*\/|^\s*\/\/.*/gm, '');
  return [
    ...matches(code, /\bnew (\w+)/g).flatMap(({ a }) => (isNewer(browser, classes[a]) ? a : [])),
    ...matches(code, /\b([A-Z]\w+)\.(\w+)/g).flatMap(({ a, b }) =>
      [classes[a]?.[b], classes[a]?.[`${b}_static`]].some((feature) => isNewer(browser, feature)) ? `${a}.${b}` : [],
    ),
    ...matches(code, /(?<!\.)\.(\w+)\(/g).flatMap(({ a }) => (NEWER.get(browser)?.methods.has(a) ? a : [])),
  ];
}

/**
 * A declaration may be newer if it follows a fallback. With `var()`, it would override that in any browser.
 * @param {Browser} browser @param {string} source
 */
function newerInStyle(browser, source) {
  const code = source.replace(/\/\*[^]*?\*\//g, '');
  const preludes = matches(code, /([^{};]+)\{/g).map(({ a }) => a);
  const declarations = matches(code, /(?<=[{;])\s*([\w-]+):([^{};]+)(?=;)/g);
  return [
    ...matches(preludes.join(), /(@|::?)([\w-]+)/g).flatMap(({ a, b }) =>
      isNewer(browser, css[a === '@' ? 'at-rules' : 'selectors'][b]) ? a + b : [],
    ),
    ...(/&/.test(preludes.join()) || /;[^{}]*\{/.test(code) ? ['nesting'] : []),
    ...declarations.flatMap(({ a: name, b: value }, index) => {
      if (declarations[index - 1]?.a === name && !value.includes('var(')) return [];
      const property = css.properties[name];
      const vendor = declarations[index - 1]?.a === `-webkit-${name}` ? '-webkit-' : undefined;
      if (isNewer(browser, property) && (!vendor || isNewer(browser, property, vendor))) return name;
      return [
        ...matches(value, /([\w-]+)\(/g).filter(({ a }) => NEWER.get(browser)?.functions.has(a)),
        ...matches(value, /(?<![\w-])([a-z-]+)(?![\w(-])/g).filter(({ a }) => isNewer(browser, property?.[a])),
        ...matches(value, /\d([a-z]+)\b/g).filter(({ a }) => isNewer(browser, css.types.length[a])),
      ].map(({ a }) => `${name}: ${a}`);
    }),
  ];
}

test('newer features are recognised', () => {
  assert.deepEqual(newerInScript(CHROME, 'a.toSorted(); a.findLast(f); Object.groupBy(a, f); URL.canParse(b)'), [
    'Object.groupBy',
    'URL.canParse',
    'toSorted',
    'groupBy',
  ]);
  const style = `a:user-valid { fill: color-mix(in srgb, red, blue); text-wrap: balance; height: 2lh; }
    a:has(b) { color: red; color: light-dark(red, blue); height: 1dvh; b { top: 0; } }`;
  assert.deepEqual(newerInStyle(CHROME, style), [
    ':user-valid',
    'nesting',
    'fill: color-mix',
    'text-wrap',
    'height: lh',
  ]);
});

test('a partial implementation needs a fallback, and each browser has its own gaps', () => {
  assert.deepEqual(newerInStyle(CHROME, 'a { mask: none; }'), ['mask']);
  assert.deepEqual(newerInStyle(CHROME, 'a { -webkit-mask: none; mask: none; }'), []);
  const blur = 'a { backdrop-filter: none; }';
  assert.deepEqual([newerInStyle(CHROME, blur), newerInStyle(SAFARI, blur)], [[], ['backdrop-filter']]);
});

for (const browser of BROWSERS)
  test(`the page and the sandbox use nothing that ${browser.name} ${browser.version} lacks`, async () => {
    const found = [];
    const files = await pageFiles();
    const sandbox = new URL('../../sandbox/page/', import.meta.url);
    for (const name of await readdir(sandbox)) files.set(`sandbox/${name}`, new URL(name, sandbox));
    for (const [name, path] of files) {
      const find = name.endsWith('.js') ? newerInScript : name.endsWith('.css') ? newerInStyle : null;
      const features = new Set(find?.(browser, await readFile(path, 'utf8')));
      found.push(...[...features].filter((feature) => !OPTIONAL.has(feature)).map((feature) => `${name}: ${feature}`));
    }
    assert.deepEqual(found, []);
  });
