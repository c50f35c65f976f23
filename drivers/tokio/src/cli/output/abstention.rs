//! Corrects the core's advice for a validator that has lost its journal.

use bitcraps_api::ConditionView;
use bitcraps_protocol::node::Abstention;

/// Corrects the core's advice in `text` for a validator that abstains with
/// [`Abstention::JournalLost`]. The core knows no backups, and its flag would make a sole validator
/// without blocks begin again from genesis.
pub(crate) fn lost_journal(text: &str, validators: u16, height: u64) -> String {
    if validators > 1 || height > 0 {
        return text.to_owned();
    }
    let advice = "its journal was lost, and it has no blocks. Unless other nodes send them, stop \
                  it, and get the next step with: bitcraps status";
    text.replace(Abstention::JournalLost.reason(), advice)
}

/// Corrects the core's advice in `text`, which describes the node that has `condition`.
pub(crate) fn abstention(text: &str, condition: &ConditionView) -> String {
    match condition.abstains_for(Abstention::JournalLost) {
        true => lost_journal(text, condition.status.validators, condition.status.height),
        false => text.to_owned(),
    }
}
