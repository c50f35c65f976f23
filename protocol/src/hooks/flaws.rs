//! Sets of flaws.

use super::{Flaw, LimitGroup};

/// A set of [`Flaw`]s, and of [`LimitGroup`]s that are scaled down.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Flaws {
    flaws: u64,
    scaled: u8,
}

impl Flaws {
    /// No flaw.
    pub const NONE: Self = Self { flaws: 0, scaled: 0 };

    /// This flaw and those already in the set.
    #[must_use]
    pub const fn and(self, flaw: Flaw) -> Self {
        Self { flaws: self.flaws | 1 << flaw as u64, ..self }
    }

    /// Whether this flaw is in the set.
    pub const fn has(self, flaw: Flaw) -> bool {
        self.flaws >> flaw as u64 & 1 == 1
    }

    /// Adds a group of limits to scale down.
    #[must_use]
    pub const fn and_scaled(self, group: LimitGroup) -> Self {
        Self { scaled: self.scaled | 1 << group as u8, ..self }
    }

    /// Whether this group of limits is scaled down.
    pub const fn is_scaled(self, group: LimitGroup) -> bool {
        self.scaled >> group as u8 & 1 == 1
    }
}

impl From<Flaw> for Flaws {
    fn from(flaw: Flaw) -> Self {
        Self::NONE.and(flaw)
    }
}

impl core::fmt::Debug for Flaws {
    fn fmt(&self, formatter: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        formatter.debug_set().entries(Flaw::ALL.iter().filter(|flaw| self.has(**flaw))).finish()
    }
}

impl Flaw {
    /// Every flaw.
    pub const ALL: [Self; 49] = [
        Self::QuorumTwoFPlusOne,
        Self::QuorumTwoF,
        Self::VotesNotDurable,
        Self::NullifyAfterFinalize,
        Self::PromiseForgotten,
        Self::PromiseReplaced,
        Self::HighestTooLow,
        Self::HighestNotShown,
        Self::NotarizationNotDurable,
        Self::BodyNotDurable,
        Self::FinalizeOther,
        Self::NoDomainSeparation,
        Self::VotersRepeated,
        Self::JustificationUnchecked,
        Self::ThresholdTooLow,
        Self::ShareOnNotarize,
        Self::CoinByHeight,
        Self::RedrawOnNullify,
        Self::OneTimeKeyUnproven,
        Self::ChipsFromNothing,
        Self::NonceReused,
        Self::EndNotFinal,
        Self::PlayAfterClosing,
        Self::OpeningOnClosing,
        Self::ViewsFromClosing,
        Self::EpochUnsigned,
        Self::VotesBeforeEnd,
        Self::LossForgiven,
        Self::ClosingForgives,
        Self::DiceKeyKept,
        Self::LeaverStops,
        Self::VersionReused,
        Self::AggregateUnchecked,
        Self::ClosingRepeated,
        Self::EarlyRecordsTrusted,
        Self::NothingEvicted,
        Self::Unpaced,
        Self::TimerIgnoresRecords,
        Self::SharesStayWithGatherer,
        Self::RestartTrusted,
        Self::NotarizationEndsBackoff,
        Self::ComplaintIgnored,
        Self::ComplaintNotSpread,
        Self::RefusalBelieved,
        Self::NoProbation,
        Self::EndlessProbation,
        Self::FirstRulesUnguarded,
        Self::AcceptanceBelieved,
        Self::OppositeLinesAdd,
    ];
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn set_contains_exactly_the_inserted_flaws() {
        for flaw in Flaw::ALL {
            let set = Flaws::from(flaw);
            assert!(Flaw::ALL.iter().all(|other| set.has(*other) == (*other == flaw)));
        }
        let all = Flaw::ALL.iter().fold(Flaws::NONE, |set, flaw| set.and(*flaw));
        assert!(Flaw::ALL.iter().all(|flaw| all.has(*flaw)));
    }
}
