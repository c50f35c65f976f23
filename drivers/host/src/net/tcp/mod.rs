//! The common part of TCP transports, which does not depend on the async runtime: the framing, the
//! limits, and the socket options. A driver adds the asynchronous reading and writing.
//!
//! Each connection is a link. Every resource that an untrusted peer can consume is bounded:
//! connections in total and per source ([`ConnectionLimiter`]), unprocessed received bytes (the
//! host's credit), unsent frames ([`OUTGOING_FRAMES`]), and the duration of a write. The node
//! itself authenticates the peer and enforces the handshake timeout.

mod addresses;
mod connection_limit;
mod file_budget;
pub mod frame;
mod link_local;
mod listen_wait;
mod race;
mod rate_limit;

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};
#[cfg(unix)]
use std::os::fd::AsFd;
#[cfg(windows)]
use std::os::windows::io::AsSocket as AsFd;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bitcraps_protocol::event::{CloseReason, Direction, Endpoint};
use bitcraps_protocol::mesh;
use bytes::Bytes;
use socket2::{Domain, Protocol, SockRef, Socket, Type};

pub use self::addresses::{Addresses, public_address};
pub use self::connection_limit::{ConnectionLimiter, ConnectionPermit};
pub use self::frame::FRAME_BYTES;
#[doc(hidden)]
pub use self::link_local::resolve_link_local;
#[doc(hidden)]
pub use self::listen_wait::wait_for_addresses;
pub use self::race::{HEAD_START, race};
pub use self::rate_limit::RateLimiter;
use crate::config::Settings;
pub use crate::runtime::endpoint::{TRANSPORT, endpoint_of, peer_of};
use crate::runtime::{LinkSink, Links};
use crate::sys::open_files;

/// The interval for suggesting the configured peers again, in case the node was overloaded.
pub const REMIND: Duration = Duration::from_secs(30);

/// The delay after a failed `accept`, usually caused by running out of file descriptors.
pub const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The capacity of a connection's outgoing queue. Larger than the node's send window.
pub const OUTGOING_FRAMES: usize = 64;

/// The size of a connection's read buffer.
pub const READ_BYTES: usize = 16 * 1024;

const BACKLOG: i32 = 256;

/// The size of the operating system's send buffer. With a larger one, old frames could delay the
/// newest vote; a smaller one would slow down synchronisation over long distances.
const SEND_BUFFER_BYTES: usize = 256 * 1024;

/// The size at which a write stops coalescing frames.
const COALESCED_BYTES: usize = 32 * 1024;

/// The configuration of a TCP transport.
#[derive(Clone, Debug, Default)]
pub struct TcpConfig {
    /// The listen address, if any. With port 0 the operating system chooses a free port.
    pub listen: Option<SocketAddr>,
    /// Peers that are suggested to the node regularly, each `host:port`.
    pub peers: Vec<String>,
    /// The limits.
    pub limits: Limits,
}

/// The limits of a TCP transport.
#[derive(Clone, Debug)]
pub struct Limits {
    /// The maximum number of inbound connections. The default of 256 is more than a node needs,
    /// and uses about 100 MB in the worst case.
    pub inbound: usize,
    /// The maximum number of connections from one address or remote IPv6 /64 network. The default
    /// of 64 is enough for a whole test network on one machine.
    pub inbound_per_source: usize,
    /// The maximum number of outbound connections, including pending ones. The default is 80;
    /// [`Limits::from_settings`] raises it to the node's link limit.
    pub dials: usize,
    /// The timeout for name resolution and connecting.
    pub connect_timeout: Duration,
    /// The timeout for a write of at most two frames. The default of 20 s allows for poor mobile
    /// connections.
    pub write_timeout: Duration,
    /// The maximum lifetime of an inbound connection; unlimited by default.
    pub session: Option<Duration>,
    /// The send rate limit shared by all connections; unlimited by default.
    pub sending: RateLimiter,
    /// The receive rate limit shared by all connections; unlimited by default.
    pub receiving: RateLimiter,
}

impl Limits {
    /// Returns the limits that the settings describe, lowered to fit the limit on open files.
    pub fn from_settings(config: &Settings) -> Self {
        let pace = || RateLimiter::megabits(config.max_bandwidth_mbps.value);
        let session = config.session_timeout.value;
        let usual = Self { session, sending: pace(), receiving: pace(), ..Self::default() };
        usual.with_room_for(&config.mesh_policy()).within_open_files(open_files::limit())
    }

    /// Raises the limits so that the node can have all links that its mesh allows.
    fn with_room_for(self, mesh: &mesh::Config) -> Self {
        let links = mesh.links + mesh.extra_links;
        Self { inbound: self.inbound.max(links), dials: self.dials.max(links), ..self }
    }

    /// Returns the maximum lifetime of a connection in `direction`.
    pub fn lifetime(&self, direction: Direction) -> Duration {
        match direction {
            Direction::Inbound => self.session.unwrap_or(FOREVER),
            Direction::Outbound => FOREVER,
        }
    }
}

/// Longer than any process runs, and short enough for every timer.
const FOREVER: Duration = Duration::from_secs(60 * 60 * 24 * 365 * 30);

impl Default for Limits {
    fn default() -> Self {
        Self {
            inbound: 256,
            inbound_per_source: 64,
            dials: 80,
            connect_timeout: Duration::from_secs(5),
            write_timeout: Duration::from_secs(20),
            session: None,
            sending: RateLimiter::default(),
            receiving: RateLimiter::default(),
        }
    }
}

/// Listens on `address` with a non-blocking socket.
pub fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    // Linux refuses overlapping addresses itself.
    if !cfg!(any(target_os = "linux", target_os = "android")) {
        check_overlap(address)?;
    }
    let socket = bind(address)?;
    socket.listen(BACKLOG)?;
    socket.set_nonblocking(true)?;
    Ok(socket.into())
}

fn bind(address: SocketAddr) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    // A restarted node must not wait until its old connections have timed out. On Windows it never
    // has to, and the option would let it bind an address that is in use.
    socket.set_reuse_address(cfg!(unix))?;
    // Elsewhere a socket on `::` accepts IPv4 by default.
    if cfg!(windows) && address.is_ipv6() {
        socket.set_only_v6(false)?;
    }
    socket.bind(&address.into())?;
    Ok(socket)
}

/// Fails if `address` is a wildcard whose port is in use on loopback, or the reverse. macOS, the
/// BSDs and Windows allow both listeners, and pass local connections to the one on loopback.
fn check_overlap(address: SocketAddr) -> io::Result<()> {
    let others: &[IpAddr] = match address.ip() {
        _ if address.port() == 0 => &[],
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) => &[Ipv4Addr::LOCALHOST.into()],
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => {
            &[Ipv6Addr::LOCALHOST.into(), Ipv4Addr::LOCALHOST.into()]
        }
        IpAddr::V4(Ipv4Addr::LOCALHOST) => &[Ipv4Addr::UNSPECIFIED.into()],
        IpAddr::V6(Ipv6Addr::LOCALHOST) => &[Ipv6Addr::UNSPECIFIED.into()],
        IpAddr::V4(_) | IpAddr::V6(_) => &[],
    };
    let mut errors = others.iter().filter_map(|&ip| bind((ip, address.port()).into()).err());
    errors.find(|error| error.kind() == io::ErrorKind::AddrInUse).map_or(Ok(()), Err)
}

/// Sets the socket options of a connection.
pub fn prepare(stream: &impl AsFd) -> io::Result<()> {
    let socket = SockRef::from(stream);
    // The protocol is latency-bound, with small request and response frames.
    socket.set_tcp_nodelay(true)?;
    socket.set_send_buffer_size(SEND_BUFFER_BYTES)
}

/// Returns the error for a host name that resolves to no address.
pub fn no_address() -> io::Error {
    io::Error::new(io::ErrorKind::NotFound, "the host name resolved to no address")
}

/// Describes a connection error briefly.
pub fn unreachable(error: &io::Error) -> String {
    unreachable_on(std::env::consts::OS, error)
}

fn unreachable_on(os: &str, error: &io::Error) -> String {
    match error.kind() {
        // macOS 15 reports a denied permission like this (Apple's TN3179).
        io::ErrorKind::HostUnreachable if os == "macos" => {
            "no route to host: if it is on your network, allow your terminal in System Settings, \
             Privacy & Security, Local Network"
                .into()
        }
        io::ErrorKind::TimedOut => "no answer".into(),
        io::ErrorKind::ConnectionRefused => "connection refused: no node is listening there".into(),
        _ => error.to_string(),
    }
}

/// Reports an `endpoint` whose connection ended with `error` because it does not send frames. Call
/// it before the link is dropped.
#[doc(hidden)]
pub fn report_wrong_protocol(links: &Links, endpoint: &Endpoint, error: &io::Error) {
    let Some(length) = error.get_ref().and_then(|it| it.downcast_ref::<frame::BadLength>()) else {
        return;
    };
    let reason = if length.0.to_be_bytes() == *b"HTTP" {
        "it serves HTTP, such as a game's page: use the node's port for peers, 7711 by default"
    } else {
        "it speaks another protocol: use the node's port for peers, 7711 by default"
    };
    links.wrong_protocol(endpoint, reason);
}

/// Frames that are sent in one write.
pub struct Batch {
    /// The bytes to write.
    pub bytes: Vec<u8>,
    /// The number of frames, each of which must be [reported](crate::LinkOutbound::sent) once sent.
    pub frames: usize,
}

impl Batch {
    /// Coalesces `first` with further frames from `waiting`.
    pub fn of(first: &Bytes, mut waiting: impl FnMut() -> Option<Bytes>) -> Self {
        let mut bytes = Vec::with_capacity(first.len() + 4);
        frame::put(&mut bytes, first);
        let mut frames = 1;
        while bytes.len() < COALESCED_BYTES
            && let Some(next) = waiting()
        {
            frame::put(&mut bytes, &next);
            frames += 1;
        }
        Self { bytes, frames }
    }
}

/// The outgoing half of a connection, for the node.
pub struct Sink<F> {
    /// `None` once the connection is closed.
    outgoing: Option<F>,
    reason: Arc<OnceLock<CloseReason>>,
}

impl<F: FnMut(Bytes) -> bool + Send> Sink<F> {
    /// Creates a sink that passes frames to `outgoing`, which returns `false` if its queue is
    /// full. `outgoing` is dropped after the last frame.
    pub fn new(outgoing: F) -> Self {
        Self { outgoing: Some(outgoing), reason: Arc::default() }
    }

    /// Returns a cell that is set to the close reason once the node closes the connection.
    pub fn reason(&self) -> Arc<OnceLock<CloseReason>> {
        self.reason.clone()
    }
}

impl<F: FnMut(Bytes) -> bool + Send> LinkSink for Sink<F> {
    fn send(&mut self, frame: Bytes) {
        if let Some(outgoing) = &mut self.outgoing
            && !outgoing(frame)
        {
            // A stream link cannot drop a frame, so close the connection.
            self.outgoing = None;
        }
    }

    fn close(&mut self, reason: CloseReason) {
        // Cannot fail: the sink is dropped after the first call.
        let _ = self.reason.set(reason);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_macos_names_the_local_network_permission() {
        let error = io::Error::from(io::ErrorKind::HostUnreachable);
        assert!(unreachable_on("macos", &error).ends_with("Privacy & Security, Local Network"));
        assert_eq!(unreachable_on("linux", &error), error.to_string());
    }

    #[test]
    fn wildcard_and_loopback_listeners_cannot_share_a_port() {
        let pair = [Ipv4Addr::LOCALHOST, Ipv4Addr::UNSPECIFIED];
        for [first, second] in [pair, [pair[1], pair[0]]] {
            let listener = listen((first, 0).into()).unwrap();
            let second = SocketAddr::from((second, listener.local_addr().unwrap().port()));
            assert_eq!(check_overlap(second).unwrap_err().kind(), io::ErrorKind::AddrInUse);
            assert_eq!(listen(second).unwrap_err().kind(), io::ErrorKind::AddrInUse);
        }
    }
}
