//! Parses a running node's metrics.

use bitcraps_protocol::collections::SortedMap;
use bitcraps_tokio::api_client::{Client, ClientError};

/// Returns each sample's value, keyed by its name followed by its labels, if any.
pub(crate) async fn read(client: &Client) -> Result<SortedMap<String, f64>, ClientError> {
    let mut lines = client.metrics().await?;
    let mut metrics = SortedMap::new();
    while let Some(line) = lines.next().await? {
        let line = String::from_utf8_lossy(&line);
        if let Some((name, value)) = line.trim().rsplit_once(' ')
            && let Ok(value) = value.parse()
        {
            metrics.insert(name.trim_end_matches("{}").to_owned(), value);
        }
    }
    Ok(metrics)
}
