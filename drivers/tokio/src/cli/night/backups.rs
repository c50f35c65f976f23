//! Tells a host how the game survives the loss of this computer.

use std::time::Duration;

use bitcraps_api::GameView;
use bitcraps_host::config::Settings;
use bitcraps_protocol::night::counted;
use bitcraps_store::backup::location;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::rescue::is_game;
use bitcraps_store::{Identity, host_options};
use bitcraps_tokio::api_client::Client;

use super::bots;
use crate::cli::game::standings::stored;
use crate::cli::output::aside;
use crate::cli::restore::advice;
use crate::cli::shell;

/// Tells the host how the backup target brings the game back. The node reports one that is absent.
pub(crate) fn note_target(config: &Settings) {
    let config = &config.for_start();
    let data_dir = DataDir::new(&config.data_dir.value);
    let Ok(Some(target)) = advice::open(config, config.backup_target().as_deref()) else { return };
    if config.backup_location().is_some_and(|location| location.absence().is_some()) {
        return;
    }
    let (place, every) = (target.place(), interval(config.backup_every.value));
    aside(&format!(
        "note: the game is backed up to {place} every {every}. Write down your recovery phrase \
         (`bitcraps key export`) in case this disk is lost.\n{}",
        advice::guide(&data_dir).after_loss(&place)
    ));
}

fn interval(every: Duration) -> String {
    match every.as_secs() {
        3600 => "hour".into(),
        60 => "minute".into(),
        1 => "second".into(),
        seconds if seconds.is_multiple_of(60) => counted(seconds / 60, "minute"),
        seconds => counted(seconds, "second"),
    }
}

/// Returns the warning for a `game` with guests whose host has neither chosen nor declined a target.
pub(super) fn reminder(config: &Settings, game: &GameView) -> Option<String> {
    let data_dir = DataDir::new(&config.data_dir.value);
    if has_decided(config) || !has_guests(&data_dir, game) {
        return None;
    }
    let mut words = host_options::stored(&data_dir);
    words.extend(["--backup", "FOLDER"].map(String::from));
    Some(format!(
        "this game is not backed up to another disk, and would be lost with this computer.\n\
         Write down the recovery phrase: bitcraps key export\n\
         Back up now, to a FOLDER on a USB stick or the like: bitcraps backup create --target FOLDER\n\
         To keep backing up, start once with: {}\n\
         To do without, and end this warning, start once with --backup off",
        shell::host_command(words)
    ))
}

/// Returns the [`reminder`] for `doctor`, which has the `client` of a node that is running.
pub(crate) async fn diagnose(config: &Settings, client: Option<&Client>) -> Option<String> {
    let data_dir = DataDir::new(&config.data_dir.value);
    if !is_game(&data_dir) || has_decided(config) {
        return None;
    }
    // Other checks report why the game cannot be read.
    let own = Identity::outside(data_dir.directory()).ok()??.address.peer.to_string();
    let game = match client {
        Some(client) => client.game(&own).await.ok()?,
        None if data_dir.moved_marker().exists() => return None,
        None => stored::game(&data_dir, Some(&own)).ok()??,
    };
    reminder(config, &game)
}

fn has_decided(config: &Settings) -> bool {
    config.backup.value.is_some()
        || config.isolated.value
        || config.is_backup_off()
        || location::is_decided(&DataDir::new(&config.data_dir.value))
}

fn has_guests(data_dir: &DataDir, game: &GameView) -> bool {
    let bots = bots::keys(data_dir);
    let mut players = game.overall.players.iter().map(|row| &row.player.peer);
    players.any(|player| *player != game.host.peer && !bots.contains(player))
}
