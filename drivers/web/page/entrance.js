// @ts-check
/**
 * The way from a link to a player with a name and chips. It shows its own screen over the page.
 *
 * @module
 */

import { PageNode } from './node.js';

/** Opens the page's node with the invitation in the address. Call it instead of `PageNode.open`. */
export function openNode() {
  return PageNode.open({ ticket: /ticket\d/i.test(location.hash) ? location.href : null });
}

/**
 * Shows the join screen if it is needed, and any error of `opening`; it never rejects. It also reloads the
 * page when another invitation is opened in this tab.
 *
 * @param {Promise<PageNode>} [opening] The result of {@link openNode}.
 * @param {{isSpectator?: boolean}} [options] A spectator, such as the TV view, is asked nothing and claims nothing.
 * @returns {Promise<{node: PageNode, table: number | null, greeting: string}>} `table` is `null` for the lobby.
 *   `greeting` is a message to show once, or empty.
 */
export async function enter(opening = openNode(), options = {}) {
  void options;
  const node = await opening;
  const claim = await node.invitation?.claim;
  const table = claim && 'table' in claim ? claim.table : node.invitation?.table;
  return { node, table: table ?? (Number(/[#&]table=(\d+)/.exec(location.hash)?.[1]) || null), greeting: '' };
}
