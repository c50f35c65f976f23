// @ts-check
/**
 * The link with which friends join, and QR codes. A browser knows the group link only if it was opened with
 * it or with the host link; the server gives it to nobody else.
 *
 * @module
 */

import { hostLink } from '../host/host-link.js';
import { isLoopback, pageUrl } from '../join/address.js';
import { groupLink } from '../join/group-link.js';
import { ticketFor } from '../join/keys.js';
import { post, retry } from '../node/server.js';
import { chips, leadOf, say } from '../text/format.js';
import { joinText } from '../text/join.js';
import { menuText } from '../text/menu.js';
import { copyable } from '../ui/device.js';
import { h, put, s } from '../ui/dom.js';

/** @typedef {import('../node/node.js').PageNode} PageNode */
/** @typedef {import('../../api.js').GameInvitationView} LinkTerms */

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

/** Whether the group link has filled or expired. @param {LinkTerms} terms */
export const isUsedUp = ({ revoked, expired, taken, places }) => !revoked && (expired || taken >= places);

/** Describes the group link's places and expiry. @param {LinkTerms} terms @param {number} [leadMs] How far its clock is ahead. */
export function describeLink(terms, leadMs = 0) {
  const { host } = menuText;
  const { places, taken } = terms;
  if (terms.revoked) return host.revoked;
  if (isUsedUp(terms))
    return `${terms.expired ? host.expired : host.full} ${hostLink.state ? host.renew : words.renew}`;
  const until = new Date(terms.expires_ms - leadMs).toLocaleString([], {
    weekday: 'short',
    hour: 'numeric',
    minute: '2-digit',
  });
  const values = { free: places - taken, places, n: chips(terms.buy_in), until };
  return say(terms.needs_approval && hostLink.state ? host.termsApproved : host.terms, values);
}

/** Says where to type a short code. @param {{address: string, code: string}} short */
export function spellCode({ address, code }) {
  const [open, type] = joinText.code.spoken;
  return [`${open} `, h('b', {}, address), ` ${type} `, h('b', {}, code)];
}

/** Returns a paragraph that shows the group link's short code, once the server has told it. @param {string} link */
export function shortCode(link) {
  const paragraph = h('p', { class: 'short-code', hidden: true });
  post('code', { type: 'show', ticket: link }).then(
    (short) => {
      put(paragraph, ...spellCode(short));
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

/** Returns the contents of the menu's invitation sheet. @param {PageNode} node @param {number | null} table @param {import('../../types.js').GameView | null} view */
export async function invitation(node, table, view) {
  const [group, link] = [await joinCode(node), view?.invitation];
  // Beside another link, the group link's terms only explain why it is not offered.
  const isRelevant = link && (group || link.revoked || isUsedUp(link));
  const terms = isRelevant && h('p', { class: 'quiet' }, describeLink(link, leadOf(node.condition)));
  if (group)
    return [h('p', {}, words.group), shortCode(group.link), ...shareable(node, 'invite-link', group.link), terms];
  if (node.privateTicket()) return [h('p', {}, words.private), terms];
  const fragment = [table !== null && `table=${table}`, ticketFor(node)].filter(Boolean).join('&');
  return [h('p', {}, words.watch), ...shareable(node, 'invite-link', pageUrl() + (fragment && `#${fragment}`)), terms];
}
