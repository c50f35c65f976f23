//! Reports where a sole validator that went back in time has fetched its lost blocks from. A peer
//! that alone has them can choose how many to return, which only people can notice.

use bitcraps_protocol::node::Node;

#[derive(Default)]
pub(crate) struct LostBlocks {
    is_reported: bool,
}

impl LostBlocks {
    /// Logs the sources once, when the node has stopped waiting for more.
    pub(crate) fn report_if_due(&mut self, node: &Node) {
        if self.is_reported || node.awaits_lost_blocks() {
            return;
        }
        for (peer, blocks) in node.recovered_blocks() {
            self.is_reported = true;
            tracing::warn!(
                peer = peer.short(),
                blocks,
                "a peer has returned blocks that the journal lacked, and may have kept later ones; \
                 ask the players to check their balances"
            );
        }
    }
}
