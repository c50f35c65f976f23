//! Arguments of `game`, `rebuy`, `break` and `standings`.

use std::path::PathBuf;
use std::str::FromStr;

use bitcraps_protocol::night::Tournament;
use clap::{Args, Subcommand};

use super::{Change, any_chips};

/// Appended to the long help of `game`.
pub(super) const EXAMPLES: &str = "\
Examples:
  bitcraps game rebuy anna              pay anna the usual buy-in
  bitcraps game show                    the invitation and the open requests
  bitcraps game admit --all             let in everybody who is waiting
  bitcraps game return anna K7Q-M2X-PD4 give anna her chips back in a new browser
  bitcraps game goal 50                 end the night with the hand of its 50th roll
  bitcraps game last-hand               close the table after the seven-out

remove, readmit, skip, mute, unmute, pause, resume and last-hand work at any table that you own,
also without a game.";

/// Appended to the help of `standings`.
pub(super) const STANDINGS_HELP: &str = "\
Net is the result of the bets decided at the game's table; with the bank's, it adds up to zero.
Chips are a player's account plus their stakes on that table, so they also reflect transfers, other
tables and earlier nights. Received chips came from transfers and other tables that night.
Only players who bet by the last counted roll get a place, and the host's account never does.
In a tournament, the score decides the place, and missed is the sum of the stakes that were not bet.
Your node computes the scores itself, and warns if the host has signed others.
A stopped full node prints its last standings; without --night or --nights, it then exits with 3.";

/// The way to a rematch on other terms.
pub(crate) const OTHER_RULES: &str = "Before `again`, you can change goal, rebuys and tournament. \
    For other house rules, quit and start `host` with --min, --odds or --rules.";

/// The subcommands of `game`. Only the tools need a running node.
#[derive(Debug, Subcommand)]
#[command(defer = true)]
pub(crate) enum GameCommand {
    #[command(flatten)]
    Tool(Game),
    /// Restore a game from backups, an old data directory, an export or a friend's node
    Restore(GameRestore),
    /// Pack the stopped game into a file, to move it
    Export {
        /// The file to create; it includes your key, and is encrypted if that has a passphrase
        file: PathBuf,
    },
    /// Continue an exported game on this computer
    Import {
        /// The file from `game export`
        file: PathBuf,
    },
}

#[derive(Debug, Args)]
pub(crate) struct GameRestore {
    /// Also use this disk, folder, old data directory, backup file, export or bucket
    /// [default: the `backup` setting]
    #[arg(long, value_name = "TARGET")]
    pub(crate) target: Option<String>,
    /// Also take the network key and the invitation from the game's link; for --peers, and for
    /// backups without their `.files`
    #[arg(long)]
    pub(crate) link: Option<String>,
    /// Also fetch the blocks from these friends' full nodes; separate several with commas
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',', requires = "link")]
    pub(crate) peers: Vec<String>,
    /// Make room by moving the directory's key and game to `set-aside-N`, if nobody has joined
    #[arg(long, conflicts_with = "take_back")]
    pub(crate) set_aside: bool,
    /// Let an exported or partly imported game start here; only if no other computer will run it
    #[arg(long)]
    pub(crate) take_back: bool,
    /// Only show what would be restored and lost
    #[arg(long)]
    pub(crate) dry_run: bool,
}

/// The host's tools.
#[derive(Debug, Subcommand)]
#[command(defer = true)]
pub(crate) enum Game {
    /// Show the game: its rules, players, invitation and open requests
    Show(Host),
    /// Let a waiting player in; the invitation pays the buy-in
    Admit {
        /// The player's name, address or key
        #[arg(required_unless_present = "all")]
        player: Option<String>,
        /// Admit all waiting players, oldest first
        #[arg(long, conflicts_with = "player")]
        all: bool,
        #[command(flatten)]
        change: Change,
    },
    /// Decline a player's request to join or for a re-buy
    Decline(Member),
    /// Pay a player a re-buy from your account, or a newcomer a buy-in
    Rebuy {
        /// The player's name, address or key; a newcomer's address
        player: String,
        /// Number of chips [default: the game's buy-in]
        #[arg(value_parser = any_chips)]
        chips: Option<u64>,
        #[command(flatten)]
        change: Change,
    },
    /// Remove a player from this table; their bets come down or play out
    Remove(AtTable),
    /// Let a removed player sit again
    Readmit(AtTable),
    /// Pass the dice on; the shooter's seat is freed and removable bets are returned
    Skip {
        /// The table's number or name [default: your game's table, or the only one that you own]
        #[arg(long)]
        table: Option<u32>,
    },
    /// Mute a player in the table's chat
    Mute(AtTable),
    /// Let a muted player chat again
    Unmute(AtTable),
    /// Everybody is in: start the night that waits in the lobby
    Start,
    /// Stop bets and rolls
    Pause(OwnTable),
    /// Continue after a pause
    Resume(OwnTable),
    /// Close the table after the seven-out, or at once if no hand is under way
    LastHand {
        /// Cancel the last hand and play on
        #[arg(long)]
        cancel: bool,
        #[command(flatten)]
        at: OwnTable,
    },
    /// End the night with the hand in which this many rolls are reached
    Goal {
        /// The number of rolls since the night began, or off
        #[arg(value_parser = rolls)]
        rolls: NumberOrOff,
    },
    /// Make the night a tournament before its first roll, or the next one after the close
    Tournament {
        /// on, off, or the number of come-outs in each of the three rounds (on: 8)
        #[arg(value_name = "on|off|N", value_parser = come_outs)]
        come_outs: NumberOrOff,
    },
    /// Limit the re-buys that each player can get per night
    Rebuys {
        /// The number of re-buys, or off for no limit
        limit: NumberOrOff,
    },
    /// Add or remove bots
    Bots {
        /// The number of bots, up to 8
        count: u8,
    },
    /// Play again: begin the next night once the table has closed
    #[command(after_help = OTHER_RULES)]
    Again {
        /// Wait in the lobby until `start`, as every night of `host --lobby` does
        #[arg(long)]
        lobby: bool,
        /// Top everybody up to the last night's largest stack, from your account
        #[arg(long)]
        equal_chips: bool,
    },
    /// Revoke the group invitation and get its unused chips back
    Revoke(Change),
    /// Drop a member from the standings; they keep their chips and their seat
    Forget {
        /// The player's name, address or key
        #[arg(required_unless_present = "absent")]
        player: Option<String>,
        /// List the members who have been away longest, to make room in a full game [default: 8]
        #[arg(long, value_name = "COUNT", conflicts_with_all = ["player", "idempotency_key"])]
        #[arg(value_parser = clap::value_parser!(u8).range(1..128))]
        absent: Option<Option<u8>>,
        /// Forget the members that --absent lists
        #[arg(long)]
        yes: bool,
        #[command(flatten)]
        change: Change,
    },
    /// Give a returning player's chips back to the browser that shows this code
    Return {
        /// The name of the person who shows you the code
        player: String,
        /// The code on their screen, such as K7Q-M2X-PD4
        #[arg(required = true)]
        code: Vec<String>,
    },
    /// List the copies of web players' keys, or allow or stop new ones
    KeyCopies {
        /// Whether to store new copies; existing ones stay
        #[arg(value_parser = ["on", "off"])]
        switch: Option<String>,
    },
    /// Print your private link to the host's tools in the browser
    HostLink {
        /// Invalidate all earlier host links
        #[arg(long)]
        new: bool,
        /// Print a link and QR code that work on other devices, such as your phone
        #[arg(long)]
        remote: bool,
    },
}

impl Game {
    /// Returns the command's `--table` option, if it has one.
    pub(crate) const fn table_mut(&mut self) -> Option<&mut Option<u32>> {
        match self {
            Self::Remove(AtTable { at, .. })
            | Self::Readmit(AtTable { at, .. })
            | Self::Mute(AtTable { at, .. })
            | Self::Unmute(AtTable { at, .. })
            | Self::Pause(at)
            | Self::Resume(at)
            | Self::LastHand { at, .. } => Some(&mut at.table),
            Self::Skip { table } => Some(table),
            Self::Show(_)
            | Self::Admit { .. }
            | Self::Decline(_)
            | Self::Rebuy { .. }
            | Self::Goal { .. }
            | Self::Tournament { .. }
            | Self::Rebuys { .. }
            | Self::Bots { .. }
            | Self::Start
            | Self::Again { .. }
            | Self::Revoke(_)
            | Self::Return { .. }
            | Self::KeyCopies { .. }
            | Self::HostLink { .. }
            | Self::Forget { .. } => None,
        }
    }
}

/// A setting that can be turned off.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NumberOrOff(pub(crate) Option<u32>);

impl FromStr for NumberOrOff {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text.eq_ignore_ascii_case("off") {
            return Ok(Self(None));
        }
        text.parse().map(|number| Self(Some(number))).map_err(|_| "give a whole number, or off")
    }
}

fn rolls(text: &str) -> Result<NumberOrOff, &'static str> {
    text.parse()
        .map_err(|_| "give a number of rolls, or off. To end at a certain time, use last-hand then")
}

fn come_outs(text: &str) -> Result<NumberOrOff, &'static str> {
    if text.eq_ignore_ascii_case("on") {
        return Ok(NumberOrOff(Some(Tournament::COME_OUTS)));
    }
    text.parse().map_err(|_| "give on, off, or the number of come-outs in each round")
}

/// Joins the words of a name that was typed without quotes, as in `rebuy Mary Ann 200`.
pub(crate) fn join_name(words: &mut Vec<String>) {
    const COMMANDS: [&str; 8] =
        ["admit", "decline", "rebuy", "remove", "readmit", "mute", "unmute", "forget"];
    let Some(command) = words.first().filter(|word| COMMANDS.contains(&word.as_str())) else {
        return;
    };
    let mut end = words.iter().position(|word| word.starts_with('-')).unwrap_or(words.len());
    if command == "rebuy" && any_chips(&words[end - 1]).is_ok() {
        end -= 1;
    }
    if end > 2 {
        let name = words[1..end].join(" ");
        words.splice(1..end, [name]);
    }
}

/// Selects a game.
#[derive(Debug, Default, Args)]
pub(crate) struct Host {
    /// The game's host: a name, address or key [default: your game, or the only one]
    #[arg(long, value_name = "PLAYER")]
    pub(crate) host: Option<String>,
}

/// A player in this account's game.
#[derive(Debug, Args)]
pub(crate) struct Member {
    /// The player's name, address or key
    pub(crate) player: String,
    #[command(flatten)]
    pub(crate) change: Change,
}

/// A table that this account owns.
#[derive(Debug, Args)]
pub(crate) struct OwnTable {
    /// The table's number or name [default: your game's table, or the only one that you own]
    #[arg(long)]
    pub(crate) table: Option<u32>,
    #[command(flatten)]
    pub(crate) change: Change,
}

/// A player at a table that this account owns.
#[derive(Debug, Args)]
pub(crate) struct AtTable {
    /// The player's name, address or key
    pub(crate) player: String,
    #[command(flatten)]
    pub(crate) at: OwnTable,
}

/// Arguments of `rebuy`.
#[derive(Debug, Args)]
pub(crate) struct Rebuy {
    /// Withdraw your request
    #[arg(long)]
    pub(crate) cancel: bool,
    #[command(flatten)]
    pub(crate) game: Host,
    #[command(flatten)]
    pub(crate) change: Change,
}

/// Arguments of `break`.
#[derive(Debug, Args)]
pub(crate) struct Break {
    /// End the break, whoever called it
    #[arg(long)]
    pub(crate) end: bool,
    #[command(flatten)]
    pub(crate) game: Host,
}

/// Arguments of `standings`.
#[derive(Debug, Default, Args)]
pub(crate) struct Standings {
    /// Show only the current night
    #[arg(long, conflicts_with = "overall")]
    pub(crate) tonight: bool,
    /// Show only the totals of all nights
    #[arg(long)]
    pub(crate) overall: bool,
    /// Show only this night, which may be an earlier one
    #[arg(long, value_name = "N", conflicts_with_all = ["tonight", "overall"])]
    pub(crate) night: Option<u32>,
    /// List all nights; with --csv or --json, print the standings of each
    #[arg(long, conflicts_with_all = ["tonight", "overall", "night"])]
    pub(crate) nights: bool,
    /// Print CSV, for a spreadsheet
    #[arg(long, conflicts_with = "json")]
    pub(crate) csv: bool,
    /// Save the proof of a tournament's places for `verify`, such as friday.night
    #[arg(long, value_name = "FILE", conflicts_with_all = ["overall", "nights", "csv"])]
    pub(crate) export: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) game: Host,
}
