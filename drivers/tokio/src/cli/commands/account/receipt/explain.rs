//! The conclusion of `verify`: what a receipt does and does not prove. `verify.py` prints the same
//! text.

use bitcraps_api::TrustView;
use bitcraps_api::explain::{anchor, is_dealt};
use bitcraps_protocol::receipt::{Receipt, Trust};

/// States what a valid receipt proves, and what remains a matter of trust.
pub(super) fn conclusion(receipt: &Receipt, trust: Trust<'_>, parties: &TrustView) -> String {
    let Receipt { claim, header, .. } = receipt;
    let mut text = format!(
        "Proved:\n\
         - These bets and this throw are final, in block {}.\n\
         - These are the only dice that the dice key gives for a throw in that block.\n\
         - The payouts follow from these dice and the table's rules.\n\
         Not proved:\n{}",
        header.height,
        fairness(receipt, trust, parties)
    );
    if receipt.may_be_redrawn(trust) {
        text += &format!(
            "- That these dice were paid: a receipt alone cannot exclude a later redraw.\n  \
             If a faulty dealer had this roll redrawn, other dice were paid. To exclude that,\n  \
             compare with `bitcraps receipt {}:{} --anybody` on your own node.\n",
            claim.table.0, claim.round
        );
    }
    text + &format!(
        "- That this is the game you played: the validators are trusted because of the {}.\n  \
         Take it from your own node, not from the sender of the receipt.\n",
        anchor(trust)
    )
}

fn fairness(receipt: &Receipt, trust: Trust<'_>, parties: &TrustView) -> String {
    let validators = receipt.validators.len();
    let who = &parties.dice;
    if is_dealt(receipt, trust) {
        return format!("- That the dice were fair.\n  {who}\n");
    }
    if validators == 1 {
        return format!(
            "- That the dice were fair.\n  {who}\n  \
             A dishonest host could delay a throw until the dice suit them, and the receipt\n  \
             would still be valid. With one validator, you have to trust the host.\n"
        );
    }
    let mut text = format!("- That the validators were honest and independent.\n  {who}\n");
    // Two quorums overlap in n − 2f validators, which is the number that can fork the chain.
    let overlap = 2 * usize::from(receipt.dice_key.threshold) - validators;
    if overlap < validators {
        text += &format!("  {overlap} of them together could see a roll and then discard it.\n");
    }
    text
}
