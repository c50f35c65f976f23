// @ts-check
/**
 * The way from a link to a player with a name and chips. Loading the page claims nothing, because mail
 * filters and chat apps open links too.
 *
 * @module
 */

import { hostLink } from '../host/host-link.js';
import { termsForArrival } from '../night/terms.js';
import { PageNode, execute } from '../node/node.js';
import { DownloadError, ROOT, findServer } from '../node/origin.js';
import { temporaryStore } from '../node/profile.js';
import { isSandbox } from '../node/routes.js';
import { hasCode, retry, sleep } from '../node/server.js';
import { findPresent } from '../social/members.js';
import { chips, say, sentence } from '../text/format.js';
import { joinText } from '../text/join.js';
import { h } from '../ui/dom.js';
import { checkName } from '../ui/forms.js';
import { icon } from '../ui/icons.js';
import { later, setReload } from '../ui/later.js';
import { lasting, ofTab, setScope } from '../ui/stored.js';
import { arrival, askForTv, pageUrl, parseLink, tidyAddress, wantsLobby, wantsTv } from './address.js';
import { groupLink, rememberLink } from './group-link.js';
import { inheritedKeys } from './inherited.js';
import {
  askToPersist,
  chooseHost,
  consentOf,
  copyState,
  describe,
  findHolders,
  inheritConsent,
  peerOf,
  reloadWithKey,
  setConsent,
  setCopy,
  switchKey,
  switchNotice,
  wasCopyRemoved,
} from './keys.js';
import { isGameRestored, watchRestore } from './restored.js';
import { penaltyMs, watchShutOut } from './shut-out.js';
import { areSocketsBlocked, watchSockets } from './sockets.js';
import { Welcome } from './welcome.js';

/** @typedef {import('../../types.js').Claim} Claim */
/** @typedef {import('../../types.js').Offer} Offer */
/** @typedef {{table: number | null, greeting: string, lacksSpareKey?: boolean}} Entry */

/** The poll interval while the host's approval is pending. */
const POLL_MS = 1000;
/** The longest wait for the night's terms. */
const TERMS_MS = 10_000;
/** The delay after which the screen explains a slow connection. */
const SLOW_MS = 10_000;
/** The stored values that a spectator's node does not share with the player's. */
const OF_PLAYER = /\.(key|proof|claims)$/;
/** The user agents of Android's and iOS's web views, and of apps that name themselves. */
const EMBEDDED =
  /; wv\)|\bFB(AN|AV|_IAB)|Instagram|MicroMessenger|Snapchat|musical_ly|LinkedInApp|\bLine\/|(iPhone|iPad)(?!.*Safari\/)/;
/** The name that `bitcraps host` gives an account without one. */
const UNNAMED_HOST = 'Game host';

const words = joinText.join;
const hadKey = (lasting.get('key') ?? lasting.get('latest')) !== null;
/** Whether a newcomer can type their name while the node loads. */
const asksNameEarly =
  !isSandbox() && !hadKey && !arrival.seed && Boolean(arrival.ticket || arrival.code || arrival.host) && !wantsTv();
/** The key of a return link that the player has not decided on yet. It has left the address bar. */
let undecidedSeed = arrival.seed;
/** The ticket that the node was opened with. */
let ticket = arrival.ticket;

/**
 * Opens the page's node with the invitation in the address.
 *
 * @param {boolean} isSpectator A spectator gets a temporary key, so that the player's tab plays on.
 */
async function openNode(isSpectator) {
  if (!isSpectator && hostLink.isHeld && !ticket && !arrival.table)
    ticket = (await hostLink.read().catch(() => null))?.ticket ?? null;
  const shared = (/** @type {string} */ name) =>
    OF_PLAYER.test(name) ? null : lasting.get(name.replace('bitcraps.', ''));
  const node = await PageNode.open({
    ticket,
    network: arrival.game,
    ...(isSpectator && { store: temporaryStore(shared), tab: ofTab, isExclusive: false }),
  });
  setScope(node.scope ?? '');
  const reload = () => {
    if (undecidedSeed)
      history.replaceState(null, '', `#${[`key=${undecidedSeed}`, location.hash.slice(1)].filter(Boolean).join('&')}`);
    reloadWithKey(node);
  };
  setReload(reload);
  void watchSockets(node, reload);
  if (!isSpectator) watchShutOut(node);
  watchRestore(node);
  // This drops a host link that cannot work here.
  if (node.isStandalone && hostLink.isHeld) await hostLink.read().catch(() => {});
  if (node.hasNewKey && !isSpectator) setConsent(node, 'new');
  return node;
}

/**
 * Opens the page's node, and shows the join screen or an error if needed; it never rejects. It also reloads
 * the page when another invitation is opened in this tab, or a spectator leaves the TV view.
 *
 * @param {boolean} isSpectator A spectator, such as the TV view, is asked nothing and claims nothing.
 * @returns {Promise<Entry & {node: PageNode}>} `table` is `null` for the lobby.
 *   `greeting` is a message to show once, or empty. `lacksSpareKey` is set for a player who has just joined without one.
 */
export async function enter(isSpectator) {
  const screen = new Welcome();
  /** @type {PageNode | undefined} */
  let node;
  window.addEventListener('hashchange', () => {
    const { ticket: invitation, host, seed, game, code } = parseLink(location.hash);
    if (game && node?.isStandalone && game !== node.condition.network) return location.reload();
    // A spectator's key is temporary, so leaving the TV view needs the player's.
    if (isSpectator ? wantsTv() : !invitation && !host && !seed && !code) return;
    if (!node || isSpectator) location.reload();
    // A reload would lose a key that is not stored. A page that is still outside the network needs the link's ticket.
    else if (seed !== null && !node.key.isKept && node.condition.trust) void offerKey(node, seed);
    else reloadWithKey(node);
  });
  if (!isSpectator && (arrival.ticket || arrival.code || arrival.host || arrival.seed)) {
    screen.show({ asksName: asksNameEarly, button: words.connecting });
  }
  screen.name.value = ofTab.get('name') ?? '';
  screen.name.addEventListener('input', () => ofTab.set('name', screen.name.value));
  try {
    // A static host may not send the header that forbids frames, in which another site could steer the player's taps.
    // The sandbox has no real key, and frames its own two screens.
    if (window.top !== window && !isSandbox()) throw new Error(words.framed);
    // The secrets of other links have left the address, which the next browser would get. A home screen app has no other browser.
    if (
      asksNameEarly &&
      !arrival.host &&
      EMBEDDED.test(navigator.userAgent) &&
      !(/** @type {any} */ (navigator).standalone)
    ) {
      await (await later(() => import('./embedded.js'))).suggestBrowser(screen);
      screen.show({ asksName: true, button: words.connecting });
    }
    // A guest who came with a full link needs no code.
    const codes = arrival.ticket && arrival.code === null ? null : await later(() => import('./code.js'));
    const code = codes && new codes.CodeEntry(screen, !isSpectator && !hostLink.isHeld);
    // A browser that has been here knows what serves the page.
    if (lasting.get('server') === null) await untilLoaded(screen, () => findServer(ROOT));
    await code?.beforeOpening();
    ticket = arrival.ticket;
    if (!isSpectator && !hostLink.isHeld && penaltyMs()) {
      await code?.afterOpening(null);
      screen.stop(words.privateTitle, words.private);
      await sleep(penaltyMs());
    }
    node = await untilLoaded(screen, () => openNode(isSpectator));
    await code?.afterOpening(node);
    watchPrivacy(node, screen);
    const { table, greeting, lacksSpareKey } = await (isSpectator || isSandbox()
      ? watch(node)
      : new Entrance(node, screen).pass());
    // A link that is copied from the address bar must not carry the ticket on.
    const game = node.isStandalone ? node.condition.network : null;
    if ((ticket || game) && !isSpectator && node.key.isKept) tidyAddress(/ticket\d/i, table, game);
    screen.close();
    ofTab.set('name', null);
    const isStale = arrival.host && !hostLink.isHeld;
    const shown = table ?? (await onlyTable(node));
    // With the table in the address, a spectator's reload asks for no code.
    if (code?.isDeclined) tidyAddress(/^code=/i, shown);
    return {
      node,
      lacksSpareKey,
      table: shown,
      greeting: isStale ? joinText.host[node.isStandalone ? 'standalone' : 'stale'] : greeting,
    };
  } catch (error) {
    if (node && isGameRestored(node)) screen.close();
    else if (typeof WebAssembly === 'undefined') screen.stop(words.noWasmTitle, words.noWasm);
    else if (error instanceof WebAssembly.CompileError || error instanceof EvalError)
      screen.stop(words.noWasmTitle, words.blockedWasm);
    else if (hasCode(error, 'no_game')) screen.stop(words.noGameTitle, sentence(error), siteOffer());
    else if (hasCode(error, 'bad_request')) screen.stop(words.badLinkTitle, `${sentence(error)} ${words.badLink}`);
    else screen.stop(words.failedTitle, sentence(error));
    return new Promise(() => {});
  }
}

/**
 * Repeats a step whenever the player asks, while a file that it needs does not load. A reload would lose a return link's key.
 *
 * @template T
 * @param {Welcome} screen
 * @param {() => Promise<T>} step
 */
async function untilLoaded(screen, step) {
  for (;;) {
    try {
      return await step();
    } catch (error) {
      if (!(error instanceof DownloadError)) throw error;
    }
    screen.error(words.notLoaded);
    await new Promise((resolve) =>
      screen.show({ asksName: asksNameEarly, button: words.again, submit: () => resolve(null) }),
    );
    screen.error('');
    screen.show({ asksName: asksNameEarly, button: words.connecting });
  }
}

/** The link that a published site has for visitors without an invitation. */
const siteOffer = () => document.querySelector('template')?.content;

/** @param {PageNode} node */
const recoveryOf = async (node) => (await later(() => import('./recovery.js'))).Recovery.of(node);

/** Offers the key of a return link without reloading first. @param {PageNode} node @param {string} seed */
async function offerKey(node, seed) {
  tidyAddress(/^key=/i);
  const recovery = await recoveryOf(node);
  recovery.onRestored = () => reloadWithKey(node);
  await recovery.use(seed, 'link').catch((error) => recovery.fail(error));
}

/** Explains a private network to a page without its key, and a gateway's refusal. It causes no traffic. @param {PageNode} node @param {Welcome} screen */
function watchPrivacy(node, screen) {
  let wasFull = false;
  const timer = setInterval(() => {
    if (node.isGatewayFull !== wasFull) screen.error(wasFull ? '' : words.gatewayFull);
    wasFull = node.isGatewayFull;
    const { trust, online, halted, lacks_network_key: isShutOut } = node.condition;
    if (isShutOut) screen.stop(words.privateTitle, words.private);
    else if (node.isRefused) screen.stop(words.failedTitle, words.denied);
    if (isShutOut || node.isRefused || (trust && online) || halted) clearInterval(timer);
  }, 250);
}

/** Returns the only open table, unless the address asks for the lobby. @param {PageNode} node */
async function onlyTable(node) {
  if (wantsLobby()) return null;
  const { findTables } = await later(() => import('../social/lobby.js'));
  const page = await retry(() => findTables(node.company, null)).catch(() => null);
  return page?.open === 1 ? (page.tables[0]?.id ?? null) : null;
}

/** Finds a spectator's table. @param {PageNode} node @returns {Promise<Entry>} */
async function watch(node) {
  // A screen that was here before shows its stored standings even if the host is offline.
  if (arrival.table && arrival.ticket && groupLink()?.endsWith(arrival.ticket))
    return { table: arrival.table, greeting: '' };
  const offer = node.invitation && (await retry(() => node.offer()));
  await keepLink(node);
  return { table: arrival.table ?? offer?.table ?? null, greeting: '' };
}

/** Stores the group link in the address, if it still admits players. @param {PageNode} node */
async function keepLink(node) {
  const group = node.invitation?.group && arrival.ticket;
  if (group && (await retry(() => node.isLinkOpen(group)))) rememberLink(`${pageUrl()}#${group}`);
}

/** Returns the pattern of the main button's text. @param {Offer} offer @param {boolean} isNamed */
function buttonFor(offer, isNamed) {
  if (offer.claim) return words.go;
  if (offer.needs_approval && !hostLink.isHeld) return words.ask;
  if (isNamed && !offer.host) return words.take;
  return offer.chips ? words.join : words.go;
}

/** One player's way through the join screen. */
class Entrance {
  /** Resolves the current step with the player's choice. @type {(choice: string) => void} */
  #choose = () => {};
  #isRestored = false;
  #hasOfferedInherited = false;
  #isTournament = false;

  /** @param {PageNode} node @param {Welcome} screen */
  constructor(node, screen) {
    this.node = node;
    this.screen = screen;
  }

  /** @returns {Promise<Entry>} */
  async pass() {
    const { node } = this;
    if (arrival.seed !== null) await this.#useReturnLink(arrival.seed);
    undecidedSeed = null;
    if (!node.invitation) return { table: arrival.table, greeting: node.key.isKept ? '' : joinText.key.notKept };
    for (;;) {
      const entry = await this.#step();
      if (entry) return { ...entry, table: arrival.table ?? entry.table };
    }
  }

  /** Switches to the key of a return link after a tap, since anybody can send such a link. @param {string} seed */
  async #useReturnLink(seed) {
    const { node, screen } = this;
    const peer = peerOf(node, seed);
    if (peer === node.key.peer) return;
    const [{ name, balance }, notice] = await Promise.all([describe(node, peer), switchNotice(node, peer)]);
    screen.describe({ lead: words.welcomeBack, title: node.condition.name });
    const button = say(joinText.recovery.playAs, { name, n: chips(balance) });
    const status = `${joinText.recovery.linkWarning} ${notice}`.trim();
    if ((await this.#ask({ status, button, others: [this.#other('skip', words.notMe)] })) !== 'go') return;
    await switchKey(node, seed);
    this.#isRestored = true;
  }

  /** Reads the invitation's state and acts on it. Returns `null` to start over. @returns {Promise<Entry | null>} */
  async #step() {
    const { node, screen } = this;
    const slow = setTimeout(
      () =>
        areSocketsBlocked() ||
        screen.error(node.isGatewayFull ? words.gatewayFull : node.isStandalone ? words.slowRelayed : words.slow),
      SLOW_MS,
    );
    const [offer, own] = await Promise.all([retry(() => node.offer()), describe(node, node.key.peer)]);
    clearTimeout(slow);
    screen.error('');
    await keepLink(node);
    const [state, { table }] = [offer.claim?.state, offer];
    const isIn =
      state === 'member' || state === 'joined' || state === 'received_before' || (state === 'none' && own.exists);
    if (isIn && (own.isNamed || this.#isRestored || state === 'none')) return { table, greeting: words.welcomeBack };
    if (state === 'taken_before' && own.exists)
      return { table, greeting: this.#isRestored ? words.welcomeBack : (words.refused.taken_before ?? '') };

    const hostName = await hostLink.name();
    if (document.activeElement !== screen.name) screen.name.value ||= hostName;
    await this.#describe(offer);
    if (!own.exists && (await this.#usesInheritedKey())) return null;
    const isCopied = await this.#willCopy(own.exists);
    const { validators, insecure_dealer: isDealt, trust } = node.condition;
    const dice = validators === 1 && !isDealt ? words.hostRolls : trust?.dice;
    const notes = [dice, isCopied && words.copy].filter(Boolean).map((note) => h('p', {}, note));
    if (state === 'waiting' && own.isNamed) return this.#claim(offer, '', false);
    if (offer.claim && !isIn && state !== 'waiting') return this.#turnAway(offer.claim, table, notes);

    const button = say(buttonFor(offer, own.isNamed), { n: chips(offer.chips) });
    if (!node.key.isKept) notes.unshift(h('p', { class: 'warning', id: 'join-unkept' }, words.notKept));
    const skip = hostLink.isHeld ? words.onlyHost : own.exists && words.notNow;
    // A request to join leaves an empty account, also if it is declined.
    const others = [skip && this.#other('skip', skip), !own.balance && this.#returning(), this.#tv()];
    for (;;) {
      const choice = await this.#ask({ asksName: !own.isNamed, button, others, notes });
      if (choice === 'restored') return null;
      if (choice === 'skip') return { table, greeting: '' };
      try {
        screen.error('');
        const name = own.isNamed ? '' : checkName(screen.name.value);
        if (choice === 'go' && !own.exists && (await this.#offersRecovery(name))) continue;
        askToPersist();
        return await this.#claim(offer, name, isCopied);
      } catch (error) {
        if (hasCode(error, 'halted')) throw error;
        screen.error(sentence(error));
        screen.name.focus();
      }
    }
  }

  /** Offers the key that the player had in an earlier game, once. Returns whether the page now plays with it. */
  async #usesInheritedKey() {
    const { node } = this;
    const [key] = this.#hasOfferedInherited ? [] : inheritedKeys(node);
    if (!key) return false;
    this.#hasOfferedInherited = true;
    const step = {
      status: say(words.inherited, key),
      button: words.useInherited,
      others: [this.#other('new', words.startAfresh)],
    };
    if ((await this.#ask({ ...step, notes: [h('p', {}, say(words.inheritedNote, key))] })) !== 'go') return false;
    await switchKey(node, key.seed);
    inheritConsent(node, key.scope);
    this.#isRestored = true;
    return true;
  }

  /** Whether joining leaves a copy of the key with the host. @param {boolean} hasAccount */
  async #willCopy(hasAccount) {
    const consent = consentOf(this.node);
    // At a gateway or static host, any player's invitation opens with this key, and must not get its chips.
    if (consent !== 'wanted' && (consent !== 'new' || (hasAccount && this.node.isStandalone))) return false;
    const state = await copyState(this.node).catch(() => null);
    return Boolean(state?.enabled && !wasCopyRemoved(this.node, state));
  }

  /** Shows who invites to which table, and who plays there. @param {Offer} offer */
  async #describe({ host, table: invitedTo }) {
    const { node } = this;
    const table = invitedTo ?? arrival.table;
    const scene = table ? await retry(() => node.scene(table)).catch(() => null) : null;
    const owner = host ?? scene?.host.key;
    chooseHost(node, owner);
    // Joining does not wait for the terms, which the table shows too.
    const shown = owner && scene?.table.hosting && this.#showTerms(owner, scene.table.id);
    const inviter = owner ? await describe(node, owner) : null;
    const night = host && !scene ? await node.company.night(host).catch(() => null) : null;
    const lead = hostLink.isHeld
      ? words.hosting
      : night?.is_open === false
        ? words.over
        : inviter?.isNamed && inviter.name !== UNNAMED_HOST
          ? say(host ? words.invitedBy : words.invitedTo, { name: inviter.name })
          : words.invited;
    const players = scene ? await findPresent(node, scene) : [];
    const draw = () =>
      this.screen.describe({
        lead,
        // The host's page may take the name of the bank's account.
        host: hostLink.state?.night ? '' : inviter?.name,
        title: scene?.table.name ?? node.condition.name,
        players: players.map(({ key }) => node.company.person(key)),
      });
    draw();
    // The players' colours come with the terms.
    if (shown) void shown.then(draw);
  }

  /** @param {string} host @param {number} table */
  async #showTerms(host, table) {
    const view = await this.node.company.signedNight(host, table, TERMS_MS).catch(() => null);
    // A tournament teaches its rules as they apply.
    this.#isTournament = Boolean(view?.plan.tournament);
    this.screen.showTerms(this.#isTournament ? null : termsForArrival(view));
  }

  /** Offers recovery instead of a second buy-in, if a player of this name has a key copy. @param {string} name */
  async #offersRecovery(name) {
    const holders = await findHolders(this.node, name).catch(() => []);
    if (holders.length) await (await this.#recover()).offer(holders, { name, join: () => this.#choose('new') });
    return holders.length > 0;
  }

  /**
   * Claims the invitation, sets the name, stores the key's copy, and waits for the host if necessary.
   *
   * @param {Offer} offer
   * @param {string} name Empty to keep the name.
   * @param {boolean} isCopied
   * @returns {Promise<Entry | null>}
   */
  async #claim(offer, name, isCopied) {
    const { node, screen } = this;
    screen.show({ status: words.joining, isWaiting: true });
    if (isCopied) setConsent(node, 'wanted');
    let claim = await node.claim();
    const warnings = [];
    let lacksSpareKey = false;
    if (['joined', 'member', 'waiting', 'received', 'received_before'].includes(claim.state)) {
      await hostLink.freeName(name).catch(() => {});
      const naming = name && retry(() => execute(node, { type: 'set_name', name }));
      const [named, copied] = await Promise.allSettled([naming, isCopied && setCopy(node, true)]);
      if (named.status === 'rejected') warnings.push(say(words.unnamed, { why: sentence(named.reason) }));
      lacksSpareKey = !this.#isRestored && (!isCopied || copied.status === 'rejected');
    }
    if (claim.state === 'waiting' && hostLink.isHeld)
      await hostLink.use({ type: 'admit', player: node.key.peer }).catch(() => {});
    while (claim.state === 'waiting') {
      screen.show({ status: words.waiting, isWaiting: true });
      await sleep(POLL_MS);
      claim = await node.claim();
    }
    const table = 'table' in claim ? claim.table : offer.table;
    if (claim.state === 'member' || claim.state === 'received_before')
      return { table, lacksSpareKey, greeting: [words.welcomeBack, ...warnings].join(' ') };
    if (claim.state !== 'joined' && claim.state !== 'received') return this.#turnAway(claim, table);
    // A tournament is about the score, and not the chips.
    const welcome = this.#isTournament
      ? []
      : [say(claim.amount ? words.received : words.joined, { n: chips(claim.amount) })];
    return { table, lacksSpareKey, greeting: [...welcome, ...warnings].join(' ') };
  }

  /**
   * Says why the link brings no chips, and offers what remains.
   *
   * @param {Claim} claim
   * @param {number | null} table
   * @param {HTMLElement[]} [notes]
   * @returns {Promise<Entry | null>}
   */
  async #turnAway(claim, table, notes) {
    const canRetry = ['expired', 'full', 'too_many_waiting'].includes(claim.state);
    const status = words.refused['at_member_limit' in claim ? 'at_member_limit' : claim.state];
    const others = [this.#returning(), canRetry && this.#other('again', words.again), this.#tv()];
    const choice = await this.#ask({ status, button: hostLink.isHeld ? words.manage : words.watch, others, notes });
    return choice === 'go' ? { table, greeting: '' } : null;
  }

  /** Shows a step, and resolves with `go` or another choice. @param {Parameters<Welcome['show']>[0]} step @returns {Promise<string>} */
  #ask(step) {
    return new Promise((resolve) => {
      this.#choose = resolve;
      this.screen.show({ ...step, submit: () => resolve('go') });
    });
  }

  /** @param {string} choice @param {string} label */
  #other(choice, label) {
    return h('button', { type: 'button', class: 'bare', onclick: () => this.#choose(choice) }, label);
  }

  /** The button for the TV view. It changes the address, on which `enter` reloads the page as a spectator. */
  #tv() {
    if (!arrival.ticket || !this.node.invitation?.group) return null;
    return h('button', { id: 'join-tv', type: 'button', onclick: () => askForTv(true) }, icon('tv'), words.tv);
  }

  #returning() {
    return h(
      'button',
      {
        id: 'join-return',
        type: 'button',
        class: 'bare',
        onclick: async () => (await this.#recover()).open(this.screen.name.value),
      },
      words.returning,
    );
  }

  async #recover() {
    const recovery = await recoveryOf(this.node);
    recovery.onRestored = () => {
      this.#isRestored = true;
      this.#choose('restored');
    };
    return recovery;
  }
}
