//! Fetches a network's genesis from any of its nodes. The network id is the hash of the genesis, so
//! the node need not be trusted.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fmt, io};

use bitcraps_api::gateway::IrohEndpoint;
use bitcraps_host::net::tcp::{FRAME_BYTES, Limits, endpoint_of, frame, unreachable};
use bitcraps_host::sys::clock::Clock;
use bitcraps_protocol::chain::{Genesis, GenesisError};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::event::{
    Action, CloseReason, Direction, Endpoint, Event, Fault, LinkId, LinkKind, Notice,
};
use bitcraps_protocol::identity::{Keypair, NetworkId, ProofOfWork};
use bitcraps_protocol::keyring::NetworkKey;
use bitcraps_protocol::node::{Newcomer, NewcomerError};
use bitcraps_protocol::rng::Rng;
use bytes::{Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::internet;
use crate::tcp::connect;

const FETCH_TIMEOUT: Duration = Duration::from_secs(15);
/// The delay between the starts of two attempts on one transport.
const STAGGER: Duration = Duration::from_millis(250);

/// The id of the only link.
const LINK: LinkId = LinkId(1);

/// An error from [`fetch_genesis`].
#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    /// No endpoints were given.
    #[error("no node addresses were given")]
    NoEndpoints,
    /// Every endpoint failed; holds one reason per endpoint.
    #[error("{}", .0.join("; "))]
    NobodyAnswered(Vec<String>),
}

#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error("cannot be reached ({0})")]
    Unreachable(io::Error),
    #[error("closed the connection")]
    Ended,
    #[error("refused: the network is private, and the ticket does not hold its newest key")]
    OldKey,
    #[error("lost the connection ({0})")]
    Broken(#[from] io::Error),
    #[error("timed out")]
    TimedOut,
    #[error("is a relay, and no member answered: none is online, or the ticket's key is outdated")]
    NoMember,
    #[error("is on another network")]
    OtherNetwork,
    #[error("does not speak this protocol ({0:?})")]
    Misbehaved(Fault),
    #[error("sent an invalid genesis ({0:?})")]
    Invalid(GenesisError),
}

/// Fetches and verifies the genesis of `network`, trying each `host:port` in `endpoints`
/// concurrently. A private network needs its `key`. Must be called within a tokio runtime with I/O
/// and time enabled.
///
/// Connects with a temporary identity that has the default proof of work, so networks that require
/// more do not respond.
pub async fn fetch_genesis(
    endpoints: &[String],
    network: NetworkId,
    key: Option<&NetworkKey>,
) -> Result<Genesis, FetchError> {
    fetch_genesis_via(endpoints, &[], None, network, key).await
}

/// Like [`fetch_genesis`], but also tries the `iroh` endpoints, whose gateways must carry their
/// tokens. `roots` is a PEM file with further root certificates for them.
pub async fn fetch_genesis_via(
    tcp: &[String],
    iroh: &[IrohEndpoint],
    roots: Option<&Path>,
    network: NetworkId,
    key: Option<&NetworkKey>,
) -> Result<Genesis, FetchError> {
    let tcp = tcp.iter().cloned().map(Source::Tcp);
    let iroh = iroh.iter().map(|peer| Source::Iroh(peer.clone(), roots.map(Into::into)));
    let mut attempts = JoinSet::new();
    for (order, (rank, source)) in (0u32..).zip(tcp).chain((0..).zip(iroh)).enumerate() {
        let key = key.cloned();
        attempts.spawn(async move {
            sleep(STAGGER * rank).await;
            let fetched = source.fetch(network, key.as_ref()).await;
            fetched.map_err(|failure| (order, format!("{source} {failure}")))
        });
    }
    let mut reasons = Vec::new();
    while let Some(result) = attempts.join_next().await {
        match result.expect("an attempt neither panics nor is cancelled") {
            Ok(genesis) => return Ok(genesis),
            Err(reason) => reasons.push(reason),
        }
    }
    reasons.sort();
    let mut reasons: Vec<String> = reasons.into_iter().map(|(_, reason)| reason).collect();
    let mut seen = SortedSet::new();
    reasons.retain(|reason| seen.insert(reason.clone()));
    Err(if reasons.is_empty() {
        FetchError::NoEndpoints
    } else {
        FetchError::NobodyAnswered(reasons)
    })
}

/// A node that may have the genesis.
enum Source {
    Tcp(String),
    /// An endpoint, and the file with further root certificates for its gateway.
    Iroh(IrohEndpoint, Option<PathBuf>),
}

impl Source {
    async fn fetch(
        &self,
        network: NetworkId,
        key: Option<&NetworkKey>,
    ) -> Result<Genesis, Failure> {
        let (stream, endpoint): (Box<dyn Stream>, _) = match self {
            Self::Tcp(address) => {
                let stream = connect(address, &Limits::default()).await;
                let stream = stream.map_err(|error| io::Error::other(unreachable(&error)));
                (Box::new(stream.map_err(Failure::Unreachable)?), endpoint_of(address))
            }
            Self::Iroh(peer, roots) => {
                let stream = internet::connect(peer, roots.as_deref()).await;
                (Box::new(stream.map_err(Failure::Unreachable)?), peer.to_endpoint())
            }
        };
        let mut seed = [0; 32];
        getrandom::fill(&mut seed).map_err(|error| io::Error::other(error.to_string()))?;
        let mut fetcher = Fetcher::new(stream, endpoint, network, key, Rng::new(seed));
        match timeout(FETCH_TIMEOUT, fetcher.request()).await {
            Ok(result) => result,
            Err(_) if fetcher.newcomer.is_at_relay() => Err(Failure::NoMember),
            Err(_) => Err(Failure::TimedOut),
        }
    }
}

impl fmt::Display for Source {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tcp(address) => formatter.write_str(address),
            Self::Iroh(peer, _) => write!(formatter, "a node at {}", peer.gateway),
        }
    }
}

/// A TCP or iroh stream.
trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}

/// Drives a newcomer with a single link.
struct Fetcher {
    newcomer: Newcomer,
    clock: Clock,
    stream: Box<dyn Stream>,
    received: BytesMut,
}

impl Fetcher {
    fn new(
        stream: Box<dyn Stream>,
        endpoint: Endpoint,
        network: NetworkId,
        key: Option<&NetworkKey>,
        rng: Rng,
    ) -> Self {
        let keypair = Keypair::from_seed(rng.fork("key").bytes32());
        let proof = ProofOfWork::mine(keypair.peer(), ProofOfWork::DEFAULT_BITS);
        let seed = rng.fork("newcomer").bytes32();
        let mut newcomer = Newcomer::new(network, key.cloned(), keypair, proof, seed);
        let clock = Clock::start();
        let mtu = u32::try_from(FRAME_BYTES).expect("a frame's length is a u32");
        let (link, kind, direction) = (LINK, LinkKind::Stream, Direction::Outbound);
        newcomer.handle(clock.now(), Event::LinkUp { link, kind, mtu, direction, endpoint });
        Self { newcomer, clock, stream, received: BytesMut::new() }
    }

    async fn request(&mut self) -> Result<Genesis, Failure> {
        loop {
            if let Some(result) = self.newcomer.result() {
                return result.clone().map_err(|error| match error {
                    NewcomerError::OutdatedKey => Failure::OldKey,
                    NewcomerError::OtherNetwork => Failure::OtherNetwork,
                    NewcomerError::Invalid(error) => Failure::Invalid(error),
                });
            }
            let event = match self.newcomer.poll() {
                Some(Action::Send { link, frame }) => {
                    self.write(&frame).await?;
                    Event::Sent { link }
                }
                Some(Action::Notify(Notice::Misbehaved { fault: Fault::WrongNetwork, .. })) => {
                    return Err(Failure::OtherNetwork);
                }
                Some(
                    Action::Notify(Notice::Misbehaved { fault, .. })
                    | Action::Close { reason: CloseReason::Fault(fault), .. },
                ) => return Err(Failure::Misbehaved(fault)),
                Some(Action::Close { .. }) => return Err(Failure::Ended),
                Some(_) => continue,
                None => self.next_event().await?,
            };
            self.newcomer.handle(self.clock.now(), event);
        }
    }

    async fn write(&mut self, frame: &[u8]) -> io::Result<()> {
        let mut bytes = Vec::with_capacity(frame.len() + 4);
        frame::put(&mut bytes, frame);
        self.stream.write_all(&bytes).await
    }

    async fn next_event(&mut self) -> Result<Event, Failure> {
        let wait = self.newcomer.deadline().map(|deadline| deadline.since(self.clock.now()));
        match timeout(wait.unwrap_or(FETCH_TIMEOUT), self.next_frame()).await {
            Ok(frame) => Ok(Event::Received { link: LINK, frame: frame? }),
            Err(_) => Ok(Event::Tick),
        }
    }

    async fn next_frame(&mut self) -> Result<Bytes, Failure> {
        loop {
            if let Some(frame) = frame::take(&mut self.received).map_err(io::Error::from)? {
                return Ok(frame);
            }
            self.received.reserve(frame::missing(&self.received));
            if self.stream.read_buf(&mut self.received).await? == 0 {
                return Err(Failure::Ended);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use bitcraps_host::net::tcp::TcpConfig;
    use bitcraps_host::runtime::inbox::{Inbox, Input as HostInput, LinkUp, Taken};
    use bitcraps_host::{LinkSink, Links};
    use bitcraps_protocol::collections::SortedMap;
    use bitcraps_protocol::event::Event;
    use bitcraps_protocol::testing::{GenesisBuilder, keypair};
    use bitcraps_protocol::wire::Hash;
    use tokio::net::TcpListener;

    use bitcraps_protocol::mesh::{Config, Input, Lane, Mesh, Output};
    use bitcraps_protocol::node::Introduction;
    use bitcraps_protocol::session::LocalIdentity;

    use super::*;
    use crate::tcp::Tcp;

    fn genesis(name: &str) -> Genesis {
        GenesisBuilder::new([&keypair(0)]).name(name).dealt(2).build()
    }

    /// Starts a node that only serves the genesis, and returns its address.
    fn serve(genesis: Genesis, network: NetworkId, key: Option<NetworkKey>) -> (Tcp, String) {
        let inbox = Inbox::new();
        let listen = Some("127.0.0.1:0".parse().unwrap());
        let config = TcpConfig { listen, ..TcpConfig::default() };
        let tcp = Tcp::start(Links::of(&inbox), config).unwrap();
        let address = tcp.local_addr().unwrap().to_string();
        std::thread::spawn(move || answer(inbox, &genesis, network, key));
        (tcp, address)
    }

    fn answer(mut inbox: Inbox, genesis: &Genesis, network: NetworkId, key: Option<NetworkKey>) {
        let keypair = Keypair::from_seed([3; 32]);
        let identity = LocalIdentity::new(&keypair, ProofOfWork(0), network, 16);
        let mut mesh = Mesh::new(identity, Rng::new([4; 32]), Config::default());
        let clock = Clock::start();
        let mut sinks: SortedMap<LinkId, Box<dyn LinkSink>> = SortedMap::new();
        while let Taken::Inputs(inputs) = inbox.take(Duration::from_millis(50)) {
            for input in inputs {
                let input = match input {
                    HostInput::LinkUp(LinkUp { link, kind, mtu, direction, endpoint, sink }) => {
                        sinks.insert(link, sink);
                        Input::LinkUp { link, kind, mtu, direction, endpoint }
                    }
                    HostInput::Event(Event::Received { link, frame }) => {
                        Input::Received { link, frame }
                    }
                    HostInput::Event(Event::Sent { link }) => Input::Sent { link },
                    HostInput::Event(Event::LinkDown { link }) => Input::LinkDown { link },
                    _ => continue,
                };
                mesh.handle(clock.now(), input);
            }
            while let Some(output) = mesh.poll() {
                match output {
                    Output::Send { link, frame } => {
                        if let Some(sink) = sinks.get_mut(&link) {
                            sink.send(frame);
                        }
                    }
                    Output::Close { link, .. } => drop(sinks.remove(&link)),
                    Output::Deliver { link, peer, message, .. } => {
                        let introduction = Introduction::new(network, key.clone(), &keypair, peer);
                        // Also answers requests that it cannot decrypt, to test the client's error.
                        assert!(introduction.is_request(message) || key.is_some());
                        let message = introduction.answer(genesis);
                        let answer = Input::Unicast { link, lane: Lane::Sync, message };
                        mesh.handle(clock.now(), answer);
                    }
                    _ => {}
                }
            }
        }
    }

    fn closed_port() -> String {
        std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string()
    }

    async fn failure(endpoint: String, network: NetworkId) -> String {
        let error = fetch_genesis(&[endpoint], network, None).await.unwrap_err().to_string();
        error.split_once(' ').unwrap().1.to_owned()
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn genesis_comes_from_the_first_endpoint_that_has_it() {
        let wanted = genesis("wanted");
        let network = wanted.network();
        let (_tcp, right) = serve(wanted.clone(), network, None);
        let endpoints = [closed_port(), right];
        assert_eq!(fetch_genesis(&endpoints, network, None).await.unwrap(), wanted);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn private_genesis_requires_the_network_key() {
        let wanted = genesis("wanted");
        let network = wanted.network();
        let key = NetworkKey::first(&mut Rng::new([1; 32]));
        let (_tcp, member) = serve(wanted.clone(), network, Some(key.clone()));
        let endpoints = [member.clone()];
        assert_eq!(fetch_genesis(&endpoints, network, Some(&key)).await.unwrap(), wanted);
        let refused = failure(member, network).await;
        assert!(refused.starts_with("refused: the network is private"), "{refused}");
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn each_failed_endpoint_is_reported_with_its_reason() {
        let network = genesis("wanted").network();
        let other = genesis("other");
        let (_tcp, liar) = serve(other.clone(), network, None);
        assert_eq!(failure(liar, network).await, "is on another network");
        let (_tcp, stranger) = serve(other.clone(), other.network(), None);
        assert_eq!(failure(stranger, network).await, "is on another network");

        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let nonsense = listener.local_addr().unwrap().to_string();
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            stream.write_all(b"\0\0\0\x04HTTP").await.unwrap();
            let _ = stream.read(&mut [0; 1024]).await;
        });
        assert_eq!(failure(nonsense, network).await, "does not speak this protocol (Malformed)");

        assert!(failure(closed_port(), network).await.starts_with("cannot be reached ("));
        let nobody = fetch_genesis(&[], Hash([0; 32]), None).await.unwrap_err();
        assert_eq!(nobody.to_string(), "no node addresses were given");
    }
}
