//! Counters, histograms and gauges that the node's thread updates.

use std::fmt::Debug;
use std::time::{Duration, Instant};

use bitcraps_protocol::block::{Height, View};
use bitcraps_protocol::chain::State;
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::diagnostic::Diagnostic;
use bitcraps_protocol::event::{CommandError, Fault, Notice, Suspicion};
use bitcraps_protocol::node::Node;
use bitcraps_protocol::time::BlockTime;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Unit;

use super::{Label, OptionalGauge, Registrar};
use crate::sys::clock::unix_ms;
use crate::sys::sync::{Mutex, lock};

/// Histogram buckets for relay latency, typically microseconds.
const RELAY_SECONDS: [f64; 14] = [
    25e-6, 50e-6, 100e-6, 200e-6, 300e-6, 400e-6, 500e-6, 750e-6, 1e-3, 2e-3, 5e-3, 10e-3, 50e-3,
    250e-3,
];
/// Buckets for sync latency, from a fast disk to one that stalls the network.
const SYNC_SECONDS: [f64; 12] =
    [100e-6, 250e-6, 500e-6, 1e-3, 2.5e-3, 5e-3, 10e-3, 25e-3, 50e-3, 100e-3, 500e-3, 2.5];
/// Buckets for dice latency, from loopback to a congested network.
const DICE_SECONDS: [f64; 10] = [0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0];
/// Buckets for the CPU time of one turn, which should stay below 20 ms.
const TURN_SECONDS: [f64; 9] = [100e-6, 500e-6, 1e-3, 2e-3, 5e-3, 0.01, 0.02, 0.05, 0.25];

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

/// The maximum number of recent views to track.
const VIEWS: usize = 1024;

/// Counters by kind and reason.
type Diagnostics = Family<[(&'static str, &'static str); 2], Counter>;

/// The counters of one node. One thread writes them, and any thread can read them.
pub(crate) struct Counters {
    messages: Counter,
    received: Counter,
    sent: Counter,
    relays: Histogram,
    syncs: Histogram,
    dice: Histogram,
    turns: Histogram,
    longest_turn: OptionalGauge,
    failures: Counter,
    entered: Counter,
    diagnostics: Diagnostics,
    equivocations: Counter,
    inbound: Counter,
    faults: Family<Label, Counter>,
    suspicions: Family<Label, Counter>,
    refusals: Family<Label, Counter>,
    api_refusals: Family<Label, Counter>,
    clock_offset: OptionalGauge,
    games: OptionalGauge,
    supply: OptionalGauge,
    is_conserved: OptionalGauge,
    journal: OptionalGauge,
    free: OptionalGauge,
    backup: OptionalGauge,
    verified: OptionalGauge,
    views: Mutex<Views>,
}

/// The views in which this node took part.
#[derive(Default)]
struct Views {
    offset: super::clock_offset::ClockOffset,
    entered: SortedMap<View, Instant>,
    /// Views whose outcome is undecided.
    open: SortedSet<View>,
    /// The newest final block, and this machine's clock when it became final.
    last: Option<(Height, u64)>,
}

impl Counters {
    pub(super) fn new(reg: &mut Registrar) -> Self {
        let faults: Family<Label, Counter> = reg.add("faults", "Protocol violations by peers");
        let suspicions: Family<Label, Counter> =
            reg.add("suspicions", "Suspicious peer behaviour, by kind");
        // Start every series at 0, so that the first fault shows as an increase.
        FAULTS.iter().for_each(|fault| drop(faults.get_or_create(&[("fault", snake_case(fault))])));
        SUSPICIONS.iter().for_each(|it| {
            drop(suspicions.get_or_create(&[("suspicion", snake_case(it))]));
        });
        let diagnostics: Diagnostics = reg.add(
            "diagnostics",
            "Failed views, rejected blocks, jumps, and steps of catch-up and key generation",
        );
        // An alert watches this series for its first increase.
        drop(diagnostics.get_or_create(&[("kind", "block_rejected"), ("reason", "invalid")]));
        let relayed = "Time from receiving a frame to passing the resulting frames to other links";
        Self {
            messages: reg.add("messages_processed", "Frames from peers that were processed"),
            received: reg.add("received_bytes", "Frame bytes received from peers"),
            sent: reg.add("sent_bytes", "Frame bytes passed to links for sending"),
            relays: reg.histogram("relay", relayed, &RELAY_SECONDS),
            syncs: reg.histogram("journal_sync", "Journal sync latency", &SYNC_SECONDS),
            dice: reg.histogram(
                "dice",
                "Time from entering a view with a roll until its dice are known",
                &DICE_SECONDS,
            ),
            turns: reg.histogram(
                "node_turn_cpu",
                "CPU time of one turn of the node's thread",
                &TURN_SECONDS,
            ),
            longest_turn: reg.optional(
                "node_turn_cpu_max",
                "CPU time of the longest turn of the node's thread since the start",
                Some(Unit::Seconds),
            ),
            failures: reg.add("consensus_failures", "Views that ended without a final block"),
            entered: reg.add("views_entered", "Views that the node entered; a jump counts once"),
            diagnostics,
            equivocations: reg.add("equivocations", "Equivocation proofs against validators"),
            inbound: reg.add("inbound_peers", "Authenticated inbound connections"),
            faults,
            suspicions,
            refusals: reg.add("refusals", "Commands that the node refused, by reason"),
            api_refusals: reg.add("api_refusals", "Refused API requests, by error code"),
            clock_offset: reg.optional(
                "clock_offset",
                "Offset of the local clock from the validators' clocks; positive if ahead",
                Some(Unit::Seconds),
            ),
            games: reg.optional("active_games", "Tables with a seated player", None),
            supply: reg.optional("supply_chips", "Total chip supply", None),
            is_conserved: reg.optional(
                "supply_conserved",
                "Whether account and table balances add up to the supply, 1 or 0",
                None,
            ),
            journal: reg.optional("journal", "Size of the journal", Some(Unit::Bytes)),
            free: reg.optional(
                "disk_free",
                "Free space on the data directory's disk",
                Some(Unit::Bytes),
            ),
            backup: reg.optional(
                "backup_timestamp",
                "Unix time of the newest backup",
                Some(Unit::Seconds),
            ),
            verified: reg.optional(
                "backup_verified_timestamp",
                "Unix time at which a backup was last verified",
                Some(Unit::Seconds),
            ),
            views: Mutex::default(),
        }
    }

    pub(crate) fn received(&self, bytes: usize) {
        self.messages.inc();
        self.received.inc_by(bytes as u64);
    }

    /// Counts an authenticated inbound connection.
    pub(crate) fn inbound_connected(&self) {
        self.inbound.inc();
    }

    pub(crate) fn sent(&self, bytes: usize) {
        self.sent.inc_by(bytes as u64);
    }

    /// Records the time from a frame's arrival until the frames that it caused were sent.
    pub(crate) fn relayed(&self, stayed: Duration) {
        self.relays.observe(stayed.as_secs_f64());
    }

    pub(crate) fn synced(&self, within: Duration) {
        self.syncs.observe(within.as_secs_f64());
    }

    /// Records the CPU time of a turn, and whether it is the longest so far.
    pub(crate) fn turned(&self, cpu: Duration, is_longest: bool) {
        self.turns.observe(cpu.as_secs_f64());
        if is_longest {
            self.longest_turn.set(cpu.as_secs_f64());
        }
    }

    pub(crate) fn refused(&self, refusal: &CommandError) {
        let reason = match refusal {
            CommandError::Rejected(_)
            | CommandError::Unproven(_)
            | CommandError::UnknownRefusal
            | CommandError::NoPlayer => "rejected",
            CommandError::MempoolFull => "mempool_full",
            CommandError::TooManyTables => "too_many_tables",
            CommandError::NotAtTable => "not_at_table",
            CommandError::TooMuchTalk => "too_much_talk",
            CommandError::TooManyDirectMessages => "too_many_letters",
            CommandError::ToOneself => "to_oneself",
            CommandError::Rotation(_) => "no_rotation",
            CommandError::Authentication => "not_authentic",
            CommandError::Halted => "halted",
            CommandError::Muted => "muted",
        };
        self.refusals.get_or_create(&[("reason", reason.to_owned())]).inc();
    }

    pub(crate) fn api_refused(&self, code: &str) {
        self.api_refusals.get_or_create(&[("code", code.to_owned())]).inc();
    }

    pub(crate) fn diagnosed(&self, diagnostic: &Diagnostic) {
        let labels = [("kind", diagnostic.kind()), ("reason", diagnostic.reason())];
        self.diagnostics.get_or_create(&labels).inc();
    }

    pub(crate) fn note(&self, notice: &Notice) {
        match notice {
            Notice::Misbehaved { fault, .. } => {
                self.faults.get_or_create(&[("fault", snake_case(fault))]).inc();
            }
            Notice::Suspicious { suspicion, .. } => {
                self.suspicions.get_or_create(&[("suspicion", snake_case(suspicion))]).inc();
            }
            Notice::Evidence { .. } => {
                self.equivocations.inc();
            }
            Notice::Entered { view } => {
                self.entered.inc();
                lock(&self.views).enter(*view);
            }
            Notice::Finalized { height, view, time, .. } => self.finalized(*height, *view, *time),
            Notice::Rolled { view, .. } => {
                if let Some(entered) = lock(&self.views).entered.get(view) {
                    self.dice.observe(entered.elapsed().as_secs_f64());
                }
            }
            Notice::PeerUp { .. }
            | Notice::PeerDown { .. }
            | Notice::Accepted { .. }
            | Notice::InDoubt { .. }
            | Notice::Answered { .. }
            | Notice::Pushed { .. }
            | Notice::Directory(_)
            | Notice::Diagnosed(_)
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
        // A block's time is when validators voted for its parent. A block fetched during sync says
        // nothing about clock offset.
        if let Some((parent, seen)) = before
            && parent.next() == height
            && views.entered.contains_key(&view)
            && let Some(offset) = views.offset.sample(seen, time.as_millis())
        {
            self.clock_offset.set(offset);
        }
    }

    pub(crate) fn count_games(&self, node: &Node) {
        let games = node.state().tables().filter(|(_, it)| !it.table.seats().is_empty()).count();
        self.games.set(games as f64);
    }

    /// Checks the chip supply, in time linear in the number of accounts.
    pub(crate) fn check_supply(&self, state: &State) {
        self.supply.set(state.supply().0 as f64);
        self.is_conserved.set(if state.conserved() { 1.0 } else { 0.0 });
    }

    /// Records the journal size and the free disk space, in bytes.
    pub(crate) fn measured(&self, journal: u64, free: u64) {
        self.journal.set(journal as f64);
        self.free.set(free as f64);
    }

    /// Records the time of the latest backup, in Unix seconds.
    pub(crate) fn backed_up(&self, at: u64) {
        self.backup.set(at as f64);
    }

    /// Records the time of the last backup verification, in Unix seconds.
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

    /// Marks `view` as finalized, and returns the number of earlier views that have thereby
    /// failed.
    fn settle(&mut self, view: View) -> u64 {
        let later = self.open.split_off(&view);
        let failed = std::mem::replace(&mut self.open, later);
        self.open.remove(&view);
        failed.len() as u64
    }
}

/// Converts a variant name to a label value: `TooLarge` becomes `too_large`.
fn snake_case(variant: &impl Debug) -> String {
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
    fn skipped_views_count_as_failed() {
        let mut views = Views::default();
        for view in 1..=6 {
            views.enter(View(view));
        }
        let failed = [1, 2, 5, 7, 9].map(|view| views.settle(View(view)));
        assert_eq!(failed, [0, 0, 2, 1, 0], "3 and 4 failed before 5, and 6 before 7");
    }

    #[test]
    fn jump_counts_as_one_entered_view() {
        let metrics = super::super::Metrics::new();
        for view in [1, 2, 1 << 50] {
            metrics.counted.note(&Notice::Entered { view: View(view) });
        }
        assert!(metrics.encode().contains("\nbitcraps_views_entered_total 3\n"));
    }

    #[test]
    fn labels_are_snake_case() {
        assert_eq!(snake_case(&Fault::TooLittleWork), "too_little_work");
        assert_eq!(snake_case(&Fault::Replay), "replay");
    }
}
