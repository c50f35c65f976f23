//! The common part of TCP transports, which does not depend on the async runtime: the framing, the
//! limits, and the socket options. A driver adds the asynchronous reading and writing.
//!
//! Each connection is a link. Everything that a stranger can make a driver hold is limited:
//! connections in total and by source ([`Seats`]), received bytes that are not handled yet (the
//! host's credit), frames that are not sent yet ([`OUTGOING_FRAMES`]), and the duration of a write.
//! The node itself authenticates the other side, and limits how long that may take.

pub mod frame;
mod pace;
mod places;
mod race;
mod seats;

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::os::fd::AsFd;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bitcraps_protocol::event::{CloseReason, Direction};
use bitcraps_protocol::mesh;
use bytes::Bytes;
use socket2::{Domain, Protocol, SockRef, Socket, Type};

pub use self::frame::FRAME_BYTES;
pub use self::pace::Pace;
pub use self::places::{Places, present};
pub use self::race::{HEAD_START, race};
pub use self::seats::{Seat, Seats};
use crate::config::{Config, mesh_policy};
use crate::runtime::LinkSink;
pub use crate::runtime::endpoint::{TRANSPORT, endpoint_of, peer_of};

/// How often the configured peers are suggested to the node, in case it was overloaded the last
/// time.
pub const REMIND: Duration = Duration::from_secs(30);

/// The pause after a connection could not be accepted, usually because there were no free file
/// descriptors.
pub const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The most frames between the node's thread and a connection. The node has fewer in flight.
pub const OUTGOING_FRAMES: usize = 64;

/// The size of the buffer for reading a connection.
pub const READ_BYTES: usize = 16 * 1024;

/// The most connections that the operating system queues before they are accepted.
const BACKLOG: i32 = 256;

/// The size of the operating system's send buffer. With a larger one, old frames could delay the
/// newest vote; a smaller one would slow down synchronisation over long distances.
const SEND_BUFFER_BYTES: usize = 256 * 1024;

/// The bytes after which no further frames are added to one write.
const COALESCED_BYTES: usize = 32 * 1024;

/// Where to listen and which peers to dial.
#[derive(Clone, Debug, Default)]
pub struct TcpConfig {
    /// Where to listen, if at all. With port 0 the operating system chooses a free one.
    pub listen: Option<SocketAddr>,
    /// Peers that are suggested to the node regularly, each `host:port`.
    pub peers: Vec<String>,
    /// The limits.
    pub limits: Limits,
}

/// The limits of a TCP transport.
#[derive(Clone, Debug)]
pub struct Limits {
    /// The most connections opened by others. The default of 256 is more than a node needs, and
    /// takes about 100 MB in the worst case.
    pub inbound: usize,
    /// The most connections from one IPv4 address or one IPv6 /64 network. The default of 64 is
    /// enough for a whole test network on one machine.
    pub inbound_per_source: usize,
    /// The most connections that the node asked for, including those not established yet. The
    /// default is 80; [`Limits::of`] allows as many as the node may have links.
    pub dials: usize,
    /// How long resolving a name and connecting may take.
    pub connect_timeout: Duration,
    /// How long a write of at most two frames may take. The default of 20 s is for bad mobile
    /// connections.
    pub write_timeout: Duration,
    /// How long a connection that others opened may last; by default for ever.
    pub session: Option<Duration>,
    /// How fast all connections together may send; by default without a limit.
    pub sending: Pace,
    /// How fast all connections together may receive; by default without a limit.
    pub receiving: Pace,
}

impl Limits {
    /// The limits in the settings.
    pub fn of(config: &Config) -> Self {
        let pace = || Pace::megabits(config.max_bandwidth_mbps.value);
        let session = config.session_timeout.value;
        let usual = Self { session, sending: pace(), receiving: pace(), ..Self::default() };
        usual.with_room_for(&mesh_policy(config))
    }

    /// Raises the limits so that the node can have all links that its mesh allows.
    fn with_room_for(self, mesh: &mesh::Config) -> Self {
        let links = mesh.links + mesh.extra_links;
        Self { inbound: self.inbound.max(links), dials: self.dials.max(links), ..self }
    }

    /// How long a connection in this direction may last.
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
            sending: Pace::default(),
            receiving: Pace::default(),
        }
    }
}

/// Listens on `address` with a non-blocking socket.
pub fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    // A restarted node must not wait until its old connections have timed out.
    socket.set_reuse_address(true)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    socket.set_nonblocking(true)?;
    Ok(socket.into())
}

/// Sets the socket options of a connection.
pub fn prepare(stream: &impl AsFd) -> io::Result<()> {
    let socket = SockRef::from(stream);
    // The node sends small frames and waits for answers.
    socket.set_tcp_nodelay(true)?;
    socket.set_send_buffer_size(SEND_BUFFER_BYTES)
}

/// The error for a name that has no address.
pub fn no_address() -> io::Error {
    io::Error::new(io::ErrorKind::NotFound, "the name has no address")
}

/// Why a peer cannot be reached, in a few words.
pub fn unreachable(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::TimedOut => "no answer".into(),
        io::ErrorKind::ConnectionRefused => "connection refused: no node listens there".into(),
        _ => error.to_string(),
    }
}

/// Frames that are sent in one write.
pub struct Batch {
    /// The bytes to write.
    pub bytes: Vec<u8>,
    /// The number of frames, each of which must be [reported](crate::LinkOutbound::sent) once sent.
    pub frames: usize,
}

impl Batch {
    /// A batch of `first` and further frames that `waiting` returns.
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
    /// A sink that passes frames to `outgoing`, which returns whether there was room for the frame.
    /// `outgoing` is dropped when there will be no more frames.
    pub fn new(outgoing: F) -> Self {
        Self { outgoing: Some(outgoing), reason: Arc::default() }
    }

    /// The reason why the node closed the connection; set once it has.
    pub fn reason(&self) -> Arc<OnceLock<CloseReason>> {
        self.reason.clone()
    }
}

impl<F: FnMut(Bytes) -> bool + Send> LinkSink for Sink<F> {
    fn send(&mut self, frame: Bytes) {
        if let Some(outgoing) = &mut self.outgoing
            && !outgoing(frame)
        {
            // A link without this frame would be broken, so the connection is closed.
            self.outgoing = None;
        }
    }

    fn close(&mut self, reason: CloseReason) {
        // It is the first call, because the sink is dropped next.
        let _ = self.reason.set(reason);
    }
}
