//! The requests that change something.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use bitcraps_protocol::chain::{Operation, TableId};
use bitcraps_protocol::craps::spoken::{self, SomeOdds, Typed};
use bitcraps_protocol::craps::{Bet, Chips, Player, Round, Rules, Table};
use bitcraps_protocol::event::Command;
use bitcraps_protocol::identity::{Address, PeerId};
use bitcraps_protocol::wire::Text;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};

use crate::house::House;
use crate::{Code, Failure};

/// `POST /v1/transactions`: signs an operation with the node's key and submits it to the chain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TransactionRequest {
    /// The operation.
    pub operation: OperationRequest,
    /// Whether to delay the answer until the transaction is final and, for a roll, the dice are
    /// known. The wait has a time limit.
    #[serde(default)]
    pub wait: bool,
}

/// `POST /v1/invitations`: makes a ticket.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct InvitationRequest {
    /// Chips that the ticket carries, paid by this node's account.
    #[serde(default, deserialize_with = "amount")]
    pub chips: u64,
    /// The table to which it invites.
    #[serde(default)]
    pub table: Option<u32>,
    /// Whether it is for a relay, which passes on the messages of members without reading them. The
    /// ticket then contains no network key.
    #[serde(default)]
    pub relay: bool,
}

/// An operation of this node's account; see [`Operation`] for the details.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case", deny_unknown_fields)]
pub enum OperationRequest {
    /// Pays another account.
    Transfer {
        /// Its address.
        to: String,
        /// The number of chips.
        #[serde(deserialize_with = "amount")]
        amount: u64,
    },
    /// Opens a table.
    OpenTable {
        /// Its name.
        name: String,
        /// Its house rules, read like a file of them; the standard ones if missing.
        #[serde(default, deserialize_with = "rules")]
        rules: Option<Box<Rules>>,
        /// Chips for its bank.
        #[serde(deserialize_with = "amount")]
        bank: u64,
    },
    /// Closes a table of this node.
    CloseTable {
        /// The table.
        table: u32,
    },
    /// Takes a seat.
    Sit {
        /// The table.
        table: u32,
    },
    /// Leaves a seat.
    Stand {
        /// The table.
        table: u32,
    },
    /// Makes a bet, or adds to one.
    Bet {
        /// The table.
        table: u32,
        /// The number of the roll.
        round: u64,
        /// The kind of bet, for example `pass` or `place:6`.
        bet: String,
        /// The number of chips.
        #[serde(deserialize_with = "amount")]
        amount: u64,
    },
    /// Takes a bet down.
    TakeDown {
        /// The table.
        table: u32,
        /// The number of the next roll.
        round: u64,
        /// The kind of bet.
        bet: String,
        /// How many chips of it; all if missing.
        #[serde(
            default,
            deserialize_with = "amount_if_any",
            skip_serializing_if = "Option::is_none"
        )]
        amount: Option<u64>,
    },
    /// Turns a bet on or off.
    SetWorking {
        /// The table.
        table: u32,
        /// The number of the next roll.
        round: u64,
        /// The kind of bet.
        bet: String,
        /// Whether the bet works on the next rolls.
        on: bool,
    },
    /// Adds chips to a table's bank.
    Fund {
        /// The table.
        table: u32,
        /// The number of chips.
        #[serde(deserialize_with = "amount")]
        amount: u64,
    },
    /// Takes chips that no bet needs out of the bank of a table of this node.
    Draw {
        /// The table.
        table: u32,
        /// The number of chips.
        #[serde(deserialize_with = "amount")]
        amount: u64,
    },
    /// Agrees to roll before the betting window ends.
    Ready {
        /// The table.
        table: u32,
        /// The number of the roll.
        round: u64,
    },
    /// Passes the dice to the next player.
    PassDice {
        /// The table.
        table: u32,
        /// The number of the next roll.
        round: u64,
    },
    /// Throws the dice.
    Roll {
        /// The table.
        table: u32,
        /// The number of the roll.
        round: u64,
    },
    /// Chooses a name for this node's player.
    SetName {
        /// The name.
        name: String,
    },
}

impl OperationRequest {
    /// The checked operation.
    pub fn operation(self) -> Result<Operation, Failure> {
        Ok(match self {
            Self::Transfer { to, amount } => {
                let to: Address = to.parse().map_err(|error| {
                    Failure::new(Code::BadRequest, format!("the address {to:?} {error}"))
                })?;
                Operation::Transfer { to, amount: Chips(amount) }
            }
            Self::OpenTable { name, rules, bank } => {
                let name = Text::new(name).map_err(|error| {
                    Failure::new(Code::BadRequest, format!("the table's name is {error}"))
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
                let name = Text::new(name).map_err(|error| {
                    Failure::new(Code::BadRequest, format!("the name is {error}"))
                })?;
                Operation::SetName { name }
            }
        })
    }

    /// The table whose bets tell which odds the operation means, if it names odds without their flat
    /// bet.
    pub fn unnamed_odds(&self) -> Option<TableId> {
        self.some_odds().map(|(table, ..)| table)
    }

    /// The same operation with odds named as the bets of `player` at `table` tell.
    pub fn with_odds_named(mut self, table: &Table, player: Player) -> Result<Self, Failure> {
        let Some((_, odds, to_make)) = self.some_odds() else { return Ok(self) };
        let named =
            if to_make { odds.to_make(table, player) } else { odds.that_are_up(table, player) };
        let named = named.map_err(|misread| Failure::new(Code::Refused, misread.to_string()))?;
        if let Self::Bet { bet, .. } | Self::TakeDown { bet, .. } | Self::SetWorking { bet, .. } =
            &mut self
        {
            *bet = named.to_string();
        }
        Ok(self)
    }

    /// Odds without their flat bet, their table, and whether they are to be made.
    fn some_odds(&self) -> Option<(TableId, SomeOdds, bool)> {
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

    /// The roll whose dice the operation asks for, if it is one.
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
            | Self::SetName { .. } => None,
        }
    }
}

fn parse_bet(text: &str) -> Result<Bet, Failure> {
    let bet = spoken::whole_bet(text);
    bet.map_err(|error| Failure::new(Code::BadRequest, format!("{text:?}: {error}")))
}

fn amount<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
    Chips::deserialize(deserializer).map(|Chips(number)| number)
}

fn amount_if_any<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u64>, D::Error> {
    let chips = Option::<Chips>::deserialize(deserializer)?;
    Ok(chips.map(|Chips(number)| number))
}

/// Reads rules as a file has them. Whether they are valid is for the chain to say.
fn rules<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Box<Rules>>, D::Error> {
    let Some(house) = Option::<House>::deserialize(deserializer)? else { return Ok(None) };
    house.unchecked("rules").map(|rules| Some(Box::new(rules))).map_err(D::Error::custom)
}

/// `POST /v1/rotations`: proposes a new key for a private network, or approves a proposed one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum RotationRequest {
    /// Proposes a new key for the member list.
    Make {
        /// Members that do not get the key, as addresses or keys. Validators cannot be excluded.
        #[serde(default)]
        without: Vec<String>,
        /// Further members.
        #[serde(default)]
        with: Vec<String>,
    },
    /// Approves the proposal with this id.
    Endorse(String),
}

impl RotationRequest {
    /// The checked command.
    pub fn command(self) -> Result<Command, Failure> {
        let peers = |ids: Vec<String>| {
            ids.iter().map(|id| super::peer(id)).collect::<Result<Vec<PeerId>, Failure>>()
        };
        Ok(match self {
            Self::Make { without, with } => {
                Command::Rotate { without: peers(without)?, with: peers(with)? }
            }
            Self::Endorse(id) => {
                let message = "the id of a proposed key has 64 hexadecimal digits";
                let bad = |_| Failure::new(Code::BadRequest, message);
                Command::Endorse { rotation: id.parse().map_err(bad)? }
            }
        })
    }
}

/// The answer of `POST /v1/rotations`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RotationView {
    /// The id of the proposal, with which the other validators approve it.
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
        request.operation().map_err(|failure| failure.message)
    }

    #[test]
    fn bets_and_amounts_are_read_as_people_type_them() {
        let typed =
            json!({"type": "bet", "table": 1, "round": 2, "bet": "Don’t Pass", "amount": "$1,000"});
        let plain =
            json!({"type": "bet", "table": 1, "round": 2, "bet": "dont_pass", "amount": 1000});
        assert_eq!(operation(typed), operation(plain));
        let wrong = json!({"type": "take_down", "table": 1, "round": 2, "bet": "place"});
        assert!(operation(wrong).unwrap_err().contains("needs one of its numbers"));
    }

    #[test]
    fn a_table_opens_with_the_rules_of_a_file() {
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
