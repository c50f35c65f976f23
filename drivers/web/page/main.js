// @ts-check
/**
 * Opens the page's node and puts the parts of the page together.
 *
 * @module
 */

import { Book } from './book.js';
import { byId, h, put, redraw, tabs, tell } from './dom.js';
import { BOARDS, inOrder, placeOf } from './bets.js';
import { Felt } from './felt.js';
import { Game, reason } from './game.js';
import { Group } from './group.js';
import { Menu } from './menu.js';
import { PageNode } from './node.js';
import { Proof } from './proof.js';
import { People, Rolls, Talk } from './side.js';
import { Slip, edge } from './slip.js';
import { Status, spokenRoll } from './status.js';
import { chips, say, text } from './text.js';

/** How long a message is shown, and how much longer for each letter. */
const [TOAST_MS, LETTER_MS] = [2000, 60];

/** How wide the felt is at most before it is enlarged, in sixteenths of the text size. */
const FELT_UNITS = 920;

/** The table that the address names. */
const named = () => Number(/[#&]table=(\d+)/.exec(location.hash)?.[1]) || null;

/** Whether the address contains a ticket. */
const hasTicket = () => /ticket\d/i.test(location.href);

/** What the table's rules add to a place. @param {string} bet @param {object | undefined} rules */
function noteOn(bet, rules) {
  const { bar, field } = /** @type {{bar?: keyof typeof text.bar, field?: {five_for_nine: boolean}}} */ (rules ?? {});
  if (bet === 'field') return field?.five_for_nine ? text.fieldWithFive : text.fieldNumbers;
  return /^dont_(pass|come)$/.test(bet) && bar ? text.bar[bar] : '';
}

/** What is wrong when the page opens, with a way to try again. @param {string} title @param {string} why */
function stop(title, why) {
  for (const id of ['lobby', 'play']) byId(id).hidden = true;
  byId('start').hidden = false;
  const again = h('button', { type: 'button', class: 'strong', onclick: () => location.reload() }, text.reload);
  redraw(byId('progress'), [title, why], () => [h('strong', {}, title), h('span', {}, why)]);
  if (!byId('start').querySelector('button')) byId('start').append(again);
}

class Page {
  #felt = new Felt(/** @type {SVGSVGElement} */ (/** @type {unknown} */ (byId('felt'))));
  #status = new Status(byId('news'));
  #board = 'table';
  #side = 'rolls';
  #toast = 0;
  #frame = 0;
  /** @type {(id: string) => void} */
  #chooseSide;

  /** @param {PageNode} node */
  constructor(node) {
    this.node = node;
    this.game = new Game(node);
    this.book = new Book(node.condition.network, node.key.peer);
    this.slip = new Slip(byId('slip'), this.game);
    this.group = new Group(byId('group'), this.game);
    this.proof = new Proof(this.game);
    const prove = (/** @type {number} */ round) => {
      this.#chooseSide('proof');
      byId('panel').focus();
      void this.proof.check(round);
    };
    this.panels = { rolls: new Rolls(this.game, this.book, prove), talk: new Talk(this.game), people: new People(this.game), proof: this.proof };
    byId('felt').setAttribute('aria-label', text.boards.table);
    tabs(byId('boards'), {
      label: text.boardsLabel, panel: byId('board'),
      tabs: BOARDS.map(({ id }) => [id, text.boards[/** @type {'table'} */ (id)]]),
      choose: (id) => {
        this.#board = id;
        this.draw();
      },
    })('table');
    this.#chooseSide = tabs(byId('tabs'), {
      label: text.tabsLabel, panel: byId('panel'), tabs: Object.entries(text.tabs),
      choose: (id) => {
        this.#side = id;
        put(byId('panel'), this.panels[/** @type {keyof Page['panels']} */ (id)].element);
        this.draw();
      },
    });
    this.#chooseSide('rolls');
    new Menu(this.game, () => location.reload());
    this.#listen();
  }

  #listen() {
    const { game, slip } = this;
    game.addEventListener('change', () => this.draw());
    game.addEventListener('tell', (event) => this.say(/** @type {CustomEvent} */ (event).detail));
    game.addEventListener('roll', (event) => this.#rolled(/** @type {CustomEvent} */ (event).detail, true));
    game.addEventListener('found', (event) => this.#rolled(/** @type {CustomEvent} */ (event).detail, false));
    const preview = (/** @type {string} */ bet) => {
      if (bet === slip.previewed) return;
      slip.previewed = bet;
      void game.look(bet || slip.chosen);
      this.draw();
    };
    const on = (/** @type {string} */ name, /** @type {() => void} */ act) =>
      this.#felt.addEventListener(name, (event) => {
        slip.chosen = /** @type {CustomEvent<string>} */ (event).detail;
        preview('');
        act();
      });
    this.#felt.addEventListener('preview', (event) => preview(/** @type {CustomEvent<string>} */ (event).detail));
    // Keys act on the selected bet, wherever the mouse rests.
    byId('slip').addEventListener('keydown', () => preview(''));
    on('look', () => {
      void game.look(slip.chosen);
      this.draw();
    });
    on('bet', () => slip.bet());
    on('down', () => void game.down(slip.chosen));
    new ResizeObserver(() => this.draw()).observe(byId('board'));
    const rail = byId('slip');
    new ResizeObserver(() => document.body.style.setProperty('--rail', `${rail.offsetHeight}px`)).observe(rail);
    setInterval(() => {
      if (document.hidden) return;
      if (game.seat) this.#status.tick(game);
      if (this.#warning !== byId('banner').textContent) this.draw();
    }, 250);
    // A phone that slept has missed events: read everything again.
    document.addEventListener('visibilitychange', () => !document.hidden && void game.refresh());
    // Opening a link in a tab that already shows the page changes only the fragment.
    window.addEventListener('hashchange', () => (/ticket\d/i.test(location.hash) ? location.reload() : void game.visit(named())));
  }

  /** @param {import('../types.js').RollResult} roll @param {boolean} isNew */
  #rolled(roll, isNew) {
    const { seat } = this.game;
    if (!seat) return;
    this.book.add({ table: seat.table, name: seat.name, at: Date.now(), balance: seat.balance, roll });
    if (isNew) tell(byId('call'), spokenRoll(roll, seat.balance));
  }

  /** Shows a message for a moment; screen readers hear it. @param {{words: string, isBad: boolean}} message */
  say({ words, isBad }) {
    const toast = byId('toast');
    tell(toast, words);
    toast.dataset.bad = String(isBad);
    clearTimeout(this.#toast);
    this.#toast = window.setTimeout(() => tell(toast, ''), TOAST_MS + LETTER_MS * words.length);
  }

  /** Draws with the next frame, however much happens until then. */
  draw() {
    if (this.#frame) return;
    this.#frame = requestAnimationFrame(() => {
      this.#frame = 0;
      this.#drawAll();
    });
  }

  #drawAll() {
    const { game, node } = this;
    const { condition } = node;
    if (condition.halted) {
      stop(text.start.halted, condition.halted);
      return;
    }
    const isPlaying = Boolean(game.seat && game.table);
    byId('start').hidden = isPlaying || game.id === null;
    byId('lobby').hidden = game.id !== null;
    byId('play').hidden = !isPlaying;
    const warning = this.#warning;
    byId('banner').hidden = !warning;
    tell(byId('banner'), warning);
    tell(byId('where'), game.table?.name ?? condition.name);
    document.title = game.table ? `${game.table.name} · BitCraps` : 'BitCraps';
    tell(byId('purse'), game.balance === null ? '' : say(text.chips, { n: chips(game.balance) }));
    if (!isPlaying && game.id !== null) {
      tell(byId('progress'), game.isOffline ? text.start.slow : text.start.opening);
    }
    if (game.id === null) this.#drawLobby();
    if (isPlaying) this.#drawTable();
  }

  /** What is wrong with the computer that serves the page. */
  get #warning() {
    if (this.node.condition.deceived) return text.waits.deceived;
    return this.game.isOffline ? text.waits.offline : '';
  }

  #drawLobby() {
    const { tables, balance } = this.game;
    const { lobby } = text;
    redraw(byId('lobby'), [tables, balance === 0], () => [
      h('h2', {}, lobby.title),
      balance === 0 && h('p', { class: 'warning' }, text.waits.noChips),
      tables?.length === 0 && h('p', {}, lobby.none),
      tables === null && h('p', {}, text.start.opening),
      h('ul', {}, ...(tables ?? []).map((table) => {
        const facts = [
          table.point ? say(lobby.point, { n: table.point }) : lobby.comeOut,
          table.seats ? say(lobby.seats, { n: table.seats }) : lobby.nobody, say(lobby.bank, { n: chips(table.bank) }),
          table.paused && lobby.paused, table.last_hand && lobby.lastHand, table.closing && lobby.closing,
        ].filter(Boolean);
        return h('li', {}, h('a', { id: `table-${table.id}`, href: `#table=${table.id}` }, h('b', {}, table.name), h('span', {}, facts.join(' · '))));
      })),
    ]);
  }

  #drawTable() {
    const { game, slip } = this;
    const { seat } = game;
    if (!seat) return;
    this.#status.show(game);
    slip.show();
    this.panels[/** @type {'rolls'} */ (this.#side)].show?.();
    const size = parseFloat(getComputedStyle(document.documentElement).fontSize) / 16;
    const { clientWidth, clientHeight } = byId('board');
    const units = Math.floor(clientWidth / size);
    // On a large screen the felt grows with its writing, if there is height for it.
    const width = clientHeight > clientWidth * 0.5 ? Math.min(units, FELT_UNITS) : units;
    if (width > 0) this.#felt.show(this.#board, this.#spots(), slip.chosen, width);
    for (const { id } of BOARDS) {
      const isUp = seat.bets.some(({ bet }) => placeOf(bet)[0] === id);
      byId(`tab-${id}`).classList.toggle('has-bets', isUp);
    }
  }

  /** Every bet of the table, with what is to be seen on its place. */
  #spots() {
    const { game } = this;
    const { seat } = game;
    /** @type {Map<string, import('./felt.js').Spot>} */
    const spots = new Map();
    if (!seat) return spots;
    const add = (/** @type {string} */ bet, /** @type {boolean} */ open, /** @type {string} */ why) => {
      const up = seat.bets.find((standing) => standing.bet === bet);
      spots.set(bet, {
        open, why, pays: game.pays.get(bet) ?? '', edge: edge(game, bet),
        up: up?.amount ?? 0, working: up?.working ?? true, sent: game.sent(bet),
        isPoint: bet === `place:${seat.point}`, note: noteOn(bet, game.table?.rules),
      });
    };
    for (const { bet } of seat.choices) add(bet, true, '');
    for (const { why, bets } of seat.closed) for (const bet of bets) add(bet, false, why);
    for (const { bet } of seat.bets) if (!spots.has(bet)) add(bet, false, '');
    return new Map([...spots].sort(([a], [b]) => inOrder(a, b)));
  }
}

/** Opens the node; a ticket in the address leads to its network and table, and may bring chips. */
async function main() {
  const progress = byId('progress');
  tell(progress, text.start.opening);
  const slow = setTimeout(() => tell(progress, text.start.slow), 10_000);
  const ticket = hasTicket() ? location.href : null;
  const node = await PageNode.open({ ticket });
  clearTimeout(slow);
  const page = new Page(node);
  const { invitation } = node;
  const table = named() ?? invitation?.table ?? null;
  const opened = Promise.resolve(table ?? only(node)).then((id) => page.game.visit(id));
  if (invitation?.group) void join(page, invitation, opened);
  else if (invitation) void claim(page, invitation);
  else if (!node.key.isKept) page.say({ words: text.key.notKept, isBad: true });
  await opened;
}

/**
 * Claims a place with a group link, and goes to the game's table. Until the player is in the game, the
 * ticket stays in the address, so that a reload resumes the claim.
 *
 * @param {Page} page
 * @param {import('../types.js').Invitation} invitation
 * @param {Promise<void>} opened The first visit, which must not override this one.
 */
async function join(page, invitation, opened) {
  const joined = await page.group.join(invitation.claim);
  if (!joined) return;
  const { isKept } = page.node.key;
  page.say({ words: isKept ? joined.words : `${joined.words} ${text.key.notKept}`, isBad: !isKept });
  history.replaceState(null, '', `${location.pathname}#table=${joined.table}`);
  await opened;
  await page.game.visit(joined.table);
}

/** The one table that is open, if there is just one. @param {PageNode} node */
async function only(node) {
  const tables = await node.tables().catch(() => []);
  return tables.length === 1 ? (tables[0]?.id ?? null) : null;
}

/** Says what became of the ticket's chips. @param {Page} page @param {import('../types.js').Invitation} invitation */
async function claim(page, { chips: amount, claim: claimed }) {
  const { claim: words } = text;
  if (amount) page.say({ words: say(words.coming, { n: chips(amount) }), isBad: false });
  try {
    const claim = await claimed;
    if (claim.state === 'received') page.say({ words: say(words.received, { n: chips(claim.amount) }), isBad: false });
    if (claim.state === 'taken_before') page.say({ words: words.taken, isBad: true });
  } catch (error) {
    page.say({ words: say(words.failed, { why: reason(error) }), isBad: true });
    return;
  }
  // A link that is copied from the address bar must not carry the used ticket on.
  const { id } = page.game;
  if (hasTicket()) history.replaceState(null, '', id === null ? location.pathname : `${location.pathname}#table=${id}`);
}

main().catch((error) => stop(text.start.failed, reason(error)));
