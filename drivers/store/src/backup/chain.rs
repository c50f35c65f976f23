//! Finds the files that hold the blocks before a backup, from their names alone.

use std::cmp::Reverse;

use bitcraps_protocol::block::Height;

use super::Backup;

/// Returns `last`, preceded by those of `files` that have its earlier blocks, oldest first. Two
/// neighbours may overlap, and blocks that no file has leave a gap.
pub fn chain(files: &[Backup], last: &Backup) -> Vec<Backup> {
    let chain = std::iter::successors(Some(last), |next| predecessor(files, next));
    let mut chain: Vec<_> = chain.cloned().collect();
    chain.reverse();
    chain
}

/// Returns the gaps of `chain`, oldest first: the last height before each, and the last in it.
pub fn gaps(chain: &[Backup]) -> Vec<(Height, Height)> {
    let ends = [Height(0)].into_iter().chain(chain.iter().map(|file| file.newest));
    ends.zip(chain.iter().map(|file| file.after)).filter(|(end, next)| end < next).collect()
}

fn predecessor<'a>(files: &'a [Backup], next: &Backup) -> Option<&'a Backup> {
    let earlier = || files.iter().filter(|it| it.origin == next.origin && it.after < next.after);
    let adjoining = earlier().filter(|file| file.leads_to(next));
    // Names of releases up to 0.8.0 show the branch only where two files meet exactly.
    let best = adjoining.min_by_key(|file| {
        let is_doubtful = file.newest > next.after && file.branch() == 0;
        (is_doubtful, !file.is_history(), file.after, Reverse(file.created))
    });
    best.or_else(|| {
        let below =
            || earlier().filter(|file| file.newest < next.after && file.branch() == next.branch());
        // Among those releases' files, a higher one may be of a branch that was abandoned since.
        let undated = below().filter(|file| file.stamp().is_none() && file.created <= next.created);
        let candidates = below().filter(|file| file.stamp().is_some());
        let candidates = candidates.chain(undated.max_by_key(|file| (file.created, file.newest)));
        candidates.max_by_key(|file| (file.newest, Reverse(file.after)))
    })
}

impl Backup {
    /// Returns whether it seems to have the block after which `next` begins.
    fn leads_to(&self, next: &Self) -> bool {
        match (self.tags, next.tags) {
            _ if self.newest < next.after => false,
            (_, Some(_)) if self.newest > next.after => self.branch() == next.branch(),
            (Some(own), Some(other)) => own.tip == other.base,
            (None, _) | (_, None) => self.newest == next.after && self.created <= next.created,
        }
    }
}
