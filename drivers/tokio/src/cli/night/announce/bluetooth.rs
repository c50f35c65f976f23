//! The part of the invitation for guests who join over Bluetooth.

use std::convert::Infallible;
use std::time::Duration;

use bitcraps_host::api::RadioCode;
use bitcraps_tokio_node::runtime::Running;
use serde::Serialize;
use serde_json::json;
use tokio::time::sleep;

use super::layout::INDENT;
use crate::cli::exit;
use crate::cli::output::Output;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The code of a group link, and the command that guests type.
#[derive(Serialize)]
pub(crate) struct BluetoothInvitation {
    code: String,
    command: String,
}

impl BluetoothInvitation {
    pub(crate) fn of(ticket: &str) -> Option<Self> {
        let code = RadioCode::of(&ticket.parse().ok()?)?.to_string();
        Some(Self { command: format!("bitcraps join {code} --bluetooth on"), code })
    }

    /// Puts the command on a line of its own, where it does not get the host's data directory.
    pub(crate) fn lines(&self) -> [String; 2] {
        [
            "Over Bluetooth, guests need the program, not a browser. They run:".into(),
            format!("{INDENT}{}", self.command),
        ]
    }
}

/// Tells the host when guests cannot discover this computer, and when they can again.
pub(crate) async fn report(running: &Running, output: Output) -> Infallible {
    let mut reported = None;
    while running.is_on_bluetooth() {
        sleep(POLL_INTERVAL).await;
        let Some(radio) = running.handle().services().bluetooth() else { continue };
        let problem = radio.why_undiscoverable();
        let line = match &problem {
            _ if problem == reported => continue,
            Some(problem) => format!("warning: guests cannot find you over Bluetooth: {problem}"),
            None if radio.is_advertising() => "Guests can find you over Bluetooth again.".into(),
            None => continue,
        };
        reported = problem;
        if let Err(error) = output.answer(&json!({ "news": [&line] }), || line.clone()) {
            exit::print_error(&error, output);
        }
    }
    std::future::pending().await
}
