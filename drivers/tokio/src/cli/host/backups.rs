//! Tells a host how the game survives the loss of this computer.

use bitcraps_tokio::config::Settings;
use bitcraps_tokio::data_dir::DataDir;

use super::advice;
use crate::cli::output::aside;

/// Tells the host how the configured target brings the game back.
pub(super) fn note_target(config: &Settings) {
    let Ok(Some(target)) = advice::open(config, None) else { return };
    let place = target.place();
    aside(&format!(
        "note: the game is backed up to {place}. Write down your recovery phrase (`bitcraps key \
         export`) in case this disk is lost.\n{}",
        advice::guide(&DataDir::new(&config.data_dir.value)).after_loss(&place)
    ));
}
