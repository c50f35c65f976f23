//! Forces a Bluetooth LE connection to a dual-mode device.
//!
//! BlueZ selects the bearer itself, and prefers BR/EDR if a public address advertises both
//! (`select_conn_bearer` in its `src/device.c`), as a discoverable Linux machine does. Nodes do
//! not serve BR/EDR. A socket can select the bearer: the kernel connects for it, the peer refuses
//! its channel, and BlueZ adopts the connection as an incoming one (`connect_cb` in
//! `src/gatt-database.c`).

use std::io;
use std::time::Duration;

use bluer::l2cap::{PSM_LE_MAX, Socket, SocketAddr, Stream};
use bluer::{Adapter, Address, AddressType, Device, Session};
use tokio::time::sleep;

use super::call;
use crate::radio::Port;

/// The interval for polling BlueZ until it has resolved the device's services.
const AGAIN: Duration = Duration::from_millis(300);
/// The flag of an advertisement that says "BR/EDR not supported".
const NO_CLASSIC: u8 = 0x04;

/// An LE-only connector for one device.
pub(super) struct LowEnergy {
    pub(super) session: Session,
    pub(super) port: Port,
}

impl LowEnergy {
    /// Whether BlueZ may choose BR/EDR, because the device advertises it. Older versions of BlueZ
    /// do not report that; the fallback is whether the adapter supports BR/EDR, and so has a
    /// device class.
    pub(super) async fn is_needed(&self) -> bool {
        let Ok((adapter, device)) = self.ends() else { return false };
        let flags = call(device.advertising_flags()).await.ok().flatten().unwrap_or_default();
        let has_classic = match flags.first() {
            Some(flags) => flags & NO_CLASSIC == 0,
            None => call(adapter.class()).await != Ok(0),
        };
        has_classic && call(device.address_type()).await != Ok(AddressType::LeRandom)
    }

    /// Connects to the device's public address, without a time limit.
    pub(super) async fn connect(&self) -> Result<(), String> {
        let (adapter, device) = self.ends()?;
        let own =
            SocketAddr::new(call(adapter.address()).await?, call(adapter.address_type()).await?, 0);
        let socket = Socket::<Stream>::new_stream().and_then(|it| it.bind(own).map(|()| it));
        let socket = socket.map_err(|error| format!("no Bluetooth socket: {error}"))?;
        let there = SocketAddr::new(device.address(), AddressType::LePublic, PSM_LE_MAX);
        // Kept until the end: closing it would end a connection that is not complete.
        let channel = socket.connect(there).await;
        if let Err(error) = &channel
            && error.kind() != io::ErrorKind::ConnectionRefused
            && !call(device.is_connected()).await?
        {
            return Err(error.to_string());
        }
        while !call(device.is_services_resolved()).await? {
            sleep(AGAIN).await;
        }
        Ok(())
    }

    fn ends(&self) -> Result<(Adapter, Device), String> {
        let adapter =
            self.session.adapter(&self.port.adapter.0).map_err(|error| error.to_string())?;
        let address = self.port.device.0.parse::<Address>().map_err(|error| error.to_string())?;
        let device = adapter.device(address).map_err(|error| error.to_string())?;
        Ok((adapter, device))
    }
}
