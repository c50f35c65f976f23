//! Reports changes of the validators in the terminal of a running node.

use std::convert::Infallible;
use std::time::Duration;

use bitcraps_host::api::{self, TrustView};
use bitcraps_tokio::data_dir::DataDir;
use bitcraps_tokio::runtime::Running;
use tokio::time::sleep;

use super::output::{Output, aside};

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Prints the trust assumptions whenever they differ from the last ones `shown`.
pub(crate) async fn report(
    running: &Running,
    mut shown: Option<TrustView>,
    output: Output,
) -> Infallible {
    loop {
        let current = trust(running);
        if let Some(trust) = current.as_ref().filter(|_| current != shown) {
            say(output, &sentences(trust));
        }
        shown = current;
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns the trust assumptions, unless the node knows that its validator set is outdated.
pub(crate) fn trust(running: &Running) -> Option<TrustView> {
    let status = running.handle().status();
    let milestone = DataDir::new(running.data_dir()).milestone().ok().flatten();
    if milestone.is_some_and(|milestone| status.epoch < milestone.epoch) {
        return None;
    }
    api::status(&status).trust()
}

pub(crate) fn sentences(trust: &TrustView) -> String {
    format!("{} {}", trust.dice, trust.availability)
}

/// Prints a line. With `--json` it goes to standard error, after the one object on standard output.
fn say(output: Output, text: &str) {
    if output.json {
        aside(text);
    } else if let Err(error) = output.words(text) {
        tracing::debug!(%error, "cannot write to standard output");
    }
}
