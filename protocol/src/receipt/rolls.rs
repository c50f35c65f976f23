//! Proof data for a node's recent rolls. A roll's state is overwritten as soon as the next block
//! is finalized, so its Merkle proofs are built when its own block is finalized.

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;

use bytes::Bytes;
use serde::Deserialize;

use super::Anchor;
use super::{Claim, MAX_HEADERS, Receipt, Throw, payouts, settle};
use crate::beacon::{Coin, CoinId, CoinProof, CoinProofError, DiceKey};
use crate::block::{BlockHash, Header, View};
use crate::chain::{
    Body, Item, Leaves, Operation, Proof, Reconfiguration, State, StateEntry, StateKey, StateProof,
    TableEntry, TableId,
};
use crate::collections::{SortedMap, SortedSet};
use crate::consensus::{Decided, Finalization};
use crate::craps::{Dice, Phase, Round, Rules, Settlement};
use crate::hooks;
use crate::identity::{Epoch, PeerId};
use crate::wire::{Hash, List, decode_prefix, encode_exact, limits};

/// Maximum number of rolls for which a node can issue receipts; the oldest is evicted.
pub const ROLLS: usize = 1024;

/// Maximum total size of their proofs in bytes, without certificates and shares; likewise.
pub const BYTES: usize = 16 << 20;

/// Maximum total size of the proofs of the rolls that a driver has added, in bytes.
const RECALLED_BYTES: usize = BYTES / 4;

/// Maximum number of coins cached for receipts; the oldest is evicted.
const COINS: usize = 64;

/// A cache of recent rolls and their proofs. It is fed every finalized block in order, so a node
/// that replays its journal has the same cache as one that never stopped.
#[derive(Debug)]
#[cfg_attr(feature = "simulation", derive(Clone))]
pub struct Rolls {
    /// The validators of the current epoch, and of earlier epochs with cached rolls.
    validators: SortedMap<Epoch, List<PeerId, { limits::VALIDATORS }>>,
    /// The ends of earlier epochs.
    ends: Arc<[Decided]>,
    kept: SortedMap<(TableId, Round), CachedRoll>,
    order: VecDeque<(TableId, Round)>,
    /// The cached rolls that have no coin yet, by the view of that coin.
    awaited: SortedSet<(View, (TableId, Round))>,
    bytes: usize,
    /// Older rolls that the driver has read from its blocks, oldest addition first.
    recalled: VecDeque<Material>,
}

/// The rolls of a block share its finalization and its coin.
#[derive(Clone, Debug)]
struct CachedRoll {
    header: Header,
    /// The finalized blocks after it, up to the first that has its own finalization.
    header_chain: Vec<Header>,
    finalization: Option<Arc<Finalization>>,
    /// Stored encoded: a decoded table takes several times as much memory.
    evidence: Arc<Bytes>,
    coin: Option<Arc<CoinProof>>,
    /// Set if it may be the first roll of a night.
    anchor: Option<Arc<Anchor>>,
}

/// The Merkle proofs against the state and the body of the roll's block.
#[derive(Deserialize)]
struct Evidence {
    table: (TableEntry, StateProof),
    dice_key: (DiceKey, StateProof),
    throw: (Throw, Proof),
}

/// The data from which a roll's receipt is built.
#[derive(Clone, Debug)]
pub struct Material {
    table: TableId,
    round: Round,
    header: Header,
    validators: List<PeerId, { limits::VALIDATORS }>,
    ends: Vec<Decided>,
    header_chain: Vec<Header>,
    finalization: Arc<Finalization>,
    evidence: Arc<Bytes>,
    coin: Arc<CoinProof>,
    anchor: Option<Arc<Anchor>>,
}

/// The data needed to recompute a recent roll's settlement. It is not a proof.
#[derive(Clone, Debug)]
pub struct Thrown {
    table: TableId,
    round: Round,
    header: Header,
    evidence: Arc<Bytes>,
    coin: Arc<CoinProof>,
}

/// The reason a receipt is unavailable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BuildReceiptError {
    /// The roll is not among the last [`ROLLS`] that this node knows.
    #[error("no such roll among this node's last {ROLLS}")]
    Unknown,
    /// The roll is not settled on the chain yet.
    #[error("the dice of this roll are not settled yet")]
    Unsettled,
    /// Neither its block nor any of the next [`MAX_HEADERS`] blocks has a finalization.
    #[error("this node has no finalization certificate at or shortly after this roll")]
    Unsigned,
    /// This player had no bet on it.
    #[error("this player had no bet on this roll")]
    NoBet,
    /// The shares on the chain do not prove the coin. This indicates a bug.
    #[error("the recorded coin proof is invalid: {0}")]
    BadCoin(CoinProofError),
}

impl Rolls {
    /// Creates an empty cache for a network with these genesis validators.
    pub fn new(validators: List<PeerId, { limits::VALIDATORS }>) -> Self {
        let (kept, order) = (SortedMap::new(), VecDeque::new());
        let validators = [(Epoch(0), validators)].into();
        let awaited = SortedSet::new();
        Self {
            validators,
            ends: [].into(),
            kept,
            order,
            awaited,
            bytes: 0,
            recalled: VecDeque::new(),
        }
    }

    /// Handles the first finalized block of an epoch. The preceding closing block supplies the
    /// finalization for rolls whose own blocks have none.
    fn begin_epoch(&mut self, epoch: Epoch, state: &State) {
        self.ends = state.ends().cloned().collect();
        let peers = state.reconfiguration().into_iter().flat_map(Reconfiguration::peers).collect();
        let peers = List::new(peers).expect("within the validator limit");
        if let Some(end) = self.ends.last().cloned() {
            let header = &end.block.header;
            let is_parent = |last: &Header| header.parent.hash == last.hash();
            let newest = self.order.back().map(|roll| &self.kept[roll]);
            if newest
                .is_some_and(|kept| is_parent(kept.header_chain.last().unwrap_or(&kept.header)))
            {
                self.follow(header, end.finalization.as_ref());
            }
        }
        let kept: SortedSet<Epoch> = self.kept.values().map(|kept| kept.header.epoch).collect();
        self.validators.retain(|epoch, _| kept.contains(epoch));
        self.validators.insert(epoch, peers);
    }

    /// Records the next finalized block: its rolls, and the coins of earlier rolls. `state` is the
    /// state after the block, and `finalization` its own certificate, if any.
    pub fn note(
        &mut self,
        header: &Header,
        body: &Bytes,
        finalization: Option<&Finalization>,
        state: &State,
    ) {
        self.note_with_tree(header, body, finalization, state);
    }

    /// Like [`note`](Self::note). Returns the body's tree if the block's rolls needed it.
    pub(crate) fn note_with_tree(
        &mut self,
        header: &Header,
        body: &Bytes,
        finalization: Option<&Finalization>,
        state: &State,
    ) -> Option<Leaves> {
        if !self.validators.contains_key(&header.epoch) {
            self.begin_epoch(header.epoch, state);
        }
        self.follow(header, finalization);
        if !self.awaited.is_empty() {
            let coins = Body::decode_coins(body).expect("a final block was executed here");
            coins.iter().for_each(|proof| self.add_coin(proof));
        }
        if !header.commitments.has_rolls {
            return None;
        }
        let body = Body::decode_executed(body).expect("a final block was executed here");
        let (leaves, mut dice_keys) = (body.to_leaves(), SortedMap::new());
        let finalization = finalization.map(hooks::copy);
        for (index, item) in body.items().enumerate() {
            if let Some((table, _, throw)) = throw(&item) {
                let proof = leaves.prove_index(index).expect("the index is in range");
                self.keep(
                    header,
                    finalization.clone(),
                    table,
                    (throw, proof),
                    state,
                    &mut dice_keys,
                );
            }
        }
        Some(leaves)
    }

    /// Gives a coin to the rolls that await it.
    fn add_coin(&mut self, proof: &CoinProof) {
        let first = (proof.view, (TableId(0), Round(0)));
        let mut copy = None;
        while let Some(&(view, roll)) = self.awaited.range(first..).next()
            && view == proof.view
        {
            self.awaited.remove(&(view, roll));
            let kept = self.kept.get_mut(&roll).expect("evicted rolls are not awaited");
            kept.coin = Some(copy.get_or_insert_with(|| hooks::copy(proof)).clone());
        }
    }

    /// Extends the header chains of rolls that still lack a finalization with the next block.
    fn follow(&mut self, header: &Header, finalization: Option<&Finalization>) {
        let open = self.order.iter().rev().take_while({
            let kept = &self.kept;
            |roll| kept[roll].finalization.is_none()
        });
        let open: Vec<(TableId, Round)> = open.copied().collect();
        // Usually every roll has a finalization, and this one need not be copied.
        if open.is_empty() {
            return;
        }
        let finalization = finalization.map(hooks::copy);
        for roll in open {
            let Some(kept) = self.kept.get_mut(&roll) else { continue };
            // Validators of a later epoch cannot vouch for the roll.
            if kept.header_chain.len() < MAX_HEADERS && kept.header.epoch == header.epoch {
                kept.header_chain.push(*header);
                kept.finalization.clone_from(&finalization);
            }
        }
    }

    /// Caches a roll. `dice_keys` holds the proofs that the rolls of a block share.
    fn keep<'a>(
        &mut self,
        header: &Header,
        finalization: Option<Arc<Finalization>>,
        id: TableId,
        throw: (Throw, Proof),
        state: &'a State,
        dice_keys: &mut SortedMap<StateKey, (&'a StateEntry, StateProof)>,
    ) {
        let table = state.table(id).expect("a roll's table exists");
        let roll = (id, table.table.round());
        // The header commits to the state and the body, and so to all of the evidence.
        let name = || Hash::of("bitcraps 2026 shared evidence", &(header, id));
        let evidence = hooks::same(name, || {
            let prove = |key: StateKey| state.prove(&key).expect("the table and dice key exist");
            let Phase::Rolling { ticket } = table.table.phase() else {
                unreachable!("a roll is settled in a later block")
            };
            let place = StateKey::DiceKey(header.epoch, ticket.key_version);
            let (StateEntry::DiceKey(dice_key), key_proof) =
                dice_keys.entry(place).or_insert_with(|| prove(place))
            else {
                unreachable!("the entry is a dice key")
            };
            let (_, table_proof) = prove(StateKey::Table(id));
            // The fields of `Evidence`, without copying the table.
            Arc::new(encode_exact(&((table, table_proof), (dice_key, &*key_proof), throw)))
        });
        self.bytes += evidence.len();
        let kept = CachedRoll {
            header: *header,
            header_chain: Vec::new(),
            finalization,
            evidence,
            coin: None,
            anchor: self.anchor(roll, table.owner, state),
        };
        // A redraw replaces the frozen roll.
        if let Some(frozen) = self.kept.insert(roll, kept) {
            self.order.retain(|other| *other != roll);
            self.awaited.remove(&(frozen.header.view, roll));
            self.bytes -= frozen.evidence.len();
        }
        self.order.push_back(roll);
        self.awaited.insert((header.view, roll));
        self.forget_beyond(ROLLS, BYTES);
    }

    /// Proves the game of `owner` for a roll at its table, unless an earlier roll of that night is
    /// cached.
    fn anchor(&self, roll: (TableId, Round), owner: PeerId, state: &State) -> Option<Arc<Anchor>> {
        let (table, Round(round)) = roll;
        let game = state.game(&owner).filter(|game| game.table == table)?;
        let before = self.kept.get(&(table, Round(round.saturating_sub(1))));
        if before.is_some_and(|before| before.header.time >= game.started) {
            return None;
        }
        let (entry, proof) = state.prove(&StateKey::Game(owner))?;
        Some(Arc::new(Anchor::new(entry, &proof)))
    }

    /// Evicts the oldest rolls until at most `rolls` rolls and `bytes` bytes of proofs remain.
    pub(super) fn forget_beyond(&mut self, rolls: usize, bytes: usize) {
        while self.order.len() > rolls || self.bytes > bytes {
            let oldest = self.order.pop_front().expect("the cache is not empty");
            let kept = self.kept.remove(&oldest).expect("every queued roll is cached");
            self.awaited.remove(&(kept.header.view, oldest));
            self.bytes -= kept.evidence.len();
        }
    }

    /// The total size of the cached proofs, in bytes.
    #[cfg(test)]
    pub(super) const fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the data for a roll's receipt. Cheap; [`Material::receipt`] does the work.
    pub fn material(&self, table: TableId, round: Round) -> Result<Material, BuildReceiptError> {
        self.material_with(table, round, None).or_else(|error| {
            let recalled =
                self.recalled.iter().find(|own| (own.table, own.round) == (table, round));
            recalled.cloned().ok_or(error)
        })
    }

    /// Caches an older roll of the same chain, unless it is known.
    pub(crate) fn recall(&mut self, material: Material) {
        if self.material(material.table, material.round).is_ok() {
            return;
        }
        self.recalled.push_back(material);
        let mut bytes: usize = self.recalled.iter().map(|own| own.evidence.len()).sum();
        while (self.recalled.len() > ROLLS || bytes > RECALLED_BYTES)
            && let Some(oldest) = self.recalled.pop_front()
        {
            bytes -= oldest.evidence.len();
        }
    }

    /// Like [`material`](Self::material), with a `coin` to use if the chain has recorded none.
    pub(crate) fn material_with(
        &self,
        table: TableId,
        round: Round,
        coin: Option<Arc<CoinProof>>,
    ) -> Result<Material, BuildReceiptError> {
        let kept = self.kept.get(&(table, round)).ok_or(BuildReceiptError::Unknown)?;
        let coin = kept.coin.clone().or(coin).ok_or(BuildReceiptError::Unsettled)?;
        Ok(Material {
            table,
            round,
            header: kept.header,
            validators: self.validators[&kept.header.epoch].clone(),
            ends: self
                .ends
                .iter()
                .take_while(|end| end.block.header.epoch < kept.header.epoch)
                .cloned()
                .collect(),
            header_chain: kept.header_chain.clone(),
            finalization: kept.finalization.clone().ok_or(BuildReceiptError::Unsigned)?,
            evidence: kept.evidence.clone(),
            coin,
            anchor: kept.anchor.clone(),
        })
    }

    /// Returns the data to recompute a roll's settlement, once the chain has settled it. Cheap;
    /// [`Thrown::settle`] does the work.
    pub fn thrown(&self, table: TableId, round: Round) -> Result<Thrown, BuildReceiptError> {
        let kept = self.kept.get(&(table, round)).ok_or(BuildReceiptError::Unknown)?;
        let coin = kept.coin.clone().ok_or(BuildReceiptError::Unsettled)?;
        let (header, evidence) = (kept.header, kept.evidence.clone());
        Ok(Thrown { table, round, header, evidence, coin })
    }

    /// The cached rounds of a table that are settled, starting at `from`, in order.
    pub(crate) fn settled(
        &self,
        table: TableId,
        from: Round,
    ) -> impl DoubleEndedIterator<Item = Round> {
        let rolls = self.kept.range((table, from)..=(table, Round(u64::MAX)));
        rolls.filter(|(_, kept)| kept.coin.is_some()).map(|((_, round), _)| *round)
    }

    /// The number of cached rolls.
    pub fn len(&self) -> usize {
        self.order.len()
    }

    /// Whether no rolls are cached.
    pub fn is_empty(&self) -> bool {
        self.order.is_empty()
    }
}

/// If a block entry is a throw, returns its table, its round (if the entry states it) and the
/// throw.
pub(super) fn throw(item: &Item<'_>) -> Option<(TableId, Option<Round>, Throw)> {
    match item {
        Item::Transaction(signed) => match signed.read().ok()?.operation {
            Operation::Roll { table, round } => {
                Some((table, Some(round), Throw::Shooter((*signed).clone())))
            }
            Operation::Transfer { .. }
            | Operation::OpenTable { .. }
            | Operation::Game(_)
            | Operation::CloseTable { .. }
            | Operation::Manage { .. }
            | Operation::Sit { .. }
            | Operation::Stand { .. }
            | Operation::Bet { .. }
            | Operation::TakeDown { .. }
            | Operation::Ready { .. }
            | Operation::SetWorking { .. }
            | Operation::Fund { .. }
            | Operation::Draw { .. }
            | Operation::PassDice { .. }
            | Operation::Propose { .. }
            | Operation::Approve { .. }
            | Operation::WithdrawApproval { .. }
            | Operation::SetName { .. }
            | Operation::Accuse { .. } => None,
        },
        Item::Roll(table) => Some((*table, None, Throw::House)),
        Item::Coin(_) | Item::KeyGeneration(_) => None,
    }
}

impl Material {
    /// The hash of the block that contains the throw.
    pub fn block(&self) -> BlockHash {
        self.header.hash()
    }

    /// The proof of the roll's night. Every night's first roll has one.
    pub fn anchor(&self) -> Option<Anchor> {
        self.anchor.as_deref().cloned()
    }

    /// Builds the receipt for `player`, or for no particular player. Verifies every coin share,
    /// which takes a few milliseconds with many validators.
    pub fn receipt(self, player: Option<PeerId>) -> Result<Receipt, BuildReceiptError> {
        let Header { network, epoch, .. } = self.header;
        self.build(|proof, key| {
            proof.verify(key, network, epoch).map_err(BuildReceiptError::BadCoin)
        })?
        .for_player(player)
    }

    /// Builds the receipt for no particular player, and relies on the chain having accepted the
    /// shares. `coins` caches the newest coins, which the rolls of a block share.
    pub(crate) fn accepted_receipt(
        self,
        coins: &mut SortedMap<(Epoch, View), Coin>,
    ) -> Result<Receipt, BuildReceiptError> {
        let Header { network, epoch, view, .. } = self.header;
        self.build(|proof, key| {
            let id = CoinId { network, epoch, key_version: key.version, view };
            let known = coins.get(&(epoch, view)).copied();
            let coin = known.or_else(|| proof.combine(&id)).ok_or(BuildReceiptError::Unknown)?;
            coins.insert((epoch, view), coin);
            if coins.len() > COINS {
                coins.pop_first();
            }
            Ok(coin)
        })
    }

    fn build(
        self,
        coin: impl FnOnce(&CoinProof, &DiceKey) -> Result<Coin, BuildReceiptError>,
    ) -> Result<Receipt, BuildReceiptError> {
        let Evidence {
            table: (table, table_proof),
            dice_key: (dice_key, dice_key_proof),
            throw: (throw, throw_proof),
        } = decode_prefix(&self.evidence).expect("encoded here");
        let coin = coin(&self.coin, &dice_key)?;
        let dice = Dice::from_bytes(coin.dice_bytes(self.table.0, self.round.0));
        let payouts = List::new(payouts(&settle(&table, dice)));
        Ok(Receipt {
            ends: self.ends,
            claim: Claim {
                table: self.table,
                round: self.round,
                player: None,
                coin,
                dice,
                payouts: payouts.expect("every bettor has a seat"),
            },
            header: self.header,
            validators: self.validators,
            header_chain: List::new(self.header_chain).expect("header chains are bounded"),
            finalization: Arc::unwrap_or_clone(self.finalization),
            table,
            table_proof,
            dice_key,
            dice_key_proof,
            throw,
            throw_proof,
            shares: self.coin.shares.clone(),
        })
    }
}

impl Receipt {
    /// Makes this the receipt of `player`, or of no particular player.
    pub(crate) fn for_player(mut self, player: Option<PeerId>) -> Result<Self, BuildReceiptError> {
        let has_bet =
            |player: PeerId| self.table.table.bets().any(|(whose, ..)| whose.0 == player.0);
        if player.is_some_and(|player| !has_bet(player)) {
            return Err(BuildReceiptError::NoBet);
        }
        self.claim.player = player;
        Ok(self)
    }
}

impl Thrown {
    /// Returns the roll's settlement and its table's rules. The coin shares are not verified
    /// again, because the chain has accepted them.
    ///
    /// # Panics
    ///
    /// If the shares are not those that the chain accepted, which indicates a bug.
    pub fn settle(self) -> (Settlement, Rules) {
        let Evidence { table: (entry, _), .. } =
            decode_prefix(&self.evidence).expect("encoded here");
        let Phase::Rolling { ticket } = entry.table.phase() else {
            unreachable!("cached tables have a roll in progress")
        };
        let Header { network, epoch, view, .. } = self.header;
        let id = CoinId { network, epoch, key_version: ticket.key_version, view };
        let coin = self.coin.combine(&id).expect("the chain accepted these shares");
        let dice = Dice::from_bytes(coin.dice_bytes(self.table.0, self.round.0));
        (settle(&entry, dice), entry.table.rules().clone())
    }
}
