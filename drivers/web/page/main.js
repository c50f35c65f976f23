// @ts-check
/**
 * Draws the empty table, lets the player in, and connects the parts of the page.
 *
 * @module
 */

import { askForTv, parseLink, wantsLobby, wantsTv } from './join/address.js';
import { byId, h } from './ui/dom.js';
import { enter } from './join/entrance.js';
import { isGameRestored } from './join/restored.js';
import { Game } from './table/game.js';
import { connectChat, connectHeader, emptyHeader } from './table/header.js';
import { later, loadStyles, preload } from './ui/later.js';
import { holdEntries } from './night/hold.js';
import { useRulesOf } from './night/rules.js';
import { isSandbox } from './node/routes.js';
import { Members } from './social/members.js';
import { Presence } from './tournament/presence.js';
import { Rebuy } from './menu/rebuy.js';
import { Screen, emptyTable } from './table/screen.js';
import { Sheet } from './ui/sheet.js';
import { Sound } from './ui/sound.js';
import { words } from './text/table.js';
import { capital, chips, say, text } from './text/format.js';
import { joinText } from './text/join.js';

// `boot.js` reloads the page until this point is reached.
byId('loading').dataset.started = '';
byId('loading').hidden = true;

const sound = new Sound();
const tableParts = emptyTable();
emptyHeader(sound);
/** A page that opens in the TV view watches with a temporary key. */
const isSpectator = wantsTv();
document.body.classList.toggle('tv', isSpectator);
const screenOn = later(() => import('./night/screen-on.js')).then(({ ScreenOn }) => new ScreenOn());
// A button that is tapped before its part has loaded is tapped again afterwards.
/** @type {HTMLElement | null} */
let tapped = null;
for (const id of ['menu', 'chat', 'standings', 'verified', 'history'])
  byId(id).addEventListener('click', () => (tapped = byId(id)));

const { node, table, greeting, lacksSpareKey } = await enter(isSpectator);
useRulesOf(node);
const game = new Game(node);
// The sandbox seats its visitor through this.
dispatchEvent(new CustomEvent('game', { detail: game }));
const rebuy = new Rebuy(game);
const members = new Members(game);
new Presence(game);
void screenOn.then((screenOn) => screenOn.follow(game));
/** Resolves when the parts at the end of this file are connected. */
const connected = new Promise((resolve) => game.addEventListener('connected', resolve));
const openLobby = () => void connected.then(() => lobby.open());
const openPlayer = async (/** @type {string} */ key) =>
  (await later(() => import('./social/player.js'))).openPlayer(game, members, key);
const screen = new Screen(tableParts, game, {
  sound,
  members,
  openPlayer,
  rebuy,
  openStandings: () => void connected.then(() => standings.open()),
  openLobby,
});
connectHeader(game);

/** Follows the TV switch in the address. */
function showView() {
  screen.isTv = wantsTv();
  screen.draw();
  void connected.then(() => tv.show(screen.isTv));
}

addEventListener('hashchange', () => {
  showView();
  const id = parseLink(location.hash).table;
  if (id !== null && id !== node.company.ended?.table) void game.visit(id);
});

// A phone that slept has missed events.
document.addEventListener('visibilitychange', () => !document.hidden && void game.refresh());
game.addEventListener('closed', (event) => void resume(/** @type {CustomEvent} */ (event).detail));

/** Shows what has become of the game at a closed table, or else the lobby. @param {number | null} id `null` for any game. */
async function resume(id) {
  await connected;
  if (await nights.resume(id)) return;
  lobby.open();
  if (id !== null) game.tell(words.did.closed, true);
}

/** Only a reload recovers a node that has halted. @type {Sheet | undefined} */
let halted;
node.addEventListener('change', () => {
  const why = node.condition.halted;
  if (!why || halted || isGameRestored(node)) return;
  const sheet = (halted = new Sheet('halted', words.status.halted));
  sheet.addEventListener('close', () => location.reload());
  sheet.open(
    h('p', {}, capital(why)),
    h('button', { type: 'button', class: 'primary', onclick: () => sheet.close() }, text.reload),
  );
});

showView();
if (table === null) void (wantsLobby() ? openLobby() : resume(null));
void Promise.all([game.visit(table), screen.shown]).then(() => {
  const { tournament } = game.night;
  // A tournament has a score in place of chips.
  const received = tournament ? say(joinText.join.received, { n: chips(tournament.chips) }) : '';
  const message = greeting.replace(received, '').trim();
  if (message) game.tell(message);
});

// The first bet needs nothing below.
void loadStyles(new URL('social/social.css', import.meta.url), true);
const [{ Chat }, { Lobby }, { Menu }, { Nights }, { Proof }, { Rolls }, { Standings }, { Tv }, { watchVersion }] =
  await Promise.all([
    later(() => import('./social/chat.js')),
    later(() => import('./social/lobby.js')),
    later(() => import('./menu/menu.js')),
    later(() => import('./night/nights.js')),
    later(() => import('./social/proof.js')),
    later(() => import('./social/rolls.js')),
    later(() => import('./social/standings.js')),
    later(() => import('./table/tv.js')),
    later(() => import('./menu/update.js')),
  ]);
const [chat, standings, rolls, proof, lobby] = [
  new Chat(game),
  new Standings(game),
  new Rolls(game),
  new Proof(game),
  new Lobby(game),
];
new Menu(game, rebuy, members, () => [
  ...(game.isShooter
    ? [{ label: words.menu.passDice, open: () => game.passDice(), place: /** @type {const} */ ('top') }]
    : []),
  ...holdEntries(game),
  { label: words.menu.standings, open: () => standings.open() },
  { label: words.menu.rolls, open: () => rolls.open() },
  nights.previousEntry,
  !nights.isClosingShown && { label: words.menu.guide, open: () => screen.teach() },
  { label: sound.isMuted ? words.menu.unmute : words.menu.mute, open: () => sound.toggle() },
  { label: words.menu.tv, open: () => askForTv(true), place: 'more' },
  { label: words.menu.tables, open: () => lobby.open(), place: 'more' },
]);
const tv = new Tv(game, standings, members, tableParts.dice, sound);
const nights = new Nights(game, (record) => rolls.open(record));
game.addEventListener('invitation', () => void tv.showCode());
connectChat(chat);
if (!isSandbox()) void watchVersion(node);
for (const [id, sheet] of Object.entries({ chat, standings, verified: proof, history: rolls }))
  byId(id).addEventListener('click', () => sheet.open());
game.dispatchEvent(new Event('connected'));
game.changed();
/** @type {HTMLElement | null} */ (tapped)?.click();
if (lacksSpareKey)
  void later(() => import('./menu/return-link.js')).then(({ offerReturnLink }) => offerReturnLink(game));
// In the frames of the sandbox, this would only compete with the first roll.
if (window.top === window) void preload();
