//! Advice about a network's rules, and for founders who have created two networks.

use std::path::Path;

use bitcraps_api::{ChangesView, ConditionView, OlderValidatorView};
use bitcraps_protocol::chain::Genesis;
use bitcraps_store::data_dir::{DataDir, read_genesis};
use bitcraps_tokio::api_client::Client;

use super::validators;
use crate::cli::output::aside;
use crate::cli::output::labels::Labels;

/// Names the validators that announce an older release, and describes an available upgrade.
pub(crate) async fn rules(
    client: &Client,
    condition: &ConditionView,
    changes: &ChangesView,
) -> Vec<String> {
    let older = &condition.older_validators;
    let labels = Labels::fetch(client, older.iter().map(|it| &it.peer)).await;
    let line = |OlderValidatorView { peer, rules, .. }: &OlderValidatorView| {
        let effect = if *rules < changes.rules { ", which cannot follow this network" } else { "" };
        format!(
            "validator {} announces an older release, with rules up to {rules}{effect}; ask its \
             operator to update it",
            labels.of(peer)
        )
    };
    older.iter().map(line).chain(validators::upgrade(changes, &condition.status)).collect()
}

/// Stores the genesis in `file`. If the data directory has another network of the same founders,
/// says how to take the key along.
pub(crate) fn adopt(data_dir: &DataDir, file: &Path) -> anyhow::Result<()> {
    let wanted = read_genesis(file)?;
    let is_twin = |own: Genesis| {
        own.network() != wanted.network()
            && own.validators.iter().any(|card| wanted.validators.contains(card))
    };
    if data_dir.genesis().is_ok_and(is_twin) {
        aside(&format!(
            "note: each `network new` creates another network, even from the same cards. To \
             validate on this one, take your key along: copy only {} into a new directory, and \
             repeat this command with that as --data-dir. If the key has never run on this \
             network, add --accept-lost-journal for that first start",
            data_dir.directory().join("identity").display()
        ));
    }
    Ok(data_dir.adopt(&wanted)?)
}
