//! The requests and responses that concern a node's web page: key copies and the host's tools.

use bitcraps_api::{GameInvitationView, GameView, PersonView, RankView};
use serde::{Deserialize, Serialize};

use super::{NightRequest, NightSettings};

/// The copies that a node keeps of its web players' keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct KeyCopiesView {
    /// Whether the node stores new copies.
    pub enabled: bool,
    /// The players who have a copy, oldest first.
    pub players: Vec<PersonView>,
    /// The players whose key a page is asking for. Anybody can ask under any name.
    pub waiting: Vec<PersonView>,
    /// A description of any damage to the file of copies.
    pub problem: Option<String>,
}

/// A request to allow or stop new key copies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct KeyCopiesRequest {
    /// Whether to store new copies. Existing ones can be returned and removed either way.
    pub enabled: bool,
}

/// The host's approval to return a player's key to one page.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct KeyReturnRequest {
    /// The player's name, address or key.
    pub player: String,
    /// The code that the player's page shows, such as `K7Q-M2X-PD4`.
    pub code: String,
}

/// A request for the private link to the host's tools.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct HostLinkRequest {
    /// Whether to invalidate all earlier host links.
    pub new_link: bool,
    /// Whether the link must work on other devices.
    pub remote: bool,
}

/// The private link to the host's tools. It is valid until the node stops.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct HostLinkView {
    /// The link.
    pub link: String,
    /// Whether it works on other devices. Over plain HTTP, the network can then read its secret.
    pub remote: bool,
}

/// A request of a page.
#[derive(Debug, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case", deny_unknown_fields)]
pub(super) enum KeyRequest {
    /// Returns what the dice are waiting for, if no table can roll.
    DiceWait {},
    /// Returns the terms of a deposit, and whether `player` has a copy.
    Terms { player: String },
    /// Stores or removes a copy.
    Deposit { message: String },
    /// Lists the players with this name who have a copy.
    Find { name: String },
    /// Asks for the key of `player`, encrypted to `to`. `since` and `token` are those of the
    /// previous response.
    Return { player: String, to: String, since: Option<u64>, token: Option<String> },
}

impl KeyRequest {
    /// Whether the response can have names or results, which a private network shows only to members.
    pub(super) const fn reveals_players(&self) -> bool {
        match self {
            Self::DiceWait {} | Self::Find { .. } => true,
            Self::Terms { .. } | Self::Deposit { .. } | Self::Return { .. } => false,
        }
    }
}

/// Everything that the host link allows. The table is always the game's, and the amount its buy-in.
#[derive(Debug, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case", deny_unknown_fields)]
pub(super) enum HostTool {
    Admit { player: String },
    Decline { player: String },
    Rebuy { player: String },
    Give { player: String },
    Skip { player: String },
    Remove { player: String },
    Readmit { player: String },
    Mute { player: String },
    Unmute { player: String },
    Forget { player: String },
    Pause {},
    Resume {},
    LastHand {},
    CancelLastHand {},
    Revoke {},
    Renew { new_link: bool },
    ReturnKey { player: String, code: String },
    SetGoal { rolls: Option<u32> },
    SetRebuys { limit: Option<u32> },
    SetBots { count: u8 },
    SetTournament { come_outs: Option<u32> },
    PlayAgain {},
    Start {},
    Rematch { lobby: bool, equal_chips: bool },
    TakeName {},
}

/// The state that a host's page shows. It has no balances, so bets do not change it.
#[derive(Serialize)]
pub(super) struct HostState {
    /// The page's public URL.
    pub(super) page: String,
    /// The group ticket or, if there is none, a ticket without chips.
    pub(super) ticket: String,
    pub(super) is_group_ticket: bool,
    pub(super) game: Option<HostedGame>,
    /// The players whose key a page is asking for.
    pub(super) returns: Vec<PersonView>,
    /// The name under which the host wants to play.
    pub(super) name: Option<String>,
    /// Present while `bitcraps host` runs the night.
    pub(super) night: Option<NightSettings>,
}

/// The parts of a [`GameView`] that the host's tools act on.
#[derive(Serialize)]
pub(super) struct HostedGame {
    pub(super) table: u32,
    pub(super) is_open: bool,
    pub(super) paused: bool,
    pub(super) last_hand: bool,
    pub(super) buy_in: u64,
    pub(super) invitation: Option<GameInvitationView>,
    pub(super) waiting: Vec<PersonView>,
    pub(super) rebuys: Vec<PersonView>,
    /// The members and the seated, removed and muted players, without the host.
    pub(super) players: Vec<PersonView>,
    /// The shooter's key.
    pub(super) shooter: Option<String>,
    pub(super) removed: Vec<PersonView>,
    pub(super) muted: Vec<PersonView>,
    /// Present while the game is full or nearly full.
    pub(super) shortage: Option<Shortage>,
}

/// A game's lack of room for new members.
#[derive(Serialize)]
pub(super) struct Shortage {
    /// The number of further members that the game can have.
    pub(super) room: usize,
    /// The members who have been away longest. The host's page can forget only these.
    pub(super) absent: Vec<AbsentMember>,
}

#[derive(Serialize)]
pub(super) struct AbsentMember {
    #[serde(flatten)]
    pub(super) player: PersonView,
    pub(super) last_night: Option<u32>,
}

impl HostTool {
    /// Returns the request to `bitcraps host`, if the tool is one.
    pub(super) const fn night_request(&self) -> Option<NightRequest> {
        match *self {
            Self::SetGoal { rolls } => Some(NightRequest::SetGoal { rolls }),
            Self::SetRebuys { limit } => Some(NightRequest::SetRebuys { limit }),
            Self::SetBots { count } => Some(NightRequest::SetBots { count }),
            Self::SetTournament { come_outs } => Some(NightRequest::SetTournament { come_outs }),
            Self::PlayAgain {} => Some(NightRequest::PlayAgain {}),
            Self::Start {} => Some(NightRequest::Start {}),
            Self::Rematch { lobby, equal_chips } => {
                Some(NightRequest::Rematch { lobby, equal_chips })
            }
            _ => None,
        }
    }
}

impl Shortage {
    pub(super) fn of(game: &GameView) -> Option<Self> {
        let member = |row: &RankView| AbsentMember {
            player: row.player.clone(),
            last_night: row.last_night,
        };
        game.is_short_of_room().then(|| Self {
            room: game.room(),
            absent: game.absent().into_iter().take(GameView::MIN_ROOM).map(member).collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_tools_cannot_name_an_amount_a_table_or_another_operation() {
        let parses = |json| serde_json::from_str::<HostTool>(json).is_ok();
        assert!(parses(r#"{"type":"rebuy","player":"a"}"#) && parses(r#"{"type":"pause"}"#));
        for json in [
            r#"{"type":"transfer","to":"a","amount":1}"#,
            r#"{"type":"grant","player":"a","amount":1}"#,
            r#"{"type":"draw","table":1,"amount":1}"#,
            r#"{"type":"rebuy","player":"a","amount":1}"#,
            r#"{"type":"give","player":"a","amount":1}"#,
            r#"{"type":"renew","new_link":true,"buy_in":1}"#,
            r#"{"type":"pause","table":2}"#,
        ] {
            assert!(!parses(json), "{json}");
        }
    }
}
