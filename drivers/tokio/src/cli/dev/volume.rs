//! Measures the bytes that validators send and store per block.

use bitcraps_store::journal;
use bitcraps_tokio::api_client::{Client, ClientError};
use serde::Serialize;

use super::cluster::Cluster;
use crate::cli::node::metrics;

/// Totals over all validators at one point in time.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Volume {
    blocks: u64,
    sent: u64,
    journal: u64,
}

/// The average bytes per block and validator.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct BytesPerBlock {
    pub(super) sent: u64,
    pub(super) journal: u64,
}

impl Volume {
    pub(super) async fn of(cluster: &Cluster) -> Result<Self, ClientError> {
        let mut sum = Self::default();
        let query =
            |node: Client| async move { tokio::try_join!(metrics::read(&node), node.status()) };
        let nodes = cluster.query_all(query).await?.into_iter().zip(cluster.data_dirs());
        for ((metrics, status), data_dir) in nodes.take(cluster.validators()) {
            sum.sent += metrics.get("bitcraps_sent_bytes_total").map_or(0, |sent| *sent as u64);
            sum.blocks += status.height;
            sum.journal += journal::bytes(&journal::directory(data_dir));
        }
        Ok(sum)
    }

    /// Returns the averages since `earlier`; `None` without new blocks or if journals shrank.
    pub(super) fn since(self, earlier: Self) -> Option<BytesPerBlock> {
        let blocks = self.blocks.checked_sub(earlier.blocks)?;
        Some(BytesPerBlock {
            sent: self.sent.checked_sub(earlier.sent)?.checked_div(blocks)?,
            journal: self.journal.checked_sub(earlier.journal)?.checked_div(blocks)?,
        })
    }
}
