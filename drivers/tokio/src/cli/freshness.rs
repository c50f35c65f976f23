//! Applies `--fresh` and `--min-height` to a command's reads, and warns of old figures.

use std::time::Duration;

use bitcraps_host::api::Consistency;
use bitcraps_tokio::api_client::{Client, ClientError};
use tokio::time::timeout;

use super::output::{aside, grouped, quantity};

/// An idle network finalizes a block every ten seconds, and dates it by its parent's votes.
const MAX_AGE: Duration = Duration::from_secs(25);
const STATUS_TIMEOUT: Duration = Duration::from_secs(3);

/// Returns a client whose reads meet `demand`. All of them share one confirmation by the network.
pub(super) async fn client(client: Client, demand: Consistency) -> Result<Client, ClientError> {
    if demand == Consistency::default() {
        return Ok(client);
    }
    let height = client.with_consistency(demand).status().await?.height;
    Ok(client.with_consistency(Consistency::at_least(height)))
}

/// Prints a warning if the figures that `client` has read may be out of date.
pub(super) async fn warn(client: &Client) {
    let Some(block) = client.newest_block() else { return };
    let mut problem = None;
    if let Ok(Ok(condition)) = timeout(STATUS_TIMEOUT, client.condition()).await {
        let status = &condition.status;
        // No other node can be ahead of the only validator.
        if status.validators == 1 && status.validator.is_some() && status.abstains.is_none() {
            return;
        }
        if status.peers.is_empty() {
            problem = Some("has no peers");
        } else if condition.stall.is_some_and(|stall| !stall.is_disk()) {
            problem = Some("is stalled");
        }
    }
    if let Some(text) = warning(block.height, block.age, problem) {
        aside(&text);
    }
}

fn warning(height: u64, age: Duration, problem: Option<&str>) -> Option<String> {
    if age <= MAX_AGE && problem.is_none() {
        return None;
    }
    let age = match age.as_secs() {
        seconds @ ..120 => quantity(seconds, "second"),
        seconds @ 120..7200 => quantity(seconds / 60, "minute"),
        seconds => quantity(seconds / 3600, "hour"),
    };
    let problem = problem.map(|it| format!(", and the node {it}")).unwrap_or_default();
    Some(format!(
        "warning: this may be out of date: block {} is {age} old{problem}. To see why: bitcraps \
         doctor",
        grouped(height)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_block_is_reported_and_that_of_an_idle_network_is_not() {
        let after = |seconds| warning(7, Duration::from_secs(seconds), None);
        assert_eq!(after(21), None);
        let expected = "warning: this may be out of date: block 7 is 26 seconds old. To see why: \
                        bitcraps doctor";
        assert_eq!(after(26).as_deref(), Some(expected));
    }
}
