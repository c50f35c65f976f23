// @ts-check
/**
 * The request and response types of the page's node (`page/node/node.js`). Browsers do not load this file.
 *
 * The types of the local API come from `api.d.ts`, which `npm run check` generates from the OpenAPI
 * description.
 *
 * @module
 */

/**
 * The node's status: a subset of `GET /v1/status`, plus the first four fields.
 *
 * @typedef {object} Condition
 * @property {boolean} online Whether it is connected to a full node.
 * @property {boolean} deceived Whether the server sent an invalid proof, which was discarded.
 * @property {string | null} [halt_cause] The machine-readable cause of a halt, as in `GET /v1/status`.
 * @property {boolean} [restored] Whether it has halted because the game was restored from a backup.
 * @property {boolean} lacks_network_key Whether the network is private, and the page has no current key.
 * @property {string} address The page's account address.
 * @property {string} peer Its public key, as used in `seats`, `bets` and `shooter`.
 * @property {string} network The network's id.
 * @property {string} name The network's name.
 * @property {number} height The height of the latest proved block.
 * @property {number} time_ms Its time.
 * @property {number} validators
 * @property {number} quorum The number of validators that must sign a block.
 * @property {boolean} insecure_dealer Whether one dealer could know every roll in advance.
 * @property {{peer: string}[]} [peers] The connected nodes. Absent until the genesis has arrived.
 * @property {Trust | null} [trust] Absent until the genesis has arrived.
 * @property {string} waiting_for A description of what the node is waiting for, or empty.
 * @property {string | null} halted The reason why the node halted: a quorum signed conflicting
 *   blocks, or the page was opened in another tab. Only a reload recovers from it.
 */

/** @typedef {import('./api.js').TrustView} Trust */
/** @typedef {import('./api.js').HostedSummary} TableSummary */
/** @typedef {import('./api.js').HostedTable} TableView */
/** @typedef {import('./api.js').GameView} GameView */

/**
 * A game's latest night. Once `is_open` is false, its results are final.
 *
 * @typedef {object} Night
 * @property {number} table
 * @property {boolean} is_open
 * @property {number} night
 * @property {number} started_ms
 * @property {number} link_expires_ms 0 without a group link.
 * @property {NightResults} tonight
 * @property {NightResults} overall
 */
/** @typedef {{players: {key: string, bought_in: number, net: number}[], others_net: number, bank_net: number}} NightResults Highest `net` first. */

/**
 * What the node has of a night (`Page::night_report`).
 *
 * @typedef {object} NightReport
 * @property {NightView} view
 * @property {Report | null} report `null` unless it is a tournament that has started.
 * @property {number | null} wanted_roll The round whose receipt the node needs next.
 */

/**
 * A night as its host has signed it, with the page's own scores once it has them (`protocol::night::NightView`).
 *
 * @typedef {object} NightView
 * @property {NightPlan} plan
 * @property {SignedResults} results
 * @property {string[]} bots
 * @property {string[]} season_bettors The members who have bet on some night, although their winnings do not show it.
 * @property {number} lead_ms How far block time was ahead of the host's clock when the night started.
 */

/**
 * @typedef {object} NightPlan
 * @property {number | null} first_round A table can serve several nights.
 * @property {{rolls: number, last_round: number} | null} goal
 * @property {{limit: number, max_bought_in: number} | null} rebuys
 * @property {Hold | null} hold
 * @property {{round: number, players: Record<string, number>} | null} next_break The earliest round, and each player's earliest time.
 * @property {boolean} breaks_off
 * @property {boolean} lobby Whether the night waits for its start.
 * @property {number | null} equal_chips The chips to which the host tops up each player.
 * @property {Record<string, number>} brought The chips that each player had before that.
 * @property {Tournament | null} tournament
 * @property {string[]} offline The players who have lost their connection to the host.
 * @property {Record<string, number>} colours
 * @property {Record<string, number>} wins The tournaments that each member has won.
 * @property {string[]} holders The winners of the latest finished tournament.
 * @property {string[]} rematch The players who have asked for a rematch.
 * @property {number | null} stopped_ms The block time at which the host's program was stopped, until it runs again.
 */

/**
 * The inputs of the places that the chain does not show.
 *
 * @typedef {object} SignedResults
 * @property {number} started_ms
 * @property {string[]} bettors The players who have had a bet decided.
 * @property {Record<string, number> | null} closed The players and their buy-ins when the table closed.
 * @property {Record<string, number>} [nets] Their net winnings then.
 * @property {string[] | null} contenders The players who can have a place, once the last counted roll is over.
 * @property {Record<string, number>} received The chips that each player has received from outside the game.
 * @property {Tournament | null} [tournament]
 */

/**
 * A night of three rounds, in which a rising stake is due at every come-out. The core reads further fields.
 *
 * @typedef {object} Tournament
 * @property {number} chips The score with which everybody starts.
 * @property {number[]} stakes The line bet that is due in each round.
 * @property {number} come_outs The number of come-outs in each round.
 * @property {number} played The number of come-outs whose line bets are decided.
 * @property {number | null} next_roll The table's round of the first roll that the scores lack.
 * @property {Record<string, Score>} scores By key. It is empty until the first roll.
 * @property {boolean} [is_fair] Whether it has the fair terms.
 * @property {boolean} [has_ended] Whether the table has closed.
 * @property {string[]} [banned]
 */

/**
 * The result of the page's own check of a tournament. The sentences name players by key.
 *
 * @typedef {object} Report
 * @property {Tournament} tournament The page's own scores if `is_computed`, and else those that the host has signed.
 * @property {boolean} is_computed
 * @property {string} summary
 * @property {string[]} alarms The points in which the host is wrong.
 * @property {string[]} claims The inputs of the scores that rest on the host's word.
 * @property {number | null} missing_receipts The number that the result's file still lacks; `null` until all rolls are verified.
 * @property {Omit<Story, 'awards'> | null} [story] A stored report may lack this and `awards`.
 * @property {Award[]} [awards]
 */
/**
 * The course of a tournament (`protocol::night::Story`).
 *
 * @typedef {object} Story
 * @property {number | null} round The table's round of the latest scored roll.
 * @property {Record<string, {bets: number, missed: number}>} changes That roll's effect on each score.
 * @property {StoryEvent[]} events That roll's news, most important first.
 * @property {Record<string, {start: number, won: number, lost: number, missed: number}>} totals The parts of each score.
 * @property {Award[]} awards One for each player, once the tournament has ended.
 */
/**
 * @typedef {{type: 'bust', key: string} | {type: 'lead', keys: string[]} | {type: 'last_come_out'}
 *   | {type: 'big_win' | 'big_loss' | 'missed', key: string, amount: number}
 *   | {type: 'round', round: number, stake: number}} StoryEvent
 */
/**
 * @typedef {object} Award
 * @property {string} key
 * @property {'big_win' | 'comeback' | 'hot_shooter' | 'streak' | 'front_runner' | 'contrarian' | 'high_roller'
 *   | 'hard_luck' | 'reliable' | 'spectator'} type
 * @property {string} title
 * @property {string} fact
 */
/** @typedef {{score: number, missed: number, skipped: number}} Score `missed` counts chips, and `skipped` come-outs. */
/** @typedef {{kind: 'break' | 'rest', by?: string | null, until_ms?: number | null}} Hold A pause that players can end. */

/** @typedef {{tables: TableSummary[], open: number, next: number | null}} TablePage */
/** @typedef {import('./api.js').BetChoice} BetChoice */
/** @typedef {import('./api.js').RollResult} RollResult */
/** @typedef {import('./api.js').PlayerView} PlayerView */
/** @typedef {import('./api.js').OddsView} OddsView */
/** @typedef {import('./api.js').OperationRequest} Operation */
/** @typedef {import('./api.js').PlayedView & {table?: number | null}} Played */
/** @typedef {import('./api.js').Cause} Cause */
/** @typedef {import('./api.js').ReceiptView} Shown */

/**
 * A player as the page shows them.
 *
 * @typedef {object} Person
 * @property {string} key The public key.
 * @property {string} name A label that no other player has, such as `anna` or `anna#3fa9`. The page's
 *   own player has their name here too, not "You".
 * @property {number} colour From the night's plan. The first 12 players have different ones.
 * @property {boolean} isYou
 */

/**
 * A player with a seat.
 *
 * @typedef {object} Seated
 * @property {boolean} seated False once they have left, while their contract bets play on.
 * @property {boolean} away
 * @property {boolean} ready
 * @property {boolean} shooter
 * @property {boolean} awaited Whether the shooter must wait for them to roll early.
 * @property {{bet: string, amount: number, working: boolean}[]} bets
 */

/** @typedef {Person & Seated} ScenePlayer */

/**
 * A settled roll, from its receipt.
 *
 * @typedef {object} Roll
 * @property {number} round
 * @property {[number, number]} dice
 * @property {number} time_ms
 * @property {string | null} shooter The key of who threw; `null` for the house.
 * @property {RollResult} own The result for the page's player, with the call and the new point.
 * @property {Record<string, Pick<RollResult, 'net' | 'bets' | 'moved'>>} results By key, for every
 *   player who had a bet decided or moved.
 */

/**
 * The house rules that the page prints or explains. Ratios look like `7:6`.
 *
 * @typedef {object} Rules
 * @property {boolean} [crapless]
 * @property {'two' | 'three' | 'twelve' | 'none'} [bar]
 * @property {{two: string, twelve: string, five_for_nine: boolean}} [field]
 * @property {Record<string, string>} [odds]
 * @property {Record<string, any>} [sides]
 * @property {{when: 'on_win' | 'upfront'}} [vig]
 * @property {number} [window_ms]
 * @property {number} [shooter_ms]
 */

/**
 * The core's terms of a new bet (`src/quote.rs`).
 *
 * @typedef {object} Quote
 * @property {string} pays Such as `7 to 6`.
 * @property {number} unit
 * @property {boolean} has_vig
 * @property {boolean} works Whether it is on for the next roll, unless the player turns it on or off.
 * @property {boolean} stays Whether it stays up after a win.
 * @property {number[]} totals Those on which it or a share of it can win, or which a side bet counts.
 * @property {(number | null)[]} nets The stake's net result for each roll, indexed like a scene's `preview`. It is
 *   `null` if the roll does not decide the bet, and for a side bet.
 * @property {number[]} prizes The stake's profits on a side bet, in the order of its pay table.
 */

/**
 * The part of a game that a quote needs.
 *
 * @typedef {object} Quoter
 * @property {{tool: (call: {tool: string} & Record<string, unknown>) => any}} node
 * @property {Rules} rules
 */

/**
 * A network that has stopped finalizing blocks.
 *
 * @typedef {object} Stall
 * @property {Person[]} validators The validators that may be missing.
 * @property {number} missing The smallest number of them that is missing.
 * @property {string} text A sentence to show, such as "Waiting for bert's computer…".
 */

/**
 * Everything on the table screen. `seat`, `table` and `players` come from one proof.
 *
 * @typedef {object} Scene
 * @property {PlayerView} seat
 * @property {TableView & {first_round?: number}} table With `first_round`, the rolls before it are left out.
 * @property {ScenePlayer[]} players In seat order.
 * @property {Person} you The page's player, with or without a seat.
 * @property {Person} host The table's owner.
 * @property {Roll | null} roll The latest roll. It is `null` until its receipt has arrived, which fires
 *   `change`; `table.history` may have the dice a moment earlier.
 * @property {number[]} [preview] The player's net result if the next roll is `die1` and `die2`, at index
 *   `(die1 - 1) * 6 + (die2 - 1)`. It is empty if the player has no bets, and absent with an older module.
 * @property {{pass: number[], dont_pass: number[]}} needs The totals on which each line wins on the next roll.
 * @property {string[]} contracts The player's bets that cannot come down.
 * @property {string[]} callable The player's bets that can be turned on and off.
 * @property {Stall | null} stall
 * @property {boolean} stuck Whether the roll in progress has waited unusually long for its dice.
 */

/**
 * The result of verifying a receipt, as in `bitcraps verify --json`.
 *
 * @typedef {object} Verdict
 * @property {boolean} holds
 * @property {{step: string, found: string}[]} passed The steps that passed, in order.
 * @property {string[]} [explanations] Those steps in plain words.
 * @property {{step: string, why: string} | null} failed The step that failed.
 * @property {Shown | null} shows The verified contents.
 * @property {Trust | null} [trust] The trust assumptions at the time of the roll.
 */

/**
 * @typedef {object} Key
 * @property {string} address The account address.
 * @property {string} peer
 * @property {boolean} isKept Whether the browser stores it. If not, it is lost with the page.
 * @property {() => string} words Returns the recovery phrase, which gives access to the chips.
 * @property {(words: string) => Promise<void>} restore Switches to the key of a recovery phrase, or
 *   rejects if the phrase is invalid. The former key is lost unless its phrase was saved.
 */

/**
 * The ticket that the page was opened with.
 *
 * @typedef {object} Invitation
 * @property {string} network
 * @property {string} name
 * @property {number | null} table The table to invite to.
 * @property {number | null} chips
 * @property {boolean} group Whether it is a group ticket.
 * @property {Promise<Claim>} claim The result of claiming its chips, or the first state of a group
 *   ticket's claim. Reading this property starts the claim.
 */

/**
 * The terms of the page's ticket.
 *
 * @typedef {object} Offer
 * @property {string | null} host The host's key, for a group ticket.
 * @property {number | null} table
 * @property {number} chips
 * @property {boolean} needs_approval
 * @property {Claim | null} claim The player's state, or `null` if there is something to claim.
 */

/**
 * @typedef {{state: 'none'} | {state: 'received' | 'received_before', amount: number}
 *   | {state: 'taken_before'} | {state: 'joined', amount: number, table: number}
 *   | {state: 'member', table: number} | {state: 'waiting'}
 *   | {state: 'full', at_member_limit?: true}
 *   | {state: 'declined' | 'expired' | 'too_many_waiting' | 'revoked' | 'replaced'}} Claim
 */

/**
 * The player's membership in a hosted game.
 *
 * @typedef {object} Membership
 * @property {string} host The host's key.
 * @property {number} buy_in The game's usual buy-in.
 * @property {number} bought The chips of all the player's buy-ins and re-buys.
 * @property {boolean} wants_rebuy Whether the player's request for a re-buy is pending.
 */

export {};
