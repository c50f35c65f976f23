//! An adapter as a central: reports scan results, and keeps connections while they are wanted.

use std::sync::Arc;
use std::time::Duration;

use btleplug::api::{
    Central as _, CentralEvent, CharPropFlags, Characteristic, Peripheral as _, ValueNotification,
    WriteType,
};
use btleplug::platform::{Adapter as Central, Peripheral, PeripheralId};
use bytes::Bytes;
use futures_util::stream::{Stream, StreamExt as _};
use tokio::sync::{Mutex, mpsc};
use tokio::time::{sleep, timeout};
use uuid::Uuid;

use super::peripheral::LowEnergy;
use super::{AdapterEvent, FRAMES, SERVICE, call, device_of, slot_uuid};
use crate::platform::Platform;
use crate::radio::{Adapter, Event, Port, Role, Token};

/// Time limit for connecting, finding the service and subscribing. The transport gives up earlier,
/// unless the other side uses the connection already.
const CONNECT: Duration = Duration::from_secs(60);
/// Pause before a device is asked for the service again.
const AGAIN: Duration = Duration::from_millis(300);

pub(super) enum Message {
    Send(OutgoingFrame),
    /// This connection, or an earlier one with the same device, has ended.
    Ended,
}

/// A frame to send.
pub(super) struct OutgoingFrame {
    pub(super) frame: Bytes,
    pub(super) token: Token,
}

/// Forwards the events of an adapter until it is removed.
pub(super) async fn watch(
    adapter: Adapter,
    central: Central,
    news: mpsc::Sender<(Adapter, AdapterEvent)>,
) {
    let mut events = match call(central.events()).await {
        Ok(events) => events,
        Err(reason) => return drop(news.send((adapter, AdapterEvent::Failed { reason })).await),
    };
    while let Some(event) = events.next().await {
        let Some(one) = read(&central, event).await else { continue };
        if news.send((adapter.clone(), one)).await.is_err() {
            return;
        }
    }
}

/// Translates an event, or drops it. Scans report all kinds of devices, whatever filter they have.
async fn read(central: &Central, event: CentralEvent) -> Option<AdapterEvent> {
    let ours = |id: PeripheralId, rssi, data: Option<&Vec<u8>>| {
        let data = Bytes::copy_from_slice(data?);
        Some(AdapterEvent::Seen { device: device_of(&id), id, rssi, data: Some(data) })
    };
    match event {
        CentralEvent::ServiceDataAdvertisement { id, service_data } => {
            ours(id, None, service_data.get(&SERVICE))
        }
        CentralEvent::DeviceDiscovered(id) | CentralEvent::DeviceUpdated(id) => {
            let device = call(central.peripheral(&id)).await.ok()?;
            let properties = call(device.properties()).await.ok()??;
            ours(id, properties.rssi, properties.service_data.get(&SERVICE))
        }
        CentralEvent::RssiUpdate { id, rssi } => {
            Some(AdapterEvent::Seen { device: device_of(&id), id, rssi: Some(rssi), data: None })
        }
        CentralEvent::DeviceDisconnected(id) => {
            Some(AdapterEvent::Disconnected { device: device_of(&id) })
        }
        CentralEvent::StateUpdate(_) => Some(AdapterEvent::Powered),
        CentralEvent::DeviceConnected(_)
        | CentralEvent::DeviceServicesModified(_)
        | CentralEvent::ManufacturerDataAdvertisement { .. }
        | CentralEvent::ServicesAdvertisement { .. } => None,
    }
}

/// Makes a connection and keeps it until it is closed or lost. Only one task at a time uses a
/// device: an earlier one may still be closing its connection, and would close this one.
pub(super) async fn serve(
    central: Central,
    id: PeripheralId,
    port: Port,
    low_energy: LowEnergy,
    turn: Arc<Mutex<()>>,
    mut messages: mpsc::UnboundedReceiver<Message>,
    events: mpsc::Sender<Event>,
) {
    let _turn = turn.lock().await;
    let device = match call(central.peripheral(&id)).await {
        Ok(device) => device,
        Err(reason) => {
            drop(events.send(Event::Unreachable { port, reason }).await);
            return refuse(&mut messages, &events, |_| false).await;
        }
    };
    let connected = tokio::select! {
        connected = timeout(CONNECT, connect(&device, &port, &low_energy)) => {
            Some(connected.unwrap_or_else(|_| Err("connection timed out".to_owned())))
        }
        // The end of an earlier connection does not matter here.
        () = refuse(&mut messages, &events, |_| false) => None,
    };
    match connected {
        Some(Ok((characteristic, mut notifications))) => {
            drop(events.send(Event::Connected { port: port.clone() }).await);
            let reading = async {
                while let Some(notification) = notifications.next().await {
                    let frame = Bytes::from(notification.value);
                    let port = port.clone();
                    let received =
                        Event::Received { port, role: Role::Central, frame, most_bytes: None };
                    // Dropped if there is no room, as on the air.
                    drop(events.try_send(received));
                }
            };
            let writing = async {
                while let Some(Message::Send(outgoing)) = messages.recv().await {
                    write(&device, &characteristic, outgoing, &port, &events).await;
                }
            };
            // A write may wait for long, and btleplug buffers only 16 notifications on macOS and
            // Windows.
            tokio::select! {
                () = reading => drop(events.send(Event::Disconnected { port: port.clone() }).await),
                () = writing => {}
            }
            // BlueZ would renew the subscription on the next connection, which has another slot.
            if Platform::CURRENT == Platform::Linux {
                drop(call(device.unsubscribe(&characteristic)).await);
            }
        }
        Some(Err(reason)) => {
            drop(events.send(Event::Unreachable { port, reason }).await);
            // The connection stays open in case the other side uses it.
            refuse(&mut messages, &events, |message| matches!(message, Message::Ended)).await;
        }
        None => {}
    }
    drop(call(device.disconnect()).await);
    messages.close();
    refuse(&mut messages, &events, |_| false).await;
}

/// Drops all frames, until the connection is closed or `over` returns true for a message.
async fn refuse(
    messages: &mut mpsc::UnboundedReceiver<Message>,
    events: &mpsc::Sender<Event>,
    over: impl Fn(&Message) -> bool,
) {
    while let Some(message) = messages.recv().await {
        let is_over = over(&message);
        match message {
            Message::Send(outgoing) => {
                drop(events.send(Event::Left { token: outgoing.token }).await)
            }
            Message::Ended => {}
        }
        if is_over {
            return;
        }
    }
}

async fn connect(
    device: &Peripheral,
    port: &Port,
    low_energy: &LowEnergy,
) -> Result<(Characteristic, impl Stream<Item = ValueNotification> + use<>), String> {
    // The other side may have connected first.
    let is_theirs = call(device.is_connected()).await?;
    if !is_theirs && let Err(reason) = dial(device, low_energy).await {
        // btleplug stops waiting for the services just before BlueZ recovers from a lost request.
        if !call(device.is_connected()).await? {
            return Err(reason);
        }
        tracing::debug!(%port, reason, "dial failed, but the device is connected");
    }
    tracing::debug!(%port, is_theirs, "device connected");
    // A read fails while the system still has the handles of the peer's previous process.
    let characteristic = loop {
        call(device.discover_services()).await?;
        match request_slot(device).await {
            Ok(found) => break found,
            Err(reason) => tracing::debug!(%port, reason, "no characteristic yet; retrying"),
        }
        sleep(AGAIN).await;
    };
    let uuid = characteristic.uuid;
    tracing::debug!(%port, %uuid, "service found");
    // Before subscribing, since notifications may follow at once.
    let notifications = call(device.notifications()).await?;
    // Without the time limit of local calls, since the other device has to answer.
    if let Err(error) = device.subscribe(&characteristic).await {
        tracing::debug!(%port, %error, "subscription failed; retrying");
        // Linux can cross its two Enhanced ATT channels, which loses one response. BlueZ then
        // closes both, and continues on the fixed channel.
        device.subscribe(&characteristic).await.map_err(|error| error.to_string())?;
    }
    let ours = move |it: &ValueNotification| it.uuid == uuid;
    Ok((characteristic, notifications.filter(move |it| std::future::ready(ours(it)))))
}

fn find(device: &Peripheral, uuid: Uuid) -> Option<Characteristic> {
    device.characteristics().into_iter().find(|it| it.uuid == uuid && it.service_uuid == SERVICE)
}

/// Asks for a characteristic that no other central uses.
async fn request_slot(device: &Peripheral) -> Result<Characteristic, String> {
    let shared = find(device, FRAMES).ok_or("the service is missing")?;
    if !shared.properties.contains(CharPropFlags::READ) {
        return Err("it runs a release before 0.8.0; upgrade it".into());
    }
    let response = device.read(&shared).await.map_err(|error| error.to_string())?;
    let slot = *response.first().ok_or("the response is empty")?;
    find(device, slot_uuid(slot)).ok_or_else(|| format!("slot {slot} is missing"))
}

async fn dial(device: &Peripheral, low_energy: &LowEnergy) -> Result<(), String> {
    if low_energy.is_needed().await {
        return low_energy.connect().await;
    }
    match device.connect().await.map_err(|error| error.to_string()) {
        // The prefix of BlueZ's BR/EDR error names (see its `src/error.h`).
        Err(reason) if reason.contains("br-connection-") => low_energy.connect().await,
        dialled => dialled,
    }
}

async fn write(
    device: &Peripheral,
    characteristic: &Characteristic,
    OutgoingFrame { frame, token }: OutgoingFrame,
    port: &Port,
    events: &mpsc::Sender<Event>,
) {
    let written = call(device.write(characteristic, &frame, WriteType::WithoutResponse)).await;
    if let Err(reason) = written {
        tracing::debug!(%port, reason, "cannot write a frame");
    }
    drop(events.send(Event::Left { token }).await);
}
