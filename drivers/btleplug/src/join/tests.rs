//! Tests of the code and of single exchanges. `tests/air` has whole searches.

use bitcraps_api::ticket::{GroupPass, Voucher};
use bitcraps_host::api::{RadioCodeError, RadioOffer};
use bitcraps_protocol::block::Milestone;
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::{Epoch, ProofOfWork};
use bitcraps_protocol::keyring::NetworkKey;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::testing::{GenesisBuilder, SECOND, keypairs, peer};
use bitcraps_protocol::wire::{Hash, Text};
use bytes::Bytes;
use proptest::prelude::*;

use super::exchange::Exchange;
use super::frame::{Frame, Refusal, SessionId};
use super::keys::{Handshake, Side, code_password};
use super::*;
use crate::greeting::Packet;
use crate::radio::{Adapter, Command, Condition, Device, Event, Port};
use crate::{Beacon, Card};

fn genesis(validators: usize) -> Genesis {
    GenesisBuilder::new(&keypairs(validators)).build()
}

fn link(secret: u8, key: u8) -> RoutedTicket {
    let genesis = genesis(1);
    let ticket = Ticket {
        network: genesis.network(),
        name: genesis.name,
        hints: List::new(Vec::new()).unwrap(),
        table: None,
        voucher: None,
        key: Some(NetworkKey::first(&mut Rng::new([key; 32]))),
        work_bits: genesis.proof_of_work_bits,
    };
    RoutedTicket {
        invitation: Invitation { ticket, milestone: None },
        pass: Some(GroupPass { host: peer(0), secret: [secret; 16] }),
        routes: Default::default(),
    }
}

fn code(secret: u8, key: u8) -> Credential {
    Credential::Code(RadioCode::of(&link(secret, key)).unwrap())
}

fn offer() -> RadioOffer {
    let key = link(1, 1).invitation.ticket.key;
    RadioOffer { genesis: genesis(1), key, ticket: Some(link(1, 1)), has_expired: false }
}

fn server(offer: RadioOffer) -> Server {
    let mut server = Server::new(Rng::new([0; 32]));
    server.set_offer(Some(offer));
    server
}

fn guest(credential: Credential, seed: u8) -> Exchange {
    Exchange::new(Time::ZERO, credential, 510, &mut Rng::new([seed; 32]))
}

fn send(server: &mut Server, now: Time, device: u8, frames: &[Bytes]) -> Vec<Bytes> {
    let port = Port { adapter: Adapter("hci0".into()), device: Device(device.to_string().into()) };
    frames.iter().flat_map(|frame| server.handle(now, &port, frame, 510)).collect()
}

/// Exchanges the shares, and returns the frames with the guest's proof.
fn proof(server: &mut Server, guest: &mut Exchange, now: Time) -> Vec<Bytes> {
    let replies = send(server, now, 0, &guest.poll(now));
    assert_eq!(replies.iter().map(Bytes::len).collect::<Vec<_>>(), [42], "only the share");
    assert_eq!(guest.handle(now, &replies[0]), Ok(None));
    guest.poll(now)
}

fn result(guest: &mut Exchange, replies: &[Bytes]) -> Result<Found, JoinError> {
    replies.iter().find_map(|reply| guest.handle(Time::ZERO, reply).transpose()).unwrap()
}

fn exchange(server: &mut Server, mut guest: Exchange, now: Time) -> Result<Found, JoinError> {
    let proof = proof(server, &mut guest, now);
    result(&mut guest, &send(server, now, 0, &proof))
}

/// Hosts and guests of different releases must agree on all of this.
#[test]
fn code_and_transcript_never_change() {
    let mut server = server(offer());
    let proof = proof(&mut server, &mut guest(code(1, 1), 1), Time::ZERO);
    let answer = send(&mut server, Time::ZERO, 0, &proof);
    let by_link = &guest(Credential::Ticket(link(1, 1).into()), 1).poll(Time::ZERO);
    let transcript = [proof.concat(), answer.concat(), by_link.concat()].concat();
    let digest = Hash::of_bytes("test", &transcript).short();
    assert_eq!(
        [RadioCode::of(&link(1, 1)).unwrap().to_string(), digest],
        ["PMJH-7DX4-EN4F", "6015d4e6"]
    );
}

#[test]
fn every_wrong_symbol_and_swap_in_a_code_is_noticed() {
    let code = RadioCode::of(&link(1, 1)).unwrap().to_string().replace('-', "").into_bytes();
    let check = |typed: Vec<u8>| {
        let parsed = str::from_utf8(&typed).unwrap().parse::<RadioCode>();
        let is_typo = matches!(parsed, Err(RadioCodeError::Checksum | RadioCodeError::Symbol(_)));
        assert_eq!(is_typo, typed != code);
    };
    for index in 0..code.len() {
        for symbol in (b'0'..=b'9').chain(b'A'..=b'Z') {
            check([&code[..index], &[symbol], &code[index + 1..]].concat());
        }
        let mut swapped = code.clone();
        swapped.swap(index, index.saturating_sub(1));
        check(swapped);
    }
}

#[test]
fn wrong_code_or_outdated_key_gets_only_a_refusal() {
    for credential in [code(2, 1), code(1, 2), Credential::Ticket(link(1, 2).into())] {
        let mut server = server(offer());
        let proof = proof(&mut server, &mut guest(credential, 1), Time::ZERO);
        let (id, _) = Frame::decode(&proof[0]).unwrap();
        let refusal = Frame::Refusal(Refusal::WrongSecret).encode(id);
        assert_eq!(send(&mut server, Time::ZERO, 0, &proof), [refusal]);
    }
}

#[test]
fn session_takes_one_proof_and_cannot_be_replayed() {
    let mut server = server(offer());
    let request = guest(code(1, 1), 1).poll(Time::ZERO);
    let mut guest = guest(code(1, 1), 1);
    let right = proof(&mut server, &mut guest, Time::ZERO);
    let (id, _) = Frame::decode(&right[0]).unwrap();
    let wrong = [3, 4].map(|index| Frame::Part { index, bytes: [0; 11] }.encode(id));
    for (device, first) in [(0, &wrong[..]), (1, &request)] {
        send(&mut server, Time::ZERO, device, first);
        let replies = send(&mut server, Time::ZERO, device, &right);
        assert_eq!(result(&mut guest, &replies), Err(JoinError::WrongSecret));
    }
}

#[test]
fn guesses_are_limited_per_second_and_lock_nobody_out() {
    for (devices, limit) in [(1, 1), (40, 16)] {
        let mut server = server(offer());
        let wrong = code(2, 1);
        let is_answered = |seed: &u8| {
            let request = guest(wrong.clone(), *seed).poll(Time::ZERO);
            !send(&mut server, Time::ZERO, 1 + seed % devices, &request).is_empty()
        };
        assert_eq!((0..40).filter(is_answered).count(), limit);
        let found = exchange(&mut server, guest(code(1, 1), 99), Time::ZERO + SECOND);
        assert_eq!(found.unwrap().ticket, link(1, 1));
    }
}

#[test]
fn revocation_ends_an_exchange_in_progress() {
    let mut server = server(offer());
    let mut guest = guest(code(1, 1), 1);
    let proof = proof(&mut server, &mut guest, Time::ZERO);
    server.set_offer(Some(RadioOffer { ticket: None, ..offer() }));
    let replies = send(&mut server, Time::ZERO, 0, &proof);
    assert_eq!(result(&mut guest, &replies), Err(JoinError::NoAnswer));
}

#[test]
fn altered_oversized_and_foreign_answers_are_rejected() {
    // The highest byte of the answer's length, and a byte of its ciphertext.
    for index in [13, 30] {
        let mut server = server(offer());
        let mut guest = guest(code(1, 1), 1);
        let proof = proof(&mut server, &mut guest, Time::ZERO);
        let mut replies = send(&mut server, Time::ZERO, 0, &proof);
        let mut altered = replies[0].to_vec();
        altered[index] ^= 1;
        replies[0] = altered.into();
        assert_eq!(result(&mut guest, &replies), Err(JoinError::Forged));
    }
    let mut insider = server(RadioOffer { genesis: genesis(2), ..offer() });
    assert_eq!(exchange(&mut insider, guest(code(1, 1), 1), Time::ZERO), Err(JoinError::Forged));
}

#[test]
fn fields_that_another_guest_adds_to_the_ticket_are_dropped() {
    let mut padded = link(1, 1);
    let ticket = &mut padded.invitation.ticket;
    ticket.voucher = Some(Voucher { seed: [1; 32], proof: ProofOfWork(0), amount: Chips(1) });
    ticket.hints = List::new(vec![Text::new("192.0.2.1:7711").unwrap()]).unwrap();
    padded.invitation.milestone = Some(Milestone { epoch: Epoch(999), closing: Hash([1; 32]) });

    let mut guest = guest(code(1, 1), 1);
    let frames = guest.poll(Time::ZERO);
    let request: Vec<u8> = frames[..3].iter().flat_map(|part| part.slice(7..)).collect();
    let password = code_password(&RadioCode::of(&padded).unwrap());
    let (insider, share) = Handshake::start(Side::Node, &password, &mut Rng::new([2; 32]));
    let answer = Some((padded.to_string(), genesis(1).encode()));
    let sealed = insider.finish(&request[1..]).unwrap().seal(&answer);
    let response = [&share[..], &(sealed.len() as u32).to_le_bytes(), &sealed].concat();
    let chunk = |(bytes, offset)| Frame::Chunk { offset, bytes }.encode(session());
    let replies: Vec<_> = response.chunks(200).zip((0..).step_by(200)).map(chunk).collect();
    assert_eq!(result(&mut guest, &replies).unwrap().ticket, link(1, 1));
}

#[test]
fn repeated_reads_are_answered_five_times_a_second() {
    let mut server = server(offer());
    let request = guest(code(2, 1), 1).poll(Time::ZERO);
    let replies = |ms| send(&mut server, Time::ZERO + Duration::from_millis(ms), 0, &request);
    assert_eq!((0..1000).flat_map(replies).count(), 5);
}

#[test]
fn second_attempt_to_connect_outlasts_a_lost_att_request() {
    let mut now = Time::ZERO;
    let mut search = Search::new(now, code(1, 1), 510, Rng::new([1; 32]));
    let adapter = Adapter("hci0".into());
    let port = Port { adapter: adapter.clone(), device: Device("host".into()) };
    let data = Beacon { card: Card::of(genesis(1).network(), peer(0)), tables: 1 }.encode();
    search.handle(now, Event::Adapter { adapter, condition: Condition::On { advertises: true } });
    search.handle(now, Event::Seen { port, rssi: None, data });
    let mut began = now;
    let mut attempts = Vec::new();
    while attempts.len() < 3 {
        match search.poll() {
            Some(Output::Radio(Command::Connect { .. })) => began = now,
            Some(Output::Radio(Command::Disconnect { .. })) => attempts.push(now.since(began)),
            Some(output) => assert!(!matches!(output, Output::Done(_)), "{attempts:?}"),
            None => {
                now = search.deadline();
                search.tick(now);
            }
        }
    }
    assert_eq!(attempts, [15, 40, 45].map(Duration::from_secs));
}

/// Frames of `session` that are often valid.
fn frames(session: SessionId) -> impl Strategy<Value = Vec<Bytes>> {
    let frame = (3..8u8, 0..12u8, any::<[u8; 11]>()).prop_map(move |(kind, small, bytes)| {
        let offset = usize::from(small) * bytes.len();
        match kind {
            3 => Frame::Part { index: usize::from(small % 6), bytes }.encode(session),
            4 => Frame::Read { offset, most_bytes: bytes[0].into() }.encode(session),
            5 => Frame::Chunk { offset, bytes: &bytes }.encode(session),
            _ => [&[0, bytes[10] % 8][..], &session.0, &bytes[..small.into()]].concat().into(),
        }
    });
    proptest::collection::vec(frame, 0..80)
}

fn session() -> SessionId {
    Frame::decode(&guest(code(1, 1), 1).poll(Time::ZERO)[0]).unwrap().0
}

proptest! {
    #[test]
    fn frames_are_canonical_and_ignored_by_links(frames in frames(SessionId([7; 4]))) {
        for bytes in frames {
            let Some((id, frame)) = Frame::decode(&bytes) else { continue };
            prop_assert_eq!(Packet::decode(&bytes), None);
            prop_assert!((0..bytes.len()).all(|cut| Frame::decode(&bytes[..cut]).is_none()));
            prop_assert_eq!(frame.encode(id), &bytes[..]);
        }
    }

    #[test]
    fn arbitrary_frames_neither_get_nor_give_an_answer(frames in frames(session())) {
        let mut guest = guest(code(1, 1), 1);
        let sent = [guest.poll(Time::ZERO), frames.clone()].concat();
        for reply in send(&mut server(offer()), Time::ZERO, 0, &sent) {
            if let (_, Frame::Chunk { offset, bytes }) = Frame::decode(&reply).unwrap() {
                prop_assert!(offset + bytes.len() <= keys::SHARE_BYTES);
            }
        }
        for frame in frames {
            prop_assert!(!matches!(guest.handle(Time::ZERO, &frame), Ok(Some(_))));
        }
    }

    #[test]
    fn accepted_codes_are_the_typed_ones(text in "\\PC{0,16}|[34679ACDEFHJKMNPRTWXY]{12}") {
        if let Ok(code) = text.parse::<RadioCode>() {
            let typed = text.to_uppercase().replace(|symbol: char| !symbol.is_alphanumeric(), "");
            prop_assert_eq!(code.to_string().replace('-', ""), typed);
        }
    }
}
