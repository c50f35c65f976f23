use std::fs;
#[cfg(unix)]
use std::os::unix::fs::PermissionsExt as _;

use bitcraps_api::key_copy::Deposit;

use super::*;
use crate::api::unhex;

const MAYA: [u8; 32] = [7; 32];
const EVE: [u8; 32] = [8; 32];

fn peer(seed: [u8; 32]) -> PeerId {
    Keypair::from_seed(seed).peer()
}

fn load(home: &Path, start: u8) -> KeyCopies {
    KeyCopies::load(home, &Keypair::from_seed([1; 32]), Rng::new([start; 32]))
}

fn message(copies: &mut KeyCopies, seed: [u8; 32], is_wanted: bool) -> Vec<u8> {
    let deposit = Deposit { is_wanted, challenge: copies.challenge, seed: seed.into() };
    deposit.seal(&copies.recipient.public(), copies.rng.bytes32()).unwrap()
}

fn store(copies: &mut KeyCopies, seed: [u8; 32], standing: Standing) -> Result<(), Code> {
    let message = message(copies, seed, true);
    copies.deposit(&message, standing).map_err(|failure| failure.code)
}

fn request(to: [u8; 32], token: Option<String>) -> ReturnRequest {
    ReturnRequest { player: peer(MAYA), to, since: Some(0), token }
}

/// Returns Maya's key if `page` gets it, or else the page's code.
fn ask(copies: &mut KeyCopies, page: &Recipient, now: u64) -> Result<[u8; 32], ReturnCode> {
    match copies.request(Source::Other, &request(page.public(), None), now).unwrap() {
        Return::Approved { message } => Ok(*page.open_return(&unhex(&message).unwrap()).unwrap()),
        Return::Waiting { code, .. } => Err(code.parse().unwrap()),
    }
}

#[test]
fn key_returns_after_a_restart_only_to_the_approved_page_despite_a_flood() {
    let home = tempfile::tempdir().unwrap();
    for seed in [MAYA, EVE] {
        store(&mut load(home.path(), 1), seed, Standing::Account).unwrap();
    }
    let path = home.path().join("key-copies");
    #[cfg(unix)]
    assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
    assert!(!fs::read_to_string(&path).unwrap().contains(&hex(&MAYA)));

    let copies = &mut load(home.path(), 2);
    let (maya, eve) = (Recipient::new([2; 32]), Recipient::new([3; 32]));
    let (code, stolen) = (ask(copies, &maya, 0).unwrap_err(), ask(copies, &eve, 0).unwrap_err());
    assert!(copies.is_waiting(peer(MAYA), 120) && !copies.is_waiting(peer(MAYA), 121));
    // Eve shows the host her code as if it were for her own chips.
    assert!(!copies.approve(peer(EVE), stolen, 0));
    assert!(copies.approve(peer(MAYA), code, 1));
    for number in 0..1000 {
        let guess = request(Hash::of("a test", &number).0, None);
        let response = copies.request(Source::Network(number), &guess, 1);
        assert!(matches!(response, Ok(Return::Waiting { .. })));
    }
    assert_eq!(ask(copies, &eve, 5), Err(stolen));
    assert_eq!(ask(copies, &maya, 6), Ok(MAYA));
    assert_eq!(ask(copies, &maya, 7), Ok(MAYA));
    assert_eq!(ask(copies, &maya, 2 + APPROVAL_SECONDS), Err(code));
    assert_ne!(ask(copies, &maya, CODE_SECONDS), Err(code));
}

#[test]
fn guesser_at_the_same_address_cannot_stop_a_waiting_page_or_use_its_token() {
    let home = tempfile::tempdir().unwrap();
    let copies = &mut load(home.path(), 1);
    store(copies, MAYA, Standing::Account).unwrap();
    let (source, to) = (Source::Network(1), Recipient::new([2; 32]).public());
    let Ok(Return::Waiting { code, token, .. }) = copies.request(source, &request(to, None), 0)
    else {
        panic!("the first request gets a code")
    };
    let guesses = |copies: &mut KeyCopies, now| {
        let guess = |number: u32| request(Hash::of("a test", &number).0, Some(token.clone()));
        (0..100).filter(|number| copies.request(source, &guess(*number), now).is_ok()).count()
    };
    let poll = request(to, Some(token.clone()));
    assert_eq!(guesses(copies, 0), 19);
    assert!(copies.approve(peer(MAYA), code.parse().unwrap(), 0));
    assert!(matches!(copies.request(source, &poll, 0), Ok(Return::Approved { .. })));
    // An expired token would otherwise yield a new code every second.
    assert_eq!(guesses(copies, CODE_SECONDS), 20);
    let late = copies.request(source, &poll, CODE_SECONDS);
    assert_eq!(late.map_err(|failure| failure.code), Err(Code::Busy));
}

#[test]
fn recorded_deposits_and_removals_cannot_be_replayed() {
    let home = tempfile::tempdir().unwrap();
    let copies = &mut load(home.path(), 1);
    let [deposit, removal] = [true, false].map(|is_wanted| message(copies, MAYA, is_wanted));
    copies.deposit(&deposit, Standing::Account).unwrap();
    copies.deposit(&removal, Standing::Account).unwrap();
    assert!(copies.deposit(&deposit, Standing::Account).is_err());
    assert!(load(home.path(), 2).deposit(&deposit, Standing::Account).is_err());
    assert_eq!(load(home.path(), 2).players(), []);
    store(copies, MAYA, Standing::Account).unwrap();
    assert!(copies.deposit(&removal, Standing::Account).is_err());
    assert_eq!(copies.players(), [peer(MAYA)]);
}

#[test]
fn deposits_need_an_account_room_and_the_operators_consent() {
    let home = tempfile::tempdir().unwrap();
    let copies = &mut load(home.path(), 1);
    assert_eq!(store(copies, MAYA, Standing::NoAccount), Err(Code::Refused));
    copies.set_enabled(false).unwrap();
    assert_eq!(store(&mut load(home.path(), 2), MAYA, Standing::Member), Err(Code::Refused));
    copies.set_enabled(true).unwrap();

    let line = hex(&message(copies, [9; 32], true)) + "\n";
    let full = format!("bitcraps key copies 1\n{}", line.repeat(MAX_OTHERS));
    fs::write(home.path().join("key-copies"), full).unwrap();
    let copies = &mut load(home.path(), 3);
    assert_eq!(store(copies, EVE, Standing::Account), Err(Code::Refused));
    assert_eq!(store(copies, MAYA, Standing::Member), Ok(()));
}

#[test]
fn damage_is_reported_and_never_overwritten() {
    let home = tempfile::tempdir().unwrap();
    let path = home.path().join("key-copies");
    fs::write(&path, format!("{}damaged\n", include_str!("golden-1.txt"))).unwrap();
    let copies = &mut load(home.path(), 1);
    store(copies, EVE, Standing::Account).unwrap();
    assert_eq!(copies.players(), [peer(MAYA), peer(EVE)]);
    assert!(copies.problem().is_some_and(|problem| problem.ends_with(": 1")));
    assert!(fs::read_to_string(&path).unwrap().ends_with("\ndamaged\n"));

    fs::write(&path, "bitcraps key copies 2\n").unwrap();
    let copies = &mut load(home.path(), 1);
    assert_eq!(store(copies, EVE, Standing::Account), Err(Code::Failed));
    assert!(copies.problem().is_some());
    assert_eq!(fs::read_to_string(&path).unwrap(), "bitcraps key copies 2\n");

    // Once the file is readable, no restart is needed.
    fs::write(&path, include_str!("golden-1.txt")).unwrap();
    store(copies, EVE, Standing::Account).unwrap();
    assert_eq!((copies.players(), copies.problem()), (vec![peer(MAYA), peer(EVE)], None));
}

#[test]
fn codes_are_read_as_people_type_them() {
    let code: ReturnCode = "K7Q-M20-PD1".parse().unwrap();
    assert_eq!(code.to_string(), "K7Q-M20-PD1");
    assert_eq!(" k7q m2o pdl".parse(), Ok(code));
    for text in ["", "K7Q-M20-PD", "K7Q-M20-PD11", "K7Q-M20-PDU", "K7Q-M20-PDé"] {
        assert!(text.parse::<ReturnCode>().is_err(), "{text}");
    }
}
