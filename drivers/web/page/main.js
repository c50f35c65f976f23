// @ts-check
/**
 * Draws the empty table, lets the player in, and connects the parts of the page.
 *
 * @module
 */

import { askForTv, parseLink, wantsTv } from './join/address.js';
import { Chat } from './social/chat.js';
import { byId, h } from './ui/dom.js';
import { enter } from './join/entrance.js';
import { isGameRestored } from './join/restored.js';
import { Game } from './table/game.js';
import { connectHeader, emptyHeader } from './table/header.js';
import { Lobby } from './social/lobby.js';
import { Menu } from './menu/menu.js';
import { Proof } from './social/proof.js';
import { Rolls } from './social/rolls.js';
import { Screen, emptyTable } from './table/screen.js';
import { Sheet } from './ui/sheet.js';
import { Sound } from './ui/sound.js';
import { Standings } from './social/standings.js';
import { words } from './text/table.js';
import { capital, text } from './text/format.js';
import { Tv } from './table/tv.js';
import { watchVersion } from './menu/update.js';

const sound = new Sound();
const furniture = emptyTable();
emptyHeader(sound);
/** A page that opens in the TV view watches with a temporary key. */
const isSpectator = wantsTv();
document.body.classList.toggle('tv', isSpectator);

const { node, table, greeting } = await enter(isSpectator);
const game = new Game(node);
const [chat, standings, rolls, proof, lobby] = [new Chat(game), new Standings(game), new Rolls(game), new Proof(game), new Lobby(game)];
const menu = new Menu(game, () => [
  ...(game.isShooter ? [{ label: words.menu.passDice, open: () => game.passDice() }] : []),
  { label: words.menu.standings, open: () => standings.open() },
  { label: words.menu.rolls, open: () => rolls.open() },
  { label: words.menu.guide, open: () => screen.teach() },
  { label: words.menu.tv, open: () => askForTv(true) },
  { label: words.menu.tables, open: () => lobby.open() },
]);
const screen = new Screen(furniture, game, { sound, rebuy: menu.rebuy, openStandings: () => standings.open(), openLobby: () => lobby.open() });
const tv = new Tv(node, standings);
connectHeader(game, chat);
void watchVersion(node);
for (const [id, sheet] of Object.entries({ chat, standings, verified: proof, history: rolls })) byId(id).addEventListener('click', () => sheet.open());

/** Follows the TV switch in the address. */
function showView() {
  screen.isTv = wantsTv();
  screen.draw();
  void tv.show(screen.isTv);
}

addEventListener('hashchange', () => {
  showView();
  const id = parseLink(location.hash).table;
  if (id !== null) void game.visit(id);
});

// A phone that slept has missed events.
document.addEventListener('visibilitychange', () => !document.hidden && void game.refresh());
game.addEventListener('closed', () => lobby.open());

/** Only a reload recovers a node that has halted. @type {Sheet | undefined} */
let halted;
node.addEventListener('change', () => {
  const why = node.condition.halted;
  if (!why || halted || isGameRestored(node)) return;
  const sheet = (halted = new Sheet('halted', words.status.halted));
  sheet.addEventListener('close', () => location.reload());
  sheet.open(h('p', {}, capital(why)), h('button', { type: 'button', class: 'primary', onclick: () => sheet.close() }, text.reload));
});

showView();
if (table === null) lobby.open();
await game.visit(table);
if (greeting) game.tell(greeting);
