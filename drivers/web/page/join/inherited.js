// @ts-check
/**
 * The keys that this browser has for other networks, and whose accounts this one has inherited.
 *
 * Anybody can found a network that lists any accounts. So the search uses only the stored genesis, which tells no node
 * who the player is, and a key is used only when the player chooses it. Its signatures are valid in one network only,
 * but a spare key would be valid in all: only a host who was trusted with it before gets one unasked.
 *
 * @module
 */

import { parseNetwork } from '../node/origin.js';
import { lasting, ofGame } from '../ui/stored.js';
import { isSeed, peerOf, seedOf } from './keys.js';

/** @typedef {import('../node/node.js').PageNode} PageNode */
/** @typedef {{seed: string, scope: string, network: string, game: string}} ForeignKey `game` is the network's name. */

/** Lists the keys of other networks, each network's current one first. @param {PageNode} node @returns {ForeignKey[]} */
function foreignKeys(node) {
  const scopes = lasting
    .names()
    .filter((name) => /^([\da-f]{64}\.)?key$/.test(name))
    .map((name) => name.slice(0, -'key'.length));
  return scopes
    .filter((scope) => scope !== node.scope)
    .flatMap((scope) => {
      const { network = '', name: game = '' } = parseNetwork(lasting.get(`${scope}server`)) ?? {};
      const seeds = [lasting.get(`${scope}key`), lasting.get(`${scope}former`)].join(' ').split(' ').filter(isSeed);
      return network ? seeds.map((seed) => ({ seed, scope, network, game })) : [];
    });
}

/**
 * Returns the keys that the genesis lists, except the current one. Those of its predecessor come first. An account
 * stays listed through any number of successions, even if this browser has missed some.
 *
 * @param {PageNode} node
 */
export function inheritedKeys(node) {
  // The encoding has each key and the predecessor's id as plain bytes.
  const genesis = ofGame.get('genesis') ?? '';
  const listed = foreignKeys(node).filter(({ seed }) => seed !== seedOf(node) && genesis.includes(peerOf(node, seed)));
  const ranked = [...listed.filter(({ network }) => genesis.includes(network)), ...listed];
  return ranked.filter(({ seed }, at) => ranked.findIndex((other) => other.seed === seed) === at);
}

/** Returns the name of another network in which this browser uses the current key, if there is one. @param {PageNode} node */
export const sharedWith = (node) => foreignKeys(node).find(({ seed }) => seed === seedOf(node))?.game;
