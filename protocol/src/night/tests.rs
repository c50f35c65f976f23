//! A host's records against a guest's audit, and the files and messages that carry them.

mod dossier;
mod guest;
mod honest;
mod lies;
mod places;
mod proof;
mod rules;
mod world;

use alloc::string::{String, ToString as _};
use alloc::vec;
use alloc::vec::Vec;

use self::world::{ANNA, BEN, CLEO, HOST, STRANGER, World, peer};
use super::director::{Action, Director, Input, Settings};
use super::*;
use crate::identity::{NetworkId, PeerId};
use crate::testing::{TABLE, keypair};
use crate::time::BlockTime;
use crate::wire::{Hash, List};

const NETWORK: NetworkId = Hash([1; 32]);
const TERMS: Terms = Terms {
    chips: 500,
    stakes: [10, 25, 50],
    come_outs: 2,
    first_roll: 1,
    is_fair: false,
    has_entry_list: false,
};

/// Returns the record of a tournament before its first roll.
pub(crate) fn record(night: NightId, revision: u64) -> Record {
    Record {
        night,
        number: 1,
        table: TABLE,
        revision,
        restarts: list([Restart { id: 1, roll: 1 }]),
        terms: TERMS,
        rulings: List::default(),
        banned: List::default(),
        stage: Stage::Running,
        next_roll: 1,
        rolls_hash: Hash::default(),
        played: 0,
        scores: List::default(),
        anchor: None,
        view: None,
    }
}

/// Returns a dossier stored by 0.8.0, with a value in every field of its record.
pub(crate) fn golden_dossier() -> Dossier {
    let [anna, ben] = [ANNA, BEN].map(peer);
    let kinds = [
        RulingKind::FreedSeat { player: anna, line: -25 },
        RulingKind::Excluded(ben),
        RulingKind::Included(ben),
        RulingKind::LostRoll,
    ];
    dossier(Record {
        rulings: list((2..).zip(kinds).map(|(roll, kind)| Ruling { roll, kind })),
        banned: list([ben]),
        stage: Stage::Ended,
        next_roll: 7,
        rolls_hash: Hash([0xcc; 32]),
        played: 6,
        scores: list([(anna, Score { score: 490, missed: 10, skipped: 1 })]),
        ..record(NightId { host: HOST.peer(), started: BlockTime(1_000) }, 9)
    })
}

fn dossier(record: Record) -> Dossier {
    Dossier::new(record.sign(&HOST, NETWORK))
}

fn list<T, const MAX: usize>(items: impl IntoIterator<Item = T>) -> List<T, MAX> {
    List::new(items.into_iter().collect()).unwrap()
}

fn change(kind: ChangeKind, roll: u64, player: Option<u8>) -> Change {
    Change { kind, roll, player: player.map(peer) }
}

/// Adds a restart that accounts for any change.
fn plead_restore(record: &mut Record) {
    let restart = Restart { id: record.revision, roll: 1 };
    record.restarts = list(record.restarts.iter().copied().chain([restart]));
}
