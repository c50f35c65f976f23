//! Twins (Bano et al., *Twins: BFT systems made robust*, 2021) on consensus alone. Without the mesh
//! and the chain, a scenario runs in a tenth of the time.

use alloc::boxed::Box;
use core::cell::Cell;
use core::time::Duration;

use super::Message;
use super::cluster::ConsensusCluster;
use crate::hooks::Signatures;

const HOP: Duration = Duration::from_millis(10);
/// The validator that runs twice.
const TWIN: usize = 0;
/// The limit, in hops, for finalizing a few more blocks once only one twin is active.
const MAX_HOPS: u32 = 100_000;

/// Runs `nodes` validators, the first of which is a pair of twins. For each view and twin, `rounds`
/// has a bit mask of the validators that receive its messages; after the last round, all receive
/// only the first twin's. Returns the height at which the scenario passed.
///
/// # Panics
///
/// If honest validators disagree, one breaks a promise, or three more blocks are not finalized.
pub fn twins(nodes: usize, rounds: &[[u64; 2]], seed: u64, signatures: Signatures) -> u64 {
    let (last, now) = (rounds.len() as u64, Cell::new(1));
    let mut cluster = ConsensusCluster::signed(nodes, &[TWIN], seed, signatures);
    cluster.network = Box::new(|from, to, message, _| {
        let twin = match from {
            TWIN => 0,
            from if from == nodes => 1,
            _ => return Some(HOP),
        };
        let view = match message {
            Message::Proposal(proposal) => proposal.vote.view().0,
            Message::Vote(vote) => vote.view().0,
            Message::Certificate(certificate) => certificate.view().0,
            _ => now.get(),
        };
        now.set(view.max(now.get()));
        let index = usize::try_from(view.saturating_sub(1)).unwrap_or(usize::MAX);
        let round = rounds.get(index).unwrap_or(&[u64::MAX, 0]);
        (round[twin] >> (to - 1) & 1 == 1).then_some(HOP)
    });
    while cluster.greatest_view().0 <= last {
        cluster.run(HOP);
    }
    let goal = cluster.greatest_height() + 3;
    let mut hops_left = MAX_HOPS;
    while cluster.least_height(&[TWIN]) < goal {
        cluster.run(HOP);
        hops_left -= 1;
        assert!(hops_left > 0, "no further blocks were finalized");
    }
    cluster.assert_agreement(&[TWIN]);
    goal
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn twins_preserve_agreement_with_either_signature_scheme() {
        let rounds = [[0b011, 0b110], [0b101, 0b010], [0b111, 0b111]];
        for signatures in [Signatures::remembered(), Signatures::StandIn([1; 32])] {
            assert!(twins(4, &rounds, 1, signatures) >= 3);
        }
    }
}
