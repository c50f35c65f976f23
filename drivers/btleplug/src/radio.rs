//! The interface to a Bluetooth radio: its commands, its events, and the trait [`Radio`]. The real
//! radio implements it, and so does the scripted one of the tests.
//!
//! An adapter has two roles at the same time. As a *central* it connects to devices, writes to them
//! and receives their notifications. As a *peripheral* it advertises, receives writes, and sends
//! notifications, which may also reach other subscribers. One connection between two devices
//! carries both roles.

use std::fmt;
use std::future::Future;
use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::mpsc;

use crate::monitor::Monitor;

/// An adapter of this machine, by its system name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Adapter(pub Arc<str>);

/// The address of a remote device, in the system's format.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Device(pub Arc<str>);

/// An adapter and another device: the two ends of a possible connection.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Port {
    /// The adapter of this machine.
    pub adapter: Adapter,
    /// The other device.
    pub device: Device,
}

/// The role in which this machine sends or receives a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    /// It writes to the device, and receives notifications.
    Central,
    /// It receives writes, and sends notifications.
    Peripheral,
}

/// Matches a [`Command::Send`] with its completion event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Token(pub u64);

/// The state of an adapter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Condition {
    /// The adapter is on.
    On {
        /// Whether it can advertise, so that others can find it.
        advertises: bool,
    },
    /// The adapter cannot be used.
    Off {
        /// The cause and a suggested fix.
        reason: String,
    },
}

/// Commands to a radio.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// Start or stop scanning.
    Scan {
        /// The adapter.
        adapter: Adapter,
        /// True to start, false to stop.
        on: bool,
    },
    /// Start or renew an advertisement, or stop advertising.
    Advertise {
        /// The adapter.
        adapter: Adapter,
        /// The service data to advertise, or `None` to stop.
        data: Option<Bytes>,
    },
    /// Connect, find the service and subscribe. Ends with [`Event::Connected`] or
    /// [`Event::Unreachable`].
    Connect {
        /// The adapter and the device.
        port: Port,
    },
    /// Close the connection, after all frames that were sent before.
    Disconnect {
        /// The adapter and the device.
        port: Port,
    },
    /// Send a frame: write it to the device, or notify a device that has written. Ends with
    /// [`Event::Left`], whether or not the frame was sent.
    Send {
        /// The adapter and the device.
        port: Port,
        /// The role of this machine.
        role: Role,
        /// The frame, of at most [`MOST_FRAME_BYTES`](crate::greeting::MOST_FRAME_BYTES).
        frame: Bytes,
        /// Identifies the command in [`Event::Left`].
        token: Token,
    },
}

/// Events of a radio.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// An adapter was found, or its state has changed.
    Adapter {
        /// The adapter.
        adapter: Adapter,
        /// Its state.
        condition: Condition,
    },
    /// An adapter was removed.
    Gone {
        /// The adapter.
        adapter: Adapter,
    },
    /// An advertisement of the service was received.
    Seen {
        /// The adapter and the device.
        port: Port,
        /// Signal strength in dBm, if known.
        rssi: Option<i16>,
        /// The advertised service data.
        data: Bytes,
    },
    /// A connection is ready: the service was found and subscribed to.
    Connected {
        /// The adapter and the device.
        port: Port,
    },
    /// Connecting failed, or the device has no such service.
    Unreachable {
        /// The adapter and the device.
        port: Port,
        /// The cause of the failure.
        reason: String,
    },
    /// A connection has ended.
    Disconnected {
        /// The adapter and the device.
        port: Port,
    },
    /// An adapter has lost its last subscriber, so nobody receives its notifications. The
    /// connections may stay, as they do when a process dies and its machine stays up.
    Unheard {
        /// The adapter.
        adapter: Adapter,
    },
    /// A frame arrived. Frames may be lost, repeated and reordered.
    Received {
        /// The adapter and the device.
        port: Port,
        /// The role of this machine. A central receives notifications, perhaps those of others.
        role: Role,
        /// The frame.
        frame: Bytes,
        /// The maximum frame size on this connection, in bytes. Known only to a peripheral.
        most_bytes: Option<u16>,
    },
    /// A [`Command::Send`] has ended, whether or not the frame was sent.
    Left {
        /// The token of the command.
        token: Token,
    },
}

/// A Bluetooth radio with any number of adapters.
pub trait Radio: Send {
    /// Executes `commands` and reports `events` until the radio fails. Returns the cause and a
    /// suggested fix. The caller restarts the radio after a failure or panic.
    ///
    /// Received frames and sightings are dropped if `events` is full. Other events wait for room.
    fn run(
        &mut self,
        commands: mpsc::Receiver<Command>,
        events: mpsc::Sender<Event>,
    ) -> impl Future<Output = String> + Send;

    /// Does the same as [`run`](Self::run), and reports the results of commands to `monitor`. By
    /// default, every scan and advertisement counts as successful.
    fn run_monitored(
        &mut self,
        mut commands: mpsc::Receiver<Command>,
        events: mpsc::Sender<Event>,
        monitor: Monitor,
    ) -> impl Future<Output = String> + Send {
        let (sender, forwarded) = mpsc::channel(1);
        let running = self.run(forwarded, events);
        let forwarding = async move {
            while let Some(command) = commands.recv().await {
                monitor.assume_success(&command);
                drop(sender.send(command).await);
            }
        };
        async {
            let mut running = std::pin::pin!(running);
            tokio::select! {
                reason = &mut running => reason,
                () = forwarding => running.await,
            }
        }
    }
}

impl fmt::Display for Adapter {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl fmt::Display for Device {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl fmt::Display for Port {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} from {}", self.device, self.adapter)
    }
}
