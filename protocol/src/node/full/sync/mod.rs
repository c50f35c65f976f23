//! Snapshots, recovery, and serving light nodes.

pub(crate) mod proofs;
pub(crate) mod recovery;
pub(crate) mod snapshots;
pub(crate) mod submissions;
