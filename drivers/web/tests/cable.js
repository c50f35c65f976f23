// @ts-check
/**
 * Two network namespaces with a cable between them, for a host and its guests. Their addresses exist nowhere else.
 *
 * @module
 */

import { execFileSync } from 'node:child_process';

export const HOUSE = { namespace: `craps-house-${process.pid}`, device: 'house', address: '192.168.77.1' };
export const GUEST = { namespace: `craps-guest-${process.pid}`, device: 'guest', address: '192.168.77.2' };

/** @param {string} words */
export const ip = (words) => execFileSync('ip', words.split(' '), { stdio: 'pipe' });

/** Creates the namespaces. Returns why that is not possible here, or an empty string. */
export function plug() {
  if (process.getuid?.() !== 0) return 'only root can make network namespaces';
  try {
    for (const { namespace } of [HOUSE, GUEST]) ip(`netns add ${namespace}`);
  } catch (error) {
    return `"ip netns" does not work here: ${error instanceof Error ? error.message : error}`;
  }
  ip(`link add ${HOUSE.device} netns ${HOUSE.namespace} type veth peer name ${GUEST.device} netns ${GUEST.namespace}`);
  for (const { namespace, device, address } of [HOUSE, GUEST]) {
    // An IPv6 address would appear a second or two later, and Chromium aborts its requests at a change of network.
    ip(`-n ${namespace} link set ${device} addrgenmode none`);
    ip(`-n ${namespace} address add ${address}/30 dev ${device}`);
    for (const name of ['lo', device]) ip(`-n ${namespace} link set ${name} up`);
  }
  return '';
}

export function unplug() {
  for (const { namespace } of [HOUSE, GUEST]) {
    try {
      ip(`netns delete ${namespace}`);
    } catch {
      // It was not made.
    }
  }
}
