//! The body of a hostile leader's block. The leader tries many borderline entries on its own
//! executor and keeps all that it accepts. With a correct core the block is valid; with a missing
//! guard it holds the illegal entry, has the matching commitments, and becomes final.

use bitcraps_protocol::beacon::CoinProof;
use bitcraps_protocol::beacon::generation::SignedRecord;
use bitcraps_protocol::chain::{
    BlockError, Body, OPEN_TABLES_PER_ACCOUNT, Operation, SignedTransaction, TableId,
};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::consensus::Block;
use bitcraps_protocol::craps::{Chips, Table};
use bitcraps_protocol::identity::Keypair;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::{Draft, Packet};
use bitcraps_protocol::wire::{List, limits};

use super::cheats::{Actor, Cheats, open_table, table_at};
use super::fields::mutate;
use super::{Hostile, pick};

/// Visits to tables in one block, and borderline transactions that are tried during each.
const VISITS: usize = 3;
const ATTEMPTS: usize = 40;

/// Mutants that are tried of each coin, and of the key generation records.
const MUTANTS: usize = 3;

/// The chips that an accomplice gets, and those in a hostile table's bank.
const STAKE: Chips = Chips(1_500);

/// The entries that the leader's executor accepted, and samples of those that it rejected.
#[derive(Default)]
pub(super) struct Filling {
    coins: Vec<CoinProof>,
    records: Vec<SignedRecord>,
    transactions: Vec<SignedTransaction>,
    rolls: Vec<TableId>,
    /// One entry for each reason, with the number of accepted entries of its kind before it.
    pub(super) rejected: SortedMap<String, (usize, Entry)>,
}

/// An entry of a body.
#[derive(Clone)]
pub(super) enum Entry {
    Coin(CoinProof),
    Record(SignedRecord),
    Transaction(SignedTransaction),
    Roll(TableId),
}

impl Filling {
    /// Returns the body of all accepted entries.
    pub(super) fn body(&self) -> Option<Body> {
        body(
            self.coins.clone(),
            self.records.clone(),
            self.transactions.clone(),
            self.rolls.clone(),
        )
    }

    /// Returns the body up to a rejected entry: without it, and with it.
    pub(super) fn around(&self, at: usize, entry: Entry) -> Option<[Body; 2]> {
        let Self { coins, records, transactions, rolls, .. } = self;
        let up_to = |extra: usize| match entry.clone() {
            Entry::Coin(coin) => body(prefix(coins, at, coin, extra), vec![], vec![], vec![]),
            Entry::Record(it) => {
                body(coins.clone(), prefix(records, at, it, extra), vec![], vec![])
            }
            Entry::Transaction(it) => {
                body(coins.clone(), records.clone(), prefix(transactions, at, it, extra), vec![])
            }
            Entry::Roll(table) => {
                let rolls = prefix(rolls, at, table, extra);
                body(coins.clone(), records.clone(), transactions.clone(), rolls)
            }
        };
        Some([up_to(0)?, up_to(1)?])
    }
}

fn prefix<T: Clone>(list: &[T], length: usize, then: T, times: usize) -> Vec<T> {
    list[..length].iter().cloned().chain(std::iter::repeat_n(then, times)).collect()
}

fn body(
    coins: Vec<CoinProof>,
    records: Vec<SignedRecord>,
    transactions: Vec<SignedTransaction>,
    rolls: Vec<TableId>,
) -> Option<Body> {
    Some(Body {
        coins: List::new(coins).ok()?,
        key_generation: List::new(records).ok()?,
        transactions: List::new(transactions).ok()?,
        rolls: List::new(rolls).ok()?,
    })
}

impl Hostile {
    /// Tries borderline entries around those of `block`. `None` for a closing block.
    pub(super) fn fill(&mut self, block: &Block, rng: &mut Rng) -> Option<Filling> {
        let (honest, cheats) = (Body::decode(&block.body).ok()?, self.cheats());
        let seen = cheats.seen.iter().filter_map(|packet| match packet {
            Packet::KeyGeneration(signed) => Some(signed.clone()),
            _ => None,
        });
        let seen: Vec<_> = seen.chain(honest.key_generation.iter().cloned()).collect();
        let mutants = (0..MUTANTS).filter_map(|_| self.forger.record(pick(&seen, rng)?, rng));
        let mutants: Vec<_> = mutants.collect();
        let replayed = pick(&seen, rng).cloned();
        // Creating deals is expensive, so only strategies that attack key generation try these.
        let generation = self.inner[0].state().generation().filter(|_| self.makes_keys.is_some());
        let doubtful = generation.and_then(|it| self.forger.doubtful_records(it, rng));
        let old_coin = self.old_coin.clone();
        self.old_coin = honest.coins.first().cloned().or(old_coin.clone());
        let mut left_out = self.inner[0].coin_proofs();
        left_out.retain(|coin| self.has_small_blocks && !honest.coins.contains(coin));

        let draft = self.inner[0].draft(block)?;
        let is_private = self.is_private;
        let mut session = Session { draft, cheats, is_private, filling: Filling::default() };
        // Without its coin a roll stays in the air, although the leader knows the dice.
        let withholds = rng.below(4) == 0;
        for coin in honest.coins.iter() {
            let mutants = (0..MUTANTS).filter_map(|_| mutate(coin, rng));
            mutants.for_each(|(mutant, _)| session.coin("wrong coin", mutant));
            if !withholds {
                session.coin("coin", coin.clone());
            }
        }
        left_out.into_iter().for_each(|coin| session.coin("further coin", coin));
        old_coin.into_iter().for_each(|coin| session.coin("old coin", coin));
        mutants.into_iter().for_each(|it| session.record("wrong record", it));
        honest.key_generation.iter().for_each(|it| session.record("record", it.clone()));
        replayed.into_iter().for_each(|it| session.record("old record", it));
        doubtful.into_iter().flatten().for_each(|(label, it)| session.record(label, it));
        honest.transactions.iter().for_each(|it| session.transaction(it.clone()));
        session.cheat(rng);
        session.roll_everywhere();
        for why in session.filling.rejected.keys() {
            let chances = self.chances.entry(why.clone()).or_default();
            *chances = chances.saturating_add(1);
        }
        Some(session.filling)
    }
}

/// A block that is being filled.
struct Session<'a> {
    draft: Draft<'a>,
    cheats: Cheats,
    is_private: bool,
    filling: Filling,
}

impl Session<'_> {
    fn cheat(&mut self, rng: &mut Rng) {
        let [own, accomplice] = self.cheats.actors.clone();
        if accomplice.account(&self.draft).is_none_or(|it| it.balance < Chips(STAKE.0 / 4)) {
            self.operate(&own, Operation::Transfer { to: accomplice.address, amount: STAKE });
        }
        if self.tables_of(&own).is_empty() && rng.below(2) == 0 {
            self.operate(&own, open_table(STAKE, rng));
        }
        (0..VISITS).for_each(|_| self.visit([&own, &accomplice], rng));
        let excess = rng.below(24);
        if excess == 0 {
            for _ in 0..=OPEN_TABLES_PER_ACCOUNT {
                self.operate(&accomplice, open_table(Chips(1), rng));
            }
        }
        self.leave(&accomplice, true);
        self.leave(&own, rng.below(3) > 0);
        match excess {
            1 => (0..=limits::BLOCK_TRANSACTIONS_PER_ACCOUNT).for_each(|_| {
                self.operate(&own, Operation::Transfer { to: own.address, amount: Chips(1) });
            }),
            2 if rng.below(4) == 0 => (0..=limits::BLOCK_NEW_ACCOUNTS).for_each(|nth| {
                let keypair = Keypair::from_seed(rng.bytes32());
                let to = Actor::new(keypair, self.cheats.proof_of_work_bits).address;
                let payer = if nth % 2 == 0 { &own } else { &accomplice };
                self.operate(payer, Operation::Transfer { to, amount: Chips(1) });
            }),
            _ => {}
        }
    }

    /// Sits down at a table and tries transactions there.
    fn visit(&mut self, [own, accomplice]: [&Actor; 2], rng: &mut Rng) {
        let tables: Vec<TableId> = self.draft.tables().map(|(id, _)| id).collect();
        let has_point =
            |id: &&TableId| table_at(&self.draft, **id).and_then(Table::point).is_some();
        let preferred = match rng.below(3) {
            0 => self.tables_of(own),
            1 => tables.iter().filter(has_point).copied().collect(),
            _ => Vec::new(),
        };
        let table = pick(&preferred, rng).or(pick(&tables, rng)).copied();
        for actor in [own, accomplice] {
            if let Some(table) = table.filter(|_| rng.below(6) > 0) {
                self.operate(actor, Operation::Sit { table });
            }
        }
        for _ in 0..ATTEMPTS {
            let actor = if rng.below(3) == 0 { accomplice } else { own };
            let operation = self.cheats.operation(&self.draft, actor, table, rng);
            let transaction = operation.map(|it| actor.transaction(&self.draft, it));
            let signed =
                transaction.and_then(|it| self.cheats.distort(&self.draft, actor, it, rng));
            signed.into_iter().for_each(|signed| self.transaction(signed));
        }
    }

    /// Gives up seats and closes tables where that is possible, so that honest players are not kept
    /// from playing for the rest of the run.
    fn leave(&mut self, actor: &Actor, stands: bool) {
        let seated = self.draft.tables().filter(|(_, entry)| {
            stands && entry.table.seats().iter().any(|seat| seat.player == actor.player())
        });
        for table in seated.map(|(id, _)| id).collect::<Vec<_>>() {
            self.operate(actor, Operation::Stand { table });
        }
        for table in self.tables_of(actor) {
            self.operate(actor, Operation::CloseTable { table });
        }
    }

    fn tables_of(&self, actor: &Actor) -> Vec<TableId> {
        let own = self.draft.tables().filter(|(_, entry)| entry.owner == actor.address.peer);
        own.map(|(id, _)| id).collect()
    }

    /// Tries to throw for the house at every table, due or not, and at one that does not exist.
    fn roll_everywhere(&mut self) {
        let tables: Vec<TableId> = self.draft.tables().map(|(id, _)| id).collect();
        for table in tables.into_iter().chain([TableId(0)]) {
            if self.draft.roll(table) {
                self.filling.rolls.push(table);
            } else {
                let rejected = (self.filling.rolls.len(), Entry::Roll(table));
                let is_empty = table_at(&self.draft, table).map(|it| it.deadline().is_none());
                self.filling
                    .rejected
                    .insert(format!("roll {} {is_empty:?}", table.0 % 2), rejected);
            }
        }
    }

    fn coin(&mut self, what: &str, coin: CoinProof) {
        if self.draft.coin(&coin) {
            return self.filling.coins.push(coin);
        }
        let rejected = (self.filling.coins.len(), Entry::Coin(coin));
        self.filling.rejected.insert(what.to_owned(), rejected);
    }

    fn record(&mut self, what: &str, signed: SignedRecord) {
        if self.draft.record(&signed) {
            return self.filling.records.push(signed);
        }
        let rejected = (self.filling.records.len(), Entry::Record(signed));
        self.filling.rejected.insert(what.to_owned(), rejected);
    }

    fn operate(&mut self, actor: &Actor, operation: Operation) {
        let signed = self.cheats.sign(actor, &actor.transaction(&self.draft, operation));
        signed.into_iter().for_each(|signed| self.transaction(signed));
    }

    fn transaction(&mut self, signed: SignedTransaction) {
        if self.is_private && self.cheats.sponsors_stranger(&self.draft, &signed) {
            return;
        }
        match self.draft.transaction(&signed) {
            Ok(()) => self.filling.transactions.push(signed),
            Err(why) => {
                let rejected = (self.filling.transactions.len(), Entry::Transaction(signed));
                self.filling.rejected.insert(reason(&why), rejected);
            }
        }
    }
}

/// Returns the names of the nested variants of a verdict, without their values.
fn reason(verdict: &BlockError) -> String {
    let text = format!("{verdict:?}");
    let why = text.split_once("why: ").map_or(&text[..], |(_, why)| why);
    why.split([' ', ')']).next().unwrap_or(why).splitn(4, '(').take(3).collect()
}
