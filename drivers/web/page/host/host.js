// @ts-check
/**
 * The sheet with the host's tools. Fires `change` when `isHost` or `pending` changes.
 *
 * @module
 */

import { describeLink, isUsedUp, shareable, shortCode } from '../menu/invite.js';
import { wishesOf } from '../night/rematch.js';
import { startNight } from '../night/start.js';
import { chips, say } from '../text/format.js';
import { menuText } from '../text/menu.js';
import { h, put, redraw } from '../ui/dom.js';
import { action, field, form } from '../ui/forms.js';
import { Sheet } from '../ui/sheet.js';
import { hostLink, rematch } from './host-link.js';
import { TermsTools } from './terms.js';

/** @typedef {import('./host-link.js').HostedGame} HostedGame */
/** @typedef {import('./host-link.js').HostState} HostState */
/** @typedef {import('./host-link.js').Player} Player */
/** @typedef {import('./host-link.js').Shortage} Shortage */
/** @typedef {keyof typeof menuText.host.tools} Tool */

const words = menuText.host;
/** The requests that are not named like their tool. @type {Partial<Record<Tool, {type: string} & Record<string, unknown>>>} */
const REQUESTS = {
  renew: { type: 'renew', new_link: false },
  replace: { type: 'renew', new_link: true },
  play_again: rematch(false),
  play_equal: rematch(true),
};

/** @param {Player[]} players @param {Player} player */
const includes = (players, { peer }) => players.some((other) => other.peer === peer);

/** @param {Shortage} shortage */
const describe = ({ room }) => (room ? say(words.littleRoom, { n: room }) : words.gameFull);

export class HostTools extends EventTarget {
  /** @type {Sheet | undefined} */
  #sheet;
  #requests = h('section', { class: 'stack' });
  #returns = h('div', { class: 'stack' });
  #room = h('section', { id: 'member-room', class: 'stack' });
  #table = h('section', { class: 'stack' });
  #terms = new TermsTools(this.#alerts, (request, done) => this.#use(request, done));
  #players = h('section', { class: 'stack' });
  #link = h('section', { class: 'stack' });
  /** The forms for key returns, by player. They outlast redraws, which would clear a half-typed code. @type {Map<string, HTMLElement>} */
  #forms = new Map();
  /** The messages that the host has been shown. @type {string[]} */
  #announced = [];

  /** `Menu` creates it, lists it and shows its badge on `#menu`. @param {import('../table/game.js').Game} game */
  constructor(game) {
    super();
    this.game = game;
    if (!hostLink.isHeld) return;
    hostLink.addEventListener('change', () => this.#changed());
    game.night.addEventListener('change', () => hostLink.state && this.#changed());
    void hostLink
      .read()
      .catch(() => {})
      .then(() => hostLink.follow());
  }

  /** Whether this page was opened with a valid host link. */
  get isHost() {
    return hostLink.state !== null;
  }

  /** The number of requests that wait for the host. */
  get pending() {
    return this.#news().length;
  }

  open() {
    this.#sheet ??= new Sheet('host-tools', words.title, { tall: true });
    this.#sheet.open(
      this.#requests,
      this.#returns,
      this.#room,
      this.#table,
      this.#terms.element,
      this.#players,
      this.#link,
    );
    this.#draw();
  }

  #news() {
    const { game, returns = [] } = hostLink.state ?? {};
    const tell = (/** @type {string} */ pattern, /** @type {Player[]} */ players = []) =>
      players.map(({ called }) => say(pattern, { name: called }));
    return [
      ...tell(words.wantsIn, game?.waiting),
      ...tell(words.wantsRebuy, game?.rebuys),
      ...tell(words.wantsKey, returns),
    ];
  }

  /** A sentence for each player who has received chips from others tonight. @param {string} [except] A key. */
  #transfers(except) {
    return (hostLink.state?.game?.players ?? []).flatMap(({ peer, called: name }) => {
      const amount = this.game.night.record?.view?.results.received[peer];
      return amount && peer !== except ? [say(words.received, { name, n: chips(amount) })] : [];
    });
  }

  #changed() {
    const { shortage, invitation } = hostLink.state?.game ?? {};
    const news = [
      ...this.#news(),
      // The page's own player has a message already.
      ...this.#transfers(this.game.node.key.peer),
      ...(shortage ? [`${describe(shortage)} ${words.makeRoom}`] : []),
      ...(invitation && isUsedUp(invitation) ? [describeLink(invitation)] : []),
    ];
    const message = hostLink.isHeld ? news.find((line) => !this.#announced.includes(line)) : words.stale;
    this.#announced = news;
    if (!hostLink.isHeld) this.#sheet?.close();
    if (this.#sheet?.isOpen) this.#draw();
    else if (message) this.game.tell(message, !hostLink.isHeld);
    this.dispatchEvent(new Event('change'));
  }

  #draw() {
    const { state } = hostLink;
    if (!state) return;
    const { game } = state;
    redraw(this.#requests, [game?.waiting, game?.rebuys, state.returns.length], () => [
      h('h3', {}, words.requests),
      this.pending === 0 && h('p', { class: 'quiet' }, words.noRequests),
      ...(game?.waiting ?? []).map((player) =>
        this.#row(say(words.wantsIn, { name: player.called }), player, ['admit', 'decline']),
      ),
      ...(game?.rebuys ?? []).map((player) =>
        this.#row(say(words.wantsRebuy, { name: player.called }), player, ['rebuy', 'decline']),
      ),
    ]);
    this.#drawReturns(state.returns);
    this.#drawRoom(game?.shortage);
    for (const section of [this.#table, this.#players, this.#link]) section.hidden = !game;
    this.#terms.show(state, Boolean(this.game.table?.history.length));
    if (!game) return;
    const isOwn = (/** @type {Player} */ player) => player.peer === this.game.node.key.peer;
    // The host's own player passes the dice from the menu, and keeps the seat.
    const shooter = game.players.find((player) => player.peer === game.shooter && !isOwn(player));
    const isInLobby = game.paused && state.night?.in_lobby;
    const wishes = game.is_open ? '' : wishesOf(this.game);
    const close = () => this.#sheet?.close();
    const start = () => {
      close();
      return startNight(this.game);
    };
    redraw(
      this.#table,
      [game.is_open, game.paused, isInLobby, game.last_hand, shooter, !state.night, state.night?.tournament, wishes],
      () => [
        h('h3', {}, words.table),
        game.is_open
          ? h(
              'div',
              { class: 'row' },
              isInLobby
                ? action(this.#alerts, words.start, start, { class: 'primary' })
                : this.#tool(game.paused ? 'resume' : 'pause'),
              game.last_hand ? this.#tool('cancel_last_hand') : this.#confirmed('last_hand'),
            )
          : h('p', {}, words.closed, ' ', state.night ? words.again : words.restart),
        wishes && h('p', { id: 'host-wishes', class: 'card' }, wishes),
        !game.is_open && state.night && this.#tool('play_again', undefined, close),
        !game.is_open && state.night && !state.night.tournament && this.#tool('play_equal', undefined, close),
        game.is_open && shooter && this.#row(say(words.shooter, { name: shooter.called }), shooter, ['skip']),
      ],
    );
    /** @param {Player} player @returns {Tool[]} */
    const toolsFor = (player) =>
      /** @type {Tool[]} */ ([
        ...(state.night?.tournament ? [] : ['give']),
        includes(game.muted, player) ? 'unmute' : 'mute',
        includes(game.removed, player) ? 'readmit' : 'remove',
      ]).filter((tool) => !isOwn(player) || (tool !== 'mute' && tool !== 'remove'));
    const transfers = this.#transfers();
    redraw(
      this.#players,
      [transfers, game.players, game.buy_in, game.muted, game.removed, game.is_open, state.night?.tournament],
      () => [
        h('h3', {}, words.players),
        ...transfers.map((line) => h('p', { class: 'card' }, line)),
        ...game.players.map((player) =>
          this.#row(
            isOwn(player) ? say(words.you, { name: player.called }) : player.called,
            player,
            game.is_open ? toolsFor(player) : [],
          ),
        ),
      ],
    );
    redraw(this.#link, [state.ticket, game.invitation, game.shortage?.room], () => this.#invitation(state, game));
  }

  /** @param {Shortage | null} [shortage] */
  #drawRoom(shortage) {
    this.#room.hidden = !shortage;
    if (!shortage) return;
    redraw(this.#room, [shortage], () => [
      h('h3', {}, words.room),
      h('p', {}, describe(shortage), ' ', shortage.absent.length ? words.forgetAbsent : words.noneAbsent),
      ...shortage.absent.map((member) =>
        this.#row(say(words.lastPlayed, { name: member.called, night: member.last_night }), member, ['forget']),
      ),
    ]);
  }

  /** @param {Player[]} players */
  #drawReturns(players) {
    for (const [peer, element] of this.#forms) {
      // A locked phone stops asking, but its code stays valid.
      const isInUse = element.querySelector('input')?.value || element.contains(document.activeElement);
      if (isInUse || players.some((player) => player.peer === peer)) continue;
      element.remove();
      this.#forms.delete(peer);
    }
    for (const { peer, called: name } of players.filter((player) => !this.#forms.has(player.peer))) {
      const send = async (/** @type {Record<string, string>} */ values) => {
        await this.#use(
          { type: 'return_key', player: peer, code: values[`code-${peer}`] },
          say(words.returned, { name }),
        );
        this.#forms.get(peer)?.remove();
        this.#forms.delete(peer);
        this.#draw();
        this.#sheet?.body.focus({ preventScroll: true });
      };
      const element = form(
        this.#alerts,
        say(words.giveBack, { name }),
        send,
        h('p', {}, h('b', {}, say(words.wantsKey, { name })), ' ', say(words.checkCode, { name })),
        field(say(words.code, { name }), {
          name: `code-${peer}`,
          autocapitalize: 'characters',
          spellcheck: 'false',
          maxlength: 16,
        }),
      );
      element.classList.add('card');
      this.#forms.set(peer, element);
      this.#returns.append(element);
    }
  }

  /** @param {HostState} state @param {HostedGame} game */
  #invitation({ page, ticket, is_group_ticket: isValid }, { invitation, shortage }) {
    const terms =
      !isValid || !invitation
        ? words.revoked
        : shortage && !invitation.expired
          ? describe(shortage)
          : describeLink(invitation);
    return [
      h('h3', {}, words.link),
      h('p', { id: 'link-terms' }, terms),
      ...(isValid ? [shortCode(ticket), ...shareable(this.game.node, 'group-link', `${page}#${ticket}`)] : []),
      h(
        'div',
        { class: 'row' },
        ...(isValid
          ? [this.#tool('renew'), this.#confirmed('replace'), this.#confirmed('revoke')]
          : [this.#tool('replace')]),
      ),
    ];
  }

  /** @param {string} label @param {Player} player @param {Tool[]} tools */
  #row(label, player, tools) {
    const buttons = tools.map((tool) =>
      words.tools[tool].length > 2 ? this.#confirmed(tool, player) : this.#tool(tool, player),
    );
    return h('div', { class: 'host-row' }, h('bdi', {}, label), h('div', { class: 'row' }, ...buttons));
  }

  /** @param {Tool} tool @param {Player} [player] @param {() => void} [finish] Runs after a success. */
  #tool(tool, player, finish) {
    const values = { name: player?.called ?? '', n: chips(hostLink.state?.game?.buy_in ?? 0) };
    const [label = '', done = ''] = words.tools[tool].map((pattern) => say(pattern, values));
    const request = REQUESTS[tool] ?? { type: tool, player: player?.peer };
    return action(this.#alerts, label, () => this.#use(request, done, say(words.afterRoll, values)).then(finish), {
      class: ['admit', 'rebuy', 'play_again'].includes(tool) ? 'primary' : null,
      'aria-label': player && `${label}: ${player.called}`,
    });
  }

  /** A tool that takes a second tap, because it cannot be undone. @param {Tool} tool @param {Player} [player] */
  #confirmed(tool, player) {
    const holder = h('span', { class: 'confirm' });
    const reset = () => {
      put(holder, first);
      first.focus();
    };
    const real = this.#tool(tool, player, reset);
    const first = h('button', { type: 'button', 'aria-label': real.getAttribute('aria-label') }, real.textContent);
    const cancel = h('button', { type: 'button' }, words.cancel);
    real.classList.add('danger');
    // The second half of a double tap is no confirmation.
    holder.addEventListener('click', (event) => event.detail > 1 && event.stopPropagation(), true);
    first.addEventListener('click', () => {
      put(
        holder,
        h('span', { role: 'alert' }, say(words.tools[tool][2] ?? '', { name: player?.called ?? '' })),
        real,
        cancel,
      );
      cancel.focus();
    });
    cancel.addEventListener('click', reset);
    put(holder, first);
    return holder;
  }

  get #alerts() {
    return { error: (/** @type {string} */ message) => this.#sheet?.error(message) };
  }

  /** @param {{type: string} & Record<string, unknown>} request @param {string} done @param {string} [later] Replaces `done` if the tool waits for a roll. */
  async #use(request, done, later = done) {
    const response = await hostLink.use(request);
    this.#sheet?.note(response?.waits_for_roll ? later : done);
    // The redraw has removed the button that had the focus.
    if (!this.#sheet?.element.contains(document.activeElement)) this.#sheet?.body.focus({ preventScroll: true });
  }
}
