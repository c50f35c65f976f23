use super::*;

fn replay(name: &str) {
    let target = TARGETS.iter().find(|target| target.name == name).expect("it is listed");
    assert!(target.replay() > 0);
}

#[test]
fn every_wire_value_of_the_corpus_has_one_encoding() {
    replay("wire");
}

#[test]
fn session_corpus_delivers_messages_intact() {
    replay("session");
}

#[test]
fn fragments_of_the_corpus_arrive_whole_once_and_in_order() {
    replay("fragments");
}

#[test]
fn mesh_corpus_survives_and_reconnects() {
    replay("mesh");
}

#[test]
fn schedules_of_the_corpus_lead_to_one_chain() {
    replay("consensus");
}

#[test]
fn transactions_corpus_conserves_chips() {
    replay("transactions");
}

#[test]
fn tables_of_the_corpus_can_always_pay() {
    replay("craps");
}

#[test]
fn key_generations_of_the_corpus_end_in_one_key() {
    replay("keygen");
}

#[test]
fn keyring_corpus_converges_on_one_key() {
    replay("keyring");
}

#[test]
fn direct_message_corpus_delivers_once_and_intact() {
    replay("post");
}

#[test]
fn light_corpus_accepts_no_forged_response() {
    replay("light");
}

#[test]
fn receipts_corpus_proves_no_false_claim() {
    replay("receipts");
}

#[test]
fn signatures_corpus() {
    assert!(SIGNATURES.replay() > 0);
}
