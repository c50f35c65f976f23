// The data that `sim/src/report/show/data.rs` writes into the page. Times are in microseconds.

/**
 * @typedef {object} Data
 * @property {Header} header
 * @property {number} end
 * @property {number | null} healed When the faults ended.
 * @property {Span | null} focus The time to show first.
 * @property {{ at: number, check: string, place: number | null, message: string } | null} violation
 * @property {{ role: Role, hostile: boolean }[]} nodes
 * @property {Overview} overview
 * @property {[Latencies, Latencies, Latencies]} latencies Of blocks, commands and dice.
 * @property {[node: number, from: number, to: number][]} outages
 * @property {{ from: number, to: number, nodes: number[] }[]} partitions
 * @property {[at: number, node: number | null, text: string][]} faults
 * @property {[at: number, node: number, accused: number, offence: string][]} accusations The first of each node.
 * @property {[at: number, node: number, dice: [number, number]][]} rolls The first that were settled.
 * @property {[at: number, node: number, kind: string, view: number][]} steps
 * @property {[at: number, node: number, kind: string, view: number, block: string][]} votes
 * @property {[at: number, node: number, text: string][]} notes
 * @property {Span | null} complete The time in which no event was left out, unless that is all of it.
 * @property {Messages} messages
 */

/**
 * @typedef {object} Header
 * @property {string} seed
 * @property {string} digest
 * @property {string[]} setup The configuration in short phrases.
 * @property {string} config The configuration as JSON.
 * @property {boolean} recorded Whether a timeline was recorded.
 * @property {boolean} clear Whether links are unencrypted.
 * @property {number} height
 * @property {number} nullified
 * @property {number} settled
 * @property {number} bets
 * @property {{ to_final: Percentiles, to_dice: Percentiles }} timing
 * @property {'passed' | 'incomplete' | 'violated'} verdict
 * @property {string | null} pause The longest pause with its cause.
 * @property {string[]} vacuous Requested events that never happened.
 * @property {string[]} ineffective Requested faults that had no effect.
 * @property {string} version The version of the simulator.
 * @property {{ command: string, file: [name: string, text: string] | null }} repeat
 */

/**
 * @typedef {object} Overview
 * @property {number} interval Column `i` is the state at `(i + 1) * interval`.
 * @property {[height: number, sent: number, undelivered: number][]} columns Running totals.
 * @property {[lag: number, columns: number][][]} lags For each node, run-length encoded.
 */

/**
 * @typedef {object} Messages
 * @property {Span} span The time in which no frame was left out.
 * @property {number} total Frames of the whole run.
 * @property {number} abridged Number of contents whose fields were left out.
 * @property {Row[]} rows
 * @property {{ topic: string, summary: string, fields: string }[]} contents
 * @property {string[]} envelopes
 */

/**
 * @typedef {[sent: number, from: number, to: number, bytes: number, delivery: number,
 *   transit: number, delays: number, content: number, envelope: number]} Row
 * @typedef {[from: number, to: number]} Span
 * @typedef {'validator' | 'player' | 'light' | 'relay'} Role
 * @typedef {{ count: number, p50_us: number, p90_us: number, max_us: number }} Percentiles
 * @typedef {{ group: number, samples: [at: number, latency: number][] }} Latencies
 */

/**
 * Anything that can be selected: an event, a message or a latency sample.
 *
 * @typedef {object} Item
 * @property {string} kind A key of `KINDS`.
 * @property {number} at
 * @property {number} end Its arrival if it is a message, else `at`.
 * @property {number | null} node The sender, if it is a message.
 * @property {string} text
 * @property {Row} [row] If it is a message.
 * @property {number} [latency] If it is a latency sample.
 */

/**
 * What a drawing needs, and where it leaves what can be clicked.
 *
 * @typedef {object} Scene
 * @property {CanvasRenderingContext2D} context
 * @property {import('./run.js').Run} run
 * @property {import('./viewport.js').Viewport} viewport
 * @property {Item[]} items The events and messages that pass the filters.
 * @property {Set<string>} hidden The kinds that are switched off.
 * @property {Item | null} selected
 * @property {number | null} node The selected node.
 * @property {Target[]} targets
 * @typedef {{ item: Item, x1: number, y1: number, x2: number, y2: number }} Target
 */

export {};
