//! The state of the Bluetooth radio, for `GET /v1/status`.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

/// The state of a machine's Bluetooth radio.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct BluetoothView {
    /// The cause and its remedy, if the system has no adapter or its Bluetooth service has failed.
    pub failure: Option<String>,
    /// The reason why this operating system cannot advertise, if it cannot.
    pub limitation: Option<String>,
    /// The adapters in use.
    pub adapters: Vec<AdapterView>,
    /// The nodes of all networks whose advertisements arrived in the last 90 seconds.
    pub nearby: Vec<NearbyNodeView>,
    /// The number of frames sent. A frame counts once for each device that it is sent to.
    pub frames_sent: u64,
    /// The size of those frames in bytes, without the headers of Bluetooth itself.
    pub bytes_sent: u64,
}

/// The state of a Bluetooth adapter. Each problem names its cause and its remedy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct AdapterView {
    /// The adapter's system name, such as `hci0`.
    pub name: String,
    /// Whether it is switched on.
    pub on: bool,
    /// Whether it scans for other nodes. This stays true in the pauses between scans.
    pub scanning: bool,
    /// Whether it advertises, so that others can find it. It stops while it accepts no more links.
    pub advertising: bool,
    /// The reason why it is not on.
    pub power_problem: Option<String>,
    /// The reason why its latest scan failed.
    pub scan_problem: Option<String>,
    /// The reason why its latest advertisement failed.
    pub advertising_problem: Option<String>,
}

/// A node in Bluetooth range, as its unauthenticated advertisement describes it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct NearbyNodeView {
    /// A prefix of its public key.
    pub node: String,
    /// A prefix of its network's id.
    pub network: String,
    /// The address of its adapter.
    pub device: String,
    /// The signal strength in dBm, if known.
    pub rssi: Option<i16>,
}

impl BluetoothView {
    /// Whether any adapter advertises.
    pub fn is_advertising(&self) -> bool {
        self.adapters.iter().any(|adapter| adapter.advertising)
    }

    /// Returns all problems, each with its remedy.
    pub fn problems(&self) -> Vec<String> {
        let of_adapters = self.adapters.iter().flat_map(|adapter| {
            let all = [&adapter.power_problem, &adapter.scan_problem, &adapter.advertising_problem];
            all.into_iter().flatten().map(|problem| format!("{}: {problem}", adapter.name))
        });
        self.failure.iter().cloned().chain(of_adapters).collect()
    }

    /// Returns the cause and its remedy, if no adapter is able to advertise.
    pub fn why_undiscoverable(&self) -> Option<String> {
        self.limitation.clone().or_else(|| self.why_none(|it| it.advertising_problem.as_ref()))
    }

    /// Returns the cause and its remedy, if no adapter is able to scan.
    pub fn why_not_scanning(&self) -> Option<String> {
        self.why_none(|adapter| adapter.scan_problem.as_ref())
    }

    /// Returns the radio's failure, or the first problem if every adapter is off or has one.
    fn why_none(&self, problem: fn(&AdapterView) -> Option<&String>) -> Option<String> {
        let problems = self.adapters.iter().map(|adapter| {
            let problem = adapter.power_problem.as_ref().or(problem(adapter))?;
            Some(format!("{}: {problem}", adapter.name))
        });
        self.failure.clone().or_else(|| problems.collect::<Option<Vec<_>>>()?.into_iter().next())
    }
}
