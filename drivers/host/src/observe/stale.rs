//! Describes a node that is not current, for its health checks, its status and its errors.

use crate::runtime::Handle;
use crate::runtime::currency::Lag;

impl Lag {
    /// Says why the node behind `handle` is not current, and up to which block it knows the chain.
    pub(crate) fn describe(self, handle: &Handle) -> String {
        let reason = match self {
            Self::NoPeer if handle.is_isolated() => "is isolated",
            Self::NoPeer => "is cut off: it has no peer that can send it blocks",
            Self::NoBlocks => "gets no new blocks from its peers",
            Self::CatchingUp => "is catching up",
            Self::Restored => "may have lost its latest blocks",
        };
        format!("this node {reason}, and knows the chain up to block {}", handle.status().height)
    }

    /// Returns the suggested fix.
    pub(crate) const fn advice(self) -> &'static str {
        match self {
            Self::NoPeer => "`bitcraps status` lists the unreachable peers and the reasons",
            Self::NoBlocks | Self::Restored => "`bitcraps status` shows what it is waiting for",
            Self::CatchingUp => {
                "wait if the height in `bitcraps status` is increasing; otherwise it lists the \
                 missing validators"
            }
        }
    }
}
