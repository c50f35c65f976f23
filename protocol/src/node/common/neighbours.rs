//! What a node's neighbours say about the end of the chain. A driver needs it to tell whether the
//! node's latest block is current. Nothing here affects an output or a deadline.

use crate::block::Height;

/// The heights that a node's neighbours have reported, compared with its own.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct NeighbourHeights {
    /// The number of neighbours that can send blocks. Light nodes, relays and the peers whose
    /// network key this node lacks cannot.
    pub sources: usize,
    /// The highest final height that any of them claims; `None` before the first report. It may be
    /// a lie.
    pub claimed: Option<Height>,
    /// The highest height that more validators claim than may be faulty.
    pub vouched: Option<Height>,
    /// Whether a quorum of validators, counting this node, reports no later block than its own.
    pub is_level_with_quorum: bool,
}
