// @ts-check
/**
 * The open table: the ordinary page in the whole tab, beside the validators' panel. The bots play from the start.
 *
 * @module
 */

import { joinText } from '../text/join.js';
import { byId, h } from '../ui/dom.js';
import { handOver } from './handover.js';
import { Panel } from './panel.js';
import { words } from './text.js';
import { Visitor } from './visitor.js';

/** @param {import('./network.js').Network} network */
export function showOpenTable(network) {
  const panel = new Panel(network, {
    label: words.title,
    opensIfWide: true,
    other: h('a', { href: location.pathname }, words.toTournament),
    place({ button, banner, announcer, aside }) {
      byId('verified').after(button);
      byId('banner').after(banner);
      byId('play').append(announcer);
      byId('play').after(aside);
    },
    verify: () => byId('verified').click(),
  });
  const visitor = new Visitor(network, () => panel.open());
  handOver(network, { attach: (game) => visitor.attach(game), notes: [h('p', {}, joinText.join.oneTab)] });
}
