//! An adapter as a peripheral: advertises, receives writes and sends notifications.

use std::future::ready;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bitcraps_protocol::collections::SortedMap;
use bluer::adv::{Advertisement, AdvertisementHandle, Type};
use bluer::gatt::local::{
    Application, ApplicationHandle, Characteristic, CharacteristicNotifier, CharacteristicNotify,
    CharacteristicNotifyMethod, CharacteristicRead, CharacteristicWrite, CharacteristicWriteMethod,
    ReqError, Service,
};
use bluer::{ErrorKind, SessionEvent};
use btleplug::platform::Adapter as Central;
use bytes::Bytes;
use futures_util::future::FutureExt as _;
use futures_util::stream::{BoxStream, FuturesUnordered, StreamExt as _};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::central::OutgoingFrame;
pub(super) use super::low_energy::LowEnergy;
use super::{SERVICE, call, discovery, slot_uuid};
use crate::greeting::MOST_FRAME_BYTES;
use crate::monitor::Monitor;
use crate::platform::interval::IntervalRequest;
use crate::platform::slots::{EXCLUSIVE, SHARED, Slots};
use crate::radio::{Adapter, Device, Event, Port, Role};

/// Size of the header of a packet, in bytes: 3 for a write, 5 for a notification among several.
const ATT_HEADER_BYTES: u16 = 5;
/// Time for the Bluetooth service to remove an advertisement. Some adapters have room for one only.
const WITHDRAWN: Duration = Duration::from_millis(100);

pub(super) struct Peripherals {
    session: bluer::Session,
    monitor: Monitor,
}

/// An adapter as a peripheral, until dropped.
pub(super) struct Peripheral {
    advertised: watch::Sender<Option<Bytes>>,
    /// Frames with their slots. The windows of the node's links limit how many wait here.
    notifications: mpsc::UnboundedSender<(u8, OutgoingFrame)>,
    slots: Arc<Mutex<Slots>>,
    monitor: Monitor,
    _application: ApplicationHandle,
}

impl Peripherals {
    pub(super) async fn open(monitor: Monitor) -> Result<Self, String> {
        Ok(Self { session: call(bluer::Session::new()).await?, monitor })
    }

    /// Returns a stream of adapters that appear from now on. They appear again after a restart of
    /// the Bluetooth service, which has then forgotten the service that it was asked to offer.
    pub(super) async fn presented(&self) -> Result<BoxStream<'static, Adapter>, String> {
        let events = call(self.session.events()).await?;
        let presented = events.filter_map(|event| {
            ready(match event {
                SessionEvent::AdapterAdded(name) => Some(Adapter(name.into())),
                SessionEvent::AdapterRemoved(_) => None,
            })
        });
        Ok(presented.boxed())
    }

    /// Returns the task that scans on an adapter while that is `wanted`.
    pub(super) fn scanner(
        &self,
        adapter: Adapter,
        _central: &Central,
        wanted: watch::Receiver<bool>,
    ) -> impl Future<Output = ()> + use<> {
        discovery::scan(adapter, self.session.clone(), wanted, self.monitor.clone())
    }

    /// Returns an LE-only connector for a device for which BlueZ may choose BR/EDR.
    pub(super) fn low_energy(&self, port: &Port) -> LowEnergy {
        LowEnergy { session: self.session.clone(), port: port.clone() }
    }

    /// Offers the service. Fails if the adapter cannot advertise. Only other systems return `None`.
    pub(super) async fn serve(
        &self,
        adapter: &Adapter,
        events: &mpsc::Sender<Event>,
        tasks: &mut JoinSet<()>,
    ) -> Result<Option<Peripheral>, String> {
        let own = self.session.adapter(&adapter.0).map_err(|error| error.to_string())?;
        // BlueZ counts only free instances as supported, and others may become free later.
        if call(own.supported_advertising_instances()).await? == 0
            && call(own.active_advertising_instances()).await? == 0
        {
            return Err("the adapter does not support it; to host, use another adapter".to_owned());
        }
        let slots = Arc::new(Mutex::new(Slots::default()));
        let (subscribe, subscribers) = mpsc::unbounded_channel();
        let characteristic = |slot| Characteristic {
            uuid: slot_uuid(slot),
            read: (slot == SHARED).then(|| assign(slots.clone())),
            write: Some(CharacteristicWrite {
                write_without_response: true,
                method: written(adapter.clone(), slot, slots.clone(), events.clone()),
                ..CharacteristicWrite::default()
            }),
            notify: Some(CharacteristicNotify {
                notify: true,
                method: subscribed(slot, subscribe.clone()),
                ..CharacteristicNotify::default()
            }),
            ..Characteristic::default()
        };
        let service = Service {
            uuid: SERVICE,
            primary: true,
            characteristics: (SHARED..=EXCLUSIVE).map(characteristic).collect(),
            ..Service::default()
        };
        let application = Application { services: vec![service], ..Application::default() };
        let application = call(own.serve_gatt_application(application)).await?;
        let (notifications, queue) = mpsc::unbounded_channel();
        tasks.spawn(notify(adapter.clone(), slots.clone(), subscribers, queue, events.clone()));
        let (advertised, wanted) = watch::channel(None);
        let monitor = self.monitor.clone();
        tasks.spawn(advertise(adapter.clone(), own, wanted, monitor.clone()));
        Ok(Some(Peripheral {
            advertised,
            notifications,
            slots,
            monitor,
            _application: application,
        }))
    }
}

impl Peripheral {
    /// Starts or renews the advertisement of `data`, or stops advertising.
    pub(super) fn advertise(&self, data: Option<Bytes>) {
        self.advertised.send_replace(data);
    }

    /// Queues a notification. Returns false if `device` has not written since it connected.
    pub(super) fn notify(&self, device: &Device, outgoing: OutgoingFrame) -> bool {
        let Some((slot, others)) = lock(&self.slots).route(device) else { return false };
        self.monitor.copied(&outgoing.frame, others);
        self.notifications.send((slot, outgoing)).is_ok()
    }

    pub(super) fn disconnected(&self, device: &Device) {
        lock(&self.slots).disconnected(device);
    }
}

fn lock(slots: &Mutex<Slots>) -> MutexGuard<'_, Slots> {
    slots.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Responds to each read with the number of a slot.
fn assign(slots: Arc<Mutex<Slots>>) -> CharacteristicRead {
    CharacteristicRead {
        read: true,
        fun: Box::new(move |_| Box::pin(ready(Ok(vec![lock(&slots).assign()])))),
        ..CharacteristicRead::default()
    }
}

/// Forwards the subscriptions to `slot`.
fn subscribed(
    slot: u8,
    subscribers: mpsc::UnboundedSender<(u8, CharacteristicNotifier)>,
) -> CharacteristicNotifyMethod {
    CharacteristicNotifyMethod::Fun(Box::new(move |notifier| {
        drop(subscribers.send((slot, notifier)));
        Box::pin(ready(()))
    }))
}

/// Reports writes. Never waits, so that they stay in order.
fn written(
    adapter: Adapter,
    slot: u8,
    slots: Arc<Mutex<Slots>>,
    events: mpsc::Sender<Event>,
) -> CharacteristicWriteMethod {
    CharacteristicWriteMethod::Fun(Box::new(move |frame, request| {
        if request.offset != 0 {
            return Box::pin(ready(Err(ReqError::InvalidOffset)));
        }
        let device = Device(request.device_address.to_string().into());
        lock(&slots).written(device.clone(), slot);
        let most = request.mtu.saturating_sub(ATT_HEADER_BYTES).min(MOST_FRAME_BYTES);
        let received = Event::Received {
            port: Port { adapter: adapter.clone(), device },
            role: Role::Peripheral,
            frame: Bytes::from(frame),
            most_bytes: Some(most),
        };
        // Dropped if there is no room, as on the air.
        drop(events.try_send(received));
        Box::pin(ready(Ok(())))
    }))
}

/// Sends notifications to the subscribers, and reports when the last one is gone.
async fn notify(
    adapter: Adapter,
    slots: Arc<Mutex<Slots>>,
    mut subscribers: mpsc::UnboundedReceiver<(u8, CharacteristicNotifier)>,
    mut queue: mpsc::UnboundedReceiver<(u8, OutgoingFrame)>,
    events: mpsc::Sender<Event>,
) {
    let mut notifiers = SortedMap::new();
    let mut stops = FuturesUnordered::new();
    loop {
        tokio::select! {
            biased;
            Some((slot, notifier)) = subscribers.recv() => {
                stops.push(notifier.stopped().map(move |()| slot));
                notifiers.insert(slot, notifier);
                lock(&slots).subscribed(slot);
            }
            Some(slot) = stops.next() => {
                // A notifier also stops when that of a further subscriber replaces it.
                if notifiers.get(&slot).is_some_and(CharacteristicNotifier::is_stopped) {
                    notifiers.remove(&slot);
                    lock(&slots).unsubscribed(slot);
                    if notifiers.is_empty() {
                        drop(events.send(Event::Unheard { adapter: adapter.clone() }).await);
                    }
                }
            }
            outgoing = queue.recv() => {
                let Some((slot, OutgoingFrame { frame, token })) = outgoing else { return };
                if let Some(notifier) = notifiers.get_mut(&slot)
                    && let Err(error) = notifier.notify(frame.into()).await
                {
                    tracing::debug!(%error, "cannot send a notification");
                }
                drop(events.send(Event::Left { token }).await);
            }
        }
    }
}

/// Advertises as requested, until the adapter is removed.
async fn advertise(
    adapter: Adapter,
    own: bluer::Adapter,
    mut wanted: watch::Receiver<Option<Bytes>>,
    monitor: Monitor,
) {
    let mut shown: Option<AdvertisementHandle> = None;
    let mut request = IntervalRequest::default();
    while wanted.changed().await.is_ok() {
        let data = wanted.borrow_and_update().clone();
        if shown.take().is_some() {
            sleep(WITHDRAWN).await;
        }
        let Some(data) = data else {
            monitor.advertised(&adapter, Ok(false));
            continue;
        };
        let registration = request.register(&adapter, |interval| {
            own.advertise(Advertisement {
                advertisement_type: Type::Peripheral,
                service_data: [(SERVICE, data.to_vec())].into(),
                discoverable: Some(true),
                min_interval: interval.as_ref().map(|it| *it.start()),
                max_interval: interval.as_ref().map(|it| *it.end()),
                ..Advertisement::default()
            })
        });
        let result = register(registration).await.map(|handle| shown = Some(handle));
        monitor.advertised(&adapter, result.map(|()| true));
    }
}

/// Registers an advertisement, or returns the cause of the refusal and its remedy.
async fn register(
    registration: impl Future<Output = bluer::Result<AdvertisementHandle>>,
) -> Result<AdvertisementHandle, String> {
    let explain = |error: bluer::Error| {
        let advice = match error.kind {
            ErrorKind::NotPermitted => "other programs use all of its advertisements; close them",
            ErrorKind::Failed => {
                "the kernel or the adapter refused; update Linux and BlueZ, or use another adapter"
            }
            _ => return Err(error),
        };
        Ok(Err(format!("{advice} ({error})")))
    };
    call(async { registration.await.map(Ok).or_else(explain) }).await?
}
