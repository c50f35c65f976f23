//! Four validators in one program. The first serves the page and, on demand, forges responses in
//! which every account holds a million chips. The page's tests run it (`tests/dishonest.test.js`).
//!
//! It prints a link to a table. It then reads the commands `lie` and `be honest`, one per line, and
//! stops at the end of the input. Without `lie`, it responds like any other node.
//!
//! With `--droppers`, two further nodes serve the page instead. After the line `drop`, they accept
//! transactions but forward none, and the first validator starts to serve the page too.
#![allow(clippy::print_stdout, reason = "this is what it shows")]

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bitcraps_api::gateway::PageEndpoint;
use bitcraps_api::ticket::{Ticket, Voucher};
use bitcraps_host::net::tcp::Limits;
use bitcraps_host::runtime::inbox::{Inbox, Input, Taken};
use bitcraps_host::sys::clock::{Clock, unix_ms};
use bitcraps_host::{LinkSink, Links};
use bitcraps_protocol::chain::{Operation, StateEntry, TableId};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::{Chips, Rules};
use bitcraps_protocol::event::{Action, Event, LinkId};
use bitcraps_protocol::ledger::Account;
use bitcraps_protocol::light::{EntryProof, Found, PushMessage};
use bitcraps_protocol::simulation::{Outgoing, Packet};
use bitcraps_protocol::testing::{GenesisBuilder, Network, WORK_BITS, address, keypair, keypairs};
use bitcraps_protocol::wire::{List, Text};
use bitcraps_tokio_node::web::{Web, WebConfig};

/// The chips in the ticket.
const CHIPS: Chips = Chips(500);
/// How far the simulated time may lag behind the real time.
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// The nodes that drop transactions. They follow the four validators and the guest.
const DROPPERS: [usize; 2] = [5, 6];

struct DishonestCluster {
    clock: Clock,
    net: Network,
    /// The nodes that serve the page, by index.
    servers: SortedMap<usize, Server>,
    /// The nodes whose messages are held, so that they can be changed or dropped.
    dishonest: Vec<usize>,
    faults: Arc<Faults>,
}

struct Server {
    _web: Web,
    inbox: Inbox,
    pages: SortedMap<LinkId, Box<dyn LinkSink>>,
}

#[derive(Default)]
struct Faults {
    forgeries: AtomicBool,
    drops: AtomicBool,
}

impl DishonestCluster {
    /// Runs the network in real time until `is_done`.
    fn run_until(&mut self, is_done: impl Fn(&Self) -> bool) {
        while !is_done(self) {
            self.execute();
            if self.net.step(self.clock.now()) {
                continue;
            }
            if self.servers.is_empty() {
                std::thread::sleep(POLL_INTERVAL);
            }
            for (&index, server) in &mut self.servers {
                if let Taken::Inputs(inputs) = server.inbox.take(POLL_INTERVAL) {
                    for input in inputs {
                        self.net.deliver(index, server.event(input));
                    }
                }
            }
        }
    }

    /// Makes a node serve the page, and list that address in its directory.
    fn serve(&mut self, index: usize) -> Result<SocketAddr, Box<dyn std::error::Error>> {
        let inbox = Inbox::new();
        let limits = Limits::default();
        let config =
            WebConfig { at: "127.0.0.1:0".parse()?, url: String::new(), is_proxied: false, limits };
        let web = Web::serve(Links::of(&inbox), &self.net.genesis, config)?;
        let address = web.local_addr();
        let endpoint = PageEndpoint::Local(address.to_string()).to_endpoint();
        self.net.deliver(index, Event::Reachable { endpoint });
        self.servers.insert(index, Server { _web: web, inbox, pages: SortedMap::new() });
        Ok(address)
    }

    /// Releases the held messages, unless they are forged or dropped, and serves the links to pages.
    fn execute(&mut self) {
        let now = self.net.now;
        for &index in &self.dishonest {
            let drops = DROPPERS.contains(&index) && self.faults.drops.load(Ordering::Relaxed);
            while let Some(mut outgoing) = self.net.node_mut(index).outgoing() {
                if drops && matches!(outgoing.packet(), Ok(Packet::Transaction(_))) {
                    continue;
                }
                if self.faults.forgeries.load(Ordering::Relaxed) {
                    enrich(&mut outgoing);
                }
                self.net.node_mut(index).release(now, outgoing);
                self.net.perform_actions(index);
            }
        }
        while let Some((index, action)) = self.net.poll_transport() {
            let Some(Server { inbox, pages, .. }) = self.servers.get_mut(&index) else { continue };
            match action {
                Action::Send { link, frame } => {
                    if let Some(page) = pages.get_mut(&link) {
                        page.send(frame);
                    }
                }
                Action::Close { link, reason } => {
                    inbox.close_link(link);
                    if let Some(mut page) = pages.remove(&link) {
                        page.close(reason);
                    }
                }
                _ => {}
            }
        }
    }
}

impl Server {
    /// Converts an input from a page's link to an event.
    fn event(&mut self, input: Input) -> Event {
        match input {
            Input::LinkUp(up) => {
                let (link, kind, mtu) = (up.link, up.kind, up.mtu);
                let (direction, endpoint) = (up.direction, up.endpoint);
                self.pages.insert(link, up.sink);
                Event::LinkUp { link, kind, mtu, direction, endpoint }
            }
            Input::Event(event) => {
                if let Event::LinkDown { link } = event {
                    self.pages.remove(&link);
                }
                event
            }
            Input::Submit { .. }
            | Input::Query(..)
            | Input::Blocks(..)
            | Input::Unreadable(_)
            | Input::Prove(..)
            | Input::Subscribe(..)
            | Input::Dialer(..)
            | Input::FollowNight(_)
            | Input::AddRecords(_)
            | Input::PublishRecord(_)
            | Input::RecallRoll(_) => unreachable!("only the page's listener uses this inbox"),
        }
    }
}

/// Inflates the balance of every account in a response or push to a light node.
fn enrich(outgoing: &mut Outgoing) {
    if let Some(Ok(PushMessage::Push(mut push))) = PushMessage::decode(&outgoing.message) {
        let mut entries = push.entries.to_vec();
        for proof in &mut entries {
            if let EntryProof::Entry(entry, _) = proof
                && let StateEntry::Account(account) = &mut **entry
            {
                *account = Account::holding(Chips(1_000_000));
            }
        }
        push.entries = List::new(entries).expect("the length is unchanged");
        outgoing.message = PushMessage::Push(push).encode();
    }
    let Ok(Packet::Light(mut answer)) = outgoing.packet() else { return };
    if let Found::Entry(entry, _) = &mut answer.found
        && let StateEntry::Account(account) = &mut **entry
    {
        *account = Account::holding(Chips(1_000_000));
        *outgoing = Outgoing::new(outgoing.to, &Packet::Light(answer));
    }
}

/// Applies the commands on standard input, and exits at its end.
fn apply_faults(Faults { forgeries, drops }: &Faults) {
    for line in io::stdin().lines().map_while(Result::ok) {
        match line.trim() {
            "lie" => forgeries.store(true, Ordering::Relaxed),
            "be honest" => forgeries.store(false, Ordering::Relaxed),
            "drop" => drops.store(true, Ordering::Relaxed),
            other => println!("it knows `lie`, `be honest` and `drop`, not {other:?}"),
        }
    }
    std::process::exit(0);
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let keys = keypairs(4);
    let guest = keypair(4);
    let voucher = Voucher { seed: *guest.seed(), proof: address(&guest).proof, amount: CHIPS };
    let genesis = GenesisBuilder::new(&keys).fund(&keys[..1], 20_000).fund([&guest], CHIPS.0);
    let genesis = genesis.name("four friends").time(unix_ms()).build();

    let mut net = Network::new(genesis.clone(), 7).with_transport();
    net.any_may_close = true;
    net.start_all(1..4);
    net.simulation.holds_outgoing = true;
    let has_droppers = std::env::args().any(|argument| argument == "--droppers");
    let dishonest = if has_droppers { [&[0], &DROPPERS[..]].concat() } else { vec![0] };
    net.start_all(dishonest.iter().copied());
    let faults = Arc::new(Faults::default());
    let clock = Clock::start();
    let mut cluster = DishonestCluster {
        clock,
        net,
        servers: SortedMap::new(),
        dishonest,
        faults: faults.clone(),
    };
    cluster.run_until(|cluster| {
        cluster.net.running().all(|node| node.status().dice.version.is_some())
    });
    let rules = Rules { window_ms: 0, shooter_ms: 3_600_000, ..Rules::default() };
    let open = Operation::OpenTable { name: Text::new("kitchen")?, rules, bank: Chips(20_000) };
    let id = cluster.net.submit(0, open)?;
    cluster.run_until(|cluster| cluster.net.done(0, id).is_some());

    let address = if has_droppers {
        cluster.serve(DROPPERS[1])?;
        cluster.serve(DROPPERS[0])?
    } else {
        cluster.serve(0)?
    };
    let ticket = Ticket {
        network: genesis.network(),
        name: genesis.name.clone(),
        hints: List::new(Vec::new())?,
        table: Some(TableId(1)),
        voucher: Some(voucher),
        key: None,
        work_bits: WORK_BITS,
    };
    println!("http://{address}/#{ticket}");
    std::thread::spawn(move || apply_faults(&faults));
    tokio::task::block_in_place(|| {
        if has_droppers {
            cluster.run_until(|cluster| cluster.faults.drops.load(Ordering::Relaxed));
            println!("the honest node is at {}", cluster.serve(0)?);
        }
        cluster.run_until(|_| false);
        Ok(())
    })
}
