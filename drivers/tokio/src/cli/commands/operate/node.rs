//! `node`: runs the node of a data directory until it receives a signal.

use bitcraps_host::config::Settings;
use bitcraps_store::data_dir::DataDir;

use crate::cli::args::NodeArgs;
use crate::cli::node::{founding, serve};
use crate::cli::output::Output;

pub(crate) async fn run(
    config: Settings,
    arguments: NodeArgs,
    output: Output,
) -> anyhow::Result<()> {
    let data_dir = DataDir::new(&config.data_dir.value);
    if let Some(path) = &arguments.genesis {
        founding::adopt(&data_dir, path)?;
    }
    if let Some(path) = &arguments.network_key {
        data_dir.adopt_key_in(path)?;
    }
    serve(config, arguments.accept_lost_journal, None, output, |_| {}).await
}
