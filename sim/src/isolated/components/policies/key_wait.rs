//! Checks the wait for the attestations of a dice key (F6) to the millisecond, for a network's first
//! key and a later one, and the refusal of rolls for a pending complaint.

use anyhow::{Context as _, Result, ensure};
use bitcraps_protocol::chain::{Operation, TableId, rules};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::consensus::{Message, Statement};
use bitcraps_protocol::craps::{Bet, Round};
use bitcraps_protocol::event::LinkId;
use bitcraps_protocol::simulation::{Flaws, Packet, Simulation};
use bitcraps_protocol::time::BlockTime;

use super::super::{one_in, pick, same};
use super::dice::{Deviations, SHOOTER_MS};
use super::stage::{Stage, stand_in};
use crate::isolated::rng::{TestRng, shuffle};

const LEADER_MS: u64 = 60_000;
const VOTER_MS: u64 = 50_000;

/// The failed views after which a leader counts from the key.
const FAILED_VIEWS: usize = 2;

struct Test {
    stage: Stage,
    deviations: Deviations,
    /// The last vote or link of each absent validator that this process has seen.
    contacts: SortedMap<usize, BlockTime>,
    links: SortedMap<usize, LinkId>,
    shooter: usize,
    table: TableId,
    key_time: BlockTime,
    failed_views: usize,
    has_rolled: bool,
}

pub(crate) fn test(rng: &mut TestRng) -> Result<()> {
    // The certificates need a quorum without the node and the absent validators.
    let (size, missing) = pick(rng, &[(7, 1), (7, 1), (10, 2)]);
    let simulation = Simulation { makes_no_key: true, ..stand_in() };
    let stage = Stage::new(size, pick(rng, &[3, 4, 5]), simulation, rng)?;
    let mut cast = stage.others();
    shuffle(&mut cast, rng);
    let mut test = Test {
        shooter: stage.players()[0],
        stage,
        deviations: Deviations {
            no_attestation: cast[..missing].to_vec(),
            ..Deviations::default()
        },
        contacts: SortedMap::new(),
        links: SortedMap::new(),
        table: TableId(0),
        key_time: BlockTime(0),
        failed_views: 0,
        has_rolled: false,
    };
    let dealer = (missing == 1 && one_in(rng, 3)).then_some(cast[missing]);
    test.deviations.cheat = dealer.map(|it| (it, cast[0]));
    test.prepare(rng)?;
    test.follow_key(rng).context("the first key")?;
    test.deviations.cheat = None;
    if missing > 1 {
        return test.confirm();
    }
    test.prepare(rng)?;
    match dealer {
        Some(_) => test.stage.attest_late(cast[0], dealer)?,
        None => test.stage.pass(cast[1], &test.stage.change(&[], &[], None))?,
    }
    test.follow_key(rng).context("a later key")
}

/// From rules 5 on, a pending complaint stops the rolls under an old key, and a refusal spreads it.
pub(crate) fn pending_complaint(flaws: Flaws, rng: &mut TestRng) -> Result<()> {
    let version = pick(rng, &[rules::REDRAW, rules::TIMED_STAGES, rules::NEWEST, rules::NEWEST]);
    // The flaws have no effect under earlier rules.
    let version = if flaws == Flaws::NONE { version } else { version.max(rules::TIMED_STAGES) };
    let simulation = Simulation { flaws, makes_no_key: true, ..stand_in() };
    let mut stage = Stage::new(pick(rng, &[4, 4, 7]), version, simulation, rng)?;
    let mut others = stage.others();
    shuffle(&mut others, rng);
    let dealer = others[0];
    let victim = others[1];
    stage.generate(&Deviations::spoilt(dealer, victim))?;
    stage.wait_until(stage.clock.plus_millis(LEADER_MS * (1 + rng.below(10))))?;
    let shooter = stage.players()[0];
    let table = stage.table_with_bet(shooter, shooter, Bet::Pass)?;
    let roll = Operation::Roll { table, round: Round(1) };
    let links = others.iter().map(|it| stage.link(*it, version)).collect::<Result<Vec<_>>>()?;
    stage.expect_support("a roll before the complaint", shooter, &roll, true)?;

    let complaint = stage.attestation(stage.key()?, victim, Some(dealer))?;
    stage.send(&Packet::KeyGeneration(complaint.clone()))?;
    stage.sent_records.clear();
    if version < rules::TIMED_STAGES {
        stage.await_turn()?;
        let block = stage.block_with(Some((shooter, &roll)), None)?;
        return same("it votes for a roll under rules 4", stage.votes_for(block)?, true);
    }
    stage.expect_support("a roll while it holds a complaint", shooter, &roll, false)?;
    let missed = links.iter().filter(|it| !stage.sent_records.contains(&(**it, complaint.clone())));
    same("the validators that lack the complaint after its refusal", missed.count(), 0)?;
    same("it votes for a block without a roll", stage.votes_for_empty_block()?, true)
}

impl Test {
    /// Gives the missing validators a drawn past, and opens a table that is ready to roll.
    fn prepare(&mut self, rng: &mut TestRng) -> Result<()> {
        let missing = self.deviations.no_attestation.clone();
        for link in std::mem::take(&mut self.links) {
            self.stage.rig.disconnect(link.1)?;
            self.contacts.insert(link.0, self.stage.clock);
        }
        for member in missing.iter().copied() {
            self.stage.absent.insert(member);
            self.rotation(rng)?;
            self.pause(rng)?;
            if one_in(rng, 5) {
                self.stage.absent.remove(&member);
                self.rotation(rng)?;
                self.stage.absent.insert(member);
            } else if one_in(rng, 2) {
                self.contact(member, rng)?;
            }
        }
        self.pause(rng)?;
        self.deviations.no_deal = missing.into_iter().filter(|_| !one_in(rng, 6)).collect();
        self.table = self.stage.table_with_bet(self.shooter, self.shooter, Bet::Pass)?;
        Ok(())
    }

    fn pause(&mut self, rng: &mut TestRng) -> Result<()> {
        self.stage
            .wait_until(self.stage.clock.plus_millis(pick(rng, &[2_000, 10_000, 20_000, 70_000])))
    }

    /// Gives every validator its turn as the leader.
    fn rotation(&mut self, rng: &mut TestRng) -> Result<()> {
        for _ in 0..self.stage.validators().len() + 2 {
            self.stage.wait_until(self.stage.clock.plus_millis(rng.below(1_000)))?;
            self.stage.idle()?;
        }
        Ok(())
    }

    /// Shows the node a sign of life: a vote, a brief link or a lasting one.
    fn contact(&mut self, member: usize, rng: &mut TestRng) -> Result<()> {
        let stage = &mut self.stage;
        self.contacts.insert(member, stage.clock);
        match rng.below(3) {
            _ if self.links.contains_key(&member) => {}
            0 => {
                let statement = Statement::Nullify { view: stage.view, highest: stage.tip().view };
                stage.tell(Message::Vote(stage.vote(member, statement)))?;
            }
            1 => stage.greet(member, rules::NEWEST)?,
            _ => _ = self.links.insert(member, stage.rig.connect(&stage.members[member])?),
        }
        Ok(())
    }

    /// Generates a key, and tries a roll around each time at which the wait may end.
    fn follow_key(&mut self, rng: &mut TestRng) -> Result<()> {
        self.stage.generate(&self.deviations)?;
        if self.stage.has_ended() {
            self.try_opening()?;
        }
        self.key_time = self.stage.tip().time;
        self.failed_views = 0;
        self.has_rolled = false;
        self.try_roll(self.key_time, rng)?;
        let member = pick(rng, &self.deviations.no_attestation);
        match rng.below(8) {
            0 => self.contact(member, rng)?,
            1 => {
                self.stage.restart(rng)?;
                self.contacts.clear();
                self.links.clear();
            }
            2 => {
                // Other validators finalize an early roll.
                self.stage.execute(self.shooter, self.roll())?;
                self.has_rolled = true;
                self.table = self.stage.table_with_bet(self.shooter, self.shooter, Bet::Pass)?;
                self.contact(member, rng)?;
            }
            _ => {}
        }
        for wait_ms in [VOTER_MS - 1, VOTER_MS, LEADER_MS - 1, LEADER_MS] {
            self.try_roll(self.start().plus_millis(wait_ms), rng)?;
        }
        for _ in 0..rng.below(FAILED_VIEWS as u64 + 1) {
            self.stage.nullify()?;
            self.failed_views += 1;
            self.try_roll(self.stage.clock, rng)?;
        }
        if one_in(rng, 2) {
            self.try_roll(self.key_time.plus_millis(LEADER_MS), rng)?;
        }
        self.stage.idle()
    }

    /// The dice do not wait once all have attested.
    fn confirm(&mut self) -> Result<()> {
        for member in self.deviations.no_attestation.clone() {
            self.stage.attest_late(member, None)?;
        }
        self.table = self.stage.table_with_bet(self.shooter, self.shooter, Bet::Pass)?;
        self.stage.expect_support("a roll under a confirmed key", self.shooter, &self.roll(), true)
    }

    fn try_opening(&mut self) -> Result<()> {
        let roll = self.roll();
        ensure!(!self.stage.proposes(self.shooter, &roll)?, "it proposes a roll in an opening");
        if self.stage.awaits_proposal() {
            let block = self.stage.block_with(Some((self.shooter, &roll)), None)?;
            ensure!(!self.stage.votes_for(block)?, "it votes for a roll in an opening");
        }
        self.stage.idle()
    }

    /// Compares the node's decisions with the model at `time`, or as soon after it as possible.
    fn try_roll(&mut self, time: BlockTime, rng: &mut TestRng) -> Result<()> {
        self.stage.await_turn()?;
        self.stage.wait_until(time.max(self.stage.tip().time.plus_millis(1)))?;
        let age_ms = self.stage.clock.0 - self.key_time.0;
        let waited_ms = self.stage.clock.0 - self.start().0;
        let when = format!("after a wait of {waited_ms} ms, under a key of {age_ms} ms");
        let is_due = if self.failed_views < FAILED_VIEWS { waited_ms } else { age_ms } >= LEADER_MS;
        let roll = self.roll();
        same(
            &format!("it proposes a roll {when}"),
            self.stage.proposes(self.shooter, &roll)?,
            is_due,
        )?;
        ensure!(
            is_due || self.stage.next_body()?.rolls.is_empty(),
            "it proposes a house roll {when}"
        );

        let is_overdue = self.stage.tip().time > self.key_time.plus_millis(2 * SHOOTER_MS);
        let block = match is_overdue && one_in(rng, 2) {
            true => self.stage.block_with(None, Some(self.table))?,
            false => self.stage.block_with(Some((self.shooter, &roll)), None)?,
        };
        same(
            &format!("it votes for a roll {when}"),
            self.stage.votes_for(block)?,
            waited_ms >= VOTER_MS,
        )
    }

    const fn roll(&self) -> Operation {
        Operation::Roll { table: self.table, round: Round(1) }
    }

    /// The time from which the wait counts; zero once the key has a roll.
    fn start(&self) -> BlockTime {
        let missing = self.deviations.no_attestation.iter().filter(|_| !self.has_rolled);
        let left = missing.map(|it| self.absent_since(*it).unwrap_or(self.key_time));
        left.max().unwrap_or_default().min(self.key_time)
    }

    fn absent_since(&self, member: usize) -> Option<BlockTime> {
        if self.links.contains_key(&member) || !self.deviations.no_deal.contains(&member) {
            return None;
        }
        let since_its_block =
            self.stage.history.rsplit(|(_, leader, _)| *leader == member).next()?;
        let first = since_its_block.iter().position(|(.., skipped)| skipped.contains(&member))?;
        let (second, ..) = since_its_block.get(first + 1)?;
        Some(second.time).max(self.contacts.get(&member).copied())
    }
}
