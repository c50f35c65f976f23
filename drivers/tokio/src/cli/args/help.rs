//! Examples and notes appended to each command's help.

use std::fmt::Write as _;

use bitcraps_protocol::craps::odds::Offer;
use bitcraps_protocol::craps::{Bet, Rules};

pub(super) const EXAMPLES: &str = "\
Examples:
  bitcraps host                         host a game night for friends
  bitcraps dev                          watch a test network with bots
  bitcraps join ticket…                 accept a friend's invitation
  bitcraps play                         play in the full-screen terminal UI
  bitcraps sit                          take a seat; with several tables, name one
  bitcraps bet pass 10                  bet 10 chips on the pass line
  bitcraps roll                         roll the dice
  bitcraps manual                       open the manual; it needs no network
  bitcraps-sim --help                   simulate faults and cheaters; a separate program

Exit codes: 0 success, 1 rejected, failed or negative result, 2 usage or configuration error,
3 node unreachable, 4 refused for safety, 5 disk full, 6 disk error.";

pub(super) const MANUAL_HELP: &str = "\
If the program was installed from a wheel or an archive, this opens the illustrated book in a
browser. Otherwise, in a pipe, or if no browser opens, it prints the same pages as text. On Linux,
a background process serves the book to this computer, and ends after an idle hour.

Words that name no part or page are a search. It lists the best sections, with guides first, and
says which words it corrected or ignored.

Examples:
  bitcraps manual host                  a part: play, host, operate, simulate, fuzz or embed
  bitcraps manual game-night | more     a page
  bitcraps manual forgot my password    a search for some words, or a question
  bitcraps manual --fair                a search for an option of another command";

pub(super) const NETWORK_EXAMPLES: &str = "\
Example with two validators, A and B:
  bitcraps --data-dir a key card        prints A's card
  bitcraps --data-dir b key card        prints B's card
  bitcraps --data-dir a network new --name friends --validator card1AAA… --validator card1BBB…
  bitcraps --data-dir a node --listen 127.0.0.1:7711
  bitcraps --data-dir b node --listen 127.0.0.1:7712 --genesis a/genesis --peers 127.0.0.1:7711";

pub(super) const ROTATE_HELP: &str = "\
The new key is issued to the current members and to the accounts they have invited since. --without
permanently excludes a member, along with every account that got its first chips from them; use
--with to keep one of those. Review the list with --dry-run first. The new key replaces the old one
once enough validators have approved it (`network endorse`). Members without it can no longer read
the network's traffic, and unused tickets become invalid.";

pub(super) const CHANGE_HELP: &str = "\
A change takes effect once enough validators and all joining nodes have run `network approve` and
the new validator set has generated its dice key. Play continues meanwhile. To replace a key, remove
the old one and add the new one. A joining validator must run a node on this network and needs an
account: send it a chip. A leaving validator must keep its node running until `status` on that node
says that it may go offline.

Examples:
  bitcraps network change --add card1… --remove anna
  bitcraps network approve";

pub(super) const SUCCESSOR_HELP: &str = "\
A network stops while too many validators are away. If they can return, start them or restore their
keys instead. Otherwise any full node can found a successor with new validators: it has every balance
and name of the last final block, and open bets, banks and escrow go back to their owners. Each
player verifies it and chooses whether to join. The old data is kept.

Example:
  bitcraps key card                        on each new validator
  bitcraps network successor found --validator card1AAA… --validator card1BBB…
  bitcraps network successor join network.successor --into NEW_DIR       on every node
  bitcraps --data-dir NEW_DIR node --peers HOST:PORT";

pub(super) const UPGRADE_HELP: &str = "\
A network keeps its protocol rules until its validators upgrade them. Rules 2 add names and changes
of validators; rules 3 add hosted games and `join --validate`; rules 4 can free a roll that a
cheating validator has stopped; rules 5 make a dice key in fewer blocks while a validator is off.
The upgrade takes effect once the operators of enough validators have run this command; run it
again if the node restarts before then. Update the program on all nodes first: older versions halt.";

pub(super) const SEAL_HELP: &str = "\
Prompts for the passphrase unless it is set with --new-passphrase-file, BITCRAPS_PASSPHRASE_FILE or
BITCRAPS_PASSPHRASE.";

pub(super) const IMPORT_HELP: &str = "\
Reads the 24 words from standard input. The data directory must not have another identity. If the
key's old node still exists, shut it down permanently first: two nodes with the same key sign
conflicting messages and are penalized. A restored validator does not vote until its peers have
reported how far it had voted.";

pub(super) const RESTORE_HELP: &str = "\
The data directory must contain the identity that created the backup. The newest backup is the one
with the highest block, whatever its date. The command ends with the next step.";

pub(super) const REPAIR_HELP: &str = "\
The damaged files are kept in a directory that the command names. If the damage is after the newest
snapshot, a validator does not vote until its peers have reported how far it had voted.";

pub(super) const SNAPSHOT_HELP: &str = "\
The node must be running. It also takes a snapshot automatically every 1,024 blocks.";

pub(super) const OPEN_HELP: &str = "\
Examples:
  bitcraps table open kitchen 20,000
  bitcraps table open kitchen 20,000 --min 5 --max 500 --odds 10x --betting-time 30
  bitcraps table open kitchen 20,000 --rules crapless

The rules are fixed when the table opens. See `bitcraps odds --help` for the rules file format.";

pub(super) const FUND_HELP: &str = "\
The bank belongs to the table's owner. Anyone else must pass --gift and does not get the chips back.
Chips added during a roll count from the next roll.";

pub(super) const DRAW_HELP: &str = "\
The bank keeps enough to pay the current bets and the odds that players may still take.

During a roll it is not yet known how many chips will be free, so the withdrawal happens after the
roll and is limited to the chips that are free then.";

pub(super) const ODDS_EXAMPLES: &str = "\
Examples:
  bitcraps odds                         every bet of the standard table
  bitcraps odds place 6                 one bet, in exact fractions
  bitcraps odds buy 4 --rules house.json

A rules file names a preset and overrides parts of it:
  {\"preset\": \"standard\", \"odds\": \"10x\", \"vig\": {\"when\": \"upfront\"}}
Rules under which a bet may favour the player are rejected unless they set
\"allow_player_edge\": true.";

pub(super) const HAND_EXAMPLES: &str = "\
Each object in the file starts a hand, or adds one more roll to the previous hand:
  {\"bankroll\": 100, \"steps\": [{\"do\": [{\"op\": \"bet\", \"bet\": \"pass\", \"amount\": 10}], \"dice\": [3, 3]}]}
  {\"do\": [{\"op\": \"bet\", \"bet\": \"place:8\", \"amount\": 12, \"working\": true}], \"dice\": [4, 4]}
Each step prints one line of JSON: the accepted and rejected actions, the point, the bankroll, the
open bets, and the bets that the roll settled. The ops are bet, down, on and off. With several
players, each action names its player: \"player\": \"anna\". `hand export` writes the hands of real
tables; those also use the ops stand, fund and draw, and down with an amount.";

pub(super) const PLAY_HELP: &str = "\
Space takes the suggested next action, p bets on the pass line, b searches all bets, and ? shows
help. q quits; you keep your seat and your bets.

Without a terminal, or with --plain, events are printed one per line and commands are read from
standard input. They are the `bitcraps` commands without the table: sit, bet pass 10, down place 6,
roll, ready. Also: table, bets, say TEXT, rebuy, standings, help, quit, and the `game` commands.

NO_COLOR=1 disables colours. To play through a remote node, forward its api.sock into a local
directory with ssh -L, and pass that directory as --data-dir.";

pub(super) const SIMULATE_HELP: &str = "\
Examples:
  bitcraps hand simulate 3-point molly
  bitcraps hand simulate mine.txt --hands 10,000,000 --bankroll 300 --svg mine.svg
  bitcraps hand simulate squeeze play --hands 3 --trace

A strategy lists the bets to keep on the table. Missing bets are placed before each roll:
  # The first comment is the title
  pass 10
  come 10, at most 2
  odds 2x                       behind each of those bets; also full, or a number of chips
  point: place 6 12, field 5    only while a point is on; come-out: is the opposite
  point: $44 inside, press once, then regress
  field 5, double on a loss     or: on a win 10 15 20
  after 2 hits: take down place
  wait 3 rolls                  the lines below start after each shooter's third roll
  stop-loss 200, win goal 100   end the session
Built-in strategies include pass line with odds, iron cross, 3-point molly, hammerlock and
squeeze play. An unknown name lists them all.

The player has unlimited chips. Only two figures depend on --bankroll:
  ruin    the chance of going broke: a session needs more chips than the bankroll
  goal    the chance of reaching the win goal before going broke, within one session";

pub(super) const RECEIPT_EXAMPLES: &str = "\
Examples:
  bitcraps receipt 1:17                 your bets on roll 17 of table 1
  bitcraps receipt 1:17 --anybody --out roll.receipt
  bitcraps verify roll.receipt --genesis genesis --roll 1:17

A receipt proves the throw, the bets, the dice and the payout to anyone who has the network's
genesis file or one of its block headers. Verifying it does not need a node. A node can create a
receipt for any roll whose blocks it still stores.";

pub(super) const VERIFY_EXAMPLES: &str = "\
Examples:
  bitcraps verify table-1-roll-17.receipt                   trusts this data directory's genesis
  bitcraps verify table-1-roll-17.receipt --genesis genesis
  bitcraps verify table-1-roll-17.receipt --header 5f1c…    from `bitcraps network header`
  bitcraps verify friday.night                              from `bitcraps standings --export`

Exit codes: 0 all steps passed, 1 a step failed (it is printed) or a tournament's host has signed
wrong scores, 2 the file, the genesis or the header cannot be read.";

pub(super) const STATS_HELP: &str = "\
The tests are fixed in advance, independently of the data:
  faces    all 36 outcomes are equally likely: Pearson's chi-square, 35 degrees of freedom,
           needs 180 rolls
  sevens   one roll in six is a 7: normal approximation, two-sided, needs 36 rolls
  gaps     the number of rolls from one 7 to the next is geometric: Pearson's chi-square over
           gaps 0, 1, 2 …, each expected at least 5 times, and one bin for the rest, needs 60 gaps
Each test fails fair dice once in 1,000 times, so about one fair table in 333 fails one of the
three. Exit code 1 if a test fails.";

pub(super) const COMPLETIONS_HELP: &str = "\
Examples:
  bitcraps completions bash > ~/.local/share/bash-completion/completions/bitcraps
  bitcraps completions zsh > ~/.zfunc/_bitcraps      with ~/.zfunc in $fpath
  bitcraps completions fish > ~/.config/fish/completions/bitcraps.fish

Create the file's folder first, with mkdir -p.";

pub(super) const CHAT_HELP: &str = "\
Examples:
  bitcraps chat 1 nice roll             at table 1, where the whole network can read it
  bitcraps chat craps1… are you there?  to one peer, relayed by other nodes if needed
  bitcraps chat 1 --follow              recent messages, then new ones until Ctrl-C
  bitcraps chat craps1…                 your recent messages with that peer

Only a table's owner and seated players can post to it. Messages to a peer are end-to-end encrypted:
nodes that relay them cannot read them. Each is delivered, or reported as undelivered after 30
seconds; nothing is queued for an offline peer. Messages are limited to 512 bytes, and to a burst of
8, then one every two seconds. A node holds the last 100 messages per table or peer in memory. Chat
is never written to the chain.";

/// Lists every kind of bet with its syntax, grouped by when it can be placed.
pub(super) fn bets() -> String {
    let rules = Rules::default();
    let mut groups: Vec<(&str, Vec<Kind>)> = Vec::new();
    for bet in Bet::all() {
        let Some(offer) = Offer::of(bet, &rules) else { continue };
        let group = groups.iter().position(|(when, _)| *when == offer.when);
        let group = group.unwrap_or_else(|| {
            groups.push((offer.when, Vec::new()));
            groups.len() - 1
        });
        let kinds = &mut groups[group].1;
        match kinds.last_mut() {
            Some(kind) if kind.help == bet.help() => kind.last = Some(bet.to_string()),
            _ => kinds.push(Kind { help: bet.help(), first: bet.to_string(), last: None }),
        }
    }
    let mut text = String::from("Bets, by when they can be placed.\n\n");
    for (when, kinds) in groups {
        let (first, rest) = when.split_at(1);
        let when = first.to_uppercase() + rest;
        writeln!(text, "{when}:").expect("writing to a string cannot fail");
        for kind in kinds {
            let (key, help) = (kind.key(), kind.help.trim_end_matches('.'));
            writeln!(text, "  {key:<23} {help}").expect("writing to a string cannot fail");
        }
        text.push('\n');
    }
    text + "Examples: bitcraps bet place 6 12\n          bitcraps bet odds 20      if just one of your bets can take odds\n          bitcraps bet 44 inside    also across, outside, or 12 each on 6 and 8"
}

/// Bets that differ only in their number.
struct Kind {
    help: &'static str,
    first: String,
    last: Option<String>,
}

impl Kind {
    /// `pass`, or `place:4 … 10`.
    fn key(&self) -> String {
        match &self.last {
            None => self.first.clone(),
            Some(last) => {
                let number = last.rsplit(':').next().unwrap_or(last);
                format!("{} … {number}", self.first)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bet_help_lists_every_offered_bet() {
        let help = bets();
        for bet in Bet::all().filter(|bet| Offer::of(*bet, &Rules::default()).is_some()) {
            assert!(help.contains(bet.help().trim_end_matches('.')), "{bet}");
        }
        assert!(help.contains("\n  pass                    The shooter wins"), "{help}");
        assert!(help.contains("\n  place:4 … 10            The number before a 7"), "{help}");
        assert!(help.lines().all(|line| line.chars().count() <= 100), "{help}");
    }
}
