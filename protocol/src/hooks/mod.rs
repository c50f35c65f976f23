//! Hooks by which a simulation changes a node. Without the feature `simulation`, this is an empty
//! struct whose methods return constants: there are no flaws, and [`PeerId::verify`] checks
//! signatures.

#[cfg(feature = "simulation")]
mod coverage;
#[cfg(feature = "simulation")]
mod flaws;
mod once;
#[cfg(feature = "simulation")]
mod results;
mod scaling;
#[cfg(feature = "simulation")]
mod shared;
#[cfg(feature = "simulation")]
mod signatures;

#[cfg(feature = "simulation")]
pub use coverage::Coverage;
#[cfg(feature = "simulation")]
pub use flaws::Flaws;
pub(crate) use once::Hint;
pub(crate) use scaling::Limit;
#[cfg(feature = "simulation")]
pub use scaling::LimitGroup;
#[cfg(not(feature = "simulation"))]
pub(crate) use scaling::LimitGroup;
#[cfg(feature = "simulation")]
pub use shared::Shared;
#[cfg(feature = "simulation")]
pub use signatures::{Signatures, Verdicts};

use alloc::sync::Arc;
#[cfg(feature = "simulation")]
use core::any::Any;

use serde::Serialize;

use crate::identity::{Context, Domain, KeyCache, PeerId, Signature, SignatureError};
use crate::wire::{Hash, limits};

/// A simulation's changes to one node; by default none.
#[derive(Clone, Debug, Default)]
pub(crate) struct Hooks {
    /// Its injected flaws.
    #[cfg(feature = "simulation")]
    pub(crate) flaws: Flaws,
    /// How it checks signatures.
    #[cfg(feature = "simulation")]
    pub(crate) signatures: Signatures,
    /// The cache that it shares with other nodes.
    #[cfg(feature = "simulation")]
    pub(crate) shared: Shared,
    /// Where it counts rejections and faults.
    #[cfg(feature = "simulation")]
    pub(crate) coverage: Coverage,
    /// Its thresholds for empty accounts.
    #[cfg(any(test, feature = "simulation"))]
    pub(crate) account_limits: AccountLimits,
}

/// The thresholds of rules 3 for empty accounts (`docs/epochs.md`, Q2 and Q3). A simulation may
/// lower them, for all nodes alike.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(not(feature = "simulation"), expect(unreachable_pub, reason = "not exported"))]
pub struct AccountLimits {
    /// The number of empty accounts that are kept, however old they are.
    pub kept: u64,
    /// The number of empty accounts from which creating accounts is throttled. Not 0.
    pub throttled: u64,
    /// The number of blocks for which an empty account is kept after its last change. A transaction
    /// with a longer lifetime could be replayed.
    pub idle_blocks: u64,
}

impl AccountLimits {
    const RULES: Self =
        Self { kept: 32_768, throttled: 65_536, idle_blocks: limits::EXPIRY_BLOCKS };
}

impl Default for AccountLimits {
    fn default() -> Self {
        Self::RULES
    }
}

/// A bug that is injected into a simulated node, to test that the simulator detects it. Each is
/// checked at the line that it affects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(not(feature = "simulation"), expect(unreachable_pub, reason = "then nobody can ask"))]
pub enum Flaw {
    /// A quorum is 2f + 1, which is too few unless n = 3f + 1.
    QuorumTwoFPlusOne,
    /// A quorum is 2f.
    QuorumTwoF,
    /// Votes are sent before they are durable.
    VotesNotDurable,
    /// A view is nullified although the node has just finalized it.
    NullifyAfterFinalize,
    /// The promise of a nullify vote is not recorded.
    PromiseForgotten,
    /// A nullify vote's promise replaces the earlier ones. The node also finalizes past views,
    /// because the promise would otherwise never be checked.
    PromiseReplaced,
    /// A nullify vote states that the voter holds no notarization.
    HighestTooLow,
    /// A nullification is accepted without the notarization that its voters hold.
    HighestNotShown,
    /// Finalize and nullify votes are sent before the notarization that they depend on is durable.
    NotarizationNotDurable,
    /// Notarize votes are sent before the block's body is durable.
    BodyNotDurable,
    /// A validator finalizes a block although it notarized another one of the same view, or knows
    /// that its leader proposed two.
    FinalizeOther,
    /// Votes are signed and checked for every network and epoch at once.
    NoDomainSeparation,
    /// Certificates may hold one voter's vote many times.
    VotersRepeated,
    /// A block is notarized whatever its justification allows.
    JustificationUnchecked,
    /// The genesis deals a dice key of which f + 1 shares suffice.
    #[cfg(feature = "simulation")]
    ThresholdTooLow,
    /// A coin share is sent with the notarize vote.
    ShareOnNotarize,
    /// Coins are indexed by height, which survives a failed view, instead of by view.
    CoinByHeight,
    /// A roll whose coin is not on the chain two views later, as when one fails, is drawn again.
    RedrawOnNullify,
    /// A dealer need not prove that it owns its one-time key. A complaint about its deal then
    /// reveals a share from the key's owner.
    OneTimeKeyUnproven,
    /// A transfer to oneself creates chips.
    ChipsFromNothing,
    /// A transaction does not consume its nonce.
    NonceReused,
    /// An epoch ends with a closing block that is notarized and not final.
    EndNotFinal,
    /// Ordinary blocks may extend a closing block.
    PlayAfterClosing,
    /// An epoch's first block extends the closing block instead of the last ordinary one.
    OpeningOnClosing,
    /// An epoch's views are counted from the closing block, of which there may be several.
    ViewsFromClosing,
    /// Votes are signed for all epochs at once.
    EpochUnsigned,
    /// The votes of an epoch's first view are sent before the previous epoch's end is durable.
    VotesBeforeEnd,
    /// A lost journal is forgiven when an epoch ends.
    LossForgiven,
    /// A lost journal is forgiven once any notarization is high enough: a closing block's, or one
    /// that is not durable.
    ClosingForgives,
    /// The next epoch keeps the previous epoch's dice key.
    DiceKeyKept,
    /// A departing validator halts at the end of the epoch.
    LeaverStops,
    /// Every preparation of an epoch makes the same version of its dice key.
    VersionReused,
    /// An aggregated certificate is accepted without verifying its votes.
    AggregateUnchecked,
    /// A closing block may name any epoch as the next one, including the current one.
    ClosingRepeated,
    /// Key generation records are accepted for any future version, and proposed without verifying
    /// them against that version's members.
    EarlyRecordsTrusted,
    /// Transactions stay in the mempool until they expire.
    NothingEvicted,
    /// Blocks are not charged to allowances.
    Unpaced,
    /// The timer of a key generation starts at a record's stale block time, and never restarts.
    TimerIgnoresRecords,
    /// A validator whose finalize vote went only to an aggregator never broadcasts its coin share.
    SharesStayWithGatherer,
    /// One of four or more validators takes a journal that looks complete to be current.
    RestartTrusted,
    /// A notarized view ends the backoff of the view timeout, even if no block becomes final.
    NotarizationEndsBackoff,
    /// A validator proposes and votes for rolls although it holds a pending complaint.
    ComplaintIgnored,
    /// A validator that refuses a roll for a complaint does not send that to the others.
    ComplaintNotSpread,
    /// A light node takes any peer's refusal of a transaction as the last word.
    RefusalBelieved,
    /// A leader whose views keep timing out is waited for in each of its turns.
    NoProbation,
    /// A leader's probation never ends.
    EndlessProbation,
    /// Founders treat the first rules like an upgrade: they try once, vote for any older rules,
    /// and for none above a greeting.
    FirstRulesUnguarded,
    /// A light node believes a peer's acceptance of a transaction that the validators have refused.
    AcceptanceBelieved,
    /// In a tournament's scores, opposite line bets add up to the stake instead of cancelling.
    #[cfg_attr(
        not(feature = "simulation"),
        allow(dead_code, reason = "only a simulator plants it")
    )]
    OppositeLinesAdd,
}

/// The settings of a simulated node. The default behaves like a real one.
#[cfg(feature = "simulation")]
#[derive(Clone, Debug, Default)]
pub struct Simulation {
    /// Its deliberate flaws and scaled-down limits.
    pub flaws: Flaws,
    /// How signatures are made and checked. All nodes of one world use clones of one value.
    pub signatures: Signatures,
    /// A cache of computed results, shared by all nodes with a clone of it, even across worlds.
    pub shared: Shared,
    /// Where it counts rejections and faults, together with all nodes that have a clone of it.
    pub coverage: Coverage,
    /// Whether its links run without Noise: identities are not authenticated, and records are plain
    /// text. All nodes of one world must agree.
    pub clear_links: bool,
    /// Whether its messages are held in [`Node::outgoing`](crate::node::Node::outgoing) instead of
    /// being sent.
    pub holds_outgoing: bool,
    /// Whether received messages are held in [`Node::incoming`](crate::node::Node::incoming)
    /// instead of being handled.
    pub holds_incoming: bool,
    /// Whether [`Node::observation`](crate::node::Node::observation) reports its actions.
    pub observed: bool,
    /// Whether it skips key generation, so that the simulation can take part in its name.
    pub makes_no_key: bool,
    /// Whether it also reports the votes that it receives.
    pub overheard: bool,
    /// The thresholds for empty accounts. All nodes of one world must agree.
    pub account_limits: AccountLimits,
}

impl Hooks {
    /// The thresholds for empty accounts.
    #[cfg(not(any(test, feature = "simulation")))]
    #[expect(clippy::unused_self, reason = "the simulation asks itself")]
    pub(crate) const fn account_limits(&self) -> AccountLimits {
        AccountLimits::RULES
    }

    /// The thresholds for empty accounts.
    #[cfg(any(test, feature = "simulation"))]
    pub(crate) const fn account_limits(&self) -> AccountLimits {
        self.account_limits
    }

    /// Whether the node is broken in this way.
    #[cfg(not(feature = "simulation"))]
    #[expect(clippy::unused_self, reason = "the simulation asks itself")]
    pub(crate) const fn has(&self, _: Flaw) -> bool {
        false
    }

    /// Whether the node is broken in this way.
    #[cfg(feature = "simulation")]
    pub(crate) const fn has(&self, flaw: Flaw) -> bool {
        self.flaws.has(flaw)
    }

    /// Checks that `peer` signed `bytes` as a `domain` statement in `context`.
    #[cfg(not(feature = "simulation"))]
    #[expect(clippy::unused_self, reason = "the simulation asks itself")]
    pub(crate) fn verify(
        &self,
        peer: &PeerId,
        domain: Domain,
        context: &Context,
        bytes: &[u8],
        signature: &Signature,
    ) -> Result<(), SignatureError> {
        peer.verify(domain, context, bytes, signature)
    }

    /// Checks that `peer` signed `bytes` as a `domain` statement in `context`.
    #[cfg(feature = "simulation")]
    pub(crate) fn verify(
        &self,
        peer: &PeerId,
        domain: Domain,
        context: &Context,
        bytes: &[u8],
        signature: &Signature,
    ) -> Result<(), SignatureError> {
        self.signatures.verify(peer, domain, context, bytes, signature)
    }

    /// Whether signatures are verified as outside a simulation, so that cached keys apply.
    #[cfg_attr(not(feature = "simulation"), allow(clippy::unused_self, reason = "see above"))]
    pub(crate) const fn is_strict(&self) -> bool {
        cfg_select! {
            feature = "simulation" => matches!(self.signatures, Signatures::Strict),
            _ => true,
        }
    }

    /// Whether votes and transactions carry keyed hashes instead of signatures.
    #[cfg(feature = "simulation")]
    pub(crate) const fn has_stand_in_signatures(&self) -> bool {
        matches!(self.signatures, Signatures::StandIn(_))
    }

    /// Like [`verify`](Self::verify), with a cache of public keys.
    pub(crate) fn verify_cached(
        &self,
        keys: &mut KeyCache,
        peer: &PeerId,
        domain: Domain,
        context: &Context,
        bytes: &[u8],
        signature: &Signature,
    ) -> Result<(), SignatureError> {
        if !self.is_strict() {
            return self.verify(peer, domain, context, bytes, signature);
        }
        keys.verify(peer, domain, context, bytes, signature)
    }

    /// A verdict that is a pure function of what `digest` names.
    #[cfg(not(feature = "simulation"))]
    #[expect(clippy::unused_self, reason = "the simulation asks itself")]
    pub(crate) fn verdict(&self, _: impl FnOnce() -> Hash, decide: impl FnOnce() -> bool) -> bool {
        decide()
    }

    /// A verdict that is a pure function of what `digest` names.
    #[cfg(feature = "simulation")]
    pub(crate) fn verdict(
        &self,
        digest: impl FnOnce() -> Hash,
        decide: impl FnOnce() -> bool,
    ) -> bool {
        self.shared.verdict(digest, decide)
    }

    /// The value that `name` stands for.
    #[cfg(not(feature = "simulation"))]
    #[expect(clippy::unused_self, reason = "the simulation asks itself")]
    pub(crate) fn same<T>(
        &self,
        _: impl FnOnce() -> Hash,
        make: impl FnOnce() -> Arc<T>,
    ) -> Arc<T> {
        make()
    }

    /// The value that `name` stands for, in the memory of another node that has it.
    #[cfg(feature = "simulation")]
    pub(crate) fn same<T: Any + Send + Sync>(
        &self,
        name: impl FnOnce() -> Hash,
        make: impl FnOnce() -> Arc<T>,
    ) -> Arc<T> {
        self.shared.same(name, make)
    }

    /// The result of a pure function of what `name` stands for.
    #[cfg(not(feature = "simulation"))]
    #[expect(clippy::unused_self, reason = "the simulation asks itself")]
    pub(crate) fn cached<T>(&self, _: impl FnOnce() -> Hash, make: impl FnOnce() -> T) -> Arc<T> {
        Arc::new(make())
    }

    /// The result of a pure function of what `name` stands for, which simulated nodes compute once.
    #[cfg(feature = "simulation")]
    pub(crate) fn cached<T: Any + Send + Sync>(
        &self,
        name: impl FnOnce() -> Hash,
        make: impl FnOnce() -> T,
    ) -> Arc<T> {
        self.shared.cached(name, make)
    }

    /// Returns `value`, in the memory of a simulated node that has an equal one under this `name`.
    pub(crate) fn intern<T>(&self, name: impl FnOnce() -> Hash, value: Arc<T>) -> Arc<T>
    where
        T: Eq + Send + Sync + 'static,
    {
        let other = self.same(name, || value.clone());
        if Arc::ptr_eq(&other, &value) || other == value { other } else { value }
    }

    /// A copy of `value`, which simulated nodes share.
    pub(crate) fn copy<T>(&self, value: &T) -> Arc<T>
    where
        T: Clone + Serialize + Send + Sync + 'static,
    {
        self.same(|| Hash::of("bitcraps 2026 shared value", value), || Arc::new(value.clone()))
    }

    /// The bytes of the one coin that `name` stands for.
    #[cfg(not(feature = "simulation"))]
    #[expect(clippy::unused_self, reason = "the simulation asks itself")]
    pub(crate) fn coin(
        &self,
        _: impl FnOnce() -> Hash,
        make: impl FnOnce() -> [u8; 32],
    ) -> [u8; 32] {
        make()
    }

    /// The bytes of the one coin that `name` stands for.
    #[cfg(feature = "simulation")]
    pub(crate) fn coin(
        &self,
        name: impl FnOnce() -> Hash,
        make: impl FnOnce() -> [u8; 32],
    ) -> [u8; 32] {
        self.shared.coin(name, make)
    }
}
