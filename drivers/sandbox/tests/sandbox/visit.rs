//! A sandbox with the page's node as its visitor, on simulated time. Every step checks agreement
//! and conservation.

use std::sync::LazyLock;
use std::time::Duration;

use bitcraps_api::RequestError;
use bitcraps_protocol::block::Header;
use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::event::LinkId;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::Simulation;
use bitcraps_protocol::testing::shared_verification;
use bitcraps_protocol::time::Time;
use bitcraps_sandbox::{
    Control, Input, NetworkView, Options, Output, Pace, Sandbox, StartNode, TracedView, Update,
    VALIDATORS, ValidatorState,
};
use bitcraps_web::{Happened, Page, Setup};
use serde_json::{Value, json};

pub(crate) const UNIX_MS: u64 = 1_800_000_000_000;
const TIMEOUT: Duration = Duration::from_secs(180);
/// As in the page's script.
pub(crate) const ROLL_PAUSE_MS: u32 = 2_500;
const WANTED_LINKS: usize = 2;
const REDIAL_DELAY: Duration = Duration::from_millis(250);

pub(crate) struct Visit {
    pub(crate) sandbox: Sandbox,
    pub(crate) now: Time,
    pub(crate) updates: Vec<Update>,
    /// The latest form of every view, by epoch and number.
    pub(crate) views: SortedMap<(u64, u64), TracedView>,
    seed: u64,
    network: Option<NetworkView>,
    page: Option<Page>,
    /// The page's links, with their validators.
    links: SortedMap<LinkId, usize>,
    dials: u64,
    next_dial: Time,
    requests: u32,
    responses: SortedMap<u32, Result<Value, RequestError>>,
    headers: SortedMap<u64, Header>,
}

pub(crate) fn rng(seed: u64) -> Rng {
    Rng::new([0; 32]).fork(&seed.to_string())
}

const START_NODE: StartNode = |setup, now, records| {
    static HOOKS: LazyLock<Simulation> = LazyLock::new(shared_verification);
    Node::simulated(setup, &HOOKS, now, records).unwrap()
};

impl Visit {
    /// Starts a network, and seats the visitor.
    pub(crate) fn new(seed: u64) -> Self {
        let mut visit = Self::starting(seed);
        visit.join();
        visit
    }

    /// Starts a network whose bots play by themselves, and opens the page.
    pub(crate) fn watching(seed: u64) -> Self {
        let mut visit = Self::starting(seed);
        visit.pace(Pace { roll_pause_ms: ROLL_PAUSE_MS, needs_visitor: false });
        visit.run_until("the ticket", |visit| visit.page.is_some());
        visit
    }

    /// Starts a tournament, and seats the visitor.
    pub(crate) fn tournament(seed: u64) -> Self {
        let mut options = Options::default();
        (options.is_tournament, options.start_node) = (true, START_NODE);
        let sandbox = Sandbox::start(rng(seed).bytes32(), Time::ZERO, UNIX_MS, options);
        let mut visit = Self::of(sandbox, seed);
        visit.pace(Pace { roll_pause_ms: ROLL_PAUSE_MS, needs_visitor: false });
        visit.join();
        visit
    }

    /// Starts a network, which has no dice key yet. Its bots wait for the visitor.
    pub(crate) fn starting(seed: u64) -> Self {
        let bytes = rng(seed).bytes32();
        // One seed runs exactly the page's nodes.
        let sandbox = match seed {
            7 => Sandbox::new(bytes, Time::ZERO, UNIX_MS),
            _ => Sandbox::with_nodes(bytes, Time::ZERO, UNIX_MS, START_NODE),
        };
        Self::of(sandbox, seed)
    }

    fn of(sandbox: Sandbox, seed: u64) -> Self {
        let mut visit = Self {
            sandbox,
            now: Time::ZERO,
            updates: Vec::new(),
            views: SortedMap::new(),
            seed,
            network: None,
            page: None,
            links: SortedMap::new(),
            dials: 0,
            next_dial: Time::ZERO,
            requests: 0,
            responses: SortedMap::new(),
            headers: SortedMap::new(),
        };
        visit.pace(Pace { roll_pause_ms: ROLL_PAUSE_MS, needs_visitor: true });
        visit.step(Time::ZERO);
        visit
    }

    pub(crate) fn join(&mut self) {
        self.run_until("the ticket", |visit| visit.page.is_some());
        let claim = self.retry(json!({"ask": "claim"}));
        assert_eq!(claim, json!({"state": "joined", "amount": 1000, "table": 1}));
        let now = self.now;
        self.page().follow(now, Some(TableId(1)));
        assert_eq!(self.submit(json!({"type": "sit", "table": 1})).unwrap()["state"], "final");
    }

    pub(crate) fn network(&self) -> &NetworkView {
        self.network.as_ref().unwrap()
    }

    pub(crate) fn is_healthy(&self) -> bool {
        self.network().validators.iter().all(|it| it.state == ValidatorState::Voting)
    }

    pub(crate) fn pace(&mut self, pace: Pace) {
        self.sandbox.handle(self.now, Input::Paced(pace));
    }

    pub(crate) fn control(&mut self, validator: usize, control: Control) {
        self.sandbox.control(self.now, validator, control).unwrap();
        self.exchange();
    }

    /// Plays until the next roll has settled, and returns its round once its receipt has verified.
    pub(crate) fn play_roll(&mut self) -> u64 {
        let deadline = self.now + TIMEOUT;
        let round = self.seat()["round"].as_u64().unwrap();
        let mut is_ready = false;
        loop {
            let seat = self.seat();
            if seat["round"].as_u64() > Some(round) {
                break;
            }
            assert!(self.now < deadline, "seed {}: no roll: {seat}", self.seed);
            let has_line_bet =
                seat["bets"].as_array().unwrap().iter().any(|it| it["bet"] == "pass");
            let operation = if seat["seated"] == false {
                json!({"type": "sit", "table": 1})
            } else if seat["point"].is_null() && !has_line_bet {
                json!({"type": "bet", "table": 1, "round": round, "bet": "pass", "amount": 5})
            } else if seat["shooter"] == seat["player"] {
                json!({"type": "roll", "table": 1, "round": round})
            } else if !std::mem::replace(&mut is_ready, true) {
                json!({"type": "ready", "table": 1, "round": round})
            } else {
                Value::Null
            };
            // A refusal is normal: the bots may still be betting.
            if operation.is_null() || self.submit(operation).is_err() {
                self.run_for(Duration::from_millis(250));
            }
        }
        let receipt = self.retry(json!({"ask": "receipt", "table": 1, "round": round}));
        assert_eq!(receipt["verdict"]["holds"], true, "seed {}: {receipt}", self.seed);
        round
    }

    pub(crate) fn seat(&mut self) -> Value {
        self.retry(json!({"ask": "seat", "id": 1}))
    }

    pub(crate) fn submit(&mut self, operation: Value) -> Result<Value, RequestError> {
        self.ask(json!({"ask": "submit", "operation": operation}))
    }

    pub(crate) fn retry(&mut self, request: Value) -> Value {
        let deadline = self.now + TIMEOUT;
        loop {
            match self.ask(request.clone()) {
                Ok(response) => return response,
                Err(failure) => assert!(self.now < deadline, "seed {}: {failure}", self.seed),
            }
            self.run_for(REDIAL_DELAY);
        }
    }

    fn ask(&mut self, request: Value) -> Result<Value, RequestError> {
        let id = self.request(request)?;
        self.response(id)
    }

    pub(crate) fn request(&mut self, request: Value) -> Result<u32, RequestError> {
        self.requests += 1;
        let (now, id) = (self.now, self.requests);
        self.page().request(now, id, serde_json::from_value(request).unwrap())?;
        Ok(id)
    }

    pub(crate) fn response(&mut self, id: u32) -> Result<Value, RequestError> {
        self.run_until("a response", |visit| visit.responses.contains_key(&id));
        self.responses.remove(&id).unwrap()
    }

    pub(crate) fn run_for(&mut self, time: Duration) {
        let end = self.now + time;
        while self.now < end {
            self.step(end);
        }
    }

    pub(crate) fn run_until(&mut self, what: &str, is_done: impl Fn(&Self) -> bool) {
        let end = self.now + TIMEOUT;
        self.exchange();
        while !is_done(self) {
            assert!(self.now < end, "seed {}: no {what}: {:#?}", self.seed, self.network);
            self.step(end);
        }
    }

    fn step(&mut self, end: Time) {
        self.exchange();
        let page_deadline = self.page.as_ref().and_then(Page::deadline);
        let dial =
            (self.page.is_some() && self.links.len() < WANTED_LINKS).then_some(self.next_dial);
        let deadlines = [self.sandbox.deadline(), page_deadline, dial, Some(end)];
        self.now = self.now.max(deadlines.into_iter().flatten().min().unwrap());
        let now = self.now;
        if dial.is_some_and(|due| due <= now) {
            self.dial();
        }
        if page_deadline.is_some_and(|due| due <= now) {
            self.page().handle(now, Happened::Tick);
        }
        self.sandbox.handle(now, Input::Tick);
        self.exchange();
    }

    fn dial(&mut self) {
        self.dials += 1;
        self.next_dial = self.now + REDIAL_DELAY;
        let link = LinkId(self.dials);
        let validator = self.dials as usize % VALIDATORS;
        if self.page().wants_link() && !self.links.values().any(|linked| *linked == validator) {
            self.links.insert(link, validator);
            self.sandbox.handle(self.now, Input::Dialled { link, validator });
        }
    }

    /// Passes outputs between the sandbox and the page until neither has any.
    fn exchange(&mut self) {
        loop {
            if let Some(output) = self.sandbox.poll() {
                self.on_sandbox_output(output);
            } else if let Some(output) = self.page.as_mut().and_then(Page::poll_output) {
                self.on_page_output(output);
            } else {
                return;
            }
        }
    }

    fn on_sandbox_output(&mut self, output: Output) {
        let now = self.now;
        match output {
            Output::Opened { link } => {
                let route = format!("tab:{}", self.links[&link]);
                self.page().open_link(now, link, &route, 65_535);
            }
            Output::Send { link, frame } => {
                self.page().handle(now, Happened::Received { link, frame })
            }
            Output::Close { link } => {
                self.links.remove(&link);
                self.page().handle(now, Happened::Down { link });
            }
            Output::Update(update) => {
                match &update {
                    Update::Ticket(ticket) => self.open_page(ticket),
                    Update::Network(network) => {
                        self.network = Some(network.clone());
                        self.check_nodes();
                    }
                    Update::View(view) => {
                        drop(self.views.insert((view.epoch, view.view), view.clone()))
                    }
                    Update::Evidence { .. } | Update::Conviction(_) | Update::Fetched { .. } => {}
                }
                self.updates.push(update);
            }
        }
    }

    fn on_page_output(&mut self, output: bitcraps_web::PageOutput) {
        use bitcraps_web::PageOutput::{Close, Response, Send};
        let now = self.now;
        match output {
            Send { link, frame } => {
                self.sandbox.handle(now, Input::Received { link, frame });
                self.page().handle(now, Happened::Sent { link });
            }
            Close { link, .. } => {
                self.links.remove(&link);
                self.sandbox.handle(now, Input::Closed { link });
            }
            Response { request_id, response } => drop(self.responses.insert(request_id, response)),
            _ => {}
        }
    }

    fn open_page(&mut self, ticket: &str) {
        let ticket = Some(ticket.to_owned());
        let setup =
            Setup { seed: "05".repeat(32), entropy: "06".repeat(32), ticket, ..Setup::default() };
        let page = self.page.insert(Page::start(setup, self.now).unwrap());
        page.handle(self.now, Happened::Clock { unix_ms: UNIX_MS + self.now.as_micros() / 1000 });
    }

    fn check_nodes(&mut self) {
        for node in (0..VALIDATORS).filter_map(|validator| self.sandbox.node(validator)) {
            let header = node.header();
            let first = self.headers.entry(header.height.0).or_insert(*header);
            assert_eq!(first, header, "seed {}: two final blocks at one height", self.seed);
            assert!(node.state().conserved(), "seed {}: chips are not conserved", self.seed);
        }
    }

    fn page(&mut self) -> &mut Page {
        self.page.as_mut().unwrap()
    }
}
