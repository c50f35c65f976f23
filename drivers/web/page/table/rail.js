// @ts-check
/**
 * The players on the rail: who shoots, who is ready, and who won. Those who do not fit are counted on a
 * button; the page's player and the shooter always fit.
 *
 * @module
 */

import { say } from '../text/format.js';
import { words } from '../text/table.js';
import { avatar } from '../ui/avatar.js';
import { h, redraw } from '../ui/dom.js';
import { icon } from '../ui/icons.js';
import { die, short } from '../ui/pieces.js';

/** @typedef {import('../../types.js').ScenePlayer} ScenePlayer */

export class Rail {
  #capacity = 6;

  /** @param {HTMLElement} element @param {{showAll: () => void, resized: () => void}} actions */
  constructor(element, { showAll, resized }) {
    this.element = element;
    this.showAll = showAll;
    new ResizeObserver(() => {
      const rem = parseFloat(getComputedStyle(document.documentElement).fontSize);
      const seat = rem * parseFloat(getComputedStyle(element).getPropertyValue('--seat-rems'));
      this.#capacity = Math.max(3, Math.floor(element.clientWidth / seat));
      resized();
    }).observe(element);
  }

  /** A player's avatar, or the rail if they are not shown. @param {string} key */
  find(key) {
    return this.element.querySelector(`[data-player="${key}"] .avatar`) ?? this.element;
  }

  /** @param {import('../felt/spot.js').View} view */
  show({ game, roll, isTv }) {
    const players = game.scene?.players ?? [];
    const isOwn = (/** @type {ScenePlayer} */ player) => player.isYou && !isTv;
    const rank = (/** @type {ScenePlayer} */ player) => (isOwn(player) ? 0 : player.shooter ? 1 : player.away ? 3 : 2);
    const room = players.length > this.#capacity ? this.#capacity - 1 : players.length;
    const kept = players.toSorted((a, b) => rank(a) - rank(b)).slice(0, room);
    const seats = [...kept.filter(isOwn), ...players.filter((player) => kept.includes(player) && !isOwn(player))].map((player) => ({
      key: player.key, name: player.name, colour: player.colour, state: stateOf(player),
      label: isOwn(player) ? words.rail.you : player.name, net: roll?.results[player.key]?.net ?? 0,
    }));
    const n = players.length - room;
    redraw(this.element, [seats, n, Boolean(game.scene)], () => [
      ...seats.map(seat),
      n > 0 && h('li', { class: 'seat' }, h('button', {
        id: 'others', type: 'button', class: 'bare', 'aria-label': say(words.rail.moreLabel, { n }), onclick: this.showAll,
      }, say(words.rail.more, { n }))),
      game.scene && !players.length && h('li', { class: 'seat' }, words.rail.empty),
    ]);
  }
}

/** @param {ScenePlayer} player @returns {'left' | 'away' | 'shooter' | 'ready' | 'betting'} */
function stateOf({ seated, away, shooter, ready }) {
  if (!seated) return 'left';
  if (away) return 'away';
  if (shooter) return 'shooter';
  return ready ? 'ready' : 'betting';
}

/** @param {{key: string, name: string, colour: number, label: string, state: ReturnType<typeof stateOf>, net: number}} player */
function seat({ key, name, colour, label, state, net }) {
  const face = avatar({ name, colour });
  if (state === 'shooter') face.append(die(3, 'red'));
  if (state === 'ready') face.append(icon('tick'));
  if (state === 'away') face.append(icon('pause'));
  const gain = net !== 0 && h('b', { class: net > 0 ? 'gain' : 'gain loss' }, `${net > 0 ? '+' : '−'}${short(Math.abs(net))}`);
  return h(
    'li', { class: 'seat', 'data-player': key, 'data-state': state, title: name },
    face, h('span', { class: 'who' }, h('bdi', {}, label), h('small', {}, words.rail[state])), gain,
  );
}
