//! Players' labels on a running node, and the resolution of names in requests.
//!
//! A full node knows every name. A light node fetches a proof for each player that it shows, so it
//! can tell those players apart, but cannot know whether a name is unique in the network.

use std::time::{Duration, Instant};

use bitcraps_api::names::{self, Directory, Labels};
use bitcraps_api::reads::Source as _;
use bitcraps_api::{
    CauseCode, ChatRequest, Code, OperationRequest, RequestError, parse_peer, proofs,
};
use bitcraps_protocol::chain::{TableEntry, TableId};
use bitcraps_protocol::chat::Room;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::identity::{Address, PeerId, ProofOfWork};
use bitcraps_protocol::node::Node;

use super::reads::progress::BlockRef;
use super::reads::reader::Reader;
use super::reads::source::Untracked;
use super::{ApiRequest, ask};
use crate::runtime::Handle;
use crate::sys::sync::{Mutex, StdArc, lock};

/// The maximum number of keys in `GET /v1/labels`.
pub const LABEL_KEYS: usize = 50;
/// The number of names that a light node caches. The one fetched longest ago is evicted.
const CACHED_NAMES: usize = 256;
/// The time after which a light node fetches a name again.
const NAME_LIFETIME: Duration = Duration::from_secs(10);
/// The number of concurrent proof requests; below the light node's limit on pending requests.
const PROOF_BATCH: usize = 8;

/// Looks up labels and names on one node.
#[derive(Clone)]
pub(super) struct Labeller {
    handle: Handle,
    is_light: bool,
    proved: StdArc<Mutex<SortedMap<PeerId, CachedName>>>,
}

/// A name that a light node has requested.
struct CachedName {
    requested: Instant,
    /// Empty for none.
    name: String,
    /// The block of its proof, if any has arrived.
    block: Option<BlockRef>,
}

impl Labeller {
    pub(super) fn new(handle: Handle) -> Self {
        Self { is_light: handle.status().light, handle, proved: StdArc::default() }
    }

    /// Handles `GET /v1/labels`.
    pub(super) async fn read(
        &self,
        reader: &Reader<'_>,
        peers: Vec<PeerId>,
    ) -> Result<Labels, RequestError> {
        if !self.is_light {
            return reader.query(|node| Directory::of(node.state()).labels(peers)).await;
        }
        let directory = if reader.is_strict {
            prove_names(reader, &peers).await?
        } else {
            self.fetch(&peers).await;
            let cache = lock(&self.proved);
            peers.iter().filter_map(|peer| cache.get(peer)?.block).for_each(|it| reader.note(it));
            directory(&cache)
        };
        reader.note_latest().await?;
        Ok(directory.labels(peers))
    }

    async fn labels(&self, peers: Vec<PeerId>) -> Result<Labels, RequestError> {
        if self.is_light {
            self.fetch(&peers).await;
            return Ok(self.cached().labels(peers));
        }
        ask::query(&self.handle, |node| Directory::of(node.state()).labels(peers)).await
    }

    /// Returns the label for an event, unless it is just the short key. A light node uses only its
    /// cache, so that a slow neighbour does not delay events.
    pub(super) async fn of_event(&self, peer: PeerId) -> Option<String> {
        let label = if self.is_light {
            self.cached().label(&peer)
        } else {
            let find = move |node: &Node| Directory::of(node.state()).label(&peer);
            ask::query(&self.handle, find).await.ok()?
        };
        Some(label).filter(|label| *label != peer.short())
    }

    /// Returns the labels of a table's owner, players and recent chat authors.
    pub(super) async fn at_table(
        &self,
        id: TableId,
        entry: &TableEntry,
    ) -> Result<Labels, RequestError> {
        let mut peers: Vec<PeerId> = ask::query_any(&self.handle, move |node| {
            node.lines(Room::Table(id)).map(|line| line.from).collect()
        })
        .await?;
        peers.extend(players(entry));
        peers.sort_unstable();
        peers.dedup();
        self.labels(peers).await
    }

    /// Resolves an address, a public key or, on a full node, a label.
    pub(super) async fn resolve(&self, who: &str) -> Result<PeerId, RequestError> {
        if !names::is_label(who) {
            return parse_peer(who);
        }
        self.admit_label(who)?;
        let who = who.to_owned();
        ask::query(&self.handle, move |node| Directory::of(node.state()).find(&who)).await?
    }

    /// Fails if `who` is a label and the node is light.
    pub(super) fn admit_label(&self, who: &str) -> Result<(), RequestError> {
        if !self.is_light || !names::is_label(who) {
            return Ok(());
        }
        let message = format!(
            "{who:?} is not an address, and a light node cannot check that a name is unique: \
             ask the player for their address, which starts with craps1"
        );
        Err(RequestError::new(Code::BadRequest, CauseCode::NEEDS_FULL_NODE, message))
    }

    /// Replaces the name in a [`ApiRequest::ByName`] with its account. For a table's views, a light
    /// node looks among the table's players.
    pub(super) async fn route(
        &self,
        reader: &Reader<'_>,
        route: ApiRequest,
    ) -> Result<ApiRequest, RequestError> {
        let ApiRequest::ByName(route, who) = route else { return Ok(route) };
        let player = match *route {
            ApiRequest::Seat(id, _) | ApiRequest::Receipt(id, ..) if self.is_light => {
                let players: Vec<_> = players(&reader.table_entry(id).await?.1).collect();
                if reader.is_strict {
                    prove_names(reader, &players).await?.find(&who)?
                } else {
                    self.fetch(&players).await;
                    self.cached().find(&who)?
                }
            }
            _ => self.resolve(&who).await?,
        };
        Ok(route.for_player(player))
    }

    /// Replaces the label of a message's recipient with a public key.
    pub(super) async fn chat(&self, mut request: ChatRequest) -> Result<ChatRequest, RequestError> {
        if let (None, Some(who)) = (request.table, &mut request.peer) {
            *who = self.resolve(who).await?.to_string();
        }
        Ok(request)
    }

    /// Replaces the recipient's label with an address, and refuses an invisible name.
    pub(super) async fn operation(
        &self,
        mut operation: OperationRequest,
    ) -> Result<OperationRequest, RequestError> {
        if let OperationRequest::Transfer { to, .. } = &mut operation
            && names::is_label(to)
        {
            // An account with a label exists, and only a new account needs a proof of work.
            *to = Address { peer: self.resolve(to).await?, proof: ProofOfWork(0) }.to_string();
        }
        if let OperationRequest::SetName { name } = &operation
            && !name.is_empty()
            && names::visible(name).is_empty()
        {
            let message = "the name has only spaces or invisible characters: choose a visible one";
            return Err(RequestError::invalid(message));
        }
        Ok(operation)
    }

    /// Fetches the names that a light node lacks or has had for too long. If a neighbour cannot
    /// prove one, the cached name stays.
    async fn fetch(&self, peers: &[PeerId]) {
        let is_due = |peer: &PeerId| {
            lock(&self.proved).get(peer).is_none_or(|it| it.requested.elapsed() > NAME_LIFETIME)
        };
        let due: Vec<PeerId> = peers.iter().copied().filter(is_due).collect();
        let prover = Untracked { handle: &self.handle };
        for batch in due.chunks(PROOF_BATCH) {
            let request = |peer: &PeerId| (*peer, proofs::name(&prover, *peer));
            for (peer, response) in batch.iter().map(request).collect::<Vec<_>>() {
                let proved = response.await.ok();
                let proved = proved.map(|(header, name)| (name, Some(BlockRef::from(&header))));
                let mut cache = lock(&self.proved);
                let old = cache.remove(&peer).map(|it| (it.name, it.block));
                if cache.len() >= CACHED_NAMES
                    && let Some((oldest, _)) = cache.iter().min_by_key(|(_, it)| it.requested)
                {
                    let oldest = *oldest;
                    cache.remove(&oldest);
                }
                let (name, block) = proved.or(old).unwrap_or_default();
                cache.insert(peer, CachedName { requested: Instant::now(), name, block });
            }
        }
    }

    fn cached(&self) -> Directory {
        directory(&lock(&self.proved))
    }
}

fn directory(cache: &SortedMap<PeerId, CachedName>) -> Directory {
    Directory::among(cache.iter().map(|(peer, it)| (*peer, it.name.as_str())))
}

/// Fetches names without the cache, and fails if any is not proved.
async fn prove_names(reader: &Reader<'_>, peers: &[PeerId]) -> Result<Directory, RequestError> {
    let mut names = SortedMap::new();
    for batch in peers.chunks(PROOF_BATCH) {
        let mut responses = Vec::new();
        for &peer in batch {
            responses.push((peer, proofs::name(reader, peer)));
        }
        for (peer, response) in responses {
            names.insert(peer, response.await?.1);
        }
    }
    Ok(Directory::among(names.iter().map(|(peer, name)| (*peer, name.as_str()))))
}

fn players(entry: &TableEntry) -> impl Iterator<Item = PeerId> + '_ {
    entry.table.seats().iter().map(|seat| PeerId(seat.player.0)).chain([entry.owner])
}
