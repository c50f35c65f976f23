//! Bluetooth LE links, available with the `bluetooth` feature.

#[cfg_attr(not(feature = "bluetooth"), path = "radio/no_join.rs")]
mod join;

use std::sync::Arc;

use bitcraps_host::Handle;
use bitcraps_host::api::Service;
use bitcraps_host::config::Settings;

/// An error from starting Bluetooth. A missing or failing adapter is not an error; it is retried.
#[derive(Debug, thiserror::Error)]
pub enum RadioError {
    /// The crate was built without the `bluetooth` feature.
    #[error(
        "this build has no Bluetooth support; use --bluetooth off, or reinstall with: {}",
        crate::features::install_command("bluetooth-vendored")
    )]
    NotBuilt,
    /// The operating system could not provide a thread or random bytes.
    #[error("cannot start Bluetooth: {0}")]
    Start(std::io::Error),
}

/// A node discovered over Bluetooth.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Heard {
    /// A prefix of the network id, in hexadecimal.
    pub network: String,
    /// A prefix of the node's key, in hexadecimal.
    pub node: String,
    /// The number of open tables that the node advertises; 255 means 255 or more.
    pub tables: u8,
    /// The address of its Bluetooth device.
    pub device: String,
    /// The signal strength in dBm, if known.
    pub rssi: Option<i16>,
}

/// Tries the adapters of the settings for a few seconds. Returns `None` without Bluetooth support.
#[doc(hidden)]
pub async fn inspect(config: &Settings) -> Option<bitcraps_api::BluetoothView> {
    built::inspect(config).await
}

/// Fails if this build has no Bluetooth support.
#[doc(hidden)]
pub const fn check() -> Result<(), RadioError> {
    if cfg!(feature = "bluetooth") { Ok(()) } else { Err(RadioError::NotBuilt) }
}

pub use built::{Radio, look_around};
#[doc(hidden)]
pub use join::{fetch_genesis, redeem_code};

#[cfg(not(feature = "bluetooth"))]
mod built {
    use std::time::Duration;

    use super::{Arc, Handle, Heard, RadioError, Service, Settings};

    /// The Bluetooth links of a node; uninhabited in this build.
    pub enum Radio {}

    impl Radio {
        pub(crate) fn start(
            config: &Settings,
            _handle: &Handle,
            _service: &Arc<Service>,
        ) -> Result<Option<Self>, RadioError> {
            if config.bluetooth.value { Err(RadioError::NotBuilt) } else { Ok(None) }
        }

        pub(crate) async fn stop(self) {
            match self {}
        }
    }

    pub(super) async fn inspect(_config: &Settings) -> Option<bitcraps_api::BluetoothView> {
        None
    }

    /// Scans for nodes; not supported in this build.
    ///
    /// # Errors
    ///
    /// Always fails, with a message for the user.
    pub async fn look_around(_span: Duration) -> Result<Vec<Heard>, String> {
        Err(RadioError::NotBuilt.to_string())
    }
}

#[cfg(feature = "bluetooth")]
mod built {
    use std::time::Duration;

    use bitcraps_btleplug::system::System;
    use bitcraps_btleplug::transport::reaches_game;
    use bitcraps_btleplug::{
        Bluetooth, Card, Config as RadioConfig, Policy, Profile as RadioProfile,
    };
    use bitcraps_host::config::Profile;
    use data_encoding::HEXLOWER;
    use tokio::sync::watch;
    use tokio::task::JoinSet;
    use tokio::time::sleep;

    use super::{Arc, Handle, Heard, RadioError, Service, Settings};
    use crate::task::blocking;

    const TABLE_COUNT_INTERVAL: Duration = Duration::from_secs(5);
    const REACHABILITY_INTERVAL: Duration = Duration::from_secs(2);

    /// The Bluetooth links of a node.
    pub struct Radio {
        bluetooth: Bluetooth,
        /// Aborted on drop.
        _tasks: JoinSet<()>,
    }

    impl Radio {
        pub(crate) fn start(
            config: &Settings,
            handle: &Handle,
            service: &Arc<Service>,
        ) -> Result<Option<Self>, RadioError> {
            if !config.bluetooth.value {
                return Ok(None);
            }
            let status = handle.status();
            let profile = match config.profile.value {
                Profile::Desktop => RadioProfile::Desktop,
                Profile::Mobile => RadioProfile::Mobile,
            };
            let mut seed = [0; 32];
            getrandom::fill(&mut seed).map_err(|error| RadioError::Start(error.into()))?;
            let card = Card::of(status.network, status.peer);
            let policy = Policy { frame_bytes: config.frame.value, ..profile.policy() };
            let radio = RadioConfig { card, policy, seed };
            let system = System { adapters: config.adapters.value.clone() };
            let bluetooth = Bluetooth::start(handle.links(), radio, system);
            let bluetooth = bluetooth.map_err(RadioError::Start)?;
            let mut tasks = JoinSet::new();
            tasks.spawn(count_tables(handle.clone(), bluetooth.tables()));
            tasks.spawn(report_reachability(handle.clone(), bluetooth.reaches_game()));
            tasks.spawn(super::join::update_offer(service.clone(), bluetooth.offer()));
            Ok(Some(Self { bluetooth, _tasks: tasks }))
        }

        pub(crate) async fn stop(self) {
            blocking(|| self.bluetooth.shut_down()).await;
        }
    }

    /// Tells the driver whether the node reaches its game.
    async fn report_reachability(handle: Handle, reported: watch::Sender<bool>) {
        loop {
            let reaches = reaches_game(&handle.status());
            reported.send_if_modified(|before| std::mem::replace(before, reaches) != reaches);
            sleep(REACHABILITY_INTERVAL).await;
        }
    }

    /// Keeps the advertised number of open tables up to date.
    async fn count_tables(handle: Handle, advertised: watch::Sender<u8>) {
        loop {
            let advertised = advertised.clone();
            handle.query(move |node| {
                let open = node.state().tables().take(u8::MAX.into()).count() as u8;
                advertised.send_if_modified(|before| std::mem::replace(before, open) != open);
            });
            sleep(TABLE_COUNT_INTERVAL).await;
        }
    }

    pub(super) async fn inspect(config: &Settings) -> Option<bitcraps_api::BluetoothView> {
        let system = System { adapters: config.adapters.value.clone() };
        Some(bitcraps_btleplug::inspect(system, Duration::from_secs(3)).await)
    }

    /// Scans for nodes for the duration `span`.
    ///
    /// # Errors
    ///
    /// Fails if there is no usable adapter, with a message that suggests a fix.
    pub async fn look_around(span: Duration) -> Result<Vec<Heard>, String> {
        let heard = bitcraps_btleplug::look_around(System::default(), span).await?;
        let heard = heard.into_iter().map(|one| Heard {
            network: HEXLOWER.encode(&one.card.network),
            node: HEXLOWER.encode(&one.card.node),
            tables: one.tables,
            device: one.device,
            rssi: one.rssi,
        });
        Ok(heard.collect())
    }
}
