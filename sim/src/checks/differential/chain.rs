//! Runs a chain of the core against the model, without consensus: both validate drawn transactions
//! and bodies, and the model follows the blocks that the core builds.

#[cfg(any(test, feature = "fuzzing"))]
mod guided;
mod preparation;
mod stranding;
#[cfg(test)]
mod tests;

use bitcraps_protocol::beacon::{CoinId, CoinProof, ShareSecret};
use bitcraps_protocol::block::{
    BlockHash, Commitments, Header, Height, Parent, ValidatorIndex, View,
};
use bitcraps_protocol::chain::game::GameOperation;
use bitcraps_protocol::chain::rules::HOSTED;
use bitcraps_protocol::chain::{
    Accusation, BlockError, Body, Chain, Change, Finalized, Genesis, Nonce, Operation, PendingRoll,
    Rejection, SignedTransaction, Slot, State, TableId, Transaction, TransactionId, ValidatorCard,
    VerifiedTransaction,
};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::consensus::{Evidence, Statement};
use bitcraps_protocol::craps::{Chips, Player};
use bitcraps_protocol::identity::{Address, Context, Epoch, Keypair, PeerId, ProofOfWork};
use bitcraps_protocol::simulation::{AccountLimits, Flaws, Simulation};
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::{Hash, List, Text, decode, encode};

use super::{Draws, actions, agree, rules};
use crate::checks::{Check, games};
use crate::oracle::{Comparison, MAY_BE_RESTORED, Model, describe, same};
use crate::report::transcript;
use crate::workload::games::Lobby;

const DAY_MS: u64 = 86_400_000;

/// Thresholds for empty accounts that a few steps reach.
const ACCOUNT_LIMITS: AccountLimits = AccountLimits { kept: 1, throttled: 2, idle_blocks: 3 };

/// An identity that sends transactions.
#[derive(Clone, Debug)]
pub(crate) struct Actor {
    pub(crate) keypair: Keypair,
    pub(crate) address: Address,
}

/// A chain and a model that must stay equal.
#[derive(Debug)]
pub(crate) struct ChainPair<'a> {
    chain: Chain,
    /// The limits of the chain. Enter them to make it execute anything.
    simulation: Simulation,
    pub(crate) model: Model,
    comparison: Comparison,
    actors: &'a [Actor],
    /// A threshold of shares of the dice key. Without them, rolls stay pending.
    secrets: &'a [ShareSecret],
    work_bits: u8,
    submitted: SortedMap<TransactionId, Transaction>,
    /// The next block.
    slot: Slot,
}

impl Actor {
    /// An actor with real signatures, whatever the simulation has done to `keypair`.
    pub(crate) fn new(keypair: &Keypair, proof: ProofOfWork) -> Self {
        let keypair = Keypair::from_seed(*keypair.seed());
        Self { address: Address { peer: keypair.peer(), proof }, keypair }
    }
}

impl<'a> ChainPair<'a> {
    /// Continues from the block `tip`, after which `state` has matched the model.
    pub(crate) fn new(
        genesis: &Genesis,
        tip: BlockHash,
        state: State,
        (mut model, comparison): (Model, Comparison),
        actors: &'a [Actor],
        secrets: &'a [ShareSecret],
    ) -> Self {
        let mut chain = Chain::new(genesis);
        chain.adopt(tip, model.slot, state);
        let flaws = model.scaled.iter().copied().fold(Flaws::NONE, Flaws::and_scaled);
        let simulation = Simulation { flaws, account_limits: ACCOUNT_LIMITS, ..Default::default() };
        (model.verifier.stand_in, model.account_limits) = (None, ACCOUNT_LIMITS);
        let (slot, work_bits) = (after(model.slot, 1), genesis.proof_of_work_bits);
        Self {
            chain,
            simulation,
            model,
            comparison,
            actors,
            secrets,
            work_bits,
            submitted: SortedMap::new(),
            slot,
        }
    }

    /// Does one thing on both sides.
    pub(crate) fn step(&mut self, draws: &mut Draws<'_>) -> Result<(), String> {
        match draws.below(200) {
            _ if self.model.must_close() => Ok(()),
            0..150 => self.offer(self.transaction(draws)),
            150..189 => self.block(draws),
            189..199 => self.forge(draws),
            _ => self.burst(draws),
        }
    }

    /// Lets the core build and finalize a block, and the model follow it.
    pub(crate) fn block(&mut self, draws: &mut Draws<'_>) -> Result<(), String> {
        if self.model.must_close() {
            return Ok(());
        }
        let coins = self.coins(draws);
        self.block_with(coins, draws)
    }

    /// Like [`block`](Self::block), with these coins.
    fn block_with(&mut self, coins: Vec<CoinProof>, draws: &mut Draws<'_>) -> Result<(), String> {
        if self.model.must_close() {
            return Ok(());
        }
        self.execute_block(self.model.epoch, coins, draws)
    }

    /// Builds and executes a block of `epoch`, which is the next one for an opening.
    fn execute_block(
        &mut self,
        epoch: Epoch,
        coins: Vec<CoinProof>,
        draws: &mut Draws<'_>,
    ) -> Result<(), String> {
        let _hooks = self.simulation.enter();
        let Slot { view, height, time } = self.slot;
        transcript::step(|| format!("block {height} in view {}, at {} ms", view.0, time.0));
        let tip = self.chain.finalized().0;
        let (body, commitments) =
            self.chain.build(&tip, self.slot, coins, false).expect("the tip is known");
        let header = Header { epoch, ..self.header(&body, commitments) };
        if draws.rarely(8) {
            transcript::detail(|| "first with a wrong commitment".into());
            let mut wrong = header;
            let Commitments { state, validators, dice_key, transactions, has_rolls } =
                &mut wrong.commitments;
            match draws.any(
                [Some(state), Some(validators), Some(dice_key), Some(transactions), None]
                    .into_iter(),
            ) {
                Some(Some(hash)) => hash.0[31] ^= 1,
                Some(None) | None => *has_rolls ^= true,
            }
            agree(
                || "a block".into(),
                self.chain.check(&wrong, &body),
                Err::<(), _>("a commitment is wrong"),
            )?;
        }
        self.chain
            .check(&header, &body)
            .map_err(|why| format!("the core refuses its own block: {why}"))?;
        let Finalized { effects: actual, dropped } = self.chain.finalize(&header.hash());
        self.chain.self_check()?;
        for (table, _, dice) in &actual.settled {
            transcript::detail(|| format!("the dice at table {} show {dice}", table.0));
        }
        let predicted = self.model.execute(&header, &body).map_err(|(_, why)| why)?;
        let compared = self.comparison.compare(&self.model, self.chain.state(), commitments.state);
        compared.and(games::state(self.chain.state())).map_err(|(_, why)| why)?;

        let executed =
            predicted.executed.iter().map(|it| (it.id, it.transaction.sender.peer, it.opened));
        same("the list of executed transactions", &actual.executed, &executed.collect())?;
        let balances = predicted.executed.iter().map(|it| it.balance);
        same("the list of balances", &actual.balances, &balances.collect())?;
        let settled = predicted.settled.iter().map(|(roll, dice)| (roll.table, roll.round, *dice));
        same("the list of settled rolls", &actual.settled, &settled.collect())?;
        same("the list of table events", &actual.tables, &predicted.tables)?;

        let pause = match draws.below(6) {
            0..5 => draws.pick(&[1, 1_000, 3_000, 20_000, 60_000]),
            _ => draws.pick(&[DAY_MS - 1, DAY_MS, 14 * DAY_MS, 14 * DAY_MS + 1]),
        };
        self.slot = after(self.slot, pause);
        for (id, rejection) in dropped {
            let transaction = &self.submitted[&id];
            transcript::detail(|| format!("dropped: {}", self.summary(transaction)));
            let predicted = self.model.admits(self.slot, transaction);
            let what = || format!("to keep {}", describe(&transaction.operation));
            let account = self.model.accounts.get(&transaction.sender.peer);
            let is_alive = account.is_some_and(|it| it.nonce < transaction.nonce)
                && transaction.expires >= self.slot.height;
            let next = self.model.next_table;
            if is_alive && matches!(rejection, Rejection::NoSuchTable { table } if table >= next) {
                return Err(format!("the core refuses {}, whose table may still open", what()));
            }
            agree(what, Err::<(), _>(rejection), predicted)?;
        }
        Ok(())
    }

    /// Compares the verdicts on a transaction, and submits it if it is legal.
    fn offer(&mut self, signed: VerifiedTransaction) -> Result<(), String> {
        let _hooks = self.simulation.enter();
        let transaction = signed.transaction();
        transcript::step(|| self.summary(transaction));
        // The core tries it after its sender's pending ones; then only the block is compared.
        let is_first = self.chain.waiting_of(&transaction.sender.peer).next().is_none();
        if is_first {
            let actual = self.chain.trial(&self.chain.finalized().0, self.slot.time, &signed);
            let predicted = self.model.admits(self.slot, transaction);
            if agree(|| describe(&transaction.operation), actual, predicted)?.is_none() {
                return Ok(());
            }
        }
        self.submitted.insert(signed.id(), transaction.clone());
        match self.chain.submit(signed) {
            Err(why) if is_first => {
                Err(format!("the mempool refuses a legal transaction: {why:?}"))
            }
            Err(_) | Ok(_) => Ok(()),
        }
    }

    /// Compares the verdicts on a body that no honest leader would build.
    fn forge(&mut self, draws: &mut Draws<'_>) -> Result<(), String> {
        let transaction = self.transaction(draws);
        // An approval that only voting policy refuses (C6) is valid in a block.
        let is_approval = matches!(transaction.transaction().operation, Operation::Approve { .. });
        if is_approval && !self.has_games() {
            return Ok(());
        }
        // So is such an accusation (V5).
        if self.model.admits(self.slot, transaction.transaction()) == Err(MAY_BE_RESTORED) {
            return Ok(());
        }
        let signed = transaction.signed().clone();
        let verified = match draws.below(4) {
            0 => self.judge("a body", vec![signed], Vec::new()),
            1 => self.judge("a transaction twice", vec![signed.clone(), signed], Vec::new()),
            2 => self.judge("a forged signature", vec![with_broken_signature(&signed)], Vec::new()),
            _ => {
                let table = draws.any(self.model.tables.keys().copied());
                self.judge("a roll by the house", Vec::new(), vec![table.unwrap_or(TableId(1))])
            }
        };
        verified.map(drop)
    }

    /// Compares the verdicts on a body that reaches a limit of a block, or exceeds it by one.
    fn burst(&mut self, draws: &mut Draws<'_>) -> Result<(), String> {
        let (kind, excess) = (draws.below(3), draws.below(2));
        let first = &self.actors[0];
        let owned = self.model.accounts.get(&first.address.peer).map_or(0, |it| it.tables);
        let count = excess + if kind == 0 { 16 - u64::from(owned) } else { 64 };
        let transaction = |index: u64| {
            let (amount, stranger) = (Chips(1), PeerId([index as u8; 32]));
            let (actor, operation) = match kind {
                0 => (
                    first,
                    Operation::OpenTable {
                        name: Text::default(),
                        rules: Default::default(),
                        bank: amount,
                    },
                ),
                1 => (first, Operation::Transfer { to: first.address, amount }),
                _ => {
                    let to = Address {
                        peer: stranger,
                        proof: ProofOfWork::mine(stranger, self.work_bits),
                    };
                    (
                        &self.actors[index as usize % 2 % self.actors.len()],
                        Operation::Transfer { to, amount },
                    )
                }
            };
            let nonce = Nonce(self.used_nonce(actor) + 1 + index);
            let transaction =
                Transaction { sender: actor.address, nonce, expires: self.slot.height, operation };
            transaction.sign(&actor.keypair, self.chain.network()).signed().clone()
        };
        let transactions = (0..count).map(transaction).collect();
        self.judge("a body at the limits", transactions, Vec::new()).map(drop)
    }

    /// Compares the verdicts on a body's content. Its header has no valid state root, so the best
    /// verdict is that only the commitments are wrong. Returns whether the content is valid.
    fn judge(
        &mut self,
        what: &str,
        transactions: Vec<SignedTransaction>,
        rolls: Vec<TableId>,
    ) -> Result<bool, String> {
        self.judge_body(what, &body(Vec::new(), transactions, rolls))
    }

    fn judge_body(&mut self, what: &str, body: &Body) -> Result<bool, String> {
        let _hooks = self.simulation.enter();
        transcript::step(|| format!("a leader proposes {what}"));
        transcript::detail(|| match body.transactions.last().and_then(|it| it.read().ok()) {
            Some(last) => format!(
                "{} transactions, the last by {}",
                body.transactions.len(),
                self.summary(&last)
            ),
            None => format!("rolls at {:?}", body.rolls),
        });
        let bytes = body.encode();
        let header = self
            .header(&bytes, Commitments { transactions: body.root(), ..Commitments::default() });
        let actual = match self.chain.check(&header, &bytes) {
            Err(BlockError::WrongCommitments) => Ok(()),
            Err(invalid) => Err(invalid),
            Ok(()) => return Err("the core accepts a block with wrong commitments".into()),
        };
        let predicted = match self.model.clone().execute(&header, &bytes) {
            Ok(_) | Err((Check::StateRoot, _)) => Ok(()),
            Err((_, why)) => Err(why),
        };
        agree(|| what.into(), actual, predicted).map(|it| it.is_some())
    }

    /// Describes a transaction for the transcript.
    fn summary(&self, Transaction { sender, nonce, expires, operation }: &Transaction) -> String {
        let actor = self.actors.iter().take_while(|it| it.address != *sender).count();
        let operation = match operation {
            Operation::OpenTable { rules, bank, .. } => {
                format!("OpenTable with a bank of {} and {}", bank.0, rules::describe(rules))
            }
            other => format!("{other:?}"),
        };
        format!("player {actor} (nonce {}, expires at {expires}): {operation}", nonce.0)
    }

    fn header(&self, body: &[u8], commitments: Commitments) -> Header {
        let (Slot { view, height, time }, (hash, parent)) = (self.slot, self.chain.finalized());
        Header {
            network: self.chain.network(),
            epoch: self.model.epoch,
            view,
            height,
            parent: Parent { view: parent.view, hash },
            time,
            body: Header::body_hash(body),
            commitments,
            justification: Hash::default(),
        }
    }

    /// The coin of one pending roll, or none.
    fn coins(&self, draws: &mut Draws<'_>) -> Vec<CoinProof> {
        let roll = draws.any(self.model.pending.iter());
        let roll = roll.filter(|roll| self.can_settle(roll) && !draws.rarely(3));
        roll.map(|roll| self.coin(roll)).into_iter().collect()
    }

    /// Whether the shares are those of a roll's key, which is the current one.
    fn can_settle(&self, roll: &PendingRoll) -> bool {
        let meta = self.chain.state().meta();
        !self.secrets.is_empty()
            && (roll.epoch, Some(roll.key_version)) == (meta.epoch, meta.dice_key)
    }

    fn coin(&self, roll: &PendingRoll) -> CoinProof {
        let epoch = roll.epoch;
        let key_version = roll.key_version;
        let view = roll.view;
        let input = CoinId { network: self.chain.network(), epoch, key_version, view }.input();
        let shares = self.secrets.iter().map(|it| (it.index(), it.coin_share(&input)));
        CoinProof { view, shares: list(shares.collect()) }
    }
}

/// Drawing transactions.
impl<'a> ChainPair<'a> {
    fn transaction(&self, draws: &mut Draws<'_>) -> VerifiedTransaction {
        let (actor, operation) = self.operation(draws);
        let next = self.chain.next_nonce(&actor.address.peer).map_or(1, |nonce| nonce.0);
        let (mut nonce, mut expires) = (next, self.slot.height.0 + 1);
        match draws.below(16) {
            14 => nonce = self.used_nonce(actor) + draws.pick(&[0, 2, 64, 65]),
            15 => expires = expires - 2 + draws.pick(&[0, 1, 100_001, 100_002]),
            _ => {}
        }
        let (sender, nonce, expires) = (actor.address, Nonce(nonce), Height(expires));
        Transaction { sender, nonce, expires, operation }.sign(&actor.keypair, self.chain.network())
    }

    fn operation(&self, draws: &mut Draws<'_>) -> (&'a Actor, Operation) {
        let actor = self.actor(draws);
        let balance = self.model.accounts.get(&actor.address.peer).map_or(0, |it| it.balance.0);
        if draws.rarely(if self.has_games() { 3 } else { 40 }) {
            return self.in_game(draws);
        }
        let amount = Chips(draws.pick(&[balance / 4, balance / 4, 1, 0, balance, balance + 1]));
        let name = Text::new(draws.pick(&["ann", "bob", ""])).expect("it is short");
        let table = draws.any(self.model.tables.iter());
        let kinds = if self.model.reconfiguration.is_some() { 32 } else { 18 };
        let operation = match (draws.below(kinds), table) {
            (0..12, Some((id, table))) => {
                let players: Vec<_> =
                    self.actors.iter().map(|it| Player(it.address.peer.0)).collect();
                let id = if draws.rarely(40) { self.model.next_table } else { *id };
                let (player, operation) = actions::at_table(draws, id, &table.game, &players);
                return (self.actor_of(&PeerId(player.0)).unwrap_or(actor), operation);
            }
            (0..13, _) => {
                let rules =
                    if draws.rarely(3) { rules::doubtful(draws) } else { rules::valid(draws) };
                Operation::OpenTable { name, rules, bank: amount }
            }
            (13 | 14, _) => Operation::Transfer { to: self.actor(draws).address, amount },
            (15, _) => {
                let (peer, proof) =
                    (PeerId([draws.below(256) as u8; 32]), ProofOfWork(draws.below(4)));
                Operation::Transfer { to: Address { peer, proof }, amount }
            }
            (18, _) if self.has_games() => Operation::SetName { name },
            (16 | 18, _) => return (&self.actors[0], Operation::SetName { name }),
            (17 | 19, _) => Operation::Propose { change: Box::new(self.change(draws)) },
            (20..23, _) => self.accusation(draws),
            (_, _) => match draws.any(self.model.proposals.iter()) {
                Some((proposer, proposal)) => {
                    let change =
                        if draws.rarely(12) { Hash::default() } else { proposal.change.hash() };
                    match draws.rarely(4) {
                        true => Operation::WithdrawApproval { proposer: *proposer, change },
                        false => Operation::Approve { proposer: *proposer, change },
                    }
                }
                None => Operation::Propose { change: Box::new(self.change(draws)) },
            },
        };
        (actor, operation)
    }

    /// An operation on a game, often by a host. Some create empty accounts.
    fn in_game(&self, draws: &mut Draws<'_>) -> (&'a Actor, Operation) {
        let owners = self.model.tables.values().map(|it| PeerId(it.game.owner.0));
        let host = draws.any(owners.clone().chain(self.model.games.keys().copied()));
        let host = host.and_then(|it| self.actor_of(&it)).filter(|_| draws.rarely(2));
        let actor = host.unwrap_or_else(|| self.actor(draws));
        if host.is_some() && draws.rarely(5) {
            let peer = PeerId([draws.below(8) as u8; 32]);
            let player = Address { peer, proof: ProofOfWork(draws.below(4)) };
            return (actor, GameOperation::Grant { player, amount: Chips(0) }.into());
        }
        let lobby = Lobby {
            network: self.chain.network(),
            now: self.slot.time,
            keypair: &actor.keypair,
            own: actor.address,
            balance: self.model.accounts.get(&actor.address.peer).map_or(Chips(0), |it| it.balance),
            people: self.actors.iter().map(|it| it.address).collect(),
            games: self.model.games.iter().map(|(host, game)| (*host, game)).collect(),
            tables: self.model.tables.keys().copied().zip(owners).collect(),
        };
        (actor, lobby.draw(draws).into())
    }

    fn has_games(&self) -> bool {
        self.model
            .reconfiguration
            .as_ref()
            .is_some_and(|reconfiguration| reconfiguration.rules >= HOSTED)
    }

    fn change(&self, draws: &mut Draws<'_>) -> Change {
        let leave =
            (0..draws.pick(&[0, 1, 1, 2])).map(|_| self.actor(draws).address.peer).collect();
        let join = (0..draws.pick(&[0, 0, 1])).map(|_| {
            let actor = self.actor(draws);
            let proof =
                if draws.rarely(6) { ProofOfWork(draws.below(4)) } else { actor.address.proof };
            let card = ValidatorCard::new(&actor.keypair, proof);
            if draws.rarely(8) { with_broken_signature(&card) } else { card }
        });
        let join = join.collect();
        Change {
            leave: list(leave),
            join: list(join),
            rules: draws.rarely(6).then(|| 1 + draws.below(4) as u32),
        }
    }

    fn accusation(&self, draws: &mut Draws<'_>) -> Operation {
        let accused = self.actor(draws);
        let epoch = Epoch((self.model.epoch.0 + 1).saturating_sub(draws.pick(&[1, 1, 2, 3, 0])));
        let context = Context { network: self.chain.network(), epoch };
        let mut vote = || {
            let (view, block) = (View(draws.pick(&[5, 5, 5, 6])), Hash([draws.below(2) as u8; 32]));
            let statement = match draws.below(3) {
                0 => Statement::Notarize { view, block, time: BlockTime(draws.below(2)) },
                1 => Statement::Finalize { view, block },
                _ => Statement::Nullify { view, highest: View(view.0 - 1 - draws.below(2)) },
            };
            let signer = if draws.rarely(8) { self.actor(draws) } else { accused };
            statement.sign(ValidatorIndex(0), &signer.keypair, &context).into_inner()
        };
        let votes = Box::new(Evidence { first: vote(), second: vote() });
        let accusation = Box::new(Accusation::Votes { epoch, votes });
        Operation::Accuse { validator: accused.address.peer, accusation }
    }

    fn actor(&self, draws: &mut Draws<'_>) -> &'a Actor {
        &self.actors[draws.below(self.actors.len() as u64) as usize]
    }

    fn actor_of(&self, peer: &PeerId) -> Option<&'a Actor> {
        self.actors.iter().find(|actor| actor.address.peer == *peer)
    }

    fn used_nonce(&self, actor: &Actor) -> u64 {
        self.model.accounts.get(&actor.address.peer).map_or(0, |account| account.nonce.0)
    }
}

const fn after(slot: Slot, millis: u64) -> Slot {
    Slot { view: slot.view.next(), height: slot.height.next(), time: slot.time.plus_millis(millis) }
}

fn body(coins: Vec<CoinProof>, transactions: Vec<SignedTransaction>, rolls: Vec<TableId>) -> Body {
    Body {
        coins: list(coins),
        key_generation: list(Vec::new()),
        transactions: list(transactions),
        rolls: list(rolls),
    }
}

fn list<T, const MAX: usize>(items: Vec<T>) -> List<T, MAX> {
    List::new(items).expect("only short lists are drawn")
}

/// Flips a bit of the signature with which a value's encoding ends.
fn with_broken_signature<T: serde::Serialize + serde::de::DeserializeOwned>(value: &T) -> T {
    let mut bytes = encode(value);
    let first = bytes.len() - 64;
    bytes[first] ^= 1;
    decode(&bytes, usize::MAX).expect("any 64 bytes are a signature")
}
