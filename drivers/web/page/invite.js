// @ts-check
/**
 * The link with which friends join, and its QR code.
 *
 * @module
 */

/**
 * Returns the group link and its QR code, or `null` if this page does not know the link.
 *
 * @param {import('./node.js').PageNode} node
 * @returns {Promise<{link: string, code: SVGSVGElement} | null>}
 */
export async function joinCode(node) {
  void node;
  return null;
}
