// @ts-check
/**
 * The link with which friends join, and QR codes. A browser knows the group link only if it was opened with
 * it or with the host link; the server gives it to nobody else.
 *
 * @module
 */

import { isLoopback, pageUrl } from '../join/address.js';
import { groupLink } from '../join/group-link.js';
import { ticketFor } from '../join/keys.js';
import { post, retry } from '../node/server.js';
import { joinText } from '../text/join.js';
import { menuText } from '../text/menu.js';
import { copyable } from '../ui/device.js';
import { h, put, s } from '../ui/dom.js';

/** @typedef {import('../node/node.js').PageNode} PageNode */

/** The light border that scanners need, in modules. */
const QUIET_ZONE = 4;

const words = menuText.invite;

/**
 * Returns the group link and its QR code, or `null` if this page does not know a link that admits players.
 *
 * @param {PageNode} node
 * @returns {Promise<{link: string, code: SVGSVGElement} | null>}
 */
export async function joinCode(node) {
  const link = groupLink();
  if (!link || !(await retry(() => node.isLinkOpen(link)).catch(() => false))) return null;
  return { link, code: qrCode(node, link, words.code) };
}

/** Returns a paragraph that shows the group link's short code, once the server has told it. @param {string} link */
export function shortCode(link) {
  const paragraph = h('p', { class: 'short-code', hidden: true });
  const [open, type] = joinText.code.spoken;
  post('code', { type: 'show', ticket: link }).then(
    ({ address, code }) => {
      put(paragraph, `${open} `, h('b', {}, address), ` ${type} `, h('b', {}, code));
      paragraph.hidden = false;
    },
    () => {},
  );
  return paragraph;
}

/** Draws a link as a QR code that fills its container. @param {PageNode} node @param {string} link @param {string} label */
export function qrCode(node, link, label) {
  /** @type {string[]} */
  const rows = node.tool({ tool: 'qr', text: link });
  const size = rows.length + 2 * QUIET_ZONE;
  const runs = rows.flatMap((row, y) =>
    [...row.matchAll(/1+/g)].map(
      ({ 0: { length }, index }) => `M${index + QUIET_ZONE} ${y + QUIET_ZONE}h${length}v1h-${length}z`,
    ),
  );
  return s(
    'svg',
    { class: 'qr', viewBox: `0 0 ${size} ${size}`, role: 'img', 'aria-label': label, 'shape-rendering': 'crispEdges' },
    s('rect', { width: size, height: size, fill: '#fff' }),
    s('path', { d: runs.join(''), fill: '#000' }),
  );
}

/** Shows a link for others to scan, copy or be sent. @param {PageNode} node @param {string} id @param {string} link */
export function shareable(node, id, link) {
  const share = () => void navigator.share({ title: document.title, url: link }).catch(() => {});
  return [
    qrCode(node, link, words.code),
    copyable(id, words.link, link),
    'share' in navigator && h('button', { type: 'button', onclick: share }, words.share),
    isLoopback(link) && h('p', { class: 'warning' }, words.local),
  ];
}

/** Returns the contents of the menu's invitation sheet. @param {PageNode} node @param {number | null} table */
export async function invitation(node, table) {
  const group = await joinCode(node);
  if (group) return [h('p', {}, words.group), shortCode(group.link), ...shareable(node, 'invite-link', group.link)];
  if (node.privateTicket()) return [h('p', {}, words.private)];
  const fragment = [table !== null && `table=${table}`, ticketFor(node)].filter(Boolean).join('&');
  return [h('p', {}, words.watch), ...shareable(node, 'invite-link', pageUrl() + (fragment && `#${fragment}`))];
}
