//! Checks encrypted sessions: who completes a handshake, and which records are accepted.

use anyhow::{Context as _, Result, anyhow, ensure};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::event::{Fault, LinkKind};
use bitcraps_protocol::identity::{Address, ProofOfWork};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::session::{LocalIdentity, Outcome, Session};
use bitcraps_protocol::wire::Hash;
use bytes::Bytes;

use super::fixture::{Identity, NETWORK, WORK_BITS};
use super::{pick, same};
use crate::isolated::rng::TestRng;

const MTU: u32 = 300;
/// The bytes of a message that one frame carries.
const FRAGMENT_BYTES: usize = MTU as usize - 26;
const REPLAY_WINDOW: usize = 128;

pub(super) fn test(rng: &mut TestRng) -> Result<()> {
    let peers = Identity::many(3, rng);
    let local =
        |it: &Identity, proof, network| LocalIdentity::new(&it.keypair, proof, network, WORK_BITS);
    let [one, other] = [0, 1].map(|at| local(&peers[at], peers[at].address.proof, NETWORK));

    let Address { peer, proof } = peers[2].address;
    let weak = (0..).map(ProofOfWork).find(|it| it.bits(peer) + 1 == u32::from(WORK_BITS));
    let intruders = [
        (local(&peers[2], proof, Hash([2; 32])), Fault::WrongNetwork),
        (local(&peers[2], weak.context("every proof is good")?, NETWORK), Fault::TooLittleWork),
        (local(&peers[2], proof, NETWORK).claiming(other.address()), Fault::WrongIdentity),
    ];
    for (intruder, fault) in &intruders {
        for sides in [[&one, intruder], [intruder, &one]] {
            let ending = handshake(sides, LinkKind::Stream, rng).map(|(_, peers)| peers);
            same("a handshake with an intruder", ending, Err(*fault))?;
        }
    }

    let mut open = |kind| {
        let (sessions, peers) = handshake([&one, &other], kind, rng)
            .map_err(|fault| anyhow!("an honest handshake fails: {fault:?}"))?;
        same("the authenticated peers", peers, vec![other.address(), one.address()])?;
        Ok::<_, anyhow::Error>(sessions)
    };
    let (streams, datagrams) =
        ([(); 4].map(|()| open(LinkKind::Stream)), open(LinkKind::Datagram)?);
    for (attack, sessions) in streams.into_iter().enumerate() {
        stream(sessions?, attack, rng)?;
    }
    replay_window(datagrams, rng)
}

/// Returns the initiator and the responder, and the peer that each has authenticated.
fn handshake(
    [first, second]: [&LocalIdentity; 2],
    kind: LinkKind,
    rng: &mut TestRng,
) -> Result<([Session; 2], Vec<Address>), Fault> {
    let (initiator, mut frame) = Session::initiate(first, Rng::new(rng.bytes32()), MTU, kind);
    let responder = Session::accept(second, Rng::new(rng.bytes32()), MTU, kind);
    let (mut sessions, mut peers) = ([initiator, responder], Vec::new());
    for side in [1, 0, 1] {
        for outcome in sessions[side].handle(&frame)? {
            match outcome {
                Outcome::Reply(reply) => frame = reply,
                Outcome::Established(peer) => peers.push(peer),
                Outcome::Message(_) => {}
            }
        }
    }
    Ok((sessions, peers))
}

/// Messages of any size arrive unchanged. A record that is repeated, skipped, changed or reflected
/// ends the session.
fn stream(
    [mut sender, mut receiver]: [Session; 2],
    attack: usize,
    rng: &mut TestRng,
) -> Result<()> {
    let mut last = Bytes::new();
    for _ in 0..4 {
        let bytes =
            (rng.below(4) as usize * FRAGMENT_BYTES + rng.below(3) as usize).saturating_sub(1);
        let (mut message, mut outcomes) = (vec![0; bytes], Vec::new());
        rng.stream().fill(&mut message);
        for frame in sender.seal(&message)? {
            ensure!(frame.len() <= MTU as usize, "a frame exceeds the MTU");
            let is_readable = |start: &[u8; 16]| frame.windows(16).any(|it| it == start);
            ensure!(!message.first_chunk().is_some_and(is_readable), "a record is not encrypted");
            let outcome = receiver.handle(&frame);
            outcomes.extend(outcome.map_err(|fault| anyhow!("a record is rejected: {fault:?}"))?);
            last = frame;
        }
        let is_intact = outcomes == [Outcome::Message(message.into())];
        ensure!(is_intact, "a message of {bytes} bytes does not arrive unchanged");
    }
    let (next, later) = (sender.seal(b"next")?.remove(0), sender.seal(b"later")?.remove(0));
    let (what, result) = match attack {
        0 => ("repeated", receiver.handle(&last)),
        1 => ("early", receiver.handle(&later)),
        2 => {
            let mut changed = next.to_vec();
            changed[rng.below(next.len() as u64) as usize] ^= 1 << rng.below(8);
            ("changed", receiver.handle(&changed.into()))
        }
        _ => {
            let reflected = receiver.seal(b"own")?.remove(0);
            ("reflected", receiver.handle(&reflected))
        }
    };
    ensure!(result.is_err(), "a {what} record is not a fault");
    ensure!(attack > 0 || result == Err(Fault::Replay), "a replay is reported as {result:?}");
    ensure!(receiver.handle(&next).is_err(), "a session goes on after a {what} record");
    Ok(())
}

/// Datagrams are accepted once each, in any order within the window.
fn replay_window([mut sender, mut receiver]: [Session; 2], rng: &mut TestRng) -> Result<()> {
    let frames = (0..600).map(|_| Ok(sender.seal(b"")?.remove(0))).collect::<Result<Vec<_>>>()?;
    let (mut seen, mut newest) = (SortedSet::new(), 0_usize);
    for _ in rng.steps(200) {
        let step = pick(rng, &[-129, -128, -127, -64, -3, -2, -1, 0, 1, 1, 2, 3, 5]);
        let step = if rng.below(60) == 0 { pick(rng, &[127, 128, 129]) } else { step };
        let number = newest.saturating_add_signed(step).min(frames.len() - 1);
        let is_new = number + REPLAY_WINDOW > newest && seen.insert(number);
        let messages = receiver.handle(&frames[number]).map(|it| it.len());
        same("messages", messages, Ok(usize::from(is_new)))
            .with_context(|| format!("record {number} after {newest}"))?;
        newest = newest.max(number);
    }
    Ok(())
}
