//! The trust assumptions of one network, as sentences for its players.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use bitcraps_protocol::beacon::threshold;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::identity::Epoch;
use bitcraps_protocol::receipt::Receipt;
use bitcraps_protocol::receipt::{Asked, Trust};
use serde::{Deserialize, Serialize};

use crate::{ReceiptView, StatusView, VerdictView, check, decode_receipt, explain};

/// The parties that the players of a network must trust.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct TrustView {
    /// One sentence that says who could know the dice in advance.
    pub dice: String,
    /// One sentence that says how many validators must be online.
    pub availability: String,
    /// The smallest number of parties that together could know the dice in advance.
    pub parties: u16,
}

/// The result of verifying a receipt, with the trust assumption of its roll.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct TrustedVerdict {
    /// The result.
    #[serde(flatten)]
    pub verdict: VerdictView,
    /// The trust assumptions at the time of the roll, if the receipt is valid.
    pub trust: Option<TrustView>,
    /// The steps that passed, in plain words. Only [`explain`](Self::explain) sets them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub explanations: Vec<String>,
}

impl TrustView {
    /// Describes a network of `validators`. `is_dealt` means that its creator made the dice key.
    pub fn new(validators: u16, is_dealt: bool) -> Self {
        // The dice key's threshold and the consensus quorum are both n − f.
        let needed = threshold(usize::from(validators));
        let quorum = match validators {
            2 => "both validators".into(),
            all if all == needed => format!("all {all} validators"),
            all => format!("{needed} of the {all} validators"),
        };
        let dice = match (is_dealt, validators) {
            (true, _) => {
                "The network's creator made the dice key and can know the dice in advance.".into()
            }
            (false, 1) => {
                "The host's computer, the only validator, can know the dice in advance.".into()
            }
            (false, _) => format!("Nobody can know the dice in advance unless {quorum} collude."),
        };
        let availability = match validators {
            1 => "Play stops while the host's computer is offline.".into(),
            all if all == needed => format!(
                "Play stops unless {quorum} are online, and ends for good if one loses its key; \
                 with four, one may be offline."
            ),
            _ => format!("Play continues while {quorum} are online."),
        };
        Self { dice, availability, parties: if is_dealt { 1 } else { needed } }
    }

    /// Describes the network at the time of a receipt's roll, or returns `None` if the receipt is
    /// malformed. Only the `genesis` shows whether the first dice key was dealt.
    pub fn of_receipt(view: &ReceiptView, genesis: Option<&Genesis>) -> Option<Self> {
        let is_first = Receipt::decode(&view.bytes()?).ok()?.header.epoch == Epoch(0);
        let validators = u16::try_from(view.validators).ok()?;
        let mut trust =
            Self::new(validators, is_first && genesis.is_some_and(Genesis::is_insecure));
        if is_first && genesis.is_none() && trust.parties > 1 {
            trust.dice.pop();
            trust.dice +=
                " or the network's creator made the dice key, which only the genesis shows.";
            trust.parties = 1;
        }
        Some(trust)
    }
}

impl TrustedVerdict {
    /// Adds the trust assumptions to a verdict; see [`TrustView::of_receipt`].
    pub fn new(verdict: VerdictView, genesis: Option<&Genesis>) -> Self {
        let trust = verdict.shows.as_ref().and_then(|view| TrustView::of_receipt(view, genesis));
        Self { verdict, trust, explanations: Vec::new() }
    }

    /// Verifies a receipt in binary or JSON form, and explains each step that it passes.
    pub fn explain(receipt: &[u8], genesis: &Genesis) -> Self {
        let trust = Trust::Genesis(genesis);
        let mut result = Self::new(check(receipt, trust, &Asked::default()), Some(genesis));
        if let Some(receipt) = decode_receipt(receipt) {
            let steps = result.verdict.passed.iter();
            result.explanations = steps.map(|it| explain::step(it.step, &receipt, trust)).collect();
        }
        result
    }
}

impl StatusView {
    /// Returns the network's trust assumptions, or `None` on a relay, which knows no validators.
    pub fn trust(&self) -> Option<TrustView> {
        (self.validators > 0).then(|| TrustView::new(self.validators, self.insecure_dealer))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sentences_name_the_threshold() {
        let dice = |validators, is_dealt| {
            let TrustView { dice, parties, .. } = TrustView::new(validators, is_dealt);
            (parties, dice)
        };
        let alone = "The host's computer, the only validator, can know the dice in advance.";
        assert_eq!(dice(1, false), (1, alone.into()));
        let dealt = "The network's creator made the dice key and can know the dice in advance.";
        assert_eq!(dice(4, true), (1, dealt.into()));
        let sets = [(2, 2, "both"), (3, 3, "all 3"), (4, 3, "3 of the 4"), (7, 5, "5 of the 7")];
        for (validators, parties, who) in sets {
            let text =
                format!("Nobody can know the dice in advance unless {who} validators collude.");
            assert_eq!(dice(validators, false), (parties, text));
        }
        let online = |validators| TrustView::new(validators, false).availability;
        assert!(online(3).starts_with("Play stops unless all 3 validators are online"));
        assert_eq!(online(4), "Play continues while 3 of the 4 validators are online.");
    }
}
