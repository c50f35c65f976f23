//! Stranded and frozen rolls (F1 to F5 in `protocol/docs/epochs.md`).

use std::sync::Arc;

use bitcraps_protocol::block::View;
use bitcraps_protocol::chain::PendingRoll;
use bitcraps_protocol::craps::Player;

use super::model::Model;
use super::rules;

pub(crate) const FREEZE_VIEWS: u64 = 256;

impl Model {
    /// F1.
    pub(super) fn is_stranded(&self, roll: &PendingRoll) -> bool {
        self.generations.get(&roll.epoch).is_some_and(|run| roll.key_version < run.version)
    }

    /// F3: whether the pending rolls let an epoch with `rules` follow the block of view `last`.
    pub(super) fn rolls_allow_end(&self, last: View, rules: u32) -> bool {
        let redraws = rules::features(rules).is_some_and(|it| it.redraws);
        self.pending.iter().all(|roll| {
            let is_frozen = self.is_stranded(roll) && last.0 >= roll.view.0 + FREEZE_VIEWS;
            redraws && (is_frozen || roll.epoch != self.epoch)
        })
    }

    /// F3: names the faulty dealers at the tables that the ending epoch leaves frozen.
    pub(super) fn name_faulty_dealers(&mut self) {
        for roll in self.pending.iter().filter(|roll| roll.epoch == self.epoch) {
            let run = &self.generations[&roll.epoch];
            let faulty = run.retired[&roll.key_version].intersection(&run.excluded);
            let table = self.tables.get_mut(&roll.table).expect("its dice are in the air");
            let named = &mut Arc::make_mut(&mut table.game).faulty_dealers;
            named.extend(faulty.map(|it| Player(run.members[usize::from(it.0)].peer.0)));
            named.truncate(128);
        }
    }

    /// F5: the number of pending rolls that counts towards their limit.
    pub(super) fn counted_rolls(&self) -> usize {
        let is_at_risk = |roll: &&PendingRoll| {
            self.generations.get(&roll.epoch).is_some_and(|run| {
                let is_confirmed = run.attested.len() == run.members.len()
                    && run.counted.is_disjoint(&run.excluded);
                self.features.redraws && roll.key_version == run.version && !is_confirmed
            })
        };
        self.pending.len() + self.pending.iter().filter(is_at_risk).count()
    }
}
