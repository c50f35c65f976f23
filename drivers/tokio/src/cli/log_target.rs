//! Log targets that differ from their module's path. Users name targets in `--log` filters, and
//! read them in the field `target`, so these keep their released names.

pub(crate) const ARRIVAL: &str = "bitcraps::cli::operate::arrival";
pub(crate) const BOT: &str = "bitcraps::cli::dev::bot";
pub(crate) const DIRECTOR: &str = "bitcraps::cli::host::director";
pub(crate) const NODE: &str = "bitcraps::cli::operate::node";
pub(crate) const STOP_WAIT: &str = "bitcraps::cli::operate::stop_wait";
pub(crate) const VALIDATORS: &str = "bitcraps::cli::network::validators";
