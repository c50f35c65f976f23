//! A guest's search over the scripted radio: its results and its time limits.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use bitcraps_btleplug::join::{Credential, Found, JoinError, Progress, Search, find};
use bitcraps_btleplug::radio::{Command, Condition, Event, Radio};
use bitcraps_btleplug::transport::Transport;
use bitcraps_btleplug::{Beacon, Bluetooth, Card, Config, Policy, Profile};
use bitcraps_host::Links;
use bitcraps_host::api::RadioOffer;
use bitcraps_host::runtime::inbox::Inbox;
use bitcraps_protocol::chain::game::GameOperation;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::testing::{MINUTE, SECOND};
use bitcraps_protocol::time::Time;
use tokio::sync::mpsc;

use crate::air::{Air, adapter};
use crate::game::{Game, HOST};
use crate::{CALM, ROUGH};

fn found(game: &Game) -> Result<Found, JoinError> {
    Ok(Found { ticket: game.link.clone(), genesis: game.cluster.net.genesis.clone() })
}

/// Returns the error of a search by guest 6, and its duration in seconds.
fn failure(game: &mut Game, credential: Credential) -> (JoinError, u64) {
    let began = game.cluster.net.now;
    let error = game.search(6, credential).expect_err("the search fails");
    (error, game.cluster.net.now.since(began).as_secs())
}

#[test]
fn simultaneous_guests_get_the_ticket_at_any_mtu_despite_frame_faults() {
    for (seed, is_private, mtu) in [(1, true, 23), (2, false, 23), (3, true, 60), (4, false, 517)] {
        let mut game = Game::host(seed, is_private, ROUGH, mtu);
        game.update_offers();
        for guest in 1..=6 {
            let credential = if guest < 5 { game.code() } else { game.full_link() };
            game.cluster.search(guest, credential);
        }
        for guest in 1..=6 {
            assert_eq!(game.result(guest), found(&game), "guest {guest}, seed {seed}");
        }
    }
}

#[test]
fn restarted_guest_passes_on_a_public_games_link_only_while_it_is_valid() {
    let mut game = Game::host(0, false, CALM, 517);
    let code = game.code();
    game.join(1, code.clone());
    game.cluster.restart(1, SECOND);
    game.place(6, Some(1));
    assert_eq!(game.search(6, code.clone()), found(&game));

    game.invite(1, 5 * SECOND);
    game.cluster.run_for(10 * SECOND);
    game.catch_up();
    assert_eq!(failure(&mut game, code.clone()), (JoinError::Expired, 60));
    game.invite(1, 60 * MINUTE);
    game.catch_up();
    assert_eq!(game.search(6, code.clone()), found(&game));
    game.command(GameOperation::Revoke);
    game.catch_up();
    assert_eq!(failure(&mut game, code.clone()), (JoinError::NoOffer, 60));

    game.invite(2, 60 * MINUTE);
    game.catch_up();
    assert_eq!(game.search(6, code.clone()), Err(JoinError::NoOffer));
    assert_eq!(game.search(6, game.full_link()), found(&game));
    game.cluster.air.out_of_range.clear();
    assert_eq!(failure(&mut game, code), (JoinError::WrongSecret, 60));
    assert_eq!(game.search(6, game.code()), found(&game));
}

#[test]
fn other_games_are_not_asked_and_the_search_ends_after_a_minute() {
    let mut game = Game::host(0, true, CALM, 517);
    game.link.invitation.ticket.network.0[0] ^= 1;
    for credential in [game.code(), game.full_link()] {
        assert_eq!(failure(&mut game, credential), (JoinError::NotFound, 60));
    }
    assert_eq!(game.cluster.air.connections_made, 0);
}

#[test]
fn silent_and_refusing_devices_do_not_hide_the_game() {
    let mut game = Game::host(0, true, CALM, 517);
    game.join(5, game.code());
    // Station 1 refuses, for lack of an offer. Station 2 is as silent as a node of release 0.5.0.
    for station in [1, 2] {
        let card = Card::of(game.cluster.net.genesis.network(), game.cluster.net.peer(station));
        let data = Some(Beacon { card, tables: 1 }.encode());
        let advertise = Command::Advertise { adapter: adapter(), data };
        game.cluster.air.execute(Time::ZERO, station, advertise);
        game.place(station, Some(6));
    }
    game.cluster.air.old_releases.push(2);
    game.cluster.air.out_of_range.push((6, HOST));
    let code = game.code();
    assert_eq!(game.search(6, code.clone()), found(&game));
    game.cluster.air.out_of_range.push((6, 5));
    assert_eq!(failure(&mut game, code), (JoinError::NoAnswer, 120));
}

#[test]
fn host_without_a_free_link_still_gives_out_the_ticket() {
    let mut game = Game::host(0, true, CALM, 517);
    let card = Card::of(game.cluster.net.genesis.network(), game.cluster.net.peer(HOST));
    let full = Policy { inbound: 0, ..Profile::Desktop.policy() };
    game.cluster.lose_radio(HOST);
    game.cluster.stations[HOST].transport = Transport::new(card, 1, full, Rng::new([1; 32]));
    game.cluster.return_radio(HOST);
    assert_eq!(game.search(1, game.code()), found(&game));
}

/// A radio for the product's own threads, on a medium without delays.
#[derive(Clone)]
struct LiveRadio {
    station: usize,
    air: Arc<Mutex<Air>>,
    listeners: Arc<Mutex<[Option<mpsc::Sender<Event>>; 2]>>,
}

impl Radio for LiveRadio {
    async fn run(
        &mut self,
        mut commands: mpsc::Receiver<Command>,
        events: mpsc::Sender<Event>,
    ) -> String {
        let condition = Condition::On { advertises: true };
        drop(events.send(Event::Adapter { adapter: adapter(), condition }).await);
        self.listeners.lock().expect("no panic")[self.station] = Some(events);
        while let Some(command) = commands.recv().await {
            let mut air = self.air.lock().expect("no panic");
            let caused = air.execute(Time::ZERO, self.station, command);
            for (_, station, event) in caused.into_iter().chain(air.beacons()) {
                if let Some(listener) = &self.listeners.lock().expect("no panic")[station] {
                    drop(listener.try_send(event));
                }
            }
        }
        "closed".into()
    }
}

#[test]
fn find_gets_the_offer_of_a_running_driver_and_disconnects() {
    let game = Game::host(0, true, CALM, 517);
    let net = &game.cluster.net;
    let air = Arc::new(Mutex::new(Air::new(Rng::new([1; 32]), CALM, &[517])));
    air.lock().unwrap().heard_percent = 100;
    let radio = LiveRadio { station: HOST, air: air.clone(), listeners: Arc::default() };
    let inbox = Inbox::new();
    let card = Card::of(net.genesis.network(), net.peer(HOST));
    let config = Config { card, policy: Profile::Desktop.policy(), seed: [2; 32] };
    let driver = Bluetooth::start(Links::of(&inbox), config, radio.clone()).unwrap();
    driver.offer().send_replace(Some(RadioOffer::of(net.node(HOST), Some(game.link.clone()))));

    let search = Search::new(Time::ZERO, game.code(), 100, Rng::new([3; 32]));
    let mut lines = Vec::new();
    let report = |progress: Progress| lines.push(progress.to_string());
    assert_eq!(find(LiveRadio { station: 1, ..radio }, search, report), found(&game));
    driver.shut_down();
    assert!(lines.contains(&"asking P0".into()), "{lines:?}");
    let mut air = air.lock().unwrap();
    assert_eq!((air.longest, air.isolate(1).len()), (100, 0));
}

#[test]
fn adapter_that_is_off_ends_the_search_with_its_remedy() {
    let mut game = Game::host(0, true, CALM, 517);
    let began = game.cluster.net.now;
    game.cluster.search(1, game.code());
    let condition = Condition::Off { reason: "switch it on".into() };
    let off = Event::Adapter { adapter: adapter(), condition };
    game.place(1, None);
    game.cluster.on_air(|_| vec![(Duration::ZERO, 1, off)]);
    assert_eq!(game.result(1), Err(JoinError::Radio("hci0: switch it on".into())));
    assert_eq!(game.cluster.net.now.since(began), 5 * SECOND);
}
