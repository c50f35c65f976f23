//! Requests that change state.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use bitcraps_protocol::chain::game::GameOperation;
use bitcraps_protocol::chain::{Operation, TableAction, TableId};
use bitcraps_protocol::craps::spoken::{self, SomeOdds, Typed};
use bitcraps_protocol::craps::{Bet, Chips, Player, Round, Rules, Table};
use bitcraps_protocol::event::Command;
use bitcraps_protocol::identity::{Address, PeerId, ProofOfWork};
use bitcraps_protocol::wire::Text;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};

use crate::house::House;
use crate::{CauseCode, Code, RequestError, parse_peer};

/// An operation for the node to sign with its key and submit to the chain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct TransactionRequest {
    /// The operation.
    pub operation: OperationRequest,
    /// Whether to delay the response until the transaction is finalized and, for a roll, settled.
    /// The wait times out after 20 seconds.
    #[serde(default)]
    pub wait: bool,
}

/// A request to create an invitation ticket.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct InvitationRequest {
    /// Chips that the ticket carries, paid by this node's account.
    #[serde(default, deserialize_with = "amount")]
    #[cfg_attr(feature = "schema", schemars(with = "crate::schema::Amount"))]
    pub chips: u64,
    /// The id of the table to invite to.
    #[serde(default)]
    pub table: Option<u32>,
    /// Whether the ticket is for a relay, which forwards members' messages without decrypting
    /// them. Such a ticket contains no network key.
    #[serde(default)]
    pub relay: bool,
}

/// An operation on behalf of this node's account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(tag = "type", rename_all = "snake_case", deny_unknown_fields)]
pub enum OperationRequest {
    /// Pays another account.
    Transfer {
        /// The recipient's address or, on a full node, name.
        to: String,
        /// The number of chips.
        #[serde(deserialize_with = "amount")]
        #[cfg_attr(feature = "schema", schemars(with = "crate::schema::Amount"))]
        amount: u64,
    },
    /// Opens a table.
    OpenTable {
        /// The table's name.
        name: String,
        /// The house rules, in the format of a rules file. Defaults to the standard rules.
        #[serde(
            default,
            deserialize_with = "rules",
            serialize_with = "crate::rounding::serialize"
        )]
        #[cfg_attr(feature = "schema", schemars(with = "Option<House>"))]
        rules: Option<Box<Rules>>,
        /// The initial bank, in chips.
        #[serde(deserialize_with = "amount")]
        #[cfg_attr(feature = "schema", schemars(with = "crate::schema::Amount"))]
        bank: u64,
    },
    /// Closes a table that this account owns.
    CloseTable {
        /// The table id.
        table: u32,
    },
    /// Takes a seat.
    Sit {
        /// The table id.
        table: u32,
    },
    /// Leaves a seat.
    Stand {
        /// The table id.
        table: u32,
    },
    /// Makes a bet, or adds to one.
    Bet {
        /// The table id.
        table: u32,
        /// The table's current round.
        round: u64,
        /// The kind of bet, for example `pass` or `place:6`.
        bet: String,
        /// The number of chips.
        #[serde(deserialize_with = "amount")]
        #[cfg_attr(feature = "schema", schemars(with = "crate::schema::Amount"))]
        amount: u64,
    },
    /// Takes a bet down.
    TakeDown {
        /// The table id.
        table: u32,
        /// The table's current round.
        round: u64,
        /// The kind of bet.
        bet: String,
        /// The number of chips to take down. Defaults to the whole bet.
        #[serde(
            default,
            deserialize_with = "optional_amount",
            skip_serializing_if = "Option::is_none"
        )]
        #[cfg_attr(feature = "schema", schemars(with = "Option<crate::schema::Amount>"))]
        amount: Option<u64>,
    },
    /// Turns a bet on or off.
    SetWorking {
        /// The table id.
        table: u32,
        /// The table's current round.
        round: u64,
        /// The kind of bet.
        bet: String,
        /// Whether the bet works on the next rolls.
        on: bool,
    },
    /// Adds chips to a table's bank.
    Fund {
        /// The table id.
        table: u32,
        /// The number of chips.
        #[serde(deserialize_with = "amount")]
        #[cfg_attr(feature = "schema", schemars(with = "crate::schema::Amount"))]
        amount: u64,
    },
    /// Withdraws unreserved chips from the bank of a table that this account owns.
    Draw {
        /// The table id.
        table: u32,
        /// The number of chips.
        #[serde(deserialize_with = "amount")]
        #[cfg_attr(feature = "schema", schemars(with = "crate::schema::Amount"))]
        amount: u64,
    },
    /// Agrees to roll before the betting window ends.
    Ready {
        /// The table id.
        table: u32,
        /// The table's current round.
        round: u64,
    },
    /// Passes the dice to the next player.
    PassDice {
        /// The table id.
        table: u32,
        /// The table's current round.
        round: u64,
    },
    /// Throws the dice.
    Roll {
        /// The table id.
        table: u32,
        /// The table's current round.
        round: u64,
    },
    /// Sets the player's display name.
    SetName {
        /// The name. An empty one removes it.
        name: String,
    },
    /// Unseats a player at this account's table until readmitted. Their bets are returned or
    /// play out.
    Remove {
        /// The table id.
        table: u32,
        /// The player's address or public key.
        player: String,
    },
    /// Lets a removed player sit again.
    Readmit {
        /// The table id.
        table: u32,
        /// The player's address or public key.
        player: String,
    },
    /// Mutes a player in the chat of this account's table.
    Mute {
        /// The table id.
        table: u32,
        /// The player's address or public key.
        player: String,
    },
    /// Lets a muted player chat again.
    Unmute {
        /// The table id.
        table: u32,
        /// The player's address or public key.
        player: String,
    },
    /// Stops bets and rolls at this account's table.
    Pause {
        /// The table id.
        table: u32,
    },
    /// Ends a pause.
    Resume {
        /// The table id.
        table: u32,
    },
    /// Closes this account's table after the seven-out, or at once if no hand is under way.
    LastHand {
        /// The table id.
        table: u32,
    },
    /// Cancels the last hand.
    CancelLastHand {
        /// The table id.
        table: u32,
    },
    /// Starts a night of this account's game, which resets tonight's standings. The first night
    /// creates the game.
    StartNight {
        /// The id of a table that this account owns.
        table: u32,
        /// The usual number of chips in a buy-in or re-buy.
        #[serde(deserialize_with = "amount")]
        #[cfg_attr(feature = "schema", schemars(with = "crate::schema::Amount"))]
        buy_in: u64,
    },
    /// Revokes the group invitation of this account's game, and refunds its escrow.
    Revoke {},
    /// Admits a waiting player to this account's game. The invitation pays the buy-in.
    Admit {
        /// The player's address or public key.
        player: String,
    },
    /// Asks a game's host for a re-buy.
    RequestRebuy {
        /// The host's address or public key.
        host: String,
    },
    /// Withdraws the request for a re-buy.
    WithdrawRebuy {
        /// The host's address or public key.
        host: String,
    },
    /// Pays a buy-in or re-buy from this account, and makes the player a member of its game.
    Grant {
        /// The player's address, or the public key of an existing account.
        player: String,
        /// The number of chips, which may be 0.
        #[serde(deserialize_with = "amount")]
        #[cfg_attr(feature = "schema", schemars(with = "crate::schema::Amount"))]
        amount: u64,
    },
    /// Declines a player's request to join this account's game, or for a re-buy.
    Decline {
        /// The player's address or public key.
        player: String,
    },
    /// Removes a member from the standings of this account's game. Its results count for the
    /// others.
    Forget {
        /// The player's address or public key.
        player: String,
    },
}

impl OperationRequest {
    /// Validates the request and converts it to an [`Operation`].
    pub fn into_operation(self) -> Result<Operation, RequestError> {
        Ok(match self {
            Self::Transfer { to, amount } => {
                let to: Address = to.parse().map_err(|error| {
                    RequestError::invalid(format!("the address {to:?} {error}"))
                })?;
                Operation::Transfer { to, amount: Chips(amount) }
            }
            Self::OpenTable { name, rules, bank } => {
                let name = Text::new(name).map_err(|error| {
                    RequestError::invalid(format!("the table's name is {error}"))
                })?;
                Operation::OpenTable {
                    name,
                    rules: rules.map_or_else(Rules::default, |rules| *rules),
                    bank: Chips(bank),
                }
            }
            Self::CloseTable { table } => Operation::CloseTable { table: TableId(table) },
            Self::Sit { table } => Operation::Sit { table: TableId(table) },
            Self::Stand { table } => Operation::Stand { table: TableId(table) },
            Self::Bet { table, round, bet, amount } => Operation::Bet {
                table: TableId(table),
                round: Round(round),
                bet: parse_bet(&bet)?,
                amount: Chips(amount),
            },
            Self::TakeDown { table, round, bet, amount } => Operation::TakeDown {
                table: TableId(table),
                round: Round(round),
                bet: parse_bet(&bet)?,
                amount: amount.map(Chips),
            },
            Self::SetWorking { table, round, bet, on } => Operation::SetWorking {
                table: TableId(table),
                round: Round(round),
                bet: parse_bet(&bet)?,
                on,
            },
            Self::Fund { table, amount } => {
                Operation::Fund { table: TableId(table), amount: Chips(amount) }
            }
            Self::Draw { table, amount } => {
                Operation::Draw { table: TableId(table), amount: Chips(amount) }
            }
            Self::Ready { table, round } => {
                Operation::Ready { table: TableId(table), round: Round(round) }
            }
            Self::PassDice { table, round } => {
                Operation::PassDice { table: TableId(table), round: Round(round) }
            }
            Self::Roll { table, round } => {
                Operation::Roll { table: TableId(table), round: Round(round) }
            }
            Self::SetName { name } => {
                let name = Text::new(name)
                    .map_err(|error| RequestError::invalid(format!("the name is {error}")))?;
                Operation::SetName { name }
            }
            Self::Remove { table, player } => {
                manage(table, TableAction::Remove { player: parse_peer(&player)? })
            }
            Self::Readmit { table, player } => {
                manage(table, TableAction::Readmit { player: parse_peer(&player)? })
            }
            Self::Mute { table, player } => {
                manage(table, TableAction::Mute { player: parse_peer(&player)?, muted: true })
            }
            Self::Unmute { table, player } => {
                manage(table, TableAction::Mute { player: parse_peer(&player)?, muted: false })
            }
            Self::Pause { table } => manage(table, TableAction::Pause { paused: true }),
            Self::Resume { table } => manage(table, TableAction::Pause { paused: false }),
            Self::LastHand { table } => manage(table, TableAction::LastHand { called: true }),
            Self::CancelLastHand { table } => {
                manage(table, TableAction::LastHand { called: false })
            }
            Self::StartNight { table, buy_in } => {
                GameOperation::StartNight { table: TableId(table), buy_in: Chips(buy_in) }.into()
            }
            Self::Revoke {} => GameOperation::Revoke.into(),
            Self::Admit { player } => GameOperation::Admit { player: parse_peer(&player)? }.into(),
            Self::RequestRebuy { host } => {
                GameOperation::RequestRebuy { host: parse_peer(&host)?, wanted: true }.into()
            }
            Self::WithdrawRebuy { host } => {
                GameOperation::RequestRebuy { host: parse_peer(&host)?, wanted: false }.into()
            }
            Self::Grant { player, amount } => {
                GameOperation::Grant { player: grantee(&player)?, amount: Chips(amount) }.into()
            }
            Self::Decline { player } => {
                GameOperation::Decline { player: parse_peer(&player)? }.into()
            }
            Self::Forget { player } => {
                GameOperation::Forget { player: parse_peer(&player)? }.into()
            }
        })
    }

    /// Returns the table if the operation names odds without their flat bet, so that the bets on
    /// that table are needed to resolve them.
    pub fn unnamed_odds(&self) -> Option<TableId> {
        self.unresolved_odds().map(|(table, ..)| table)
    }

    /// Resolves such odds against the bets of `player` at `table`.
    pub fn resolve_odds(mut self, table: &Table, player: Player) -> Result<Self, RequestError> {
        let Some((_, odds, to_make)) = self.unresolved_odds() else { return Ok(self) };
        let named =
            if to_make { odds.to_make(table, player) } else { odds.that_are_up(table, player) };
        let named = named.map_err(|error| {
            RequestError::new(Code::Refused, CauseCode::UNRESOLVED_ODDS, error.to_string())
        })?;
        if let Self::Bet { bet, .. } | Self::TakeDown { bet, .. } | Self::SetWorking { bet, .. } =
            &mut self
        {
            *bet = named.to_string();
        }
        Ok(self)
    }

    /// Returns the table, the unresolved odds, and whether the operation places them.
    fn unresolved_odds(&self) -> Option<(TableId, SomeOdds, bool)> {
        let (table, bet, to_make) = match self {
            Self::Bet { table, bet, .. } => (*table, bet, true),
            Self::TakeDown { table, bet, .. } | Self::SetWorking { table, bet, .. } => {
                (*table, bet, false)
            }
            _ => return None,
        };
        match spoken::bet(bet) {
            Ok(Typed::Odds(odds)) => Some((TableId(table), odds, to_make)),
            Ok(Typed::Bet(_)) | Err(_) => None,
        }
    }

    /// Returns the table and round if the operation is a roll.
    pub fn roll(&self) -> Option<(TableId, Round)> {
        match *self {
            Self::Roll { table, round } => Some((TableId(table), Round(round))),
            Self::Transfer { .. }
            | Self::OpenTable { .. }
            | Self::CloseTable { .. }
            | Self::Sit { .. }
            | Self::Stand { .. }
            | Self::Bet { .. }
            | Self::TakeDown { .. }
            | Self::SetWorking { .. }
            | Self::Fund { .. }
            | Self::Draw { .. }
            | Self::Ready { .. }
            | Self::PassDice { .. }
            | Self::SetName { .. }
            | Self::Remove { .. }
            | Self::Readmit { .. }
            | Self::Mute { .. }
            | Self::Unmute { .. }
            | Self::Pause { .. }
            | Self::Resume { .. }
            | Self::LastHand { .. }
            | Self::CancelLastHand { .. }
            | Self::StartNight { .. }
            | Self::Revoke {}
            | Self::Admit { .. }
            | Self::RequestRebuy { .. }
            | Self::WithdrawRebuy { .. }
            | Self::Grant { .. }
            | Self::Decline { .. }
            | Self::Forget { .. } => None,
        }
    }
}

const fn manage(table: u32, action: TableAction) -> Operation {
    Operation::Manage { table: TableId(table), action }
}

/// Parses an address or a public key. Only a new account needs the address's proof of work.
fn grantee(id: &str) -> Result<Address, RequestError> {
    let without_proof = Address { peer: parse_peer(id)?, proof: ProofOfWork::default() };
    Ok(id.trim().parse().unwrap_or(without_proof))
}

fn parse_bet(text: &str) -> Result<Bet, RequestError> {
    let bet = spoken::whole_bet(text);
    bet.map_err(|error| RequestError::invalid(format!("{text:?}: {error}")))
}

fn amount<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
    Chips::deserialize(deserializer).map(|Chips(number)| number)
}

pub(crate) fn optional_amount<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<u64>, D::Error> {
    let chips = Option::<Chips>::deserialize(deserializer)?;
    Ok(chips.map(|Chips(number)| number))
}

/// Deserializes rules in the format of a rules file. The chain validates them.
fn rules<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Box<Rules>>, D::Error> {
    let Some(house) = Option::<House>::deserialize(deserializer)? else { return Ok(None) };
    house.unchecked("rules").map(|rules| Some(Box::new(rules))).map_err(D::Error::custom)
}

/// A request to propose or approve a new key for a private network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum RotationRequest {
    /// Proposes a new key for the member list.
    Make {
        /// The members to exclude, by address or public key. Validators cannot be excluded.
        #[serde(default)]
        without: Vec<String>,
        /// The members to add.
        #[serde(default)]
        with: Vec<String>,
    },
    /// Approves the proposal with this id.
    Endorse(String),
}

impl RotationRequest {
    /// Validates the request and converts it to a node command.
    pub fn into_command(self) -> Result<Command, RequestError> {
        let peers = |ids: Vec<String>| {
            ids.iter().map(|id| parse_peer(id)).collect::<Result<Vec<PeerId>, RequestError>>()
        };
        Ok(match self {
            Self::Make { without, with } => {
                Command::Rotate { without: peers(without)?, with: peers(with)? }
            }
            Self::Endorse(id) => {
                let message = "the id of a proposed key has 64 hexadecimal digits";
                let bad = |_| RequestError::invalid(message);
                Command::Endorse { rotation: id.parse().map_err(bad)? }
            }
        })
    }
}

/// An approved key proposal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RotationView {
    /// The proposal id, which other validators use to approve it.
    pub id: String,
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::craps::Ratio;
    use serde_json::json;

    use super::*;

    fn operation(value: serde_json::Value) -> Result<Operation, String> {
        let request: OperationRequest =
            serde_json::from_value(value).map_err(|error| error.to_string())?;
        request.into_operation().map_err(|failure| failure.message)
    }

    #[test]
    fn accepts_informal_bet_names_and_amounts() {
        let typed =
            json!({"type": "bet", "table": 1, "round": 2, "bet": "Don’t Pass", "amount": "$1,000"});
        let plain =
            json!({"type": "bet", "table": 1, "round": 2, "bet": "dont_pass", "amount": 1000});
        assert_eq!(operation(typed), operation(plain));
        let wrong = json!({"type": "take_down", "table": 1, "round": 2, "bet": "place"});
        assert!(operation(wrong).unwrap_err().contains("needs one of its numbers"));
    }

    #[test]
    fn open_table_accepts_the_rules_file_format() {
        let open = |rules| {
            operation(json!({"type": "open_table", "name": "x", "bank": 5, "rules": rules}))
        };
        let mut expected = Rules::default();
        expected.odds.six_eight = Ratio::to(10, 1);
        for rules in [
            json!({"odds": {"six_eight": "10:1"}}),
            json!({"preset": "standard", "overrides": {"odds": {"six_eight": "10:1"}}}),
            serde_json::to_value(&expected).unwrap(),
        ] {
            let Ok(Operation::OpenTable { rules: read, .. }) = open(rules.clone()) else {
                panic!("{rules} are rules")
            };
            assert_eq!(read, expected, "{rules}");
        }
        let wrong = open(json!({"odds": {"six_eight": "much"}})).unwrap_err();
        assert!(wrong.contains("rules.odds.six_eight: not a ratio"), "{wrong}");
    }
}
