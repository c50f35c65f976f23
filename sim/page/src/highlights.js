// The first faults, accusations and rolls of a run, as links into its timeline.

import { byId, element, formatCount, formatTime } from './format.js';
import { symbol } from './header.js';
import { kindOf } from './kinds.js';

/** @import { Run } from './run.js' */
/** @import { Item } from './types.js' */

/** The most faults, and the most accusations, that get a link. */
const HIGHLIGHTED = 4;

/**
 * @param {Run} run
 * @param {(item: Item) => void} onSelect
 */
export function showHighlights(run, onSelect) {
  const { header, faults, accusations } = run.data;
  byId('highlights').hidden = !header.recorded;
  /** @type {(kind: string) => Item[]} */
  const first = (kind) => run.items.filter((it) => it.kind === kind && it !== run.faultsEnd).slice(0, HIGHLIGHTED);
  /** @type {[title: string, kind: string, items: Item[], total: number][]} */
  const rows = [
    ['Faults', 'fault', first('fault'), faults.length],
    ['Accusations', 'accusation', first('accusation'), accusations.length],
    ['Rolls', 'rolled', run.firstRolls, header.settled],
  ];
  for (const [title, kind, items, total] of rows) {
    const links = items.map((item) => {
      const text = kind === 'rolled' ? item.text : run.line(item);
      const link = element('button', '', element('time', 'muted', formatTime(item.at, 1000)), ' ', text);
      link.title = text;
      link.addEventListener('click', () => onSelect(item));
      return link;
    });
    const more = total > items.length ? `and ${formatCount(total - items.length)} more` : '';
    byId('highlights').append(
      element('dt', '', symbol(kindOf(kind)), title),
      element('dd', '', ...links, element('span', 'muted', total === 0 ? 'none' : more)),
    );
  }
}
