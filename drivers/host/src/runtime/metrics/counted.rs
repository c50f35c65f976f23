//! What the node's thread counts and times.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::time::{Duration, Instant};

use bitcraps_protocol::block::{Height, View};
use bitcraps_protocol::event::{Fault, Notice, Refusal, Suspicion};
use bitcraps_protocol::node::Node;
use bitcraps_protocol::time::BlockTime;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Unit;

use super::{Book, Known, Label};
use crate::sys::clock::unix_ms;
use crate::sys::sync::{Mutex, lock};

/// A frame is relayed within microseconds.
const RELAY_SECONDS: [f64; 14] = [
    25e-6, 50e-6, 100e-6, 200e-6, 300e-6, 400e-6, 500e-6, 750e-6, 1e-3, 2e-3, 5e-3, 10e-3, 50e-3,
    250e-3,
];
/// From a fast disk to one that holds the whole network up.
const SYNC_SECONDS: [f64; 12] =
    [100e-6, 250e-6, 500e-6, 1e-3, 2.5e-3, 5e-3, 10e-3, 25e-3, 50e-3, 100e-3, 500e-3, 2.5];
/// From loopback to a network that struggles.
const DICE_SECONDS: [f64; 10] = [0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0];

/// All that peers can do wrong.
const FAULTS: [Fault; 17] = [
    Fault::Malformed,
    Fault::Handshake,
    Fault::WrongNetwork,
    Fault::TooLittleWork,
    Fault::WrongIdentity,
    Fault::Decryption,
    Fault::TooLarge,
    Fault::BadSignature,
    Fault::BadCertificate,
    Fault::BadShare,
    Fault::BadBlock,
    Fault::NotAValidator,
    Fault::Unsolicited,
    Fault::Flooding,
    Fault::Replay,
    Fault::ForgedTransaction,
    Fault::Unsealed,
];
const SUSPICIONS: [Suspicion; 5] = [
    Suspicion::ProposalBurst,
    Suspicion::Equivocation,
    Suspicion::UnauthorizedTransfer,
    Suspicion::Replay,
    Suspicion::Flooding,
];

/// How many of the newest views are remembered until their blocks are final.
const VIEWS: usize = 1024;

/// The counters of one node. One thread writes them, and any thread can read them.
pub(crate) struct Counted {
    messages: Counter,
    received: Counter,
    sent: Counter,
    relays: Histogram,
    syncs: Histogram,
    dice: Histogram,
    failures: Counter,
    equivocations: Counter,
    inbound: Counter,
    faults: Family<Label, Counter>,
    suspicions: Family<Label, Counter>,
    refusals: Family<Label, Counter>,
    api_refusals: Family<Label, Counter>,
    clock_offset: Known,
    games: Known,
    supply: Known,
    is_conserved: Known,
    journal: Known,
    free: Known,
    backup: Known,
    verified: Known,
    views: Mutex<Views>,
}

/// The views in which this node took part.
#[derive(Default)]
struct Views {
    entered: BTreeMap<View, Instant>,
    /// Those of which it is open whether their block becomes final.
    open: BTreeSet<View>,
    /// The newest final block, and this machine's clock when it became final.
    last: Option<(Height, u64)>,
}

impl Counted {
    pub(super) fn new(book: &mut Book) -> Self {
        let faults = book.counts("faults", "Faults of peers");
        let suspicions = book.counts("suspicions", "Behaviour of others that attackers show");
        // A first fault shows up as an increase only if there was none before.
        FAULTS.iter().for_each(|fault| drop(faults.get_or_create(&[("fault", words_of(fault))])));
        SUSPICIONS.iter().for_each(|it| {
            drop(suspicions.get_or_create(&[("suspicion", words_of(it))]));
        });
        let relayed = "Time from the arrival of a frame until the frames that it caused are \
                       handed to other links";
        Self {
            messages: book.count("messages_processed", "Frames of peers that were processed"),
            received: book.count("received_bytes", "Bytes of frames that came from peers"),
            sent: book.count("sent_bytes", "Bytes of frames that were handed to links"),
            relays: book.durations("relay", relayed, &RELAY_SECONDS),
            syncs: book.durations("journal_sync", "Time to make records durable", &SYNC_SECONDS),
            dice: book.durations(
                "dice",
                "Time from the beginning of the view with a roll until its dice are known",
                &DICE_SECONDS,
            ),
            failures: book.count("consensus_failures", "Views that ended without a final block"),
            equivocations: book
                .count("equivocations", "Proofs that a validator contradicted itself"),
            inbound: book.count("inbound_peers", "Peers that have connected to this node"),
            faults,
            suspicions,
            refusals: book.counts("refusals", "Commands that the node refused, by reason"),
            api_refusals: book.counts("api_refusals", "Requests to the API that it refused"),
            clock_offset: book.known(
                "clock_offset",
                "How far this machine's clock is ahead of those of the validators",
                Some(Unit::Seconds),
            ),
            games: book.known("active_games", "Tables with a player", None),
            supply: book.known("supply_chips", "All chips of the network", None),
            is_conserved: book.known(
                "supply_conserved",
                "Whether accounts and tables hold all chips, 1 or 0",
                None,
            ),
            journal: book.known("journal", "Size of the journal", Some(Unit::Bytes)),
            free: book.known(
                "disk_free",
                "Room on the disk of the data directory",
                Some(Unit::Bytes),
            ),
            backup: book.known(
                "backup_timestamp",
                "Unix time of the newest backup",
                Some(Unit::Seconds),
            ),
            verified: book.known(
                "backup_verified_timestamp",
                "Unix time at which a backup was last verified",
                Some(Unit::Seconds),
            ),
            views: Mutex::default(),
        }
    }

    /// A frame of so many bytes arrived.
    pub(crate) fn received(&self, bytes: usize) {
        self.messages.inc();
        self.received.inc_by(bytes as u64);
    }

    /// A peer that opened the link itself has proved who it is.
    pub(crate) fn was_reached(&self) {
        self.inbound.inc();
    }

    /// A frame of so many bytes left.
    pub(crate) fn sent(&self, bytes: usize) {
        self.sent.inc_by(bytes as u64);
    }

    /// A frame stayed so long in this node before others got what it caused.
    pub(crate) fn relayed(&self, stayed: Duration) {
        self.relays.observe(stayed.as_secs_f64());
    }

    /// A batch of records was made durable.
    pub(crate) fn synced(&self, within: Duration) {
        self.syncs.observe(within.as_secs_f64());
    }

    /// The node refused a command.
    pub(crate) fn refused(&self, refusal: &Refusal) {
        let reason = match refusal {
            Refusal::Rejected(_) => "rejected",
            Refusal::MempoolFull => "mempool_full",
            Refusal::TooManyTables => "too_many_tables",
            Refusal::NotAtTable => "not_at_table",
            Refusal::TooMuchTalk => "too_much_talk",
            Refusal::TooManyLetters => "too_many_letters",
            Refusal::ToOneself => "to_oneself",
            Refusal::NoRotation(_) => "no_rotation",
            Refusal::NotAuthentic => "not_authentic",
            Refusal::Halted => "halted",
        };
        self.refusals.get_or_create(&[("reason", reason.to_owned())]).inc();
    }

    /// The API refused a request with this code.
    pub(crate) fn api_refused(&self, code: &str) {
        self.api_refusals.get_or_create(&[("code", code.to_owned())]).inc();
    }

    /// The node told something.
    pub(crate) fn note(&self, notice: &Notice) {
        match notice {
            Notice::Misbehaved { fault, .. } => {
                self.faults.get_or_create(&[("fault", words_of(fault))]).inc();
            }
            Notice::Suspicious { suspicion, .. } => {
                self.suspicions.get_or_create(&[("suspicion", words_of(suspicion))]).inc();
            }
            Notice::Evidence { .. } => {
                self.equivocations.inc();
            }
            Notice::Entered { view } => lock(&self.views).enter(*view),
            Notice::Finalized { height, view, time, .. } => self.finalized(*height, *view, *time),
            Notice::Rolled { view, .. } => {
                if let Some(entered) = lock(&self.views).entered.get(view) {
                    self.dice.observe(entered.elapsed().as_secs_f64());
                }
            }
            Notice::PeerUp { .. }
            | Notice::PeerDown { .. }
            | Notice::Done { .. }
            | Notice::Failed { .. }
            | Notice::Settled { .. }
            | Notice::Said { .. }
            | Notice::Delivered { .. }
            | Notice::Undelivered { .. }
            | Notice::RotationProposed { .. }
            | Notice::KeyChanged { .. }
            | Notice::LeftOut
            | Notice::Abstains { .. }
            | Notice::Halted { .. } => {}
        }
    }

    fn finalized(&self, height: Height, view: View, time: BlockTime) {
        let mut views = lock(&self.views);
        self.failures.inc_by(views.settle(view));
        let before = views.last.replace((height, unix_ms()));
        // A block's time is when validators voted for the one before it. That of a block which is only
        // fetched says nothing about clocks.
        if let Some((parent, seen)) = before
            && parent.next() == height
            && views.entered.contains_key(&view)
        {
            self.clock_offset.set((seen as f64 - time.as_millis() as f64) / 1000.0);
        }
    }

    /// Counts the games of a full node.
    pub(crate) fn look_at(&self, node: &Node) {
        let games = node.state().tables().filter(|(_, it)| !it.table.seats().is_empty()).count();
        self.games.set(games as f64);
    }

    /// Adds up all chips of a full node, which takes a while if there are many accounts.
    pub(crate) fn add_up(&self, node: &Node) {
        self.supply.set(node.state().supply().0 as f64);
        self.is_conserved.set(if node.state().conserved() { 1.0 } else { 0.0 });
    }

    /// The journal has so many bytes, and its disk room for so many.
    pub(crate) fn measured(&self, journal: u64, free: u64) {
        self.journal.set(journal as f64);
        self.free.set(free as f64);
    }

    /// The newest backup was made at this Unix time in seconds.
    pub(crate) fn backed_up(&self, at: u64) {
        self.backup.set(at as f64);
    }

    /// A backup was last verified at this Unix time in seconds.
    pub(crate) fn verified(&self, at: u64) {
        self.verified.set(at as f64);
    }
}

impl Views {
    fn enter(&mut self, view: View) {
        self.entered.insert(view, Instant::now());
        self.open.insert(view);
        if self.entered.len() > VIEWS {
            self.entered.pop_first();
        }
        if self.open.len() > VIEWS {
            self.open.pop_first();
        }
    }

    /// The block of `view` is final. Returns how many views before it can no longer have one.
    fn settle(&mut self, view: View) -> u64 {
        let later = self.open.split_off(&view);
        let failed = std::mem::replace(&mut self.open, later);
        self.open.remove(&view);
        failed.len() as u64
    }
}

/// The name of a variant, as labels are written: `TooLarge` is `too_large`.
fn words_of(variant: &impl Debug) -> String {
    let mut words = String::new();
    for letter in format!("{variant:?}").chars() {
        if letter.is_uppercase() && !words.is_empty() {
            words.push('_');
        }
        words.extend(letter.to_lowercase());
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn views_before_a_final_block_have_failed_unless_theirs_is_final_too() {
        let mut views = Views::default();
        for view in 1..=6 {
            views.enter(View(view));
        }
        let failed = [1, 2, 5, 7, 9].map(|view| views.settle(View(view)));
        assert_eq!(failed, [0, 0, 2, 1, 0], "3 and 4 failed before 5, and 6 before 7");
    }

    #[test]
    fn labels_are_written_in_small_letters() {
        assert_eq!(words_of(&Fault::TooLittleWork), "too_little_work");
        assert_eq!(words_of(&Fault::Replay), "replay");
    }
}
