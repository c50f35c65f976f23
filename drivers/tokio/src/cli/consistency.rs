//! Applies `--fresh`, `--min-height` and `--stale` to a command's reads.

use bitcraps_host::api::Consistency;
use bitcraps_tokio::api_client::{Client, ClientError};

/// Returns a client whose reads meet `demand`. All of them share one confirmation by the network.
pub(super) async fn client(client: &Client, demand: Consistency) -> Result<Client, ClientError> {
    let client = client.with_consistency(demand);
    if !demand.needs_block() {
        return Ok(client);
    }
    let mut reached = Consistency::at_least(client.status().await?.height);
    reached.stale = demand.stale;
    Ok(client.with_consistency(reached))
}
