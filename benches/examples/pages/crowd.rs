//! The pages. Their nodes share the main thread; another thread serves their WebSockets, so that a
//! frame's arrival time does not depend on how long other pages compute.

use std::net::{Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::sync::mpsc::{self, Receiver, Sender};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use bitcraps_api::{EventView, hex};
use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::event::LinkId;
use bitcraps_protocol::identity::Keypair;
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::Hash;
use bitcraps_web::{Happened, Page, PageOutput, Server, Setup};
use bytes::Bytes;
use futures_util::{SinkExt as _, StreamExt as _};
use serde_json::{Value, json};
use tokio::net::TcpSocket;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::client::IntoClientRequest as _;

use crate::process::Interrupt;
use crate::validator::Validator;

pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);
const LINK: LinkId = LinkId(1);
/// The number of pages per loopback address: the server's limit.
const PAGES_PER_ADDRESS: usize = 64;
/// The bytes counted for each frame's WebSocket, TCP and IP headers, and its acknowledgement.
const OVERHEAD_BYTES: usize = 112;
/// The resolution of the pages' timers.
const TICK: Duration = Duration::from_millis(2);

/// A page's index, an event of its socket or the cause of the socket's end, and the time.
type Arrival = (usize, Result<Happened>, Instant);

/// When a page learnt the dice of a roll.
#[derive(Clone, Copy)]
pub(crate) struct Sighting {
    pub(crate) arrived: Instant,
    /// The time that the page took to handle the frame.
    pub(crate) took: Duration,
    pub(crate) verified: Instant,
}

pub(crate) struct Crowd<'a> {
    began: Instant,
    pages: Vec<(Page, UnboundedSender<Bytes>)>,
    arrivals: Receiver<Arrival>,
    answers: SortedMap<usize, Value>,
    sightings: SortedMap<u64, Vec<Sighting>>,
    traffic: usize,
    tick_at: Instant,
    interrupt: &'a Interrupt,
    _sockets: Runtime,
}

pub(crate) fn keypair(index: usize) -> Keypair {
    Keypair::from_seed(Hash::of("bitcraps pages benchmark", &(index as u64)).0)
}

impl<'a> Crowd<'a> {
    /// Connects all pages at once. Any closed connection fails the benchmark.
    pub(crate) fn connect(
        validator: &Validator,
        count: usize,
        wants_pushes: bool,
        interrupt: &'a Interrupt,
    ) -> Result<Self> {
        let sockets = Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let (sender, arrivals) = mpsc::channel();
        let (began, network) = (Instant::now(), validator.genesis.network().to_string());
        let unix_ms = SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis().try_into()?;
        let mut pages = Vec::new();
        for index in 0..count {
            let setup = Setup {
                seed: hex(&*keypair(index).seed()),
                entropy: hex(&Hash::of("bitcraps pages benchmark entropy", &(index as u64)).0),
                proof: Some(0),
                server: Some(Server {
                    network: network.clone(),
                    name: "pages".into(),
                    work_bits: 0,
                }),
                kept_for: Some(network.clone()),
                genesis: Some(hex(&validator.genesis.encode())),
                endpoint: validator.web.to_string(),
                ..Setup::default()
            };
            let page =
                Page::start(setup, Time::ZERO).map_err(|failure| anyhow!(failure.message))?;
            let mut page = if wants_pushes { page } else { page.without_pushes() };
            page.handle(Time::ZERO, Happened::Clock { unix_ms });
            let (outgoing, frames) = unbounded_channel();
            pages.push((page, outgoing));
            let (server, sender) = (validator.web, sender.clone());
            sockets.spawn(async move {
                if let Err(error) = serve(index, server, frames, &sender).await {
                    // Fails only after the phase has ended.
                    drop(sender.send((index, Err(error), Instant::now())));
                }
            });
        }
        let (answers, sightings, traffic) = Default::default();
        let (tick_at, _sockets) = (began, sockets);
        let mut crowd = Self {
            began,
            pages,
            arrivals,
            answers,
            sightings,
            traffic,
            tick_at,
            interrupt,
            _sockets,
        };
        let has_header = |page: &Page| json!(page.condition())["height"] != 0;
        while !crowd.pages.iter().all(|(page, _)| has_header(page)) {
            ensure!(began.elapsed() < TIMEOUT, "some pages have not received a header");
            crowd.wait(Duration::from_millis(200))?;
        }
        Ok(crowd)
    }

    /// Lets all pages follow table 1.
    pub(crate) fn follow(&mut self) {
        let now = self.now();
        self.pages.iter_mut().for_each(|(page, _)| page.follow(now, Some(TableId(1))));
    }

    /// Returns the bytes that all pages have sent and received.
    pub(crate) const fn traffic(&self) -> usize {
        self.traffic
    }

    /// Submits an operation at each of these pages, and waits until all are final.
    pub(crate) fn submit(&mut self, pages: Range<usize>, operation: &Value) -> Result<()> {
        for answer in self.ask(pages, &json!({"ask": "submit", "operation": operation}))? {
            ensure!(answer["state"] == "final", "{operation} failed: {answer}");
        }
        Ok(())
    }

    /// Sends each of these pages a request, and waits for their responses.
    pub(crate) fn ask(&mut self, pages: Range<usize>, request: &Value) -> Result<Vec<Value>> {
        for index in pages.clone() {
            let (now, request) = (self.now(), serde_json::from_value(request.clone())?);
            self.pages[index]
                .0
                .request(now, 0, request)
                .map_err(|failure| anyhow!(failure.message))?;
            self.drain(index, None)?;
        }
        self.run_until(TIMEOUT, |it| it.answers.len() == pages.len())
            .with_context(|| format!("waiting for the answers to {request}"))?;
        Ok(std::mem::take(&mut self.answers).into_values().collect())
    }

    /// Waits until every page has reported the dice of a round.
    pub(crate) fn wait_for_dice(&mut self, round: u64) -> Result<Vec<Sighting>> {
        let seen = |it: &Self| it.sightings.get(&round).map_or(0, Vec::len);
        self.run_until(TIMEOUT, |it| seen(it) == it.pages.len())
            .with_context(|| format!("{} pages have seen roll {round}", seen(self)))?;
        Ok(self.sightings.remove(&round).unwrap_or_default())
    }

    pub(crate) fn wait(&mut self, span: Duration) -> Result<()> {
        let end = Instant::now() + span;
        self.run_until(span + TIMEOUT, |_| Instant::now() >= end)
    }

    fn run_until(&mut self, timeout: Duration, is_done: impl Fn(&Self) -> bool) -> Result<()> {
        let deadline = Instant::now() + timeout;
        while !is_done(self) {
            self.interrupt.check()?;
            ensure!(Instant::now() < deadline, "timed out");
            if let Ok((index, happened, arrived)) = self.arrivals.recv_timeout(TICK) {
                let happened = happened.with_context(|| format!("page {index} lost its link"))?;
                if let Happened::Received { frame, .. } = &happened {
                    self.traffic += frame.len() + OVERHEAD_BYTES;
                }
                self.handle(index, happened, arrived)?;
            }
            if Instant::now() >= self.tick_at {
                self.tick()?;
            }
        }
        Ok(())
    }

    fn tick(&mut self) -> Result<()> {
        for index in 0..self.pages.len() {
            if self.pages[index].0.deadline().is_some_and(|deadline| deadline <= self.now()) {
                self.handle(index, Happened::Tick, Instant::now())?;
            }
            self.drain(index, None)?;
        }
        self.tick_at = Instant::now() + TICK;
        Ok(())
    }

    fn handle(&mut self, index: usize, happened: Happened, arrived: Instant) -> Result<()> {
        let (now, began) = (self.now(), Instant::now());
        self.pages[index].0.handle(now, happened);
        self.drain(
            index,
            Some(Sighting { arrived, took: began.elapsed(), verified: Instant::now() }),
        )
    }

    /// Executes a page's outputs. `timing` describes the event that caused them.
    fn drain(&mut self, index: usize, timing: Option<Sighting>) -> Result<()> {
        while let Some(output) = self.pages[index].0.poll_output() {
            match output {
                PageOutput::Send { link, frame } => {
                    self.traffic += frame.len() + OVERHEAD_BYTES;
                    self.pages[index].1.send(frame).context("a socket has closed")?;
                    let now = self.now();
                    self.pages[index].0.handle(now, Happened::Sent { link });
                }
                PageOutput::Close { reason, .. } => bail!("page {index} closed its link: {reason}"),
                PageOutput::Response { response: answer, .. } => {
                    self.answers.insert(index, answer.map_err(|failure| anyhow!(failure.message))?);
                }
                PageOutput::Event(EventView::Settled { round, .. }) => {
                    let now = Instant::now();
                    let local = Sighting { arrived: now, took: Duration::ZERO, verified: now };
                    self.sightings.entry(round).or_default().push(timing.unwrap_or(local));
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn now(&self) -> Time {
        Time::ZERO + self.began.elapsed()
    }
}

/// Moves the frames of one page until its socket or the crowd ends.
async fn serve(
    index: usize,
    server: SocketAddr,
    mut frames: UnboundedReceiver<Bytes>,
    arrivals: &Sender<Arrival>,
) -> Result<()> {
    let socket = TcpSocket::new_v4()?;
    let host = u8::try_from(1 + index / PAGES_PER_ADDRESS)?;
    socket.bind((Ipv4Addr::new(127, 0, 0, host), 0).into())?;
    let stream = socket.connect(server).await?;
    stream.set_nodelay(true)?;
    let mut request = format!("ws://{server}/link").into_client_request()?;
    request.headers_mut().insert("Origin", format!("http://{server}").parse()?);
    let (mut socket, _) = tokio_tungstenite::client_async(request, stream).await?;
    let report = |happened| arrivals.send((index, Ok(happened), Instant::now()));
    report(Happened::Up { link: LINK })?;
    loop {
        tokio::select! {
            frame = frames.recv() => match frame {
                Some(frame) => socket.send(Message::Binary(frame)).await?,
                None => return Ok(()),
            },
            message = socket.next() => match message.context("the server closed the socket")?? {
                Message::Binary(frame) => report(Happened::Received { link: LINK, frame })?,
                other => bail!("the server sent {other:?}"),
            },
        }
    }
}
