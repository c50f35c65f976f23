//! The trust assumptions of one network, as sentences for its players.

use alloc::format;
use alloc::string::String;

use bitcraps_protocol::beacon::threshold;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::identity::Epoch;
use bitcraps_protocol::receipt::Receipt;
use serde::{Deserialize, Serialize};

use crate::{ReceiptView, StatusView};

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
