//! The exchange of [night records](crate::night::Record) between nodes (`docs/nights.md`, How
//! records travel). It has no timers: the driver calls [`Nights::follow`] after each block.
//!
//! A node asks its peers about the nights that it follows, and that also subscribes it to the
//! game's later changes. If a response lacks something, the node sends what it has, which returns
//! lost records to a restored host. A full node follows a few further games for its peers.

mod archive;
#[cfg(any(test, feature = "simulation"))]
mod self_check;
#[cfg(test)]
mod tests;

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};

use self::archive::Archive;
use crate::collections::SortedMap;
use crate::event::LinkId;
use crate::identity::{NetworkId, PeerId, SignatureError};
use crate::night::{Dossier, NightId};
use crate::time::{BlockTime, Time};
use crate::wire::{Hash, List};

/// The minimum interval between requests about one night on one link. A throttled peer drops
/// messages, so they are repeated.
const ASK_INTERVAL: Duration = Duration::from_secs(10);
/// The maximum number of games followed for the driver, and for peers. The oldest is evicted.
const MAX_GAMES: usize = 8;
/// The time for which a game that is followed for peers cannot give way. Each new one is asked about
/// on every link, so two nodes could otherwise displace each other's games for ever.
const MIN_RELAY_TIME: Duration = Duration::from_secs(60);
/// The maximum number of games about which one link gets changes.
const MAX_WATCHED: usize = 2 * MAX_GAMES;
const MAX_LISTED: usize = 16_384;

/// A message about a night's records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum NightMessage {
    /// Requests the records, unless they have the hash `held`, and the game's later changes.
    Ask { night: NightId, held: Option<Hash>, wants_list: bool },
    /// The response. `nights` lists all the game's nights with records, if that was requested.
    Answer {
        night: NightId,
        held: Option<Hash>,
        dossier: Option<Box<Dossier>>,
        nights: Option<List<BlockTime, MAX_LISTED>>,
    },
    /// Records that the receiver may lack.
    Update(Box<Dossier>),
}

/// The night records of one node.
#[derive(Clone, Debug)]
pub(crate) struct Nights {
    network: NetworkId,
    archive: Archive,
    /// The latest night of each game that is followed, oldest interest first.
    games: VecDeque<Game>,
    links: SortedMap<LinkId, Link>,
    outbox: Vec<(LinkId, NightMessage)>,
}

#[derive(Clone, Copy, Debug)]
struct Game {
    night: NightId,
    /// The time since which it is followed for peers; `None` if the driver follows it.
    relayed_since: Option<Time>,
    wants_earlier: bool,
}

#[derive(Clone, Debug, Default)]
struct Link {
    /// The hosts whose changes the peer gets, oldest request first.
    watched: VecDeque<PeerId>,
    /// Our requests, by host.
    asked: SortedMap<PeerId, Asked>,
}

#[derive(Clone, Debug)]
struct Asked {
    started: BlockTime,
    at: Time,
    /// Whether the latest request has had no response.
    is_pending: bool,
    /// The earlier nights that the peer has and we lack, oldest first; `None` until it lists them.
    missing: Option<Vec<BlockTime>>,
}

impl NightMessage {
    /// The number of signatures that handling it may check.
    pub(crate) fn signatures(&self) -> u64 {
        match self {
            Self::Answer { dossier: Some(dossier), .. } | Self::Update(dossier) => {
                dossier.records().count() as u64
            }
            Self::Ask { .. } | Self::Answer { dossier: None, .. } => 0,
        }
    }
}

impl Nights {
    pub(crate) fn new(network: NetworkId, own: PeerId) -> Self {
        let (games, links, outbox) = Default::default();
        Self { network, archive: Archive::new(own), games, links, outbox }
    }

    pub(crate) fn dossier(&self, night: NightId) -> Option<&Dossier> {
        self.archive.get(night)
    }

    /// Lists the dossiers that the driver should store.
    pub(crate) fn dossiers(&self) -> impl Iterator<Item = &Dossier> {
        self.archive.kept()
    }

    /// Returns a number that grows whenever those change.
    pub(crate) const fn version(&self) -> u64 {
        self.archive.version()
    }

    /// Follows a game's latest night for the driver.
    pub(crate) fn follow(&mut self, night: NightId, wants_earlier: bool) {
        self.archive.keep(night.host);
        self.add_game(Game { night, relayed_since: None, wants_earlier });
        let own = self.games.iter().filter(|game| game.relayed_since.is_none());
        if let Some(host) = own.rev().nth(MAX_GAMES).map(|oldest| oldest.night.host) {
            self.remove_game(host);
        }
    }

    /// Adds a dossier from the driver.
    pub(crate) fn add(&mut self, dossier: &Dossier) -> Result<(), SignatureError> {
        self.archive.keep(dossier.night().host);
        self.merge(dossier, None)
    }

    /// Whether any game is followed, so that peers must be asked.
    pub(crate) fn is_following(&self) -> bool {
        !self.games.is_empty()
    }

    /// Sends the requests that are due to a peer that has the capability.
    pub(crate) fn ask(&mut self, now: Time, link: LinkId) {
        for Game { night, wants_earlier, .. } in self.games.clone() {
            let asked = self.links.entry(link).or_default().asked.entry(night.host);
            let mut is_new = false;
            let asked = asked.or_insert_with(|| {
                is_new = true;
                Asked { started: night.started, at: now, is_pending: true, missing: None }
            });
            if !is_new && asked.started == night.started && now < asked.at + ASK_INTERVAL {
                continue;
            }
            if asked.started != night.started {
                // The end of the night before may not have reached us.
                (asked.started, asked.missing) = (night.started, None);
            }
            (asked.at, asked.is_pending) = (now, true);
            let wants_list = wants_earlier && asked.missing.is_none();
            self.request(link, night, wants_list);
            self.request_earlier(link, night.host);
        }
    }

    /// Responds to a request. `latest` is the game's latest night on the chain, if it has one.
    pub(crate) fn on_ask(
        &mut self,
        now: Time,
        link: LinkId,
        (night, theirs, wants_list): (NightId, Option<Hash>, bool),
        latest: Option<NightId>,
    ) -> NightMessage {
        if let Some(latest) = latest {
            let watched = &mut self.links.entry(link).or_default().watched;
            watched.retain(|host| *host != night.host);
            watched.push_back(night.host);
            if watched.len() > MAX_WATCHED {
                watched.pop_front();
            }
            self.relay(now, latest);
        }
        let own = self.archive.get(night);
        let held = own.map(Dossier::hash);
        let dossier = if held == theirs { None } else { own.cloned().map(Box::new) };
        let nights = wants_list.then(|| {
            let newest = self.archive.nights_of(night.host).rev().take(MAX_LISTED);
            List::new(newest.collect()).expect("they were counted")
        });
        NightMessage::Answer { night, held, dossier, nights }
    }

    /// Handles a response or an update. Those about other games are ignored, and so are those about
    /// nights that have not begun, with which a host could displace the real ones.
    pub(crate) fn on_records(
        &mut self,
        link: LinkId,
        message: NightMessage,
    ) -> Result<(), SignatureError> {
        let is_followed = |NightId { host, started }| {
            self.games.iter().any(|game| game.night.host == host && started <= game.night.started)
        };
        match message {
            NightMessage::Update(dossier) if is_followed(dossier.night()) => {
                self.merge(&dossier, Some(link))?;
            }
            NightMessage::Answer { night, held, dossier, nights } => {
                if let Some(dossier) = dossier
                    && is_followed(night)
                {
                    if dossier.night() != night {
                        return Err(SignatureError);
                    }
                    self.merge(&dossier, Some(link))?;
                }
                self.on_answer(link, night, held, nights.as_deref());
            }
            NightMessage::Ask { .. } | NightMessage::Update(_) => {}
        }
        Ok(())
    }

    pub(crate) fn remove_link(&mut self, link: LinkId) {
        self.links.remove(&link);
    }

    /// Returns the messages to send.
    pub(crate) fn take_outbox(&mut self) -> Vec<(LinkId, NightMessage)> {
        core::mem::take(&mut self.outbox)
    }

    /// Follows a game for a peer, unless the driver does, or there is no room.
    fn relay(&mut self, now: Time, night: NightId) {
        let known = self.games.iter().find(|game| game.night.host == night.host);
        let since = match known {
            Some(Game { relayed_since: None, .. }) => return,
            Some(Game { relayed_since: Some(since), .. }) => *since,
            None => now,
        };
        let relayed = || self.games.iter().filter(|game| game.relayed_since.is_some());
        if known.is_none() && relayed().count() >= MAX_GAMES {
            let is_old = |since: Time| since + MIN_RELAY_TIME <= now;
            let oldest = relayed().find(|game| game.relayed_since.is_some_and(is_old));
            let Some(host) = oldest.map(|game| game.night.host) else { return };
            self.remove_game(host);
        }
        self.add_game(Game { night, relayed_since: Some(since), wants_earlier: false });
    }

    fn add_game(&mut self, game: Game) {
        self.games.retain(|other| other.night.host != game.night.host);
        self.games.push_back(game);
    }

    fn remove_game(&mut self, host: PeerId) {
        self.games.retain(|game| game.night.host != host);
        self.archive.release(host);
        for link in self.links.values_mut() {
            link.asked.remove(&host);
        }
    }

    fn on_answer(
        &mut self,
        link: LinkId,
        night: NightId,
        held: Option<Hash>,
        listed: Option<&[BlockTime]>,
    ) {
        // Only a peer that was asked has shown that it reads these messages.
        let asked = self.links.get_mut(&link).and_then(|link| link.asked.get_mut(&night.host));
        let Some(asked) = asked else { return };
        let is_latest = night.started == asked.started && core::mem::take(&mut asked.is_pending);
        let mut is_progress = false;
        if let Some(listed) = listed
            && asked.missing.is_none()
        {
            let lacks = |started: &BlockTime| {
                let own = self.archive.get(NightId { started: *started, ..night });
                *started != asked.started && own.is_none_or(|own| !own.latest().is_complete())
            };
            asked.missing = Some(listed.iter().copied().filter(lacks).rev().collect());
            is_progress = true;
        }
        if let Some(missing) = &mut asked.missing {
            is_progress |= missing.pop_if(|started| *started == night.started).is_some();
        }
        // A few bytes must not fetch a dossier again and again.
        if let Some(own) = self.archive.get(night)
            && (is_latest || is_progress)
            && Some(own.hash()) != held
        {
            self.outbox.push((link, NightMessage::Update(Box::new(own.clone()))));
        }
        if is_progress {
            self.request_earlier(link, night.host);
        }
    }

    /// Requests the newest earlier night that the peer has and we lack.
    fn request_earlier(&mut self, link: LinkId, host: PeerId) {
        let asked = self.links.get(&link).and_then(|link| link.asked.get(&host));
        if let Some(&started) = asked.and_then(|asked| asked.missing.as_ref()?.last()) {
            self.request(link, NightId { host, started }, false);
        }
    }

    fn request(&mut self, link: LinkId, night: NightId, wants_list: bool) {
        let held = self.archive.get(night).map(Dossier::hash);
        self.outbox.push((link, NightMessage::Ask { night, held, wants_list }));
    }

    /// Verifies and stores a dossier, and sends any news to the peers that watch its game.
    fn merge(&mut self, dossier: &Dossier, from: Option<LinkId>) -> Result<(), SignatureError> {
        let night = dossier.night();
        if self.archive.get(night) == Some(dossier) {
            return Ok(());
        }
        dossier.verify(self.network)?;
        if !self.archive.merge(dossier) {
            return Ok(());
        }
        let Some(merged) = self.archive.get(night) else { return Ok(()) };
        for (id, link) in &self.links {
            let is_source = from == Some(*id) && merged == dossier;
            if link.watched.contains(&night.host) && !is_source {
                self.outbox.push((*id, NightMessage::Update(Box::new(merged.clone()))));
            }
        }
        Ok(())
    }
}
