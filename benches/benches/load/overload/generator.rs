//! The load generator: a single-threaded loop over the links, the transfers and the other player.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use bitcraps_protocol::block::Height;
use bitcraps_protocol::time::Time;

use super::blocks::BlockFeed;
use super::player::{Player, PlayerTotals};
use super::transfers::{Policy, TransferTotals, Transfers};
use crate::counts::Counts;
use crate::link::{self, Link, Response};
use crate::network::Network;
use crate::process::Interrupt;
use crate::wallet::SENDERS;

/// The pause between iterations. Waking for every packet would cost more CPU time than the
/// precision is worth.
const TICK: Duration = Duration::from_millis(2);

/// Consecutive submissions that go to the same link, and so into one write.
const BATCH: u64 = 4;

const SETUP_TIMEOUT: Duration = Duration::from_secs(30);

/// The closed loop backs off, so that refusals do not lower the peak.
const CLOSED_LOOP: Policy =
    Policy { retry_delay: Duration::from_millis(100), only_fill_gaps: false };

/// In the open loop a retry takes its account's next turn, so that the offered rate holds.
const OPEN_LOOP: Policy = Policy { retry_delay: Duration::ZERO, only_fill_gaps: false };

const DRAIN: Policy = Policy { only_fill_gaps: true, ..CLOSED_LOOP };

/// When the generator submits a transfer.
#[derive(Clone, Copy)]
pub(crate) enum Pacing {
    /// Whenever fewer than this many are in flight.
    Window(usize),
    /// This many times a second, whatever the network does.
    Rate(f64),
}

pub(crate) struct Generator<'a> {
    interrupt: &'a Interrupt,
    started: Instant,
    /// Link `n` carries the accounts whose index is `n` modulo the number of links.
    links: Vec<Link>,
    /// Submissions attempted so far, which selects the next link and account.
    turn: u64,
    transfers: Transfers,
    player: Player,
    player_link: Link,
    feed: BlockFeed,
    /// The height and the number of transactions of each block read.
    blocks: Vec<(Height, usize)>,
    /// The highest block that is known to be final, from a response or the feed.
    final_height: Height,
}

pub(crate) struct Offered {
    pub(crate) elapsed: Duration,
    /// Submissions, including retries.
    pub(crate) sent: u64,
    /// Submissions that were due in an open loop but could not be sent, by cause.
    pub(crate) not_sent: Counts,
    /// The final heights at the start and the end.
    heights: (Height, Height),
}

/// The results of a phase after its drain period.
pub(crate) struct Outcome {
    /// Transactions in the blocks that became final while load was offered.
    pub(crate) finalized: usize,
    pub(crate) transfers: TransferTotals,
    pub(crate) player: PlayerTotals,
    pub(crate) warnings: Vec<String>,
}

impl<'a> Generator<'a> {
    /// Opens `links` links to each validator and seats the other player.
    pub(crate) fn connect(
        network: &Network,
        links: usize,
        transfers: Transfers,
        interrupt: &'a Interrupt,
    ) -> Result<Self> {
        let addresses = &network.addresses;
        let mut generator = Self {
            interrupt,
            started: Instant::now(),
            links: Vec::new(),
            turn: 0,
            transfers,
            player: Player::new(Time::ZERO, network.id),
            player_link: Link::connect(Time::ZERO, network.id, 0, addresses[0])?,
            feed: BlockFeed::start(network.api_socket(addresses.len() - 1)),
            blocks: Vec::new(),
            final_height: Height(0),
        };
        // One link per validator at a time, because a node limits concurrent handshakes.
        for _ in 0..links {
            for &address in addresses {
                let index = 1 + generator.links.len();
                generator.links.push(Link::connect(generator.now(), network.id, index, address)?);
            }
            generator.set_up("opening links", |it| it.all_links().all(Link::is_ready))?;
        }
        generator.set_up("seating the player", |it| it.player.is_idle())?;
        let player = &generator.player;
        ensure!(player.is_seated(), "the player could not sit down: {}", player.refused());
        generator.set_up("reading blocks", |it| it.read_height() >= it.final_height)?;
        Ok(generator)
    }

    /// Offers load for `duration`, while the other player bets.
    pub(crate) fn offer(&mut self, pacing: Pacing, duration: Duration) -> Result<Offered> {
        let (start, start_height) = (self.now(), self.final_height);
        let (mut sent, mut not_sent) = (0, Counts::default());
        loop {
            let now = self.now();
            let elapsed = now.since(start);
            if elapsed >= duration {
                let heights = (start_height, self.final_height);
                return Ok(Offered { elapsed, sent, not_sent, heights });
            }
            self.player.bet_if_due(now);
            match pacing {
                Pacing::Window(window) => {
                    for _ in self.transfers.in_flight()..window {
                        sent += u64::from(self.submit(now, CLOSED_LOOP).is_ok());
                    }
                }
                Pacing::Rate(rate) => {
                    let due = (rate * elapsed.as_secs_f64()) as u64;
                    for _ in sent + not_sent.total()..due {
                        match self.submit(now, OPEN_LOOP) {
                            Ok(()) => sent += 1,
                            Err(cause) => not_sent.add(cause),
                        }
                    }
                }
            }
            self.tick()?;
        }
    }

    /// Waits up to `timeout` for every transaction in flight to end, and returns the results.
    pub(crate) fn drain(mut self, offered: &Offered, timeout: Duration) -> Result<Outcome> {
        let (start_height, end_height) = offered.heights;
        let deadline = self.now() + timeout;
        while self.now() < deadline
            && (self.transfers.in_flight() > 0
                || !self.player.is_idle()
                || self.read_height() < end_height)
        {
            for _ in 0..2 * BATCH {
                // Most accounts have no gap to fill.
                let _ = self.submit(self.now(), DRAIN);
            }
            self.tick()?;
        }
        let (now, warnings) = (self.now(), self.warnings(end_height));
        let measured = self.blocks.iter().filter(|it| start_height < it.0 && it.0 <= end_height);
        Ok(Outcome {
            finalized: measured.map(|(_, transactions)| transactions).sum(),
            transfers: self.transfers.finish(),
            player: self.player.finish(now),
            warnings,
        })
    }

    fn set_up(&mut self, step: &str, is_done: impl Fn(&Self) -> bool) -> Result<()> {
        let deadline = self.now() + SETUP_TIMEOUT;
        while !is_done(self) {
            if let Some(reason) = self.all_links().find_map(Link::close_reason) {
                bail!("a link failed while {step}: {reason}");
            }
            ensure!(self.now() < deadline, "timeout while {step}{}", self.feed_error());
            self.tick()?;
        }
        Ok(())
    }

    /// Gives the next account its turn. Returns the cause if nothing was sent.
    fn submit(&mut self, now: Time, policy: Policy) -> Result<(), &'static str> {
        let (batch, offset) = (self.turn / BATCH, self.turn % BATCH);
        self.turn += 1;
        let count = self.links.len();
        let (round, index) = (batch / count as u64, batch as usize % count);
        let accounts = (SENDERS - index).div_ceil(count);
        let sender = index + count * ((round * BATCH + offset) as usize % accounts);

        let link = &mut self.links[index];
        if let Some(cause) = link.blocked_by(now) {
            return Err(cause);
        }
        link.submit(now, self.transfers.next(now, sender, policy).ok_or("nonce window full")?);
        Ok(())
    }

    /// Writes what was submitted, sleeps, and processes what has arrived.
    fn tick(&mut self) -> Result<()> {
        self.interrupt.check()?;
        let now = self.now();
        if self.player_link.is_ready()
            && let Some(submission) = self.player.poll(now)
        {
            self.player_link.submit(now, submission);
        }
        self.player_link.flush(now);
        self.links.iter_mut().for_each(|link| link.flush(now));
        thread::sleep(TICK);

        let now = self.now();
        let links = self.links.iter_mut().chain([&mut self.player_link]);
        link::receive(links, Duration::ZERO, || now)?;
        self.process_responses(now);
        self.process_blocks(now);
        Ok(())
    }

    fn process_responses(&mut self, now: Time) {
        let mut note_height = |response: &Response| {
            if let Response::Final(height) = response {
                self.final_height = self.final_height.max(*height);
            }
        };
        for link in &mut self.links {
            for (id, response) in link.take_responses() {
                note_height(&response);
                self.transfers.on_response(now, &id, response);
            }
        }
        for (id, response) in self.player_link.take_responses() {
            note_height(&response);
            self.player.on_response(now, &id, response);
        }
    }

    fn process_blocks(&mut self, now: Time) {
        for block in self.feed.poll() {
            for id in &block.transactions {
                self.transfers.on_included(id);
                self.player.on_final(now, id);
            }
            self.final_height = self.final_height.max(block.height);
            self.blocks.push((block.height, block.transactions.len()));
        }
    }

    fn warnings(&self, end_height: Height) -> Vec<String> {
        let mut warnings = Vec::new();
        let mut closed = Counts::default();
        self.all_links().filter_map(Link::close_reason).for_each(|reason| closed.add(reason));
        if closed.total() > 0 {
            warnings.push(format!("links were closed: {closed}"));
        }
        if self.read_height() < end_height {
            warnings.push(format!(
                "throughput is understated: only {} of {} blocks could be read{}",
                self.read_height().0,
                end_height.0,
                self.feed_error()
            ));
        }
        warnings
    }

    fn feed_error(&self) -> String {
        self.feed.last_error().map(|error| format!(" ({error:#})")).unwrap_or_default()
    }

    fn read_height(&self) -> Height {
        self.blocks.last().map_or(Height(0), |(height, _)| *height)
    }

    fn all_links(&self) -> impl Iterator<Item = &Link> {
        self.links.iter().chain([&self.player_link])
    }

    fn now(&self) -> Time {
        Time::ZERO + self.started.elapsed()
    }
}
