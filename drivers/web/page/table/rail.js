// @ts-check
/**
 * The players on the rail: who shoots, who is ready, who won, and who has only arrived. Those who do not fit are
 * counted on a button; the page's player and the shooter always fit, and people come before bots.
 *
 * @module
 */

import { say } from '../text/format.js';
import { words } from '../text/table.js';
import { avatar, isBot } from '../ui/avatar.js';
import { h, mark, put, tell } from '../ui/dom.js';
import { icon } from '../ui/icons.js';
import { die, short } from '../ui/pieces.js';

/** @typedef {import('../../types.js').ScenePlayer} ScenePlayer */
/** @typedef {import('../../types.js').Person & {state: ReturnType<typeof stateOf> | 'arrived' | 'offline'}} Shown */

export class Rail {
  #capacity = 6;
  /** The seats on screen, by key. They outlast changes, because replacing a pressed button loses its click. @type {Map<string, Seat>} */
  #seats = new Map();
  #others = h('button', { id: 'others', type: 'button', class: 'bare' });
  #overflow = h('li', { class: 'seat' }, this.#others);
  #empty = h('li', { class: 'seat' });

  /**
   * @param {HTMLElement} element
   * @param {{members: import('../social/members.js').Members, showAll: () => void, showOne: (key: string) => void, changed: () => void}} actions
   */
  constructor(element, { members, showAll, showOne, changed }) {
    this.element = element;
    this.members = members;
    this.showOne = showOne;
    this.#others.addEventListener('click', showAll);
    members.addEventListener('change', changed);
    new ResizeObserver(() => {
      const rem = parseFloat(getComputedStyle(document.documentElement).fontSize);
      const style = getComputedStyle(element);
      const seat = rem * parseFloat(style.getPropertyValue('--seat-rems'));
      const rows = Number(style.getPropertyValue('--seat-rows')) || 1;
      this.#capacity = rows * Math.max(3, Math.floor(element.clientWidth / seat));
      changed();
    }).observe(element);
  }

  /** A player's avatar, or the rail if they are not shown. @param {string} key */
  find(key) {
    return this.element.querySelector(`[data-player="${key}"] .avatar`) ?? this.element;
  }

  /** @param {import('../felt/spot.js').View} view */
  show({ game, roll, isTv }) {
    /** @type {Shown[]} */
    const players = [
      ...(game.scene?.players ?? []).map((player) => ({ ...player, state: stateOf(player, game.night.isInLobby) })),
      ...this.members.arrivals.map((person) => ({ ...person, state: /** @type {const} */ ('arrived') })),
    ];
    // A tournament frees their seats, but they are still in it.
    for (const person of game.night.ranked)
      if (game.night.isOffline(person.key) && !players.some(({ key }) => key === person.key))
        players.push({ ...person, state: 'offline' });
    for (const player of players) if (game.night.isOffline(player.key)) player.state = 'offline';
    const isOwn = (/** @type {Shown} */ player) => player.isYou && !isTv;
    const rank = (/** @type {Shown} */ player) => {
      if (isOwn(player)) return 0;
      if (player.key === game.table?.shooter) return 1;
      if (isBot(player)) return 5;
      return player.state === 'arrived' ? 4 : ['away', 'offline'].includes(player.state) ? 3 : 2;
    };
    const room = players.length > this.#capacity ? this.#capacity - 1 : players.length;
    const kept = [...players].sort((a, b) => rank(a) - rank(b)).slice(0, room);
    this.#seats = new Map(
      [...kept.filter(isOwn), ...players.filter((player) => kept.includes(player) && !isOwn(player))].map((player) => {
        const { key, name, colour, state } = player;
        const seat = this.#seats.get(key) ?? new Seat(key, () => this.showOne(key));
        seat.show({
          name,
          colour,
          state,
          isTv,
          label: isOwn(player) ? words.rail.you : name,
          net: roll?.results[key]?.net ?? 0,
        });
        return [key, seat];
      }),
    );
    const n = players.length - room;
    tell(this.#others, say(words.rail.more, { n }));
    mark(this.#others, { 'aria-label': say(words.rail.moreLabel, { n }) });
    const items = [...this.#seats.values()].map(({ element }) => element);
    if (n > 0) items.push(this.#overflow);
    tell(this.#empty, isTv ? words.rail.emptyTv : words.rail.empty);
    if (game.scene && !players.length) items.push(this.#empty);
    const { children } = this.element;
    if (items.length === children.length && items.every((item, index) => item === children[index])) return;
    const focused = /** @type {HTMLElement | null} */ (this.element.querySelector(':focus'));
    put(this.element, ...items);
    focused?.focus();
  }
}

/** @param {ScenePlayer} player @param {boolean} isInLobby @returns {'left' | 'away' | 'shooter' | 'here' | 'ready' | 'betting'} */
function stateOf({ seated, away, shooter, ready }, isInLobby) {
  if (!seated) return 'left';
  if (away) return 'away';
  if (isInLobby) return 'here';
  if (shooter) return 'shooter';
  return ready ? 'ready' : 'betting';
}

/** One player on the rail, under a button that covers the whole seat. */
class Seat {
  #shown = '';

  /** @param {string} key @param {() => void} open */
  constructor(key, open) {
    this.button = h('button', { type: 'button', class: 'bare seat-open', 'aria-haspopup': 'dialog', onclick: open });
    this.element = h('li', { class: 'seat', 'data-player': key }, this.button);
  }

  /** @param {{name: string, colour: number, label: string, state: Shown['state'], net: number, isTv: boolean}} player */
  show(player) {
    const { name, label, state, net, isTv } = player;
    if (JSON.stringify(player) === this.#shown) return;
    this.#shown = JSON.stringify(player);
    const face = avatar(player);
    if (state === 'shooter') face.append(die(3, 'red'));
    if (state === 'ready') face.append(icon('tick'));
    if (state === 'away') face.append(icon('pause'));
    if (state === 'offline') face.append(icon('power'));
    mark(this.element, { 'data-state': state, title: name });
    mark(this.button, { hidden: isTv, 'aria-label': say(words.rail.open, { name: label }) });
    while (this.button.previousSibling) this.button.previousSibling.remove();
    const gain =
      net !== 0 && h('b', { class: net > 0 ? 'gain' : 'gain loss' }, `${net > 0 ? '+' : '−'}${short(Math.abs(net))}`);
    this.button.before(face, h('span', { class: 'who' }, h('bdi', {}, label), h('small', {}, words.rail[state]), gain));
  }
}
