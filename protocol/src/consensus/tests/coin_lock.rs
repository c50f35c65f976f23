//! Model check of the lock (`docs/consensus.md`, "Safety"): nobody knows dice whose block can still
//! be dropped. It tries every set of votes that `n` validators, `b` of them Byzantine, can cast
//! about one view. Certificates and coins only count votes, so it is enough to vary how many honest
//! validators do each thing that S1 to S3 allow.

use alloc::vec::Vec;

/// The votes of one honest validator that concern view u, for which the leader may have proposed
/// two blocks A and B.
#[derive(Clone, Copy, Debug)]
struct Said {
    notarized: Option<Block>,
    finalized: Option<Block>,
    /// Whether a nullify vote of view u or a later one, with h < u, promises never to finalize u.
    promised: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Block {
    A,
    B,
}

/// The sizes of the validator set, a quorum and a coin.
#[derive(Clone, Copy, Debug)]
struct Counting {
    validators: u32,
    quorum: u32,
    shares: u32,
}

impl Said {
    /// All combinations that S1 to S3 allow: at most one notarize and one finalize vote, and no
    /// finalize vote against a promise or after notarizing another block. Their order does not
    /// matter.
    fn all() -> Vec<Self> {
        let blocks = [None, Some(Block::A), Some(Block::B)];
        let mut all = Vec::new();
        for notarized in blocks {
            for finalized in blocks {
                for promised in [false, true] {
                    let broken = finalized.is_some() && promised;
                    let other = finalized.is_some() && notarized.is_some();
                    if !broken && (!other || finalized == notarized) {
                        all.push(Self { notarized, finalized, promised });
                    }
                }
            }
        }
        all
    }
}

/// Whether some reachable set of votes makes the coin of A known, while B is notarized too or a
/// nullification lets a later block skip the view.
fn dice_can_be_undone(counting: Counting, corrupt: u32) -> bool {
    let all = Said::all();
    let mut counts: Vec<u32> = all.iter().map(|_| 0).collect();
    let honest = counting.validators - corrupt;
    spread(&mut counts, 0, honest, &mut |counts| {
        let votes = |is: &dyn Fn(&Said) -> bool| -> u32 {
            let said = all.iter().zip(counts).filter(|(said, _)| is(said));
            corrupt + said.map(|(_, count)| count).sum::<u32>()
        };
        let notarized = |block| votes(&|said| said.notarized == Some(block)) >= counting.quorum;
        let finalized = |block| votes(&|said| said.finalized == Some(block));
        // S3: honest validators finalize only with the notarization.
        let reachable = [Block::A, Block::B]
            .into_iter()
            .all(|block| notarized(block) || finalized(block) == corrupt);
        let known = finalized(Block::A) >= counting.shares;
        let skipped = votes(&|said| said.promised) >= counting.quorum;
        reachable && known && (notarized(Block::B) || skipped)
    })
}

/// Whether `undone` holds for any distribution of `left` validators over the counts from `place`
/// on.
fn spread(
    counts: &mut [u32],
    node: usize,
    left: u32,
    undone: &mut impl FnMut(&[u32]) -> bool,
) -> bool {
    if node + 1 == counts.len() {
        counts[node] = left;
        return undone(counts);
    }
    (0..=left).any(|count| {
        counts[node] = count;
        spread(counts, node + 1, left - count, undone)
    })
}

const fn faults(validators: u32) -> u32 {
    (validators - 1) / 3
}

const fn right(validators: u32) -> Counting {
    let quorum = validators - faults(validators);
    Counting { validators, quorum, shares: quorum }
}

#[test]
fn known_dice_cannot_be_undone_by_fewer_than_n_minus_2f() {
    for n in 1..=10 {
        let lock = n - 2 * faults(n);
        for corrupt in 0..lock {
            assert!(!dice_can_be_undone(right(n), corrupt), "n = {n}, b = {corrupt}");
        }
        assert!(dice_can_be_undone(right(n), lock), "n = {n}: the bound is sharp");
    }
}

#[test]
fn a_lower_threshold_or_quorum_breaks_the_lock() {
    for n in 4..=10 {
        let f = faults(n);
        let few_shares = Counting { shares: f + 1, ..right(n) };
        assert!(dice_can_be_undone(few_shares, f), "n = {n}: a threshold of f + 1");
    }
    for n in [5, 6, 8, 9] {
        let f = faults(n);
        let classic = Counting { quorum: 2 * f + 1, shares: 2 * f + 1, ..right(n) };
        assert!(dice_can_be_undone(classic, f), "n = {n}: 2f + 1 of everything");
    }
}
