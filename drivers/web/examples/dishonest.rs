//! Four validators in one program, the first of which serves the page and tells it lies on demand: that
//! every account holds a million chips. The page's tests run it (`tests/dishonest.test.js`).
//!
//! It prints a link to a table. Then it reads lines: `lie` and `be honest`. At the end of the input it
//! stops. What it answers truthfully is what a node without `lie` answers.
#![allow(clippy::print_stdout, reason = "this is what it shows")]

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bitcraps_api::ticket::{Ticket, Voucher};
use bitcraps_host::clock::{Clock, unix_ms};
use bitcraps_host::inbox::{Inbox, Input, Taken};
use bitcraps_host::tcp::Limits;
use bitcraps_host::{LinkSink, Links};
use bitcraps_protocol::chain::{Genesis, Operation, StateEntry, TableId, ValidatorCard};
use bitcraps_protocol::craps::{Chips, Rules};
use bitcraps_protocol::event::{
    Action, Command, Direction, Endpoint, Event, LinkId, LinkKind, Notice,
};
use bitcraps_protocol::identity::{Address, Keypair, ProofOfWork};
use bitcraps_protocol::ledger::Account;
use bitcraps_protocol::light::{EntryProof, Found, PushMessage};
use bitcraps_protocol::node::{Node, Setup};
use bitcraps_protocol::simulation::{Outgoing, Packet, Simulation};
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::{List, Text};
use bitcraps_tokio::web::{Web, WebConfig};

/// What an identity costs: 2^8 hashes.
const WORK_BITS: u8 = 8;
/// The chips in the ticket.
const CHIPS: Chips = Chips(500);
/// Link `BETWEEN + N` of each validator leads to validator N. Those below lead to pages.
const BETWEEN: u64 = 1 << 32;
/// The longest wait, after which the input is looked at again.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

struct World {
    clock: Clock,
    nodes: Vec<Node>,
    /// What happens next, and to which node.
    events: VecDeque<(usize, Event)>,
    /// The pages of the first node.
    inbox: Inbox,
    pages: BTreeMap<LinkId, Box<dyn LinkSink>>,
    lies: Arc<AtomicBool>,
    tables: usize,
}

impl World {
    /// Lets the network run until `is_done`.
    fn run_until(&mut self, is_done: impl Fn(&Self) -> bool) {
        while !is_done(self) {
            while let Some((index, event)) = self.events.pop_front() {
                self.nodes[index].handle(self.clock.now(), event);
                self.execute(index);
            }
            let deadlines = self.nodes.iter().filter_map(Node::deadline);
            let now = self.clock.now();
            let next = deadlines.min().map_or(POLL_INTERVAL, |next| next.since(now));
            if let Taken::Inputs(inputs) = self.inbox.take(next.min(POLL_INTERVAL)) {
                inputs.into_iter().for_each(|input| self.take(input));
            }
            let now = self.clock.now();
            for (index, node) in self.nodes.iter().enumerate() {
                if node.deadline().is_some_and(|deadline| deadline <= now) {
                    self.events.push_back((index, Event::Tick));
                }
            }
        }
    }

    /// Takes in what happens on the links to pages.
    fn take(&mut self, input: Input) {
        match input {
            Input::LinkUp(up) => {
                let (link, kind, mtu) = (up.link, up.kind, up.mtu);
                let (direction, endpoint) = (up.direction, up.endpoint);
                self.pages.insert(link, up.sink);
                let up = Event::LinkUp { link, kind, mtu, direction, endpoint };
                self.events.push_back((0, up));
            }
            Input::Event(event) => {
                if let Event::LinkDown { link } = event {
                    self.pages.remove(&link);
                }
                self.events.push_back((0, event));
            }
            Input::Submit(..)
            | Input::SubmitLight(..)
            | Input::Query(..)
            | Input::QueryLight(..)
            | Input::Blocks(..)
            | Input::Prove(..)
            | Input::Subscribe(..)
            | Input::Dialer(..) => unreachable!("only the page's listener uses this inbox"),
        }
    }

    /// Carries out what a node asks for. What the first one says is bent before it leaves.
    fn execute(&mut self, index: usize) {
        loop {
            while let Some(mut outgoing) = self.nodes[index].outgoing() {
                if self.lies.load(Ordering::Relaxed) {
                    enrich(&mut outgoing);
                }
                self.nodes[index].release(self.clock.now(), outgoing);
            }
            let Some(action) = self.nodes[index].poll() else { return };
            match action {
                Action::Send { link, frame } => match link.0.checked_sub(BETWEEN) {
                    None => {
                        if let Some(page) = self.pages.get_mut(&link) {
                            page.send(frame);
                        }
                    }
                    Some(to) => {
                        let back = LinkId(BETWEEN + index as u64);
                        let received = Event::Received { link: back, frame };
                        self.events.push_back((index, Event::Sent { link }));
                        self.events.push_back((to as usize, received));
                    }
                },
                Action::Close { link, reason } => {
                    self.inbox.close_link(link);
                    if let Some(mut page) = self.pages.remove(&link) {
                        page.close(reason);
                    }
                }
                Action::Persist { position, .. } => {
                    self.events.push_back((index, Event::Persisted { position }));
                }
                Action::Load { key } => {
                    self.events.push_back((index, Event::Loaded { key, bytes: None }));
                }
                Action::Notify(Notice::Done { table: Some(_), .. }) => self.tables += 1,
                Action::Notify(_) | Action::Dial { .. } | Action::KeepKeys(_) => {}
            }
        }
    }
}

/// Makes every account rich that a light node asks for or is pushed.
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

/// Does what the lines of the input say, and ends the program with it.
fn obey(lies: &AtomicBool) {
    for line in io::stdin().lines().map_while(Result::ok) {
        match line.trim() {
            "lie" => lies.store(true, Ordering::Relaxed),
            "be honest" => lies.store(false, Ordering::Relaxed),
            other => println!("it knows `lie` and `be honest`, not {other:?}"),
        }
    }
    std::process::exit(0);
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let keys = [1, 2, 3, 4].map(|seed| Keypair::from_seed([seed; 32]));
    let proofs = keys.each_ref().map(|key| ProofOfWork::mine(key.peer(), WORK_BITS));
    let members = || keys.iter().zip(proofs);
    let cards = members().map(|(key, proof)| ValidatorCard::new(key, proof)).collect();
    let seed = [5; 32];
    let proof = ProofOfWork::mine(Keypair::from_seed(seed).peer(), WORK_BITS);
    let voucher = Voucher { seed, proof, amount: CHIPS };
    let owner = Address { peer: keys[0].peer(), proof: proofs[0] };
    let chips = vec![(owner, Chips(20_000)), (voucher.address(), CHIPS)];
    let start = BlockTime(unix_ms());
    let genesis = Genesis::new(Text::new("four friends")?, cards, chips, start, WORK_BITS)?;

    let clock = Clock::start();
    let nodes = members().zip(0_u8..).map(|((key, proof), index)| {
        let setup = Setup::new(genesis.clone(), key.clone(), proof, [index; 32]);
        let simulation = Simulation { holds_outgoing: index == 0, ..Simulation::default() };
        Node::simulated(setup, &simulation, clock.now(), [])
    });
    let nodes = nodes.collect::<Result<_, _>>()?;
    let lies = Arc::new(AtomicBool::new(false));
    let (inbox, pages) = (Inbox::new(), BTreeMap::new());
    let links = Links::of(&inbox);
    let events = VecDeque::new();
    let mut world = World { clock, nodes, events, inbox, pages, lies: lies.clone(), tables: 0 };
    for one in 0..4 {
        world.events.push_back((one, Event::WallClock { unix_ms: start.0 }));
        for other in (0..4).filter(|other| *other != one) {
            let (link, kind, mtu) = (LinkId(BETWEEN + other as u64), LinkKind::Stream, 65_535);
            let direction = if one < other { Direction::Outbound } else { Direction::Inbound };
            let endpoint = Endpoint { transport: 0, bytes: Vec::new().into() };
            world.events.push_back((one, Event::LinkUp { link, kind, mtu, direction, endpoint }));
        }
    }
    world.run_until(|world| world.nodes.iter().all(|node| node.status().dice.version.is_some()));
    let rules = Rules { window_ms: 0, shooter_ms: 3_600_000, ..Rules::default() };
    let open = Operation::OpenTable { name: Text::new("kitchen")?, rules, bank: Chips(20_000) };
    world.nodes[0].submit(world.clock.now(), Command::Operate(open))?;
    world.execute(0);
    world.run_until(|world| world.tables > 0);

    let limits = Limits::default();
    let config =
        WebConfig { at: "127.0.0.1:0".parse()?, url: String::new(), is_proxied: false, limits };
    let web = Web::serve(links, &genesis, config)?;
    let ticket = Ticket {
        network: genesis.network(),
        name: genesis.name.clone(),
        hints: List::new(Vec::new())?,
        table: Some(TableId(1)),
        voucher: Some(voucher),
        key: None,
        work_bits: WORK_BITS,
    };
    println!("http://{}/#{ticket}", web.local_addr());
    std::thread::spawn(move || obey(&lies));
    tokio::task::block_in_place(|| world.run_until(|_| false));
    Ok(())
}
