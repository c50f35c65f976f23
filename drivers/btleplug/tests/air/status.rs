//! Tests that the state of a scripted radio reaches the host, for `status` and `doctor`.

use std::time::Duration;

use bitcraps_api::BluetoothView;
use bitcraps_btleplug::radio::{Adapter, Command, Condition, Device, Event, Port, Radio};
use bitcraps_btleplug::{Beacon, Bluetooth, Card, Config, Monitor, Profile};
use bitcraps_host::Links;
use bitcraps_host::runtime::inbox::Inbox;
use tokio::sync::mpsc;

use crate::deadline::Deadline;

/// The limit of every wait.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A radio that hands its outputs to the test.
struct Remote(std::sync::mpsc::Sender<(mpsc::Sender<Event>, Monitor)>);

impl Radio for Remote {
    async fn run(
        &mut self,
        mut commands: mpsc::Receiver<Command>,
        _: mpsc::Sender<Event>,
    ) -> String {
        while commands.recv().await.is_some() {}
        "stopped".to_owned()
    }

    async fn run_monitored(
        &mut self,
        commands: mpsc::Receiver<Command>,
        events: mpsc::Sender<Event>,
        monitor: Monitor,
    ) -> String {
        self.0.send((events.clone(), monitor)).expect("the test listens");
        self.run(commands, events).await
    }
}

fn view_when(links: &Links, is_ready: impl Fn(&BluetoothView) -> bool) -> BluetoothView {
    let mut deadline = Deadline::after(TIMEOUT);
    loop {
        match links.services().bluetooth() {
            Some(view) if is_ready(&view) => return view,
            view => assert!(!deadline.has_passed(), "{view:?}"),
        }
        std::thread::sleep(Duration::from_millis(10));
    }
}

#[test]
fn problems_nearby_nodes_and_copies_are_reported() {
    let inbox = Inbox::new();
    let links = Links::of(&inbox);
    let card = Card { network: [1; 4], node: [2; 4] };
    let config = Config { card, policy: Profile::Desktop.policy(), seed: [7; 32] };
    let (sender, outputs) = std::sync::mpsc::channel();
    let bluetooth = Bluetooth::start(links.clone(), config, Remote(sender)).unwrap();
    let (events, monitor) = outputs.recv_timeout(TIMEOUT).unwrap();
    let adapter = Adapter("hci0".into());
    let switch = |condition| {
        events.blocking_send(Event::Adapter { adapter: adapter.clone(), condition }).unwrap();
    };
    let trouble = || links.services().all().remove(0).trouble.map(|it| it.reason);

    switch(Condition::On { advertises: true });
    monitor.scanned(&adapter, Ok(()));
    monitor.advertised(&adapter, Err("refused".into()));
    let view = view_when(&links, |view| !view.problems().is_empty());
    assert_eq!(view.why_undiscoverable().unwrap(), "hci0: cannot advertise: refused");
    assert_eq!(view.why_not_scanning(), None, "it can still find others");

    monitor.scanned(&adapter, Err("busy".into()));
    let view = view_when(&links, |view| view.problems().len() == 2);
    assert_eq!(view.why_not_scanning().unwrap(), "hci0: cannot scan: busy");

    monitor.scanned(&adapter, Ok(()));
    monitor.advertised(&adapter, Ok(true));
    monitor.copied(&[0; 100], 5);
    for (device, rssi) in [("A", -80), ("B", -50)] {
        let port = Port { adapter: adapter.clone(), device: Device(device.into()) };
        let data = Beacon { card: Card { node: [3; 4], ..card }, tables: 0 }.encode();
        events.blocking_send(Event::Seen { port, rssi: Some(rssi), data }).unwrap();
    }
    let view = view_when(&links, |view| view.nearby.iter().any(|node| node.device == "B"));
    assert_eq!(Vec::from_iter(view.nearby.iter().map(|it| it.node.as_str())), ["03030303"]);
    assert_eq!((view.is_advertising(), view.problems(), trouble()), (true, vec![], None));
    assert_eq!((view.frames_sent, view.bytes_sent), (5, 500));

    switch(Condition::Off { reason: "switched off".into() });
    let view = view_when(&links, |view| !view.adapters[0].on);
    assert_eq!(view.problems(), ["hci0: switched off"]);
    assert_eq!((view.is_advertising(), trouble()), (false, None));
    bluetooth.shut_down();
}
