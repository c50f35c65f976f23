//! Golden bytes: everything that version 0.1.0 stored and sent must still decode, and encode to the
//! same bytes. `docs/formats.md` describes them. Any difference requires a new format version.
//!
//! Keys in these files are public: never use them for anything else.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

#[path = "golden/formula.rs"]
mod formula;
#[path = "golden/hashes.rs"]
mod hashes;
#[path = "golden/vectors.rs"]
mod vectors;

use std::str::FromStr;
use std::time::Duration;

use bitcraps_protocol::block::{Header, Height};
use bitcraps_protocol::chain::{Assembly, Body, Genesis, TableId, ValidatorCard};
use bitcraps_protocol::chat::SignedLine;
use bitcraps_protocol::consensus::{Decided, Finalization, Notarization, ValidatorSet};
use bitcraps_protocol::craps::Round;
use bitcraps_protocol::event::{Direction, Endpoint, LinkId, LinkKind};
use bitcraps_protocol::identity::{Address, Context, Domain, Epoch, Keypair, PeerId, ProofOfWork};
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::keyring::{NetworkKey, StoredKeys};
use bitcraps_protocol::light::{HeaderChain, Query, Reason, RejectReason, Request, SubmitStatus};
use bitcraps_protocol::mesh::direct::DirectMessage;
use bitcraps_protocol::mesh::{self, Attempt, Lane, Mesh};
use bitcraps_protocol::node::Introduction;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::session::{LocalIdentity, Outcome, Session};
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::{Hash, decode, encode, limits};
use bytes::Bytes;
use data_encoding::HEXLOWER;

/// Data directory files and journal records, one per line: a name and the bytes.
const STORED: &str = include_str!("golden/stored.txt");

fn stored(kind: &str) -> Vec<Vec<u8>> {
    let lines = STORED.lines().filter_map(|line| line.split_once(' '));
    let of_kind = lines.filter(|(of, _)| *of == kind);
    of_kind.map(|(_, hex)| HEXLOWER.decode(hex.as_bytes()).unwrap()).collect()
}

fn genesis() -> Genesis {
    Genesis::decode(&stored("genesis")[0]).unwrap()
}

/// The genesis validators and their signing context.
fn validators() -> (ValidatorSet, Context) {
    let genesis = genesis();
    let context = Context { network: genesis.network(), epoch: Epoch(0) };
    let peers = genesis.validators.iter().map(|card| card.address.peer).collect();
    (ValidatorSet::new(peers, &context), context)
}

fn is_notarized(header: &Header, notarization: &Notarization) -> bool {
    let (validators, context) = validators();
    notarization.block == header.hash()
        && notarization.verify(&validators, &context, |_| false).is_ok()
}

fn is_finalized(header: &Header, finalization: &Finalization) -> bool {
    let (validators, context) = validators();
    finalization.block == header.hash()
        && finalization.verify(&validators, &context, |_| false).is_ok()
}

#[test]
fn a_stored_genesis_hashes_to_its_network_id() {
    let genesis = genesis();
    assert_eq!(genesis.check(), Ok(()));
    assert_eq!(genesis.encode(), stored("genesis")[0]);
    let network = "1539278d8a3ab3234f96a445bd9df049706025d4a551c8d17f9ec31699a68f5b";
    assert_eq!(genesis.network().to_string(), network);
}

#[test]
fn stored_records_round_trip_and_verify() {
    let barred = vec![4, 0xac, 2];
    let records = stored("journal").into_iter().chain([barred]);
    let (mut seen, mut parts) = (Vec::new(), Vec::new());
    for bytes in records {
        let entry = Entry::from_bytes(&bytes).unwrap();
        assert_eq!(entry.to_record().bytes, bytes, "{entry:?}");
        seen.push(bytes[0]);
        match entry {
            Entry::Block(block) => assert!(block.is_intact()),
            Entry::Vote(vote) => {
                let (validators, context) = validators();
                assert!(vote.verify(&validators, &context).is_some());
            }
            Entry::Decided(decided) => {
                let header = &decided.block.header;
                assert!(decided.block.is_intact());
                assert!(Body::of(header, &decided.block.body).is_some());
                assert!(is_notarized(header, &decided.notarization));
                assert!(is_finalized(header, &decided.finalization.unwrap()));
            }
            Entry::Base { header, follows } => {
                assert_eq!((header.height, follows), (Height(113), true));
            }
            Entry::Part { block, part } => parts.push((block, part)),
            Entry::Snapshot(certified) => {
                let header = certified.header;
                assert!(is_notarized(&header, &certified.notarization));
                let mut assembly = Assembly::new(header.commitments.state, 0);
                for (block, part) in parts.drain(..) {
                    assert_eq!(block, header.hash());
                    assembly.add(part).unwrap();
                }
                assert_eq!(assembly.finish().unwrap().root(), header.commitments.state);
            }
            Entry::Barred { maximum } => assert_eq!(maximum.0, 300),
            Entry::Certificate(_) | Entry::Overridden | Entry::Promises(_) => {}
            Entry::Ended(_) | Entry::BaseInEpoch { .. } => panic!("0.1.0 knew no epochs"),
        }
    }
    seen.sort_unstable();
    assert_eq!(seen, (0..10).collect::<Vec<u8>>(), "a record of each kind");
}

/// The same for a network in epoch 2, whose validators have changed.
const LATER: &str = include_str!("golden/epochs.txt");

#[test]
fn records_of_later_epochs_round_trip_and_prove_each_epoch_change() {
    let lines = LATER.lines().filter_map(|line| line.split_once(' '));
    let mut files = lines.map(|(_, hex)| HEXLOWER.decode(hex.as_bytes()).unwrap());
    let genesis = Genesis::decode(&files.next().unwrap()).unwrap();
    let peers: Vec<PeerId> = genesis.validators.iter().map(|card| card.address.peer).collect();
    // The validators of each epoch, taken from the previous epoch's end.
    let mut validators = vec![peers];
    let mut is_end = |end: &Decided| {
        let (header, closing) = (&end.block.header, end.as_end().unwrap());
        let epoch = header.epoch;
        let context = Context { network: genesis.network(), epoch };
        let set = ValidatorSet::new(validators[epoch.0 as usize].clone(), &context);
        assert!(end.finalization.as_ref().unwrap().verify(&set, &context, |_| false).is_ok());
        assert_eq!((closing.epoch, closing.rules), (Epoch(epoch.0 + 1), 2));
        if validators.len() as u64 == closing.epoch.0 {
            validators.push(closing.validators.to_vec());
        }
        closing.epoch
    };
    let mut seen = Vec::new();
    for bytes in files {
        let entry = Entry::from_bytes(&bytes).unwrap();
        assert_eq!(entry.to_record().bytes, bytes, "{entry:?}");
        let epoch = match &entry {
            Entry::Ended(ended) => is_end(&ended.end),
            Entry::BaseInEpoch { header, ended, .. } => {
                assert_eq!(is_end(&ended.end), header.epoch);
                header.epoch
            }
            Entry::Decided(decided) => {
                let header = &decided.block.header;
                assert!(decided.block.is_intact() && !Body::is_ordinary(&decided.block.body));
                assert!(Body::of(header, &decided.block.body).is_some());
                header.epoch
            }
            other => panic!("{other:?}"),
        };
        seen.push((bytes[0], epoch.0));
    }
    assert_eq!(seen, [(10, 1), (3, 1), (10, 2), (3, 2), (11, 2)]);
    assert_ne!(validators[1], validators[2]);
}

#[test]
fn stored_headers_and_network_keys_round_trip() {
    let bytes = &stored("light")[0];
    let header_chain: HeaderChain = decode(bytes, limits::MESSAGE_BYTES).unwrap();
    assert_eq!(&encode(&header_chain), bytes);
    assert!(is_finalized(header_chain.headers.last().unwrap(), &header_chain.finalization));

    let bytes = &stored("network-keys")[0];
    let kept = StoredKeys::decode(bytes).unwrap();
    assert_eq!(&kept.encode(), bytes);
    let versions: Vec<u32> = kept.keys.iter().map(NetworkKey::version).collect();
    assert_eq!((versions, kept.rotation.is_some()), (vec![1, 0], true));
    assert_eq!(kept.keys[1].to_string(), NETWORK_KEY, "as in the file beside the genesis");
}

const NETWORK_KEY: &str = "netkey1aczj6owcvpe4gh6eswfg6ungruqyspheevkyhawe5tf32vcxnjeajqwswjla";
const ADDRESS: &str = "craps1r4h673krmda4dzzkue7gva6vrvgz6ewer2yruzljpyihpaizllwl7gyct5mtsca";
const CARD: &str = concat!(
    "card1r4h673krmda4dzzkue7gva6vrvgz6ewer2yruzljpyihpaizllwl7gycoidnyqmpelqtbr34naqj7ua4jmgsr5",
    "45f6jl52mhc7kqnmjxlqvkuxqy24ta7kpbygqg52ycdt4thv6dpvk4zffm545wcst4agbpmaskjgekyk2nckjgt2hto",
    "xpqs25oh3vc63qwqlby42zsoviva62wbcfbbq3f6e5rl4d7h3ofkk4h5oj6otnmlwhaifq3fh34dc2bthondbn7npev",
    "m3k5do5frhzdh3xilervy5kp735snq2ck4pazhr6nwafure4dnq",
);

#[test]
fn text_encodings_round_trip() {
    fn same<T: FromStr<Err: std::fmt::Debug> + ToString>(word: &str) -> T {
        let value = word.parse::<T>().unwrap();
        assert_eq!(value.to_string(), word);
        value
    }
    let card: ValidatorCard = same(CARD);
    assert_eq!(card.check(ProofOfWork::DEFAULT_BITS), Ok(()));
    assert_eq!(card.address, same::<Address>(ADDRESS));
    assert_eq!(same::<NetworkKey>(NETWORK_KEY).version(), 0);
}

fn keypair(seed: u8) -> Keypair {
    Keypair::from_seed([seed; 32])
}

const CONTEXT: Context = Context { network: Hash([7; 32]), epoch: Epoch(300) };

#[test]
fn statement_signatures_are_unchanged() {
    let lines = include_str!("golden/signatures.txt").lines();
    let domains = [
        Domain::Vote,
        Domain::Transaction,
        Domain::Session,
        Domain::Card,
        Domain::Recovery,
        Domain::KeyGeneration,
        Domain::Audit,
        Domain::Letter,
        Domain::Chat,
        Domain::Rotation,
    ];
    let signed = domains.map(|domain| {
        let signature = keypair(1).sign(domain, &CONTEXT, b"statement");
        format!("{domain:?} {}", HEXLOWER.encode(&signature.0))
    });
    assert_eq!(signed.to_vec(), lines.collect::<Vec<_>>());
}

fn identity(seed: u8) -> LocalIdentity {
    LocalIdentity::new(&keypair(seed), ProofOfWork(u64::from(seed)), CONTEXT.network, 0)
}

const MTU: u32 = 65_535;

#[test]
fn handshake_frames_are_unchanged() {
    let rng = |seed| Rng::new([seed; 32]);
    let (mut left, first) = Session::initiate(&identity(1), rng(1), MTU, LinkKind::Stream);
    let mut right = Session::accept(&identity(2), rng(2), MTU, LinkKind::Stream);
    let Outcome::Reply(second) = right.handle(&first).unwrap().remove(0) else { panic!() };
    let Outcome::Reply(third) = left.handle(&second).unwrap().remove(0) else { panic!() };
    right.handle(&third).unwrap();
    let record = left.seal(b"message").unwrap().remove(0);
    assert_eq!(right.handle(&record), Ok(vec![Outcome::Message(b"message"[..].into())]));
    let frames = [first, second, third, record].map(|frame| HEXLOWER.encode(&frame));
    assert_eq!(frames.to_vec(), include_str!("golden/session.txt").lines().collect::<Vec<_>>());
}

const LINK: LinkId = LinkId(1);

fn link_up(kind: LinkKind, mtu: u32, direction: Direction) -> mesh::Input {
    let endpoint = Endpoint { transport: 0, bytes: b"192.0.2.1:7711"[..].into() };
    mesh::Input::LinkUp { link: LINK, kind, mtu, direction, endpoint }
}

/// A mesh whose only peer is the test.
struct Neighbour {
    now: Time,
    mesh: Mesh,
    session: Session,
}

impl Neighbour {
    fn meet() -> Self {
        let rng = Rng::new([1; 32]);
        let (session, first) = Session::initiate(&identity(2), rng.clone(), MTU, LinkKind::Stream);
        let mesh = Mesh::new(identity(1), rng, mesh::Config::default());
        let mut neighbour = Self { now: Time::ZERO, mesh, session };
        neighbour.handle(link_up(LinkKind::Stream, MTU, Direction::Inbound));
        neighbour.handle(mesh::Input::Received { link: LINK, frame: first });
        neighbour
    }

    fn handle(&mut self, input: mesh::Input) {
        self.mesh.handle(self.now, input);
    }

    /// Returns the messages that the mesh sends, and those that it delivers, with the attempt for
    /// gossip.
    fn poll(&mut self) -> (Vec<String>, Vec<(Bytes, Option<u8>)>) {
        let (mut said, mut delivered) = (Vec::new(), Vec::new());
        while let Some(output) = self.mesh.poll() {
            match output {
                mesh::Output::Send { link, frame } => {
                    self.handle(mesh::Input::Sent { link });
                    for outcome in self.session.handle(&frame).unwrap() {
                        match outcome {
                            Outcome::Reply(frame) => {
                                self.handle(mesh::Input::Received { link, frame });
                            }
                            Outcome::Message(bytes) => said.push(HEXLOWER.encode(&bytes)),
                            Outcome::Established(_) => {}
                        }
                    }
                }
                mesh::Output::Deliver { message, gossip, .. } => {
                    delivered.push((message, gossip.map(|Attempt(attempt)| attempt)));
                }
                mesh::Output::PeerUp { .. } => {}
                other => panic!("{other:?}"),
            }
        }
        (said, delivered)
    }

    fn say(&mut self, message: &[u8]) {
        for frame in self.session.seal(message).unwrap() {
            self.handle(mesh::Input::Received { link: LINK, frame });
        }
    }

    fn broadcast(&mut self, message: &'static [u8]) {
        self.handle(mesh::Input::Broadcast {
            lane: Lane::Votes,
            author: Some(PeerId([33; 32])),
            serial: None,
            attempt: Attempt(4),
            message: message.into(),
            from: None,
        });
    }
}

#[test]
fn mesh_messages_are_unchanged() {
    const ID: &str = "36e75f70fcfbab9fe080c0f01da81930";
    let mut neighbour = Neighbour::meet();
    assert_eq!(neighbour.poll().0, ["07000100", "0400"], "an introduction and an acknowledgement");
    let message = b"one"[..].into();
    neighbour.handle(mesh::Input::Unicast { link: LINK, lane: Lane::Control, message });
    neighbour.broadcast(b"all");
    assert_eq!(neighbour.poll().0, ["02036f6e65", "0304000103616c6c"], "payload and gossip");
    let (lane, author, message) = (Lane::Votes, Some(PeerId([33; 32])), b"old"[..].into());
    neighbour.handle(mesh::Input::Remind { lane, author, message });
    neighbour.now = neighbour.now + Duration::from_secs(1);
    neighbour.handle(mesh::Input::Tick);
    assert_eq!(neighbour.poll().0, [format!("0401{ID}00")], "an announcement");
    neighbour.say(&HEXLOWER.decode(format!("0501{ID}00").as_bytes()).unwrap());
    assert_eq!(neighbour.poll().0, ["03000101036f6c64"], "the response to a graft");
    neighbour.say(&[6, 1]);
    neighbour.say(&[2, 1, 9]);
    neighbour.say(&[3, 7, 1, 0, 1, 8]);
    let delivered = vec![(Bytes::from_static(&[9]), None), (Bytes::from_static(&[8]), Some(7))];
    assert_eq!(neighbour.poll(), (vec![], delivered));
    neighbour.now = neighbour.now + Duration::from_secs(1);
    neighbour.handle(mesh::Input::Tick);
    assert_eq!(neighbour.poll().0, ["0400"], "an acknowledgement");
    neighbour.now = neighbour.now + Duration::from_secs(20);
    neighbour.handle(mesh::Input::Tick);
    assert_eq!(neighbour.poll().0, ["00"], "a ping");
    let message = vec![0; 20_000].into();
    neighbour.handle(mesh::Input::Unicast { link: LINK, lane: Lane::Sync, message });
    assert_eq!(neighbour.poll().0[0], "0500", "the notice of a large message");
}

#[test]
fn datagram_fragments_are_unchanged() {
    let mut mesh = Mesh::new(identity(1), Rng::new([1; 32]), mesh::Config::default());
    mesh.handle(Time::ZERO, link_up(LinkKind::Datagram, 20, Direction::Outbound));
    let mut sent = Vec::new();
    let mut take = |mesh: &mut Mesh| {
        while let Some(mesh::Output::Send { link, frame }) = mesh.poll() {
            sent.push(frame);
            mesh.handle(Time::ZERO, mesh::Input::Sent { link });
        }
        std::mem::take(&mut sent)
    };
    let datagrams = take(&mut mesh);
    let headers: Vec<&[u8]> = datagrams.iter().map(|datagram| &datagram[..7]).collect();
    assert_eq!(
        headers,
        [[0x20, 0, 0, 0, 0, 0, 0], [0x20, 1, 0, 0, 0, 0, 0], [0x21, 2, 0, 0, 0, 0, 0]]
    );
    let frame: Vec<u8> = datagrams.iter().flat_map(|datagram| &datagram[7..]).copied().collect();
    assert_eq!((frame[0], frame.len()), (1, 33), "the first frame of a handshake");
    // The first and third fragments of a response; the second is missing.
    for number in [0, 2] {
        let frame = Bytes::copy_from_slice(&[0x20, number, 0, 3, 0, 0, 0, 2]);
        mesh.handle(Time::ZERO, mesh::Input::Received { link: LINK, frame });
    }
    assert_eq!(take(&mut mesh), [&[0x22, 0, 0, 1, 0, 1, 0][..]], "an acknowledgement");
}

/// Appends the author's signature, which forwarding nodes check.
fn signed(statement: Vec<u8>, domain: Domain) -> Vec<u8> {
    let signature = keypair(1).sign(domain, &CONTEXT, &statement);
    [statement, signature.0.to_vec()].concat()
}

fn chat_line() -> Vec<u8> {
    signed(encode(&(TableId(3), keypair(1).peer(), 5_u64, 300_u64, "hello")), Domain::Chat)
}

/// A direct message call. The hop limit precedes the signed part.
fn direct_message() -> Vec<u8> {
    let (from, to) = ((keypair(1).peer(), 5_u64), keypair(2).peer());
    let message = encode(&(from, to, 300_u64, 0_u8, 0_u8, [9_u8; 32]));
    [vec![32], signed(message, Domain::Letter)].concat()
}

fn request() -> Vec<u8> {
    vec![0xac, 2, 2, 3, 7, 0]
}

#[test]
fn chat_and_light_queries_round_trip() {
    let line: SignedLine = decode(&chat_line(), limits::MESSAGE_BYTES).unwrap();
    assert_eq!((line.table(), line.author().peer), (TableId(3), keypair(1).peer()));
    assert_eq!(encode(&line), chat_line());
    let message: DirectMessage = decode(&direct_message(), limits::MESSAGE_BYTES).unwrap();
    assert_eq!(encode(&message), direct_message());
    let query = Query::Receipt { table: TableId(3), round: Round(7), player: None };
    assert_eq!(encode(&Request { above: Height(300), query }), request());
}

/// A request sealed with a network key: tag, lane, key, nonce and 17 bytes.
const SEALED: &str = concat!(
    "1100",
    "866fa57508cc95c6",
    "1b6a16a2a01c663cf4da7b6d",
    "1195e8521eeea0cef60bf3e1c32b8cc5cdc9",
);

#[test]
fn the_genesis_request_is_unchanged() {
    let ask =
        |key| Introduction::new(CONTEXT.network, key, &keypair(1), keypair(2).peer()).request();
    assert_eq!(ask(None), [5][..]);
    let key = NETWORK_KEY.parse().unwrap();
    assert_eq!(HEXLOWER.encode(&ask(Some(key))), SEALED);
}

#[test]
fn submit_status_encoding_is_unchanged() {
    let statuses = [
        ("Taken", vec![0]),
        ("Final { height: Height(300)", [&[1, 0xac, 2, 1, 2, 1][..], &[6; 32]].concat()),
        ("Refused", vec![2, 1, 1]),
    ];
    for (name, bytes) in statuses {
        let status: SubmitStatus = decode(&bytes, limits::MESSAGE_BYTES).unwrap();
        assert!(format!("{status:?}").starts_with(name), "{status:?}");
        assert_eq!(encode(&status), bytes, "{name}");
    }
    let reasons = [
        ("Rejected(NoAccount)", vec![0, 0]),
        ("Rejected(NonceUsed { next: Nonce(9) })", vec![0, 1, 9]),
        ("Rejected(NonceTooFar)", vec![0, 2]),
        ("Rejected(Expired { expires: Height(9) })", vec![0, 3, 9]),
        ("Rejected(ExpiryTooFar)", vec![0, 4]),
        ("Rejected(NoRoom)", vec![0, 5]),
        ("Rejected(NothingToTransfer)", vec![0, 6]),
        ("Rejected(InsufficientFunds { have: Chips(8), need: Chips(9) })", vec![0, 7, 8, 9]),
        ("Rejected(TooLittleWork { bits: 9 })", vec![0, 8, 9]),
        ("Rejected(NoSuchTable { table: TableId(9) })", vec![0, 9, 9]),
        ("Rejected(NotOwner)", vec![0, 10]),
        ("Rejected(TooManyTables)", vec![0, 11]),
        ("Rejected(NoDiceKey)", vec![0, 12]),
        ("Rejected(Withdrawn)", vec![0, 13]),
        ("Rejected(Table(EmptyBank))", vec![0, 14, 1]),
        ("MempoolFull", vec![1]),
        ("TooManyTables", vec![2]),
    ];
    for (name, bytes) in reasons {
        let sent = [&[bytes.len() as u8][..], &bytes].concat();
        let reason: Reason = decode(&sent, limits::MESSAGE_BYTES).unwrap();
        let reject_reason = reason.read().unwrap();
        assert_eq!(format!("{reject_reason:?}"), name);
        assert_eq!(encode(&Reason::of(&reject_reason)), sent, "{name}");
    }
    let unknown: Reason = decode(&[2, 0, 99], limits::MESSAGE_BYTES).unwrap();
    assert_eq!(unknown.read(), None::<RejectReason>, "the message is valid nevertheless");
}

/// `cargo test -p bitcraps-protocol --features simulation --test golden`, or that of the workspace.
#[cfg(feature = "simulation")]
#[test]
fn packet_tags_are_unchanged() {
    use bitcraps_protocol::simulation::Packet;

    let entry = |number: u8| {
        let mut found = stored("journal").into_iter().filter(|bytes| bytes[0] == number);
        found.next().unwrap().split_off(1)
    };
    let Ok(Entry::Decided(decided)) = Entry::from_bytes(&[vec![3], entry(3)].concat()) else {
        panic!("a final block")
    };
    let body = Body::decode(&decided.block.body).unwrap();
    let kept = StoredKeys::decode(&stored("network-keys")[0]).unwrap();
    let (key, share) = ([0, 1], [7; 96]);
    let (part, header_chain) = (entry(6), &stored("light")[0]);
    let (block, part) = part.split_at(32);
    let messages: [(&str, Vec<u8>); 22] = [
        ("Consensus(Status", vec![3, 5, 4]),
        ("Finalize", [&entry(2)[..], &key, &share].concat()),
        ("Share", [&[5], &key[..], &[2], &share].concat()),
        ("AskShares", [&[5], &key[..], &[1, 6]].concat()),
        ("Transaction", [&[3, 1, 2, 3][..], &[9; 64]].concat()),
        ("AskGenesis", vec![]),
        ("Genesis", vec![2, 1, 2]),
        ("KeyGeneration", encode(&body.key_generation[0])),
        ("AskSnapshot", vec![]),
        ("Snapshot", entry(7)),
        ("AskPart", [block, &[12, 5]].concat()),
        ("Part", [block, &[0], part].concat()),
        ("AskLight", request()),
        ("Light", [&[0, 1], &header_chain[..], &[1]].concat()),
        ("Letter", direct_message()),
        ("Chat", chat_line()),
        ("Compact", vec![]),
        ("Sealed", [&[1][..], &[5; 20], &[2, 1, 2]].concat()),
        ("Hello", vec![]),
        ("Rotation", encode(&kept.rotation.unwrap())),
        ("AskRotation", vec![]),
        ("Reaction", [&[7; 32][..], &[2, 2, 0, 5]].concat()),
    ];
    for (number, (name, content)) in (0..).zip(messages) {
        // Its golden bytes are in its own unit test.
        if name == "Compact" {
            continue;
        }
        let bytes = [vec![number], content].concat();
        let packet = Packet::decode(&bytes).unwrap_or_else(|error| panic!("{name}: {error}"));
        assert!(format!("{packet:?}").starts_with(name), "{number} is {packet:?}");
        assert_eq!(packet.encode(), bytes, "{name}");
    }
}

#[test]
fn subscription_messages_are_unchanged() {
    use bitcraps_protocol::chain::StateKey;
    use bitcraps_protocol::light::{EntryProof, Push, PushMessage, Subscription};
    use bitcraps_protocol::wire::List;

    let keys = List::new(vec![StateKey::Meta, StateKey::Table(TableId(7))]).unwrap();
    let (table, from) = (Some(TableId(7)), Some(Round(300)));
    let subscription = Subscription { id: 2, above: Height(9), keys, table, from };
    let header_chain = &stored("light")[0];
    // Leaf 0 of 1 in bucket 5 of 8, without siblings.
    let proof = [0, 1, 0, 5, 8, 0];
    let same = EntryProof::SameEntry(decode(&proof, 6).unwrap());
    let push = Push {
        id: 2,
        sequence: 3,
        header_chain: decode(header_chain, limits::MESSAGE_BYTES).unwrap(),
        entries: List::new(vec![EntryProof::SameState, same]).unwrap(),
        receipts: List::new(vec![]).unwrap(),
    };
    let page = Endpoint { transport: 3, bytes: b"\x01a:1"[..].into() };
    for (message, bytes) in [
        (PushMessage::Offer, vec![127, 0]),
        (
            PushMessage::Directory(List::new(vec![(PeerId([9; 32]), page)]).unwrap()),
            [&[127, 3, 1][..], &[9; 32], &[3, 4, 1], b"a:1"].concat(),
        ),
        (PushMessage::Subscribe(subscription), vec![127, 1, 2, 9, 2, 0, 5, 7, 1, 7, 1, 172, 2]),
        (
            PushMessage::Push(push.into()),
            [&[127, 2, 2, 3], &header_chain[..], &[2, 0, 1], &proof, &[0]].concat(),
        ),
    ] {
        assert_eq!(message.encode(), bytes);
        assert_eq!(PushMessage::decode(&bytes), Some(Ok(message)));
    }
}
