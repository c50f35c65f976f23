//! The encoding of a [`Record`]. Its newer fields are in a variant of the stage, so that a record
//! stored by 0.8.0 keeps its bytes and its signature.

use alloc::boxed::Box;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Record, Stage};
use crate::night::{Anchor, NightView, Terms};

/// The stages of release 0.8.0, and one for any stage with the newer fields.
#[derive(Serialize, Deserialize)]
enum EncodedStage<Newer> {
    Running,
    Ended,
    Abandoned,
    Ordinary,
    Extended(Stage, Newer),
}

/// Whether the terms have an entry list, the anchor, and the view.
type Newer = (bool, Option<Anchor>, Option<Box<NightView>>);

impl Serialize for Record {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Terms { chips, stakes, come_outs, first_roll, is_fair, has_entry_list } = self.terms;
        let newer = (has_entry_list, &self.anchor, &self.view);
        let stage = match (self.stage, newer) {
            (Stage::Running, (false, None, None)) => EncodedStage::Running,
            (Stage::Ended, (false, None, None)) => EncodedStage::Ended,
            (Stage::Abandoned, (false, None, None)) => EncodedStage::Abandoned,
            (Stage::Ordinary, (false, None, None)) => EncodedStage::Ordinary,
            (stage, newer) => EncodedStage::Extended(stage, newer),
        };
        let head = (self.night, self.number, self.table, self.revision, &self.restarts);
        let terms = (chips, stakes, come_outs, first_roll, is_fair);
        let result = (self.next_roll, self.rolls_hash, self.played, &self.scores);
        (head, terms, &self.rulings, &self.banned, stage, result).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Record {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (head, terms, rulings, banned, stage, result) = Deserialize::deserialize(deserializer)?;
        let (night, number, table, revision, restarts) = head;
        let (chips, stakes, come_outs, first_roll, is_fair) = terms;
        let (next_roll, rolls_hash, played, scores) = result;
        let (stage, (has_entry_list, anchor, view)) = match stage {
            EncodedStage::Running => (Stage::Running, Newer::default()),
            EncodedStage::Ended => (Stage::Ended, Newer::default()),
            EncodedStage::Abandoned => (Stage::Abandoned, Newer::default()),
            EncodedStage::Ordinary => (Stage::Ordinary, Newer::default()),
            EncodedStage::Extended(stage, newer) => (stage, newer),
        };
        Ok(Self {
            night,
            number,
            table,
            revision,
            restarts,
            terms: Terms { chips, stakes, come_outs, first_roll, is_fair, has_entry_list },
            rulings,
            banned,
            stage,
            next_roll,
            rolls_hash,
            played,
            scores,
            anchor,
            view,
        })
    }
}
