//! Compares the vectors of `docs/hashes.md` with its formulas and with the core. `bitcraps-host`
//! and `bitcraps-iroh` compare those of their own hashes.

use std::sync::LazyLock;

use bitcraps_protocol::beacon::generation::{Deal, Generation, RunId, SignedRecord};
use bitcraps_protocol::beacon::{Coin, CoinId, CoinProof, Dealt, DiceKey, SealingSecret};
use bitcraps_protocol::block::{ValidatorIndex, View};
use bitcraps_protocol::chain::{Change, DiceSetup};
use bitcraps_protocol::event::{Action, Event};
use bitcraps_protocol::node::{Node, Setup};
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::Text;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::*;
use crate::formula::{Values, evaluate};
use crate::vectors::{definitions, literal, vector};

static VALUES: LazyLock<Values> = LazyLock::new(|| {
    let mut values = Values::new();
    for (name, formula, _) in definitions() {
        let value = evaluate(formula, &values);
        assert!(values.insert(name, value).is_none(), "{name} is defined twice");
    }
    values
});

fn bytes(formula: &str) -> Vec<u8> {
    evaluate(formula, &VALUES).bytes()
}

fn read<T: Serialize + DeserializeOwned>(formula: &str) -> T {
    decode(&bytes(formula), limits::MESSAGE_BYTES).unwrap()
}

#[track_caller]
fn assert_encodes(value: &impl Serialize, formula: &str) {
    assert_eq!(HEXLOWER.encode(&encode(value)), HEXLOWER.encode(&bytes(formula)), "{formula}");
}

fn keypairs() -> [Keypair; 2] {
    ["seed0", "seed1"].map(|name| Keypair::from_seed(vector(name)))
}

fn context() -> Context {
    Context { network: read("network"), epoch: read("epoch") }
}

fn dealt_genesis() -> Genesis {
    let cards = keypairs().map(|keypair| ValidatorCard::new(&keypair, ProofOfWork(0)));
    let (name, time) = (Text::new("friday").unwrap(), BlockTime(1_800_000_000_000));
    Genesis::insecure(name, cards.into(), vec![], time, 0, &mut Rng::new([0; 32])).unwrap()
}

#[test]
fn formulas_give_the_printed_values() {
    let mut wrong = Vec::new();
    for (name, _, printed) in definitions() {
        if printed.is_some_and(|printed| literal(printed) != Some(bytes(name))) {
            wrong.push(format!("{name} = 0x{}", HEXLOWER.encode(&bytes(name))));
        }
    }
    assert!(wrong.is_empty(), "the formulas give:\n{}", wrong.join("\n"));
}

#[test]
fn proof_of_work_is_as_specified() {
    let proof = ProofOfWork::mine(read("key0"), 16);
    assert_encodes(&proof, "proof");
    assert_eq!(proof.bits(read("key0")), u64::from_be_bytes(read("work[0..8]")).leading_zeros());
}

/// The handshake hides the static key, so this compares the encrypted bytes: the same stream
/// encrypts the keys of two responders that have the same entropy.
#[test]
fn static_noise_key_is_as_specified() {
    let rng = || Rng::new([1; 32]);
    let (_, first) = Session::initiate(&identity(3), rng(), MTU, LinkKind::Stream);
    let stream = |keypair: &Keypair, key: &str| -> Vec<u8> {
        let identity = LocalIdentity::new(keypair, ProofOfWork(0), read("network"), 0);
        let mut session = Session::accept(&identity, rng(), MTU, LinkKind::Stream);
        let Outcome::Reply(second) = session.handle(&first).unwrap().remove(0) else { panic!() };
        second[1 + 32..].iter().zip(bytes(key)).map(|(sealed, clear)| sealed ^ clear).collect()
    };
    assert_eq!(
        stream(&keypairs()[0], "x25519(noise_secret)"),
        stream(&keypairs()[1], "x25519(hash('session static key', seed1))")
    );
}

#[test]
fn leader_order_is_as_specified() {
    let peers = (0..7).map(|byte| PeerId([byte; 32])).collect();
    let validators = ValidatorSet::new(peers, &context());
    assert_encodes(&[0, 1, 2, 3, 4, 5, 6].map(|view| validators.leader(View(view))), "leaders");
}

#[test]
fn sealing_key_and_its_proof_are_as_specified() {
    let card = ValidatorCard::new(&keypairs()[0], read("proof"));
    assert_encodes(&(card.sealing, card.possession), "E0 ‖ card_c ‖ card_z");
}

#[test]
fn deal_attestation_and_complaint_are_as_specified() {
    let Context { network, epoch } = context();
    let (run, dealer) = (RunId { network, epoch, version: read("key_version") }, read("dealer"));
    let mut deal = Deal::make(&run, dealer, &[read("E0"), read("E1")], 2, &keypairs()[0]);
    assert_encodes(&deal, "deal");
    assert_encodes(&deal.hash(), "deal_hash");

    let members = read("2 ‖ key0 ‖ E0 ‖ key1 ‖ E1");
    let mut generation = Generation::open_from(epoch, run.version, members, Height(0));
    generation.deals.insert(dealer, deal.hash());
    assert_encodes(&generation.deals_hash(network), "attested");

    deal.sealed = read("2 ‖ sealed0 ‖ sealed0");
    let opened = deal.open(&run, dealer, ValidatorIndex(1), &SealingSecret::of(&keypairs()[1]));
    assert_encodes(&opened.unwrap_err(), "complaint");
}

#[test]
fn insecure_deal_id_is_as_specified() {
    let DiceSetup::InsecureDealer(dealt) = dealt_genesis().dice else { panic!("no dealer") };
    assert_encodes(&dealt.id, "dealt_id");
}

#[test]
fn coin_and_dice_are_as_specified() {
    let Context { network, epoch } = context();
    let key: DiceKey = read("key_version ‖ 2 ‖ 2 ‖ s0·G ‖ s1·G");
    let id = CoinId { network, epoch, key_version: key.version, view: read("view") };
    let dealt =
        Dealt { id: read("dealt_id"), key, dealer: read("R"), sealed: read("1 ‖ dealt0") };
    let secret = dealt.open_share(ValidatorIndex(0), &SealingSecret::of(&keypairs()[0])).unwrap();
    assert_encodes(&secret.coin_share(&id.input()), "coin_share");

    // `combine` does not read the shares' proofs.
    let proof: CoinProof = read("view ‖ 2 ‖ 0 ‖ coin_share ‖ 1 ‖ Z1 ‖ share_c ‖ share_z");
    let coin: Coin = proof.combine(&id).unwrap();
    assert_encodes(&coin, "coin");
    let stream = coin.dice_bytes(read("table"), read("round"));
    assert_eq!(stream.take(8).collect::<Vec<_>>(), bytes("dice"));
}

#[test]
fn ids_are_as_specified() {
    assert_encodes(&read::<Change>("change").hash(), "change_id");
    let record: SignedRecord = read("record");
    assert_eq!(record.read().unwrap().author, ValidatorIndex(1));
    assert_encodes(&record.id(), "record_id");
    assert_encodes(&read::<SignedLine>("line").id(), "line_id");
}

#[test]
fn envelope_is_as_specified() {
    let key = Some(read("version ‖ network_secret"));
    let request = Introduction::new(read("network"), key, &keypairs()[0], read("key1")).request();
    assert_eq!(request, bytes("17 ‖ 0 ‖ envelope"));
}

#[cfg(feature = "simulation")]
#[test]
fn rotation_is_as_specified() {
    use bitcraps_protocol::keyring::StoredKeys;
    use bitcraps_protocol::simulation::MemberKeys;

    let [keypair, _] = keypairs();
    let (members, mut rng) = ([keypair.peer()], Rng::new([3; 32]));
    let endorsement = keypair.sign(Domain::Rotation, &context(), &bytes("rotation_id"));
    let stored = StoredKeys::of(NetworkKey::first(&mut rng));
    let mut keys = MemberKeys::new(stored, keypair, context(), &members);
    let endorsed = keys.propose(Time::ZERO, &mut rng, &members.into()).unwrap();
    assert_encodes(&keys.stored().keys[0], "version ‖ network_secret");
    assert_eq!(encode(&endorsed), [bytes("rotation ‖ 1 ‖ 0"), encode(&endorsement)].concat());
}

#[test]
fn conversation_is_as_specified() {
    let (genesis, [caller, callee]) = (dealt_genesis(), keypairs());
    let context = Context { network: genesis.network(), epoch: Epoch(0) };
    let identity = LocalIdentity::new(&caller, ProofOfWork(0), context.network, 0);
    let (kind, direction) = (LinkKind::Stream, Direction::Inbound);
    let (mut session, first) = Session::initiate(&identity, Rng::new([1; 32]), MTU, kind);
    let setup = Setup::new(genesis, callee, ProofOfWork(0), [2; 32]);
    let mut node = Node::new(setup, Time::ZERO, []).unwrap();
    let endpoint = Endpoint { transport: 0, bytes: b"192.0.2.1:7711"[..].into() };
    node.handle(Time::ZERO, Event::WallClock { unix_ms: 1_800_000_000_000 });
    node.handle(Time::ZERO, Event::LinkUp { link: LINK, kind, mtu: MTU, direction, endpoint });
    exchange(&mut node, &mut session, first);

    let steps = [
        ("0 ‖ caller_public", "1 ‖ caller_public ‖ callee_public"),
        (
            "2 ‖ conversation ‖ counter ‖ 34 ‖ sent",
            "2 ‖ conversation ‖ counter ‖ 33 ‖ acknowledged",
        ),
    ];
    for (number, (request, response)) in steps.into_iter().enumerate() {
        let envelope = bytes(&format!("key0 ‖ 0 ‖ key1 ‖ {number} ‖ 0 ‖ {request}"));
        let signature = caller.sign(Domain::Letter, &context, &envelope);
        let letter = [&[LETTER, 32][..], &envelope, &signature.0].concat();
        let frame = session.seal(&encode(&(PAYLOAD, letter))).unwrap().remove(0);
        let reply = exchange(&mut node, &mut session, frame).expect(request);
        let (signed, expected) = (&reply[..reply.len() - 64], bytes(response));
        let content = &signed[signed.len() - expected.len()..];
        assert_eq!(HEXLOWER.encode(content), HEXLOWER.encode(&expected), "{response}");
    }
}

const PAYLOAD: u8 = 2;
const LETTER: u8 = 14;

/// Gives the node a frame, and returns the direct message with which it responds.
fn exchange(node: &mut Node, session: &mut Session, frame: Bytes) -> Option<Vec<u8>> {
    let mut letter = None;
    node.handle(Time::ZERO, Event::Received { link: LINK, frame });
    while let Some(action) = node.poll() {
        let Action::Send { link, frame } = action else { continue };
        node.handle(Time::ZERO, Event::Sent { link });
        for outcome in session.handle(&frame).unwrap() {
            match outcome {
                Outcome::Reply(frame) => node.handle(Time::ZERO, Event::Received { link, frame }),
                Outcome::Message(packet) => {
                    if let Ok((PAYLOAD, message)) = decode::<(u8, Vec<u8>)>(&packet, packet.len())
                        && message[0] == LETTER
                    {
                        letter = Some(message);
                    }
                }
                Outcome::Established(_) => {}
            }
        }
    }
    letter
}
