//! The wording of a receipt's verification.

use bitcraps_api::{check, decode_receipt, explain};
use bitcraps_protocol::receipt::{Asked, Trust};

use super::*;

/// Explains the core's golden receipt of a format version.
fn golden_steps(version: u8) -> Vec<String> {
    let golden = concat!(env!("CARGO_MANIFEST_DIR"), "/../../protocol/src/receipt/golden");
    let read = |extension| std::fs::read(format!("{golden}/{version}.{extension}")).unwrap();
    let genesis = Genesis::decode(&read("genesis")).unwrap();
    let bytes = read("receipt");
    let receipt = decode_receipt(&bytes).unwrap();
    let trust = Trust::Genesis(&genesis);
    let passed = check(&bytes, trust, &Asked::default()).passed;
    passed.iter().map(|it| explain::step(it.step, &receipt, trust)).collect()
}

#[test]
fn steps_of_a_saved_receipt_are_in_plain_words() {
    // As the independent `verify.py` prints them.
    let expected = [
        "roll 1 of table 1, for player 2dbfaeb1",
        "9f9a86e9, the network of the trusted genesis",
        "4 in epoch 0; quorum 3",
        "block 6 (004643d3), signed by 3 of 4 validators (#0, #1, #2)",
        "\"t\" had 3 bets, locked in that block",
        "version 0; a roll needs shares from 3 of 4 validators; INSECURE: made by one party",
        "the shooter, player a7336e93, threw the dice in that block",
        "3 valid, from validators #0, #1, #2",
        "the shares combine to the random value \
         0ccc2f08813b6c40c4997b10fb5b2bb14ff907bbfe0d64bec64e0a70ba5347ea",
        "that value gives 6 and 4, total 10",
        "player 2dbfaeb1 had 5 on field, 1 on any7",
        "the table's rules pay 10 chips to player 2dbfaeb1",
    ];
    assert_eq!(golden_steps(1), expected);
}

#[test]
fn redrawn_roll_names_the_dealer() {
    assert_eq!(
        golden_steps(4)[6],
        "the house threw the dice in that block; REDRAWN after invalid shares from ca93ac17"
    );
}

#[test]
fn sole_validator_is_counted() {
    let mut fixture = PageFixture::new();
    fixture.ask(json!({"ask": "claim"})).unwrap();
    fixture.submit(json!({"type": "sit", "table": 1}));
    fixture.submit(json!({"type": "bet", "table": 1, "round": 1, "bet": "pass", "amount": 10}));
    fixture.submit(json!({"type": "roll", "table": 1, "round": 1}));
    let checked = fixture.ask(json!({"ask": "receipt", "table": 1, "round": 1})).unwrap();
    let steps = &checked["verdict"]["explanations"];
    assert_eq!(steps[2], "1 in epoch 1; quorum 1");
    assert_eq!(steps[7], "1 valid, from validator #0");
}
