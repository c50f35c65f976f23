//! Examples and explanations at the end of a command's help.

use std::fmt::Write as _;

use bitcraps_protocol::craps::odds::Offer;
use bitcraps_protocol::craps::{Bet, Rules};

pub(super) const EXAMPLES: &str = "\
Examples:
  bitcraps dev                          watch a test network with bots
  bitcraps join ticket…                 accept a friend's invitation
  bitcraps play                         play on one screen, with keys
  bitcraps table list                   see which tables are open
  bitcraps sit 1                        take a seat at table 1
  bitcraps bet 1 pass 10                bet 10 chips on the pass line
  bitcraps roll 1                       roll the dice

Exit codes: 0 success, 1 refused or failed, or the answer is no, 2 wrong usage or configuration,
3 no node can be reached, 4 refused for safety, 5 disk full, 6 disk error.";

pub(super) const NETWORK_EXAMPLES: &str = "\
Example with two validators, A and B:
  bitcraps --data-dir a key card        prints A's card
  bitcraps --data-dir b key card        prints B's card
  bitcraps --data-dir a network new --name friends --validator card1AAA… --validator card1BBB…
  bitcraps --data-dir a node --listen 127.0.0.1:7711
  bitcraps --data-dir b node --listen 127.0.0.1:7712 --genesis a/genesis --peers 127.0.0.1:7711";

pub(super) const ROTATE_HELP: &str = "\
The new key goes to the current members and to those they have invited since. --without excludes a
member for good, along with every account that got its first chips from them; keep one of those with
--with. Review the list first with --dry-run. The new key replaces the
old one as soon as enough validators have approved it (`network endorse`). Members who did not get
it can no longer read the network's traffic. Tickets that were not used yet become worthless.";

pub(super) const CHANGE_HELP: &str = "\
A change takes effect once enough validators and everybody who joins have run `network approve`, and
the next validators have made their dice key; the game goes on. To replace a key, remove the old one
and add the new one. Who joins runs a node of this network and needs an account: send them a chip.
Who leaves keeps the node running until `status` there says that it may go offline.

Examples:
  bitcraps network change --add card1… --remove anna
  bitcraps network approve";

pub(super) const UPGRADE_HELP: &str = "\
Networks made by version 0.1.0 have rules that never change. This ends them, so that validators can
join and leave and players can have names. It happens once the owners of enough validators have
asked for it; a restart forgets that one has. Update the program on all nodes first: older ones stop.";

pub(super) const SEAL_HELP: &str = "\
Asks for the passphrase, unless it is given with --new-passphrase-file, BITCRAPS_PASSPHRASE_FILE or
BITCRAPS_PASSPHRASE.";

pub(super) const IMPORT_HELP: &str = "\
Reads the 24 words from standard input, into a data directory without an identity. If the key's old
node still exists, stop it first and for good: two nodes with one key contradict each other, and
are punished for it. A validator does not vote at first, until the others have told it how far it
had voted.";

pub(super) const RESTORE_HELP: &str = "\
The data directory must hold the identity that made the backup, and no journal. A validator does
not vote at first, until the others have told it how far it had voted.";

pub(super) const REPAIR_HELP: &str = "\
The damaged files are kept in a directory beside the journal. A validator does not vote at first
after a repair, until the others have told it how far it had voted.";

pub(super) const SNAPSHOT_HELP: &str = "\
The running node saves it, as it does by itself every 1,024 blocks.";

pub(super) const OPEN_HELP: &str = "\
Examples:
  bitcraps table open kitchen 20,000
  bitcraps table open kitchen 20,000 --min 5 --max 500 --odds 10x --betting-time 30
  bitcraps table open kitchen 20,000 --rules crapless

The rules are fixed when the table opens. `bitcraps odds --help` shows what a file of them looks like.";

pub(super) const FUND_HELP: &str = "\
The bank belongs to the table's owner. Anybody else can only give chips to it, with --gift, and does
not get them back. Chips that are added while the dice are rolling count from the next roll on.";

pub(super) const DRAW_HELP: &str = "\
While the dice are rolling, nobody knows which chips will be free: after the roll you get as many of
them as are.";

pub(super) const ODDS_EXAMPLES: &str = "\
Examples:
  bitcraps odds                         every bet of the standard table
  bitcraps odds place 6                 one bet, in exact fractions
  bitcraps odds buy 4 --rules house.json

A rules file names a preset and what differs from it:
  {\"preset\": \"standard\", \"odds\": \"10x\", \"vig\": {\"when\": \"upfront\"}}
Rules under which a bet may favour the player are refused unless they say
\"allow_player_edge\": true.";

pub(super) const HAND_EXAMPLES: &str = "\
Each object of the file starts a hand, or continues the hand before it with one more roll:
  {\"bankroll\": 100, \"steps\": [{\"do\": [{\"op\": \"bet\", \"bet\": \"pass\", \"amount\": 10}], \"dice\": [3, 3]}]}
  {\"do\": [{\"op\": \"bet\", \"bet\": \"place:8\", \"amount\": 12, \"working\": true}], \"dice\": [4, 4]}
The answer to each step is one line of JSON: what was accepted or refused, the point, the bankroll,
the bets that are up, and what the dice settled. The ops are bet, down, on and off. With several
players, each action names its player: \"player\": \"anna\". Hands of real tables come from
`hand export`; they also use the ops stand, fund and draw, and down with an amount.";

pub(super) const PLAY_HELP: &str = "\
The space bar does what you have to do next, p bets on pass, b finds any bet, and ? explains the rest.
Quitting with q leaves your seat and your bets as they are.

Without a terminal, or with --plain, each thing that happens is a line, and the commands are those of
`bitcraps` without the table: sit, bet pass 10, down place 6, roll, ready. Also: table, bets, say TEXT,
help, quit.

NO_COLOR=1 leaves colours out. The node may be elsewhere: forward its socket, api.sock, into a folder
with ssh -L, and name that with --data-dir.";

pub(super) const SIMULATE_HELP: &str = "\
Examples:
  bitcraps hand simulate 3-point molly
  bitcraps hand simulate mine.txt --hands 10,000,000 --bankroll 300 --svg mine.svg

A strategy names the bets that you keep on the table. Before each roll, those that are missing are made:
  # What a comment says first is its title
  pass 10
  come 10, at most 2
  odds 2x                       behind each of them; or full, or a number of chips
  point: place 6 12, field 5    while there is a point; or come-out:
Three come with the program: pass line with odds, iron cross, 3-point molly.";

pub(super) const RECEIPT_EXAMPLES: &str = "\
Examples:
  bitcraps receipt 1:17                 your bets on roll 17 of table 1
  bitcraps receipt 1:17 --anybody --out roll.receipt
  bitcraps verify roll.receipt --genesis genesis --roll 1:17

A receipt proves the throw, the bets, the dice and the payout to anybody who has the network's
genesis file or one of its block headers; no node is needed to check it. A node can make receipts
of all rolls whose blocks it keeps.";

pub(super) const VERIFY_EXAMPLES: &str = "\
Examples:
  bitcraps verify table-1-roll-17.receipt                   trusts this data directory's genesis
  bitcraps verify table-1-roll-17.receipt --genesis genesis
  bitcraps verify table-1-roll-17.receipt --header 5f1c…    as `bitcraps network header` prints it

Exit codes: 0 every step holds, 1 a step does not, and is printed, 2 the receipt or what to trust
cannot be read.";

pub(super) const STATS_HELP: &str = "\
The tests are fixed here, before anybody looks at the dice:
  faces    all 36 outcomes are equally likely: Pearson's chi-square, 35 degrees of freedom,
           from 180 rolls on
  sevens   one roll in six is a 7: normal approximation, two-sided, from 36 rolls on
  gaps     the number of rolls from one 7 to the next is geometric: Pearson's chi-square over
           gaps 0, 1, 2 …, each expected at least 5 times, and the rest together, from 60 gaps on
Each test fails fair dice once in 1,000 times, so about one fair table in 333 fails one of the
three. Exit code 1 if a test fails.";

pub(super) const COMPLETIONS_HELP: &str = "\
Examples:
  bitcraps completions bash > ~/.local/share/bash-completion/completions/bitcraps
  bitcraps completions zsh > ~/.zfunc/_bitcraps      with ~/.zfunc in $fpath
  bitcraps completions fish > ~/.config/fish/completions/bitcraps.fish";

pub(super) const CHAT_HELP: &str = "\
Examples:
  bitcraps chat 1 nice roll             at table 1, where the whole network can read it
  bitcraps chat craps1… are you there?  to one peer, also across other nodes
  bitcraps chat 1 --follow              recent messages, then new ones until Ctrl-C
  bitcraps chat craps1…                 your recent messages with that peer

Only a table's seated players and its owner can write there. Messages to a peer are encrypted:
nodes on the way pass them on and cannot read them. Each is delivered, or reported as undelivered
after half a minute; nothing is kept for a peer that is offline. A message has at most 512 bytes.
You can send 8 at once, then one every two seconds. A node keeps the newest 100 messages of each
table or peer until it stops. Chat is never written to the chain.";

/// Every kind of bet in the table's own catalogue, by when it can be made, and how to write it.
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
    let mut text = String::from("Bets, by when they can be made.\n\n");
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
    text + "Examples: bitcraps bet 1 place 6 12\n          bitcraps bet 1 odds 20      behind your only bet that can carry them"
}

/// Bets that differ in their number only.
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
    fn the_help_of_bet_has_every_bet_of_the_catalogue() {
        let help = bets();
        for bet in Bet::all().filter(|bet| Offer::of(*bet, &Rules::default()).is_some()) {
            assert!(help.contains(bet.help().trim_end_matches('.')), "{bet}");
        }
        assert!(help.contains("\n  pass                    The shooter wins"), "{help}");
        assert!(help.contains("\n  place:4 … 10            The number before a 7"), "{help}");
        assert!(help.lines().all(|line| line.chars().count() <= 100), "{help}");
    }
}
