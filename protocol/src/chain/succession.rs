//! The successor file: the genesis of a network that continues a halted one, with the proof that it
//! inherits a final state unchanged (`docs/epochs.md`, N3 to N5).
//!
//! Verification trusts only the predecessor's id. It cannot show that the state is the *last* final
//! one; [`Succession::compare`] checks that against what a node has seen.

use alloc::boxed::Box;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::epochs::is_closing_header;
use super::state::{State, StateEntry, StateKey};
use super::tree::{Tree, TreeView};
use super::{DiceSetup, Genesis, GenesisError, Inheritance, ValidatorCard};
use crate::block::{Closing, Header, Milestone};
use crate::collections::SortedMap;
use crate::consensus::{Decided, Finalization, ValidatorSet};
use crate::identity::{Context, Epoch, NetworkId, PeerId};
use crate::keyring::KeyId;
use crate::wire::{List, Text, decode, encode, limits};

/// The first line of a successor file.
const MAGIC: &[u8] = b"bitcraps successor 1\n";

/// Maximum size of a successor file, in bytes.
pub const SUCCESSION_BYTES: usize = 64 * 1024 * 1024;

/// A successor network's genesis, with the proof of its inheritance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Succession {
    /// The successor's genesis.
    pub genesis: Genesis,
    /// The predecessor's genesis.
    pub predecessor: Genesis,
    /// The predecessor's last final block.
    pub header: Header,
    /// The proof that this block is final.
    pub finality: Finality,
    /// The state after it, in key order. It includes the ends of all earlier epochs.
    pub entries: Vec<(StateKey, StateEntry)>,
    /// The id of the successor's first network key, if it is private. The founder chooses it.
    pub key: Option<KeyId>,
}

/// A proof that a block is final.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Finality {
    /// A quorum finalized the block, or the last of these descendants.
    Finalized(Vec<Header>, Finalization),
    /// It is the last block of the epoch that this end closes.
    Ended(Box<Decided>),
}

/// The position of a node's own latest final block, relative to the inherited one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum OwnBlock {
    /// It is the inherited block.
    Same,
    /// The node is behind.
    Earlier,
    /// The successor drops final blocks.
    Later,
    /// Both cannot be on one chain, so a quorum has signed two histories.
    Conflicting,
}

/// The reason why a successor file is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SuccessionError {
    /// The bytes are not a successor file.
    #[error("it is not a version 1 successor file, or it is damaged")]
    Malformed,
    /// It continues this network instead of the trusted one.
    #[error("it continues another network, {0}")]
    OtherNetwork(NetworkId),
    /// One of its two genesis values is invalid.
    #[error("it has an invalid genesis: {0}")]
    Genesis(GenesisError),
    /// The end of this epoch is missing or invalid.
    #[error("the old validators did not sign its end of epoch {}", .0.0)]
    BadEnd(Epoch),
    /// The block has no valid proof of finality.
    #[error("the old validators did not finalize its block")]
    NotFinal,
    /// The state does not have the block's root.
    #[error("its copy of the old state was altered")]
    OtherState,
    /// This account's chips differ from the state's, or it was added or dropped.
    #[error("it does not give the account {} the chips that it had", .0.short())]
    OtherBalance(PeerId),
    /// This account's name differs from the state's.
    #[error("it does not give the account {} the name that it had", .0.short())]
    OtherName(PeerId),
    /// Anything else in the genesis differs from what the state determines.
    #[error("its genesis does not follow from the old network's block and settings")]
    OtherGenesis,
}

impl Succession {
    /// Founds a successor on `state`, the state after the final block with this `header`. The same
    /// arguments always give the same network. If the genesis would exceed
    /// [`limits::GENESIS_BYTES`], the smallest accounts are left out.
    ///
    /// # Errors
    ///
    /// If the validators are invalid.
    pub fn found(
        predecessor: &Genesis,
        (header, finality, state): (Header, Finality, &State),
        name: Text<{ limits::NAME_BYTES }>,
        cards: Vec<ValidatorCard>,
    ) -> Result<Self, GenesisError> {
        let cards = List::new(cards).map_err(|_| GenesisError::TooLarge)?;
        let genesis = successor(predecessor, &header, state, name, cards);
        genesis.check()?;
        let entries = state.entries_from(StateKey::Meta).map(|(key, entry)| (*key, entry.clone()));
        let (predecessor, entries) = (predecessor.clone(), entries.collect());
        Ok(Self { genesis, predecessor, header, finality, entries, key: None })
    }

    /// Encodes the file.
    pub fn encode(&self) -> Vec<u8> {
        [MAGIC, &encode(self)].concat()
    }

    /// Decodes a file without verifying it.
    pub fn decode(bytes: &[u8]) -> Result<Self, SuccessionError> {
        let fields = bytes.strip_prefix(MAGIC).ok_or(SuccessionError::Malformed)?;
        decode(fields, SUCCESSION_BYTES).map_err(|_| SuccessionError::Malformed)
    }

    /// Verifies that the genesis inherits exactly a final state of `network`, and returns that
    /// state.
    pub fn verify(&self, network: NetworkId) -> Result<State, SuccessionError> {
        let Self { genesis, predecessor, header, .. } = self;
        if predecessor.network() != network {
            return Err(SuccessionError::OtherNetwork(predecessor.network()));
        }
        predecessor.check().map_err(SuccessionError::Genesis)?;
        self.verify_finality(network)?;
        let state = self.state().ok_or(SuccessionError::OtherState)?;
        let (name, cards) = (genesis.name.clone(), genesis.validators.clone());
        let expected = successor(predecessor, header, &state, name, cards);
        if *genesis != expected {
            return Err(difference(genesis, &expected).unwrap_or(SuccessionError::OtherGenesis));
        }
        genesis.check().map_err(SuccessionError::Genesis)?;
        Ok(state)
    }

    /// Compares a verified succession with a node's latest final block, if it has one, and with the
    /// starts of epochs that it knows.
    pub fn compare(&self, own: Option<&Header>, known: &[Milestone]) -> Option<OwnBlock> {
        let inherited = &self.header;
        let closings: Vec<Closing> = self.ends().filter_map(Decided::as_end).collect();
        // Former validators can sign any height in their own epoch, or end it early.
        let is_cut_off = |own: &Header| {
            let next = own.epoch.0 + 1;
            closings.iter().any(|closing| closing.epoch.0 == next && closing.height < own.height)
                || own.epoch > inherited.epoch && own.height <= inherited.height
        };
        let is_contradicted =
            |known: &Milestone| closings.iter().any(|closing| known.contradicts(closing));
        if known.iter().any(is_contradicted) || own.is_some_and(is_cut_off) {
            return Some(OwnBlock::Conflicting);
        }
        match own {
            Some(own) if own.height == inherited.height && own != inherited => {
                Some(OwnBlock::Conflicting)
            }
            Some(own) if own.height > inherited.height => Some(OwnBlock::Later),
            _ if known.iter().any(|milestone| milestone.epoch > inherited.epoch) => {
                Some(OwnBlock::Later)
            }
            Some(own) if own == inherited => Some(OwnBlock::Same),
            Some(_) => Some(OwnBlock::Earlier),
            None => None,
        }
    }

    fn ends(&self) -> impl Iterator<Item = &Decided> {
        self.entries.iter().filter_map(|(_, entry)| match entry {
            StateEntry::End(end) => Some(&**end),
            _ => None,
        })
    }

    /// Follows the validators from the genesis through every end, and checks their finalization.
    fn verify_finality(&self, network: NetworkId) -> Result<(), SuccessionError> {
        let header = &self.header;
        let mut context = Context { network, epoch: Epoch(0) };
        let founders = self.predecessor.validators.iter().map(|card| card.address.peer);
        let mut validators = ValidatorSet::new(founders.collect(), &context);
        for end in self.ends() {
            let closing = end.verify_end(&validators, &context);
            let closing = closing.ok_or(SuccessionError::BadEnd(context.epoch))?;
            context.epoch = closing.epoch;
            validators = ValidatorSet::new(closing.validators.into_vec(), &context);
        }
        let is_signed = match &self.finality {
            Finality::Finalized(descendants, finalization) => {
                let tip = descendants.iter().try_fold(header, |parent, child| {
                    (child.parent.hash == parent.hash()).then_some(child)
                });
                tip.is_some_and(|tip| {
                    (finalization.view, finalization.block) == (tip.view, tip.hash())
                }) && finalization.verify(&validators, &context, |_| false).is_ok()
            }
            Finality::Ended(end) => end
                .verify_end(&validators, &context)
                .is_some_and(|closing| closing.last.hash == header.hash()),
        };
        let is_on_chain = (header.network, header.epoch) == (network, context.epoch)
            && !is_closing_header(header, self.ends().last());
        if is_signed && is_on_chain { Ok(()) } else { Err(SuccessionError::NotFinal) }
    }

    /// The state, if it has the header's root. The root comes first, because counting the chips of
    /// a forged table could overflow.
    fn state(&self) -> Option<State> {
        if !self.entries.is_sorted_by(|first, second| first.0 < second.0) {
            return None;
        }
        let leaves =
            self.entries.iter().map(|(key, entry)| (*key, Some(entry.leaf(key)))).collect();
        let (_, root) = TreeView { base: &Tree::empty(), deltas: Vec::new() }.change(&leaves);
        if root != self.header.commitments.state {
            return None;
        }
        State::from_entries(self.entries.iter().cloned().collect::<SortedMap<_, _>>())
    }
}

/// The only genesis that may continue `state` with this name and these validators.
fn successor(
    predecessor: &Genesis,
    header: &Header,
    state: &State,
    name: Text<{ limits::NAME_BYTES }>,
    validators: List<ValidatorCard, { limits::VALIDATORS }>,
) -> Genesis {
    let mut genesis = Genesis {
        name,
        time: header.time,
        proof_of_work_bits: predecessor.proof_of_work_bits,
        validators,
        allocations: List::new(Vec::new()).expect("an empty list fits"),
        dice: DiceSetup::Successor(Box::new(Inheritance::of(header, state))),
        dice_release: predecessor.dice_release,
    };
    let excess = genesis.encode().len().saturating_sub(limits::GENESIS_BYTES);
    if let DiceSetup::Successor(inheritance) = &mut genesis.dice {
        inheritance.shrink_by(excess);
    }
    genesis
}

/// Finds an account that differs between two successors.
fn difference(given: &Genesis, expected: &Genesis) -> Option<SuccessionError> {
    let (given, expected) = (given.inheritance()?, expected.inheritance()?);
    expected.heirs.iter().chain(&given.heirs).find_map(|heir| {
        let peer = heir.peer;
        let name = |of: &Inheritance| of.heir(&peer).and_then(|heir| heir.name.clone());
        if given.balance(&peer) != expected.balance(&peer) {
            return Some(SuccessionError::OtherBalance(peer));
        }
        (name(given) != name(expected)).then_some(SuccessionError::OtherName(peer))
    })
}
