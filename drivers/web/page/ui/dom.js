// @ts-check
/**
 * Makes elements. Texts go in as text, never as markup.
 *
 * @module
 */

const SVG = 'http://www.w3.org/2000/svg';

/** @typedef {Node | string | number | null | undefined | false} Child */

/**
 * @param {Element} element
 * @param {Record<string, unknown>} attributes `on…` are listeners, `false` and `null` leave out.
 * @param {Child[]} children
 */
function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (value === false || value === null || value === undefined) continue;
    if (typeof value === 'function') {
      element.addEventListener(name.slice(2), /** @type {EventListener} */ (value));
    } else element.setAttribute(name, value === true ? '' : String(value));
  }
  put(element, ...children);
}

/**
 * An HTML element.
 *
 * @template {keyof HTMLElementTagNameMap} T
 * @param {T} tag
 * @param {Record<string, unknown>} [attributes]
 * @param {Child[]} children
 * @returns {HTMLElementTagNameMap[T]}
 */
export function h(tag, attributes = {}, ...children) {
  const element = document.createElement(tag);
  fill(element, attributes, children);
  return element;
}

/**
 * An SVG element.
 *
 * @template {keyof SVGElementTagNameMap} T
 * @param {T} tag
 * @param {Record<string, unknown>} [attributes]
 * @param {Child[]} children
 * @returns {SVGElementTagNameMap[T]}
 */
export function s(tag, attributes = {}, ...children) {
  const element = document.createElementNS(SVG, tag);
  fill(element, attributes, children);
  return element;
}

/** Replaces what is in an element. @param {Element} element @param {Child[]} children */
export function put(element, ...children) {
  const nodes = children.filter((child) => child !== null && child !== undefined && child !== false);
  element.replaceChildren(...nodes.map((child) => (child instanceof Node ? child : String(child))));
}

/** Sets a text if it differs, so that screen readers hear it once. @param {Element} element @param {string} text */
export function tell(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/**
 * Sets the attributes that differ.
 *
 * @param {Element} element
 * @param {Record<string, string | number | boolean | null | undefined>} attributes `false`, `null` and `undefined` remove one.
 */
export function mark(element, attributes) {
  for (const [name, value] of Object.entries(attributes)) {
    const wanted =
      value === false || value === null || value === undefined ? null : value === true ? '' : String(value);
    if (wanted === element.getAttribute(name)) continue;
    if (wanted === null) element.removeAttribute(name);
    else element.setAttribute(name, wanted);
  }
}

/**
 * The element of `index.html` with this id.
 *
 * @template {HTMLElement} [T=HTMLElement]
 * @param {string} id
 * @returns {T}
 */
export function byId(id) {
  const element = document.getElementById(id);
  if (!element) throw new Error(`index.html has no #${id}`);
  return /** @type {T} */ (element);
}

/**
 * Builds what is in an element again if what it shows has changed, and keeps the keyboard where it was.
 *
 * @param {HTMLElement} element
 * @param {unknown} shown
 * @param {() => Child[]} build
 */
export function redraw(element, shown, build) {
  const key = JSON.stringify(shown);
  if (element.dataset.shown === key) return;
  element.dataset.shown = key;
  const focused = element.contains(document.activeElement) ? document.activeElement?.id : '';
  put(element, ...build());
  if (focused) document.getElementById(focused)?.focus();
}

/**
 * Tabs that arrow keys move between.
 *
 * @param {HTMLElement} list
 * @param {{label: string, panel: HTMLElement, tabs: [string, string][], choose: (id: string) => void}} what
 *   `tabs` are ids and names.
 * @returns {(id: string) => void} Chooses a tab.
 */
export function tabs(list, { label, panel, tabs: all, choose }) {
  list.setAttribute('aria-label', label);
  const select = (/** @type {string} */ id) => {
    for (const tab of buttons) {
      const isChosen = tab.id === `tab-${id}`;
      tab.setAttribute('aria-selected', String(isChosen));
      tab.tabIndex = isChosen ? 0 : -1;
      if (isChosen) panel.setAttribute('aria-labelledby', tab.id);
    }
    choose(id);
  };
  const buttons = all.map(([id, name]) =>
    h(
      'button',
      { id: `tab-${id}`, type: 'button', role: 'tab', 'aria-controls': panel.id, onclick: () => select(id) },
      name,
    ),
  );
  list.addEventListener('keydown', (event) => {
    const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    const at = buttons.findIndex((tab) => tab === document.activeElement);
    const next = step && buttons.at((at + step) % buttons.length);
    if (!next) return;
    event.preventDefault();
    next.focus();
    next.click();
  });
  put(list, ...buttons);
  return select;
}
