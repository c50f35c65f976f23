// A run as the page uses it: one list of items in the order of time, and a row for each node.

import { formatDuration } from './format.js';

/** @import { Data, Item, Row } from './types.js' */

/** Largest network whose rows are in the order of their nodes. Larger ones group hostile nodes. */
const UNGROUPED_NODES = 40;

const FAULTS_END = 'Faults end. Honest validators that recovery does not need are stopped.';

const ROLE_NAMES = { validator: 'validator', player: 'player', light: 'light node', relay: 'relay' };

/** Values of a message's `delivery`. Higher ones are the reasons why it was lost. */
export const DELIVERED = 0;
export const IN_FLIGHT = 1;

export class Run {
  /** @param {Data} data */
  constructor(data) {
    this.data = data;
    /** The node of each row. */
    this.rows = data.nodes.map((_, node) => node);
    if (this.rows.length > UNGROUPED_NODES) {
      const roles = Object.keys(ROLE_NAMES);
      const rank = data.nodes.map((it) => 2 * roles.indexOf(it.role) + Number(it.hostile));
      this.rows.sort((one, other) => (rank[one] ?? 0) - (rank[other] ?? 0));
    }
    this.rowOfNode = new Map(this.rows.map((node, row) => [node, row]));
    /** For each node and column of the overview, how many blocks it is behind. */
    this.lags = data.overview.lags.map((runs) =>
      Uint32Array.from(runs.flatMap(([lag, columns]) => Array(columns).fill(lag))),
    );
    /** @type {Item | null} */
    this.violation =
      data.violation &&
      eventItem(
        'violation',
        data.violation.at,
        data.violation.place,
        `${data.violation.check}: ${data.violation.message}`,
      );
    this.items = [...eventItems(data), ...data.messages.rows.map((row) => messageItem(data, row))];
    this.faultsEnd = data.healed === null ? null : eventItem('fault', data.healed, null, FAULTS_END);
    if (this.faultsEnd) this.items.unshift(this.faultsEnd);
    if (this.violation) this.items.push(this.violation);
    this.items.sort((one, other) => one.at - other.at);
    this.samples = sampleItems(data);
    this.firstRolls = data.rolls.map(([at, node, dice]) => eventItem('rolled', at, node, `Dice ${dice.join(' and ')}`));
    const incidents = this.items.filter((it) => ['fault', 'accusation'].includes(it.kind) || it === this.violation);
    /** What the list shows for the whole run. */
    this.mainEvents = [...incidents, ...this.firstRolls].sort((one, other) => one.at - other.at);
  }

  /** @param {number} node */
  rowOf(node) {
    return this.rowOfNode.get(node) ?? 0;
  }

  /** @param {number} node */
  isHostile(node) {
    return this.data.nodes[node]?.hostile ?? false;
  }

  /** @param {number} node */
  role(node) {
    return ROLE_NAMES[this.data.nodes[node]?.role ?? 'player'];
  }

  /** @param {number} node */
  name(node) {
    return `${this.role(node)} ${node}${this.isHostile(node) ? ' (hostile)' : ''}`;
  }

  /**
   * Whether a node follows the chain. Relays do not, so they cannot lag.
   *
   * @param {number} node
   */
  followsChain(node) {
    return this.data.nodes[node]?.role !== 'relay';
  }

  /**
   * Returns the column of the overview that is sampled next after a time.
   *
   * @param {number} at
   */
  columnAt(at) {
    const { interval, columns } = this.data.overview;
    return Math.max(0, Math.min(columns.length - 1, Math.floor(at / interval)));
  }

  /**
   * Describes a node at a time.
   *
   * @param {number} node
   * @param {number} at
   */
  condition(node, at) {
    const lag = this.lags[node]?.[this.columnAt(at)] ?? 0;
    const height = (this.data.overview.columns[this.columnAt(at)]?.[0] ?? 0) - lag;
    const isDown = this.data.outages.some(([it, from, to]) => it === node && from <= at && at <= to);
    const isCut = this.data.partitions.some((it) => it.from <= at && at <= it.to && it.nodes.includes(node));
    return [
      this.name(node),
      this.followsChain(node) && `height ${height}, ${lag === 0 ? 'up to date' : `${lag} behind`}`,
      isDown && 'down',
      isCut && 'partitioned',
    ]
      .filter(Boolean)
      .join(' · ');
  }

  /**
   * Describes an item in one line, without its time.
   *
   * @param {Item} item
   */
  line(item) {
    if (!item.row) return item.node === null ? item.text : `node ${item.node}: ${item.text}`;
    const lost = item.row[4] > IN_FLIGHT ? ' (not delivered)' : '';
    return `${item.node} → ${item.row[2]}${lost}: ${item.text}`;
  }
}

/**
 * @param {string} kind
 * @param {number} at
 * @param {number | null} node
 * @param {string} text
 * @returns {Item}
 */
function eventItem(kind, at, node, text) {
  return { kind, at, end: at, node, text };
}

/** @param {Data} data */
function eventItems(data) {
  const steps = data.steps.map(([at, node, kind, view]) => {
    if (kind === 'entered') return eventItem(kind, at, node, `enters view ${view}`);
    if (kind === 'finalized') return eventItem(kind, at, node, `the block of view ${view} is final`);
    if (kind === 'rolled') return eventItem(kind, at, node, `shows the dice of view ${view}`);
    return eventItem('process', at, node, kind === 'start' ? 'process starts' : 'process stops');
  });
  const votes = data.votes.map(([at, node, kind, view, block]) => {
    const verb = kind === 'propose' ? 'proposes' : `votes to ${kind}`;
    return eventItem(kind, at, node, `${verb} ${block && `block ${block} in `}view ${view}`);
  });
  const faults = data.faults.map(([at, node, text]) => eventItem('fault', at, node, text));
  const notes = data.notes.map(([at, node, text]) => eventItem('note', at, node, text));
  const accusations = data.accusations.map(([at, node, accused, offence]) =>
    eventItem('accusation', at, node, `proves that node ${accused} ${offence}`),
  );
  return [...faults, ...accusations, ...steps, ...votes, ...notes];
}

/**
 * @param {Data} data
 * @param {Row} row
 * @returns {Item}
 */
function messageItem(data, row) {
  const [at, node, , , , transit, , content] = row;
  const { topic = 'other', summary = '' } = data.messages.contents[content] ?? {};
  return { kind: `message-${topic}`, at, end: at + transit, node, text: summary, row };
}

/**
 * @param {Data} data
 * @returns {Item[]}
 */
function sampleItems({ latencies: [blocks, toFinal, toDice] }) {
  const series = [
    { ...toFinal, kind: 'to-final', what: 'from a command until it is final at its node' },
    { ...blocks, kind: 'block', what: 'from a proposal until the block is final at the first node' },
    { ...toDice, kind: 'to-dice', what: 'from a throw until its node shows the dice' },
  ];
  return series.flatMap(({ samples, kind, what }) =>
    samples.map(([at, latency]) => ({ ...eventItem(kind, at, null, `${formatDuration(latency)} ${what}`), latency })),
  );
}
