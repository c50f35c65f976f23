//! Checks the dice: the outcome of a roll follows only from the coin of the view in which it was
//! ordered, all nodes report the same dice, and no roll is drawn again unless its key was retired.
//!
//! The simulator has all keys, so it computes each coin itself, from other shares than the nodes.

use bitcraps_protocol::beacon::generation::{Member, Participant};
use bitcraps_protocol::beacon::{Coin, CoinId, CoinProof, DiceKey, SealingSecret, ShareSecret};
use bitcraps_protocol::block::{ValidatorIndex, View};
use bitcraps_protocol::chain::{Genesis, State, TableId, ValidatorCard};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::craps::{Dice, Round};
use bitcraps_protocol::identity::{Epoch, Keypair, NetworkId, PeerId};
use bitcraps_protocol::wire::List;

use super::{Check, Known, Verdict};

/// All rolls and dice keys.
#[derive(Clone)]
pub(super) struct DiceTable {
    network: NetworkId,
    /// Keys of all nodes, which open the shares of every dice key.
    keypairs: SortedMap<PeerId, Keypair>,
    keys: Known<KeyId, Opened>,
    /// The view whose coin decides a roll, and its dice key.
    ordered: Known<(TableId, Round), (View, KeyId)>,
    shown: Known<(TableId, Round), Dice>,
    /// The keys that a complaint has retired while rolls were pending.
    retired: SortedSet<KeyId>,
    /// The coin that was last computed. The rolls of a view share it.
    last_coin: Option<((View, KeyId), Coin)>,
}

/// The epoch and the version of a dice key.
type KeyId = (Epoch, u32);

/// A dice key, with enough of its shares to compute a coin.
#[derive(Clone)]
struct Opened {
    key: DiceKey,
    secrets: Vec<ShareSecret>,
}

impl DiceTable {
    pub(super) fn new<'a>(genesis: &Genesis, keypairs: impl Iterator<Item = &'a Keypair>) -> Self {
        let keypairs: SortedMap<PeerId, Keypair> =
            keypairs.map(|keypair| (keypair.peer(), keypair.clone())).collect();
        let mut keys = Known::new();
        if let Some(dealt) = genesis.dealt() {
            let secret = |(index, card): (ValidatorIndex, &ValidatorCard)| {
                let keypair = keypairs.get(&card.address.peer)?;
                dealt.open_share(index, &SealingSecret::of(keypair)).ok()
            };
            let members = (0..).map(ValidatorIndex).zip(genesis.validators.iter());
            let opened = Opened::new(dealt.key.clone(), members.filter_map(secret).collect());
            keys.insert((Epoch(0), dealt.key.version), opened);
        }
        let network = genesis.network();
        Self {
            network,
            keypairs,
            keys,
            ordered: Known::new(),
            shown: Known::new(),
            last_coin: None,
            retired: SortedSet::new(),
        }
    }

    /// Takes the active dice key and the pending rolls from a final state.
    pub(super) fn state(&mut self, state: &State) -> Verdict {
        let epoch = state.meta().epoch;
        if let Some(version) = state.meta().dice_key
            && !self.keys.contains_key(&(epoch, version))
            && let Some(key) = state.dice_key(epoch, version)
        {
            let is_same = |other: &Opened| other.key.members == key.members;
            if let Some(((of, _), _)) = self.keys.iter().find(|(_, other)| is_same(other)) {
                let message = format!("epochs {} and {} have the same dice key", of.0, epoch.0);
                return Err(Check::Dice.broken(message));
            }
            let secrets = self.open(state, key);
            self.keys.insert((epoch, version), Opened::new(key.clone(), secrets));
        }
        let retired = state.generation().into_iter().flat_map(|it| it.retired.keys());
        self.retired.extend(retired.map(|version| (epoch, *version)));
        for roll in state.meta().pending.iter() {
            self.ordered(roll.table, roll.round, roll.view, (roll.epoch, roll.key_version))?;
        }
        Ok(())
    }

    /// Opens a threshold of shares of a new dice key, if there are that many good ones. Starts with
    /// the last members.
    fn open(&self, state: &State, key: &DiceKey) -> Vec<ShareSecret> {
        let Some(generation) = state.generation() else { return Vec::new() };
        let deals = |version, dealer| state.deal(version, dealer);
        let share = |(index, member): (u16, &Member)| {
            let keypair = self.keypairs.get(&member.peer)?;
            let member = Participant::new(self.network, ValidatorIndex(index), keypair);
            member.share_of(key, generation, &deals)
        };
        let members: Vec<_> = (0..).zip(generation.members.iter()).collect();
        members.into_iter().rev().filter_map(share).take(key.threshold.into()).collect()
    }

    fn ordered(&mut self, table: TableId, round: Round, view: View, key: KeyId) -> Verdict {
        let (known, of) = *self.ordered.entry((table, round)).or_insert((view, key));
        // States need not arrive in order, so either of the two may be the redraw.
        if of.0 != key.0 && self.retired.contains(&of.min(key)) {
            self.ordered.insert((table, round), (view, key).max((known, of)));
            return Ok(());
        }
        if of != key {
            let message = format!(
                "roll {} of table {} belongs to two dice keys, {of:?} and {key:?}",
                round.0, table.0
            );
            return Err(Check::Dice.broken(message));
        }
        if known != view {
            let message = format!(
                "roll {} of table {} is decided by two views, {known} and {view}",
                round.0, table.0
            );
            return Err(Check::Dice.broken(message));
        }
        Ok(())
    }

    /// Forgets the coin of a roll under a retired key, if a node reports its dice for a later view.
    /// That may precede the state with the redraw; the oracle checks the view.
    pub(super) fn note_view(&mut self, table: TableId, round: Round, view: View) {
        let known = self.ordered.get(&(table, round));
        if known.is_some_and(|(first, key)| *first < view && self.retired.contains(key)) {
            self.ordered.remove(&(table, round));
        }
    }

    /// Checks reported dice. On the first report of a roll, returns the view that decided them, or
    /// 0 if that is unknown.
    pub(super) fn shown(
        &mut self,
        table: TableId,
        round: Round,
        dice: Dice,
    ) -> Result<Option<View>, (Check, String)> {
        let name = format!("roll {} of table {}", round.0, table.0);
        if let Some(known) = self.shown.get(&(table, round)) {
            if *known != dice {
                let message = format!("{name} has two results, {known:?} and {dice:?}");
                return Err(Check::Dice.broken(message));
            }
            return Ok(None);
        }
        let ordered = self.ordered.get(&(table, round)).copied();
        if let Some((view, key)) = ordered {
            let expected = self.expected(view, key, table, round);
            if expected.is_some_and(|expected| expected != dice) {
                let message =
                    format!("{name} has {dice:?}, but the coin of view {view} gives {expected:?}");
                return Err(Check::Dice.broken(message));
            }
        }
        self.shown.insert((table, round), dice);
        Ok(Some(ordered.map(|(view, _)| view).unwrap_or_default()))
    }

    /// Computes the dice of a roll from the coin of its view.
    fn expected(&mut self, view: View, of: KeyId, table: TableId, round: Round) -> Option<Dice> {
        if self.last_coin.is_none_or(|(last, _)| last != (view, of)) {
            self.last_coin = Some(((view, of), self.coin(view, of)?));
        }
        self.last_coin.map(|(_, coin)| Dice::from_bytes(coin.dice_bytes(table.0, round.0)))
    }

    fn coin(&self, view: View, of: KeyId) -> Option<Coin> {
        let Opened { key, secrets } = self.keys.get(&of)?;
        let (network, epoch) = (self.network, of.0);
        let id = CoinId { network, epoch, key_version: key.version, view };
        let input = id.input();
        let shares = secrets.iter().map(|secret| (secret.index(), secret.coin_share(&input)));
        let proof = CoinProof { view, shares: List::new(shares.collect()).ok()? };
        proof.verify(key, network, epoch).ok()
    }
}

impl Opened {
    fn new(key: DiceKey, mut secrets: Vec<ShareSecret>) -> Self {
        let threshold = usize::from(key.threshold);
        secrets.sort_by_key(ShareSecret::index);
        secrets.drain(..secrets.len().saturating_sub(threshold));
        Self { key, secrets }
    }
}

impl std::fmt::Debug for DiceTable {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "DiceTable({} rolls)", self.shown.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bitcraps_protocol::wire::Hash;

    fn dice_table() -> DiceTable {
        DiceTable {
            network: Hash::default(),
            keypairs: SortedMap::new(),
            keys: Known::new(),
            ordered: Known::new(),
            shown: Known::new(),
            last_coin: None,
            retired: SortedSet::new(),
        }
    }

    fn check<T>(verdict: Result<T, (Check, String)>) -> Option<Check> {
        verdict.err().map(|(check, _)| check)
    }

    #[test]
    fn a_roll_that_is_drawn_again_is_noticed() {
        let mut dice = dice_table();
        assert_eq!(check(dice.ordered(TableId(1), Round(1), View(5), (Epoch(0), 0))), None);
        assert_eq!(check(dice.ordered(TableId(1), Round(2), View(6), (Epoch(0), 0))), None);
        assert_eq!(check(dice.ordered(TableId(1), Round(1), View(5), (Epoch(0), 0))), None);
        assert_eq!(
            check(dice.ordered(TableId(1), Round(1), View(7), (Epoch(0), 0))),
            Some(Check::Dice)
        );
        assert_eq!(
            check(dice.ordered(TableId(1), Round(2), View(6), (Epoch(0), 1))),
            Some(Check::Dice)
        );
    }

    #[test]
    fn differing_dice_for_one_roll_are_caught() {
        let mut dice = dice_table();
        let [three, four] = [3, 4].map(|face| Dice::new(face, 1).unwrap());
        assert_eq!(dice.shown(TableId(1), Round(1), three), Ok(Some(View(0))));
        assert_eq!(dice.shown(TableId(1), Round(1), three), Ok(None));
        assert_eq!(check(dice.shown(TableId(1), Round(1), four)), Some(Check::Dice));
    }

    #[test]
    fn dice_must_match_the_coin_of_their_view() {
        let keypairs: Vec<_> = (1..=4).map(|seed| Keypair::from_seed([seed; 32])).collect();
        let sealing = |pair: &Keypair| (pair.peer(), SealingSecret::of(pair).public());
        let members: Vec<_> = keypairs.iter().map(sealing).collect();
        let mut rng = bitcraps_protocol::rng::Rng::new([5; 32]);
        let dealt = bitcraps_protocol::beacon::deal(&members, 3, &mut rng, &Hash::default());
        let secret = |index: u16| {
            let secret = SealingSecret::of(&keypairs[usize::from(index)]);
            dealt.open_share(ValidatorIndex(index), &secret).unwrap()
        };
        let mut dice = dice_table();
        dice.keys
            .insert((Epoch(0), 0), Opened::new(dealt.key.clone(), (0..4).map(secret).collect()));
        assert_eq!(dice.ordered(TableId(1), Round(1), View(5), (Epoch(0), 0)), Ok(()));
        let right = dice.expected(View(5), (Epoch(0), 0), TableId(1), Round(1)).unwrap();
        let (first, second) = right.faces();
        let wrong = Dice::new(first % 6 + 1, second).unwrap();
        assert_eq!(check(dice.shown(TableId(1), Round(1), wrong)), Some(Check::Dice));
        assert_eq!(dice.shown(TableId(1), Round(1), right), Ok(Some(View(5))));
    }
}
