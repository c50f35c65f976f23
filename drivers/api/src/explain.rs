//! The steps of a receipt's verification in plain words, for `verify` and the web page.
//!
//! The summaries in the JSON output are terser, and stay as they are for the programs that read
//! them. `verify.py` prints the same text as this module.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use bitcraps_protocol::block::ValidatorIndex;
use bitcraps_protocol::identity::{Epoch, PeerId};
use bitcraps_protocol::receipt::{Receipt, Step, Throw, Trust};

/// Describes a step that `receipt` has passed.
pub fn step(step: Step, receipt: &Receipt, trust: Trust<'_>) -> String {
    let Receipt { claim, header, table, dice_key, .. } = receipt;
    let validators = receipt.validators.len();
    match step {
        Step::Subject => {
            let whom = claim.player.map_or("all players".into(), player);
            format!("roll {} of table {}, for {whom}", claim.round, claim.table.0)
        }
        Step::Network => {
            format!("{}, the network of the trusted {}", header.network.short(), anchor(trust))
        }
        Step::Validators => {
            let quorum = bitcraps_protocol::beacon::threshold(validators);
            format!("{validators} in epoch {}; quorum {quorum}", header.epoch.0)
        }
        Step::Finality => finality(receipt),
        Step::Table => {
            let bets = count(table.table.bets().count() as u64, "bet");
            format!("\"{}\" had {bets}, locked in that block", &*table.name)
        }
        Step::DiceKey => {
            let warning =
                if is_dealt(receipt, trust) { "; INSECURE: made by one party" } else { "" };
            format!(
                "version {}; a roll needs shares from {} of {validators} validators{warning}",
                dice_key.version, dice_key.threshold
            )
        }
        Step::Throw => throw(receipt),
        Step::Shares => {
            let sharers: Vec<_> = receipt.shares.iter().map(|(index, _)| *index).collect();
            let noun = if sharers.len() == 1 { "validator" } else { "validators" };
            format!("{} valid, from {noun} {}", sharers.len(), numbers(&sharers))
        }
        Step::Coin => format!("the shares combine to the random value {}", claim.coin),
        Step::Dice => {
            let (first, second) = claim.dice.faces();
            format!("that value gives {first} and {second}, total {}", claim.dice.total())
        }
        Step::Bet => bets(receipt),
        Step::Payout => payouts(receipt),
    }
}

fn finality(receipt: &Receipt) -> String {
    let signers: Vec<_> = receipt.finalization.votes().map(|vote| vote.voter).collect();
    let later = match receipt.header_chain.len() {
        0 => String::new(),
        blocks => format!(", {} later", count(blocks as u64, "block")),
    };
    format!(
        "block {} ({}), signed by {} of {} validators ({}){later}",
        receipt.header.height,
        receipt.header.hash().short(),
        signers.len(),
        receipt.validators.len(),
        numbers(&signers)
    )
}

fn throw(receipt: &Receipt) -> String {
    if let Throw::Shooter(signed) = &receipt.throw {
        let verified = signed.clone().verify(receipt.header.network);
        let shooter = verified.expect("the step has passed").transaction().sender.peer;
        return format!("the shooter, {}, threw the dice in that block", player(shooter));
    }
    let dealers = receipt.table.table.faulty_dealers();
    let dealers: Vec<_> = dealers.iter().map(|dealer| PeerId(dealer.0).short()).collect();
    let house = "the house threw the dice in that block";
    if dealers.is_empty() {
        return house.into();
    }
    format!("{house}; REDRAWN after invalid shares from {}", dealers.join(", "))
}

fn bets(receipt: &Receipt) -> String {
    let Some(whose) = receipt.claim.player else {
        return "the receipt covers every bet on the table".into();
    };
    let bets = receipt.table.table.bets().filter(|(owner, ..)| owner.0 == whose.0);
    let bets: Vec<_> = bets.map(|(_, bet, chips)| format!("{chips} on {bet}")).collect();
    format!("{} had {}", player(whose), bets.join(", "))
}

fn payouts(Receipt { claim, .. }: &Receipt) -> String {
    let paid = claim.payouts.iter().filter(|(whom, _)| claim.player.is_none_or(|it| it == *whom));
    let paid = paid.map(|(whom, chips)| format!("{} to {}", count(chips.0, "chip"), player(*whom)));
    let paid = paid.collect::<Vec<_>>().join(", ");
    let paid = if paid.is_empty() { "nothing" } else { &paid };
    format!("the table's rules pay {paid}")
}

/// Whether the network's creator is known to have made the dice key.
pub fn is_dealt(receipt: &Receipt, trust: Trust<'_>) -> bool {
    receipt.header.epoch == Epoch(0) && matches!(trust, Trust::Genesis(it) if it.is_insecure())
}

/// Names what the validators are trusted by.
pub fn anchor(trust: Trust<'_>) -> &'static str {
    match trust {
        Trust::Genesis(_) => "genesis",
        Trust::Header(_) | Trust::End(_) => "header",
    }
}

fn player(key: PeerId) -> String {
    format!("player {}", key.short())
}

fn numbers(validators: &[ValidatorIndex]) -> String {
    validators.iter().map(|index| format!("#{index}")).collect::<Vec<_>>().join(", ")
}

fn count(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}
