//! The wording of a receipt's verification.

use bitcraps_api::{check, decode_receipt, explain, unhex};
use bitcraps_protocol::receipt::{Asked, Trust};

use super::*;

#[test]
fn steps_of_a_saved_receipt_are_in_plain_words() {
    let saved: Value =
        serde_json::from_str(include_str!("../../tests/fixtures/point.json")).unwrap();
    let shows = &saved["verdict"]["shows"];
    let bytes = unhex(shows["receipt"].as_str().unwrap()).unwrap();
    let receipt = decode_receipt(&bytes).unwrap();
    let trust = Trust::Header(&receipt.header);
    let passed = check(&bytes, trust, &Asked::default()).passed;
    let steps: Vec<_> = passed.iter().map(|it| explain::step(it.step, &receipt, trust)).collect();
    let expected = [
        "roll 19 of table 1, for player d792b574",
        "96b9bc19, the network of the trusted header",
        "4 in epoch 0; quorum 3",
        "block 398 (e15189ef), signed by 3 of 4 validators (#1, #2, #3)",
        "\"bots\" had 15 bets, locked in that block",
        "version 0; a roll needs shares from 3 of 4 validators",
        "the shooter, player d792b574, threw the dice in that block",
        "3 valid, from validators #0, #1, #3",
        &format!("the shares combine to the random value {}", shows["coin"].as_str().unwrap()),
        "that value gives 6 and 3, total 9",
        "player d792b574 had 10 on pass, 5 on come, 10 on odds:pass, 1 on small, 5 on come:10, 10 \
         on odds:come:10, 12 on place:6, 5 on hard:8, 1 on hop:1-2",
        "the table's rules pay 45 chips to player d792b574",
    ];
    assert_eq!(steps, expected);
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
    assert_eq!(steps[2], "1 in epoch 0; quorum 1");
    assert_eq!(steps[7], "1 valid, from validator #0");
}
