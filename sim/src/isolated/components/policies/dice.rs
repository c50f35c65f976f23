//! Dice keys, rolls and coins on a [`Stage`].

use anyhow::{Context as _, Result, bail};
use bitcraps_protocol::beacon::generation::{
    self, Attest, Deal, Generation, Participant, Record, SignedRecord, Statement, Step,
};
use bitcraps_protocol::beacon::{CoinId, CoinProof, DiceKeyId, SealingSecret, ShareSecret};
use bitcraps_protocol::block::{ValidatorIndex, View};
use bitcraps_protocol::chain::{Body, Change, Operation, PendingRoll, TableId};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::consensus::Block;
use bitcraps_protocol::craps::{Bet, Chips, Round, Rules};
use bitcraps_protocol::wire::{List, Text};

use super::super::same;
use super::stage::Stage;
use crate::oracle::FREEZE_VIEWS;

pub(super) const SHOOTER_MS: u64 = 3_000;

/// More blocks than both stages of a key generation take.
const KEY_BLOCKS: usize = 128;

/// The members that deviate in a key generation.
#[derive(Debug, Default)]
pub(super) struct Deviations {
    pub(super) no_deal: Vec<usize>,
    pub(super) no_attestation: Vec<usize>,
    /// A dealer, and the member that gets an invalid share from it.
    pub(super) cheat: Option<(usize, usize)>,
}

impl Deviations {
    /// The victim of a dealer does not attest, so the key comes into force.
    pub(super) fn spoilt(dealer: usize, victim: usize) -> Self {
        Self { no_deal: Vec::new(), no_attestation: vec![victim], cheat: Some((dealer, victim)) }
    }
}

impl Stage {
    /// Makes blocks until the prepared change has ended the epoch, or else until there is a key.
    pub(super) fn generate(&mut self, deviations: &Deviations) -> Result<()> {
        for _ in 0..KEY_BLOCKS {
            let current = self.state().generation().filter(|it| !it.is_active());
            let run = self.state().next_generation().or(current).cloned();
            let Some(run) = run.filter(|_| !self.has_ended()) else { return Ok(()) };
            for (index, member) in (0..).map(ValidatorIndex).zip(run.members.iter()) {
                let member = self.member(member.peer);
                if matches!(run.stage, generation::Stage::Dealing { .. }) {
                    self.deal(&run, index, deviations)?;
                } else if !run.attested.contains(&index)
                    && !deviations.no_attestation.contains(&member)
                {
                    self.attest(&run, member, None)?;
                }
            }
            self.block()?;
        }
        bail!("a key generation does not end")
    }

    /// Passes a change, and opens its epoch.
    pub(super) fn next_epoch(&mut self, change: &Change, deviations: &Deviations) -> Result<()> {
        self.pass(self.others()[0], change)?;
        self.generate(deviations)?;
        self.idle()
    }

    /// Finalizes a late attestation, which may complain about a dealer.
    pub(super) fn attest_late(&mut self, member: usize, dealer: Option<usize>) -> Result<()> {
        self.attest(&self.key()?.clone(), member, dealer)?;
        self.block()
    }

    pub(super) fn key(&self) -> Result<&Generation> {
        self.state().generation().context("no dice key is generated")
    }

    /// Opens a table of `owner`, at which `player` makes a bet. Its betting window is over.
    pub(super) fn table_with_bet(
        &mut self,
        owner: usize,
        player: usize,
        bet: Bet,
    ) -> Result<TableId> {
        let table = self.state().meta().next_table;
        self.execute(owner, open_table())?;
        self.queue(player, Operation::Sit { table })?;
        self.queue(player, Operation::Bet { table, round: Round(1), bet, amount: Chips(10) })?;
        (0..3).try_for_each(|_| self.block())?;
        Ok(table)
    }

    /// Lets the house roll at a new table, and withholds all coins of the current key.
    pub(super) fn withheld_roll(&mut self, owner: usize) -> Result<PendingRoll> {
        self.withheld.insert(self.key()?.key());
        let table = self.table_with_bet(owner, owner, Bet::Field)?;
        self.wait_until(self.clock.plus_millis(SHOOTER_MS))?;
        self.block()?;
        let roll = self.state().meta().pending.iter().find(|it| it.table == table);
        roll.copied().context("the house does not roll")
    }

    /// Finalizes the last block before a stranded roll is frozen, and the first one after.
    pub(super) fn freeze(&mut self, roll: &PendingRoll) -> Result<()> {
        self.view = self.view.max(View(roll.view.0 + FREEZE_VIEWS - 1));
        self.block()?;
        self.block()
    }

    /// Returns the coins that the next block records.
    pub(super) fn coins(&mut self) -> Result<Vec<CoinProof>> {
        let mut rolls = self.state().meta().pending.to_vec();
        rolls.retain(|roll| !self.withheld.contains(&key_of(roll)));
        rolls.dedup_by_key(|roll| roll.view);
        rolls.iter().map(|roll| self.coin(roll)).collect()
    }

    /// Computes the coin of a roll under the current key.
    pub(super) fn coin(&mut self, roll: &PendingRoll) -> Result<CoinProof> {
        if !self.shares.contains_key(&key_of(roll)) {
            self.shares.insert(key_of(roll), self.open_shares(self.key()?));
        }
        let PendingRoll { epoch, key_version, view, .. } = *roll;
        let input = CoinId { network: self.chain.network(), epoch, key_version, view }.input();
        let shares =
            self.shares[&key_of(roll)].iter().map(|it| (it.index(), it.coin_share(&input)));
        Ok(CoinProof { view, shares: List::new(shares.collect())? })
    }

    /// Requires that the history reports the rolls that the newest block has settled, of those that
    /// were `pending` before it.
    pub(super) fn check_rolls(&mut self, block: &Block, pending: &[PendingRoll]) -> Result<()> {
        let state = self.chain.state();
        state.dice_keys().for_each(|(_, key)| self.rolls.know(key.hash(), key.version));
        let body = Body::decode(&block.body)?;
        let mut reported = SortedSet::new();
        for (table, round, dice) in self.rolls.note(&block.header, &body) {
            reported.insert((table, round));
            // A table may close with its last roll.
            if let Some(entry) = state.table(table) {
                same("the dice in the history", Some(dice), entry.table.history().last())?;
            }
        }
        let has_coin = |roll: &&PendingRoll| body.coins.iter().any(|coin| coin.view == roll.view);
        let settled = pending.iter().filter(has_coin).map(|roll| (roll.table, roll.round));
        same("the rolls in the history", reported, settled.collect())
    }

    fn open_shares(&self, run: &Generation) -> Vec<ShareSecret> {
        let open = |index: &ValidatorIndex| {
            let keypair = &self.members[self.member(run.member(*index)?.peer)].keypair;
            let mut member = Participant::new(self.chain.network(), *index, keypair);
            loop {
                match member.step(run, &|version, by| self.state().deal(version, by), |_| true) {
                    Step::Share(key, secret) if key == run.key() => return Some(secret),
                    Step::Share(..) | Step::Opened => {}
                    Step::Idle | Step::Say(_) => return None,
                }
            }
        };
        run.attested.iter().filter_map(open).take(run.threshold().into()).collect()
    }

    fn deal(
        &mut self,
        run: &Generation,
        index: ValidatorIndex,
        deviations: &Deviations,
    ) -> Result<()> {
        let member = self.member(run.members[usize::from(index.0)].peer);
        if run.deals.contains_key(&index)
            || run.excluded.contains(&index)
            || deviations.no_deal.contains(&member)
        {
            return Ok(());
        }
        let id = run.run(self.chain.network());
        let mut deal = Deal::make(
            &id,
            index,
            &run.sealing_keys(),
            run.threshold(),
            &self.members[member].keypair,
        );
        if let Some((_, victim)) = deviations.cheat.filter(|(dealer, _)| *dealer == member) {
            let mut sealed = deal.sealed.to_vec();
            sealed[usize::from(self.index_in(run, victim)?.0)] = sealed[usize::from(index.0)];
            deal.sealed = List::new(sealed)?;
        }
        let signed = self.sign_record(run, member, Statement::Deal(Box::new(deal)))?;
        Ok(self.chain.submit_record(signed)?)
    }

    fn attest(&mut self, run: &Generation, member: usize, dealer: Option<usize>) -> Result<()> {
        Ok(self.chain.submit_record(self.attestation(run, member, dealer)?)?)
    }

    /// Signs a member's attestation, which may complain about a dealer.
    pub(super) fn attestation(
        &self,
        run: &Generation,
        member: usize,
        dealer: Option<usize>,
    ) -> Result<SignedRecord> {
        let network = self.chain.network();
        let mut complaints = Vec::new();
        if let Some(dealer) = dealer {
            let dealer = self.index_in(run, dealer)?;
            let deal = self.state().deal(run.version, dealer).context("the deal is gone")?;
            let secret = SealingSecret::of(&self.members[member].keypair);
            complaints.extend(
                deal.open(&run.run(network), dealer, self.index_in(run, member)?, &secret).err(),
            );
        }
        let attest = Attest { deals: run.deals_hash(network), complaints: List::new(complaints)? };
        self.sign_record(run, member, Statement::Attest(attest))
    }

    fn sign_record(
        &self,
        run: &Generation,
        member: usize,
        statement: Statement,
    ) -> Result<SignedRecord> {
        let author = self.index_in(run, member)?;
        let record = Record { epoch: run.epoch, version: run.version, author, statement };
        Ok(record.sign(&self.members[member].keypair, self.chain.network()))
    }

    fn index_in(&self, run: &Generation, member: usize) -> Result<ValidatorIndex> {
        let index = run.members.iter().position(|it| it.peer == self.peer(member));
        Ok(ValidatorIndex(index.context("it takes no part in the key")? as u16))
    }
}

pub(super) fn open_table() -> Operation {
    let rules = Rules { window_ms: 0, shooter_ms: SHOOTER_MS, ..Rules::default() };
    Operation::OpenTable { name: Text::default(), rules, bank: Chips(5_000) }
}

pub(super) const fn key_of(roll: &PendingRoll) -> DiceKeyId {
    DiceKeyId { epoch: roll.epoch, version: roll.key_version }
}
