//! Deprecated items, and the handling of responses from older nodes. The crate root re-exports the
//! items at their released paths.

#![allow(deprecated, reason = "this module defines them")]

mod failure;
mod functions;
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `proofs`")]
pub mod proved;

use bitcraps_protocol::node::Abstention;

pub(crate) use self::failure::cause_of;
pub use self::failure::{Failure, FailureCause};
pub use self::functions::*;
use crate::StatusView;
use crate::gateway::{PageEndpoint, Routes};

impl Routes {
    /// Returns the page endpoint of each node at each gateway, with the gateway's token.
    #[doc(hidden)]
    #[deprecated(since = "0.5.0", note = "build them from `nodes` and `gateways`")]
    pub fn doors(&self) -> impl Iterator<Item = PageEndpoint> {
        self.nodes.iter().filter_map(|node| node.door).flat_map(|key| {
            self.gateways.iter().cloned().map(move |gateway| PageEndpoint::Door { key, gateway })
        })
    }
}

/// Recognizes the abstention of a node before 0.6.0, which sends only its description.
pub(crate) fn abstains_for(status: &StatusView, cause: Abstention) -> bool {
    status.abstains.as_deref() == Some(cause.reason())
}
