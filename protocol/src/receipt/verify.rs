//! Offline verification of a receipt against a trust anchor.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;

use serde::Serialize;

use super::{Receipt, Throw, payouts, settle};
use crate::beacon::{Coin, CoinProofError, DiceKeyError, threshold};
use crate::block::{Commitments, Header, ValidatorIndex};
use crate::chain::{AuthenticationError, Genesis, Item, Operation, StateEntry, StateKey, TableId};
use crate::collections::SortedSet;
use crate::consensus::{Decided, ValidatorSet};
use crate::craps::{Dice, Phase, RollTicket, Round, Settlement};
use crate::hooks;
use crate::identity::{Context, Epoch, NetworkId, PeerId};
use crate::wire::Hash;

/// Ends the summary of [`Step::DiceKey`] if the roll [may be redrawn](Receipt::may_be_redrawn).
pub const REDRAW_CAVEAT: &str = "; a receipt alone cannot exclude a later redraw";

/// The trust anchor for verifying a receipt.
#[derive(Clone, Copy, Debug)]
pub enum Trust<'a> {
    /// A network's genesis, which must have passed [`Genesis::check`].
    Genesis(&'a Genesis),
    /// Any header of the network; it commits to the validators of its epoch.
    Header(&'a Header),
    /// A verified epoch end; it lists the validators of the next epoch.
    End(&'a Decided),
}

/// The roll and player that a receipt is expected to be for. `None` matches any.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Asked {
    /// The expected table.
    pub table: Option<TableId>,
    /// The expected round.
    pub round: Option<Round>,
    /// The expected player.
    pub player: Option<PeerId>,
}

/// The verification steps, in order. Each depends on the previous ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Step {
    /// The receipt is for the expected table, round and player.
    Subject,
    /// The receipt is for the trusted network.
    Network,
    /// The block's validator set is the trusted one.
    Validators,
    /// A quorum finalized the block or one of its descendants.
    Finality,
    /// The table with its frozen bets is in the state after the block.
    Table,
    /// The dice key is in the same state and is valid.
    DiceKey,
    /// The block contains the throw of this roll.
    Throw,
    /// The shares are for this view's coin, and each has a valid proof.
    Shares,
    /// The shares combine to the claimed coin.
    Coin,
    /// The coin yields the claimed dice.
    Dice,
    /// The player has a bet on the roll.
    Bet,
    /// The claimed payouts follow from the rules.
    Payout,
}

/// A verification step that passed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Passed {
    /// The step.
    pub step: Step,
    /// A human-readable summary of what it verified.
    pub found: String,
}

/// A verification step that failed. Later steps were not run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{step}: {why}")]
pub struct VerifyReceiptError {
    /// The step.
    pub step: Step,
    /// The reason.
    pub why: FailureReason,
}

/// The reason a verification step failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureReason {
    /// The receipt is for this table instead.
    OtherTable(TableId),
    /// The receipt is for this round instead.
    OtherRound(Round),
    /// The receipt is for this player instead, or for no particular player.
    OtherPlayer(Option<PeerId>),
    /// The receipt is for this network instead.
    OtherNetwork(NetworkId),
    /// The receipt is for this epoch, whose validators the verifier does not know.
    OtherEpoch(Epoch),
    /// The listed validators do not match the block's commitment.
    NotTheListed,
    /// The block's validators are not the trusted ones.
    NotTheTrusted,
    /// The header at this index of the [header chain](Receipt::header_chain) does not extend the
    /// previous one.
    BrokenHeaderChain(usize),
    /// The signatures are for a different block.
    OtherBlock,
    /// The signatures do not form a valid quorum.
    NoQuorum,
    /// The table is not in the state.
    NoSuchTable,
    /// The table has no roll in progress.
    NotRolling,
    /// The table's roll in progress is this one instead.
    NotThisRound(Round),
    /// The roll is decided by the coin of a different view.
    OtherTicket(RollTicket),
    /// The dice key is not in the state.
    NoSuchKey,
    /// The roll used a different dice key.
    OtherKey,
    /// The dice key's size or threshold does not match the validator set.
    KeySize,
    /// The dice key is invalid.
    BadKey(DiceKeyError),
    /// The throw is not in the block.
    NotInTheBlock,
    /// The throw's transaction is malformed or has a bad signature.
    Authentication(AuthenticationError),
    /// The transaction is not the throw of this roll.
    NotThisThrow,
    /// The coin shares are invalid.
    BadShares(CoinProofError),
    /// The shares combine to this coin instead.
    OtherCoin(Coin),
    /// The coin yields these dice instead.
    OtherDice(Dice),
    /// The player has no bet up.
    NoBet(PeerId),
    /// The claimed payouts do not follow from the rules.
    OtherPayouts,
}

/// The result of verifying a receipt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdict {
    /// The steps that passed, in order.
    pub passed: Vec<Passed>,
    /// The proven facts, or the step that failed.
    pub result: Result<Box<VerifiedRoll>, VerifyReceiptError>,
}

/// The facts that a valid receipt proves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VerifiedRoll {
    /// The network.
    pub network: NetworkId,
    /// The header of the block with the throw.
    pub header: Header,
    /// The table.
    pub table: TableId,
    /// The table's name.
    pub name: String,
    /// The roll's round.
    pub round: Round,
    /// The player the receipt is for, if any.
    pub player: Option<PeerId>,
    /// The number of validators.
    pub validators: usize,
    /// The validators that signed the finalization.
    pub signers: Vec<ValidatorIndex>,
    /// The validators that contributed coin shares.
    pub sharers: Vec<ValidatorIndex>,
    /// The shooter; `None` if the house threw.
    pub shooter: Option<PeerId>,
    /// The coin.
    pub coin: Coin,
    /// The roll's full settlement, excluding the owner's withdrawals from the bank.
    pub settlement: Settlement,
}

impl Receipt {
    /// Verifies the receipt in the order of [`Step`], stopping at the first failure.
    pub fn verify(&self, trust: Trust<'_>, asked: &Asked) -> Verdict {
        // A receipt needs real signatures and a real quorum, even inside a simulated node.
        let _hooks = hooks::suspend();
        let mut check = Check { receipt: self, trust, passed: Vec::new() };
        let result = check.run(asked);
        Verdict { passed: check.passed, result }
    }

    /// Whether a valid receipt leaves open that its roll was frozen and then redrawn with other
    /// dice. That takes a generated key which not all validators had to confirm.
    pub fn may_be_redrawn(&self, trust: Trust<'_>) -> bool {
        usize::from(self.dice_key.threshold) < self.validators.len() && !self.is_dealt(trust)
    }

    /// Whether the dice key is known to have come from the network's creator.
    fn is_dealt(&self, trust: Trust<'_>) -> bool {
        self.header.epoch == Epoch(0)
            && matches!(trust, Trust::Genesis(genesis) if genesis.is_insecure())
    }
}

struct Check<'a> {
    receipt: &'a Receipt,
    trust: Trust<'a>,
    passed: Vec<Passed>,
}

impl Check<'_> {
    fn run(&mut self, asked: &Asked) -> Result<Box<VerifiedRoll>, VerifyReceiptError> {
        let receipt = self.receipt;
        let claim = &receipt.claim;
        self.step(Step::Subject, |check| check.subject(asked))?;
        self.step(Step::Network, Self::network)?;
        let validators = self.step(Step::Validators, Self::validators)?;
        let signers = self.step(Step::Finality, |check| check.finality(&validators))?;
        let ticket = self.step(Step::Table, Self::table)?;
        self.step(Step::DiceKey, |check| check.dice_key(ticket))?;
        let shooter = self.step(Step::Throw, Self::throw)?;
        let coin = self.step(Step::Shares, Self::shares)?;
        self.step(Step::Coin, |_| {
            let found = format!("{coin}");
            if coin == claim.coin { Ok(((), found)) } else { Err(FailureReason::OtherCoin(coin)) }
        })?;
        let dice = Dice::from_bytes(coin.dice_bytes(claim.table.0, claim.round.0));
        self.step(Step::Dice, |_| {
            let found = format!("{dice} = {}", dice.total());
            if dice == claim.dice { Ok(((), found)) } else { Err(FailureReason::OtherDice(dice)) }
        })?;
        self.step(Step::Bet, Self::bet)?;
        let settlement = self.step(Step::Payout, |check| check.payout(dice))?;
        Ok(Box::new(VerifiedRoll {
            network: receipt.header.network,
            header: receipt.header,
            table: claim.table,
            name: receipt.table.name.to_string(),
            round: claim.round,
            player: claim.player,
            validators: validators.len(),
            signers,
            sharers: receipt.shares.iter().map(|(index, _)| *index).collect(),
            shooter,
            coin,
            settlement,
        }))
    }

    fn step<T>(
        &mut self,
        step: Step,
        check: impl FnOnce(&Self) -> Result<(T, String), FailureReason>,
    ) -> Result<T, VerifyReceiptError> {
        let (value, found) = check(self).map_err(|why| VerifyReceiptError { step, why })?;
        self.passed.push(Passed { step, found });
        Ok(value)
    }

    fn subject(&self, asked: &Asked) -> Result<((), String), FailureReason> {
        let claim = &self.receipt.claim;
        if asked.table.is_some_and(|table| table != claim.table) {
            return Err(FailureReason::OtherTable(claim.table));
        }
        if asked.round.is_some_and(|round| round != claim.round) {
            return Err(FailureReason::OtherRound(claim.round));
        }
        if asked.player.is_some() && asked.player != claim.player {
            return Err(FailureReason::OtherPlayer(claim.player));
        }
        let whose = claim.player.map_or("no particular player".into(), |player| player.short());
        let found = format!("table {}, roll {}, for {whose}", claim.table.0, claim.round);
        Ok(((), found))
    }

    fn network(&self) -> Result<((), String), FailureReason> {
        let own = self.receipt.header.network;
        let (trusted, name) = match self.trust {
            Trust::Genesis(genesis) => (genesis.network(), format!(" \"{}\"", &*genesis.name)),
            Trust::Header(header) => (header.network, String::new()),
            Trust::End(end) => (end.block.header.network, String::new()),
        };
        if own != trusted {
            return Err(FailureReason::OtherNetwork(own));
        }
        Ok(((), format!("{}{name}", own.short())))
    }

    fn validators(&self) -> Result<(ValidatorSet, String), FailureReason> {
        let Header { network, epoch, commitments, .. } = self.receipt.header;
        let listed = self.receipt.validators.to_vec();
        let (trusted_epoch, trusted) = self.trusted_validators(epoch);
        // Every end must be verified, so a receipt with a surplus one is refused.
        let has_more = matches!(self.trust, Trust::Genesis(_))
            && self.receipt.ends.len() as u64 > trusted_epoch.0;
        if epoch != trusted_epoch || has_more {
            return Err(FailureReason::OtherEpoch(epoch));
        }
        if commitments.validators != trusted {
            return Err(FailureReason::NotTheTrusted);
        }
        let distinct: SortedSet<&PeerId> = listed.iter().collect();
        let is_a_set = !listed.is_empty() && distinct.len() == listed.len();
        if !is_a_set || Commitments::hash_of_validators(&listed) != commitments.validators {
            return Err(FailureReason::NotTheListed);
        }
        let set = ValidatorSet::new(listed, &Context { network, epoch });
        let found = format!("{} of epoch {}, {} decide", set.len(), epoch.0, set.quorum());
        Ok((set, found))
    }

    /// Returns the latest epoch up to `wanted` whose validators are trusted, and their hash. Trust
    /// starts with the anchor's validators, and each verified epoch end extends it to the next
    /// set.
    fn trusted_validators(&self, wanted: Epoch) -> (Epoch, Hash) {
        let hash = Commitments::hash_of_validators;
        let named = |end: &Decided| end.as_end().map(|closing| closing.validators.to_vec());
        let end_of = |epoch: Epoch| {
            let end = usize::try_from(epoch.0).ok().and_then(|at| self.receipt.ends.get(at))?;
            (end.block.header.epoch == epoch).then_some(end)
        };
        let (mut epoch, known, mut peers) = match self.trust {
            Trust::Genesis(genesis) => {
                let peers = genesis.validators.iter().map(|card| card.address.peer).collect();
                (Epoch(0), genesis.validators_hash(), Some(peers))
            }
            Trust::Header(header) => {
                let begun_by =
                    header.epoch.0.checked_sub(1).and_then(|before| end_of(Epoch(before)));
                (header.epoch, header.commitments.validators, begun_by.and_then(named))
            }
            Trust::End(end) => {
                let peers = named(end).unwrap_or_default();
                (Epoch(end.block.header.epoch.0 + 1), hash(&peers), Some(peers))
            }
        };
        let mut trusted = known;
        while epoch < wanted
            && let Some(members) = peers.take()
            && hash(&members) == trusted
            && let Some(end) = end_of(epoch)
            && let Some(next) = named(end)
        {
            let context = Context { network: self.receipt.header.network, epoch };
            if end.verify_end(&ValidatorSet::new(members, &context), &context).is_none() {
                break;
            }
            (epoch, trusted) = (Epoch(epoch.0 + 1), hash(&next));
            peers = Some(next);
        }
        (epoch, trusted)
    }

    fn finality(
        &self,
        validators: &ValidatorSet,
    ) -> Result<(Vec<ValidatorIndex>, String), FailureReason> {
        let Receipt { header, header_chain: headers, finalization, .. } = self.receipt;
        let mut last = header;
        for (index, next) in headers.iter().enumerate() {
            let is_child = next.parent.hash == last.hash() && next.parent.view == last.view;
            let is_next = (next.network, next.epoch) == (last.network, last.epoch)
                && next.height == last.height.next();
            if !is_child || !is_next {
                return Err(FailureReason::BrokenHeaderChain(index));
            }
            last = next;
        }
        if (finalization.view, finalization.block) != (last.view, last.hash()) {
            return Err(FailureReason::OtherBlock);
        }
        let context = Context { network: header.network, epoch: header.epoch };
        finalization
            .verify(validators, &context, |_| false)
            .map_err(|_| FailureReason::NoQuorum)?;
        let signers: Vec<ValidatorIndex> = finalization.votes().map(|vote| vote.voter).collect();
        let after = match headers.len() {
            0 => String::new(),
            blocks => format!(", {blocks} blocks later"),
        };
        let found = format!(
            "block {} of view {} ({}), signed by {}{after}",
            header.height,
            header.view,
            header.hash().short(),
            list(&signers)
        );
        Ok((signers, found))
    }

    fn table(&self) -> Result<(RollTicket, String), FailureReason> {
        let Receipt { claim, header, table, table_proof, .. } = self.receipt;
        let entry = StateEntry::Table(Box::new(table.clone()));
        if !table_proof.verify(&header.commitments.state, &StateKey::Table(claim.table), &entry) {
            return Err(FailureReason::NoSuchTable);
        }
        let Phase::Rolling { ticket } = table.table.phase() else {
            return Err(FailureReason::NotRolling);
        };
        if table.table.round() != claim.round {
            return Err(FailureReason::NotThisRound(table.table.round()));
        }
        if ticket.view != header.view {
            return Err(FailureReason::OtherTicket(ticket));
        }
        let bets = table.table.bets().count();
        Ok((ticket, format!("\"{}\", roll {} in the air, {bets} bets", &*table.name, claim.round)))
    }

    fn dice_key(&self, ticket: RollTicket) -> Result<((), String), FailureReason> {
        let Receipt { header, validators, dice_key, dice_key_proof, .. } = self.receipt;
        if dice_key.version != ticket.key_version {
            return Err(FailureReason::OtherKey);
        }
        let place = StateKey::DiceKey(header.epoch, dice_key.version);
        let entry = StateEntry::DiceKey(dice_key.clone());
        if !dice_key_proof.verify(&header.commitments.state, &place, &entry) {
            return Err(FailureReason::NoSuchKey);
        }
        let members = validators.len();
        if dice_key.members.len() != members || dice_key.threshold != threshold(members) {
            return Err(FailureReason::KeySize);
        }
        dice_key.table().map_err(FailureReason::BadKey)?;
        let caveat = if self.receipt.is_dealt(self.trust) {
            "; INSECURE: whoever made the network could know every roll"
        } else if self.receipt.may_be_redrawn(self.trust) {
            REDRAW_CAVEAT
        } else {
            ""
        };
        let found = format!(
            "version {}: {} of {members} make a coin{caveat}",
            dice_key.version, dice_key.threshold
        );
        Ok(((), found))
    }

    fn throw(&self) -> Result<(Option<PeerId>, String), FailureReason> {
        let Receipt { claim, header, throw, throw_proof, .. } = self.receipt;
        let item = match throw {
            Throw::Shooter(signed) => Item::Transaction(signed),
            Throw::House => Item::Roll(claim.table),
        };
        if !item.is_in(&header.commitments.transactions, throw_proof) {
            return Err(FailureReason::NotInTheBlock);
        }
        let Throw::Shooter(signed) = throw else {
            let dealers = self.receipt.table.table.faulty_dealers();
            let dealers: Vec<String> =
                dealers.iter().map(|dealer| PeerId(dealer.0).short()).collect();
            if dealers.is_empty() {
                return Ok((None, "by the house".into()));
            }
            let dealers = dealers.join(", ");
            return Ok((
                None,
                format!("by the house; REDRAWN after invalid shares from {dealers}"),
            ));
        };
        let verified =
            signed.clone().verify(header.network).map_err(FailureReason::Authentication)?;
        let transaction = verified.transaction();
        let this = Operation::Roll { table: claim.table, round: claim.round };
        if transaction.operation != this {
            return Err(FailureReason::NotThisThrow);
        }
        let shooter = transaction.sender.peer;
        Ok((Some(shooter), format!("by {}", shooter.short())))
    }

    fn shares(&self) -> Result<(Coin, String), FailureReason> {
        let Receipt { header, dice_key, shares, .. } = self.receipt;
        let proof = self.receipt.coin_proof();
        let coin = proof
            .verify(dice_key, header.network, header.epoch)
            .map_err(FailureReason::BadShares)?;
        let sharers: Vec<ValidatorIndex> = shares.iter().map(|(index, _)| *index).collect();
        Ok((coin, format!("of {}", list(&sharers))))
    }

    fn bet(&self) -> Result<((), String), FailureReason> {
        let Receipt { claim, table, .. } = self.receipt;
        let Some(player) = claim.player else { return Ok(((), "no particular player".into())) };
        let bets = table.table.bets().filter(|(whose, ..)| whose.0 == player.0);
        let bets: Vec<String> = bets.map(|(_, bet, chips)| format!("{bet} {chips}")).collect();
        if bets.is_empty() {
            return Err(FailureReason::NoBet(player));
        }
        Ok(((), bets.join(", ")))
    }

    fn payout(&self, dice: Dice) -> Result<(Settlement, String), FailureReason> {
        let Receipt { claim, table, .. } = self.receipt;
        let settlement = settle(table, dice);
        let payouts = payouts(&settlement);
        if payouts != claim.payouts.to_vec() {
            return Err(FailureReason::OtherPayouts);
        }
        let of = |player: PeerId| {
            let paid = payouts.iter().find(|(whose, _)| *whose == player);
            paid.map_or(0, |(_, chips)| chips.0)
        };
        let found = match claim.player {
            Some(player) => format!("{} chips", of(player)),
            None => {
                let all =
                    payouts.iter().map(|(whose, chips)| format!("{chips} to {}", whose.short()));
                let all = all.collect::<Vec<_>>().join(", ");
                if all.is_empty() { "no payouts".into() } else { all }
            }
        };
        Ok((settlement, found))
    }
}

/// Joins indices with spaces.
fn list(indices: &[ValidatorIndex]) -> String {
    indices.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
}

impl Step {
    /// All steps, in order.
    pub const ALL: [Self; 12] = [
        Self::Subject,
        Self::Network,
        Self::Validators,
        Self::Finality,
        Self::Table,
        Self::DiceKey,
        Self::Throw,
        Self::Shares,
        Self::Coin,
        Self::Dice,
        Self::Bet,
        Self::Payout,
    ];
}

impl fmt::Display for Step {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(match self {
            Self::Subject => "subject",
            Self::Network => "network",
            Self::Validators => "validators",
            Self::Finality => "finality",
            Self::Table => "table",
            Self::DiceKey => "dice key",
            Self::Throw => "throw",
            Self::Shares => "shares",
            Self::Coin => "coin",
            Self::Dice => "dice",
            Self::Bet => "bet",
            Self::Payout => "payout",
        })
    }
}

impl fmt::Display for FailureReason {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OtherTable(table) => write!(formatter, "it is for table {}", table.0),
            Self::OtherRound(round) => write!(formatter, "it is for roll {round}"),
            Self::OtherPlayer(Some(player)) => write!(formatter, "it is for player {player}"),
            Self::OtherPlayer(None) => formatter.write_str("it is for no player in particular"),
            Self::OtherNetwork(network) => write!(formatter, "it is for network {network}"),
            Self::OtherEpoch(epoch) => {
                write!(formatter, "it is for epoch {}, whose validators are unknown", epoch.0)
            }
            Self::NotTheListed => {
                formatter.write_str("the listed validators do not match the block")
            }
            Self::NotTheTrusted => {
                formatter.write_str("the block's validators are not the trusted ones")
            }
            Self::BrokenHeaderChain(index) => {
                write!(formatter, "header {index} of the chain does not extend the previous one")
            }
            Self::OtherBlock => formatter.write_str("the signatures are for another block"),
            Self::NoQuorum => formatter.write_str("the signatures are not a valid quorum"),
            Self::NoSuchTable => formatter.write_str("the table is not in the certified state"),
            Self::NotRolling => formatter.write_str("the table has no roll in progress"),
            Self::NotThisRound(round) => write!(formatter, "the table is at roll {round}"),
            Self::OtherTicket(ticket) => {
                write!(formatter, "the coin of view {} decides the roll", ticket.view)
            }
            Self::NoSuchKey => formatter.write_str("the dice key is not in the certified state"),
            Self::OtherKey => formatter.write_str("the roll used another dice key"),
            Self::KeySize => formatter.write_str("the dice key does not match the validators"),
            Self::BadKey(bad) => bad.fmt(formatter),
            Self::NotInTheBlock => formatter.write_str("the throw is not in the block"),
            Self::Authentication(AuthenticationError::Malformed(malformed)) => {
                write!(formatter, "the transaction is {malformed}")
            }
            Self::Authentication(AuthenticationError::BadSignature) => {
                formatter.write_str("the transaction is not signed by its sender")
            }
            Self::NotThisThrow => formatter.write_str("the transaction is not this roll"),
            Self::BadShares(bad) => bad.fmt(formatter),
            Self::OtherCoin(coin) => write!(formatter, "the shares combine to {coin}"),
            Self::OtherDice(dice) => write!(formatter, "the coin yields {dice}"),
            Self::NoBet(player) => write!(formatter, "player {player} has no bet on the roll"),
            Self::OtherPayouts => formatter.write_str("the payouts do not match the rules"),
        }
    }
}
