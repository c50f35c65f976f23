//! A light client's link to a validator: the core's mesh over a non-blocking TCP socket.
//!
//! A link stays within the node's rate limit and buffers a bounded amount. It does not verify
//! proofs, and it does not reconnect.

use std::collections::HashSet;
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::{Context as _, Result};
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Rejection, TransactionId};
use bitcraps_protocol::event::{Direction, Endpoint, LinkId, LinkKind};
use bitcraps_protocol::identity::NetworkId;
use bitcraps_protocol::light::{Query, Reason, RejectReason, Request, SubmitStatus};
use bitcraps_protocol::mesh::{self, Input, Lane, Mesh, Output};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::session::LocalIdentity;
use bitcraps_protocol::simulation::Packet;
use bitcraps_protocol::time::Time;
use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use rustix::event::{PollFd, PollFlags, Timespec};

use crate::wallet::{self, NO_WORK, Submission};

/// The sustained rate of submissions that a node allows on one link.
pub(crate) const SUBMISSIONS_PER_SECOND: u64 = 100;

/// Maximum lead of a link over the sustained rate.
const BURST: Duration = Duration::from_millis(500);

/// Submissions without a response at which a link counts as stalled. Socket buffers hold far more,
/// but a node that reads a backlog of 1,000 at once closes the link for flooding.
const MAX_UNACKNOWLEDGED: usize = 512;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const FRAME_BYTES: u32 = 65_535;
const READ_BYTES: usize = 64 * 1024;

/// Each link has its own mesh.
const LINK: LinkId = LinkId(0);

pub(crate) struct Link {
    mesh: Mesh,
    stream: TcpStream,
    state: State,
    received: BytesMut,
    unwritten: BytesMut,
    /// Whether the socket did not take everything in the last write.
    is_write_blocked: bool,
    /// When the submissions so far would be complete at the sustained rate.
    paced_until: Time,
    /// Submissions without a response, including those that the caller no longer waits for.
    unacknowledged: HashSet<TransactionId>,
    responses: Vec<(TransactionId, Response)>,
}

enum State {
    Connecting,
    Ready,
    Closed(String),
}

pub(crate) enum Response {
    Accepted,
    Final(Height),
    Refused(RefusalReason),
}

/// Why a validator refused or dropped a transaction.
pub(crate) struct RefusalReason {
    /// The name of the reason, without its fields.
    pub(crate) reason: String,
    /// Whether a retry of the same transaction may succeed.
    pub(crate) is_busy: bool,
}

impl Link {
    /// Connects and starts the handshake. `index` selects the client's identity.
    pub(crate) fn connect(
        now: Time,
        network: NetworkId,
        index: usize,
        address: SocketAddr,
    ) -> Result<Self> {
        let stream = TcpStream::connect_timeout(&address, CONNECT_TIMEOUT)
            .with_context(|| format!("cannot connect to the validator at {address}"))?;
        stream.set_nodelay(true)?;
        stream.set_nonblocking(true)?;
        let identity = LocalIdentity::new(&wallet::keypair("link", index), NO_WORK, network, 0);
        let config = mesh::Config { exchanges_contacts: false, ..mesh::Config::default() };
        let mut link = Self {
            mesh: Mesh::new(identity, Rng::new(wallet::seed("mesh", index)), config),
            stream,
            state: State::Connecting,
            received: BytesMut::new(),
            unwritten: BytesMut::new(),
            is_write_blocked: false,
            paced_until: now,
            unacknowledged: HashSet::new(),
            responses: Vec::new(),
        };
        let endpoint = Endpoint { transport: 0, bytes: address.to_string().into() };
        let (kind, direction) = (LinkKind::Stream, Direction::Outbound);
        link.handle(now, Input::LinkUp { link: LINK, kind, mtu: FRAME_BYTES, direction, endpoint });
        Ok(link)
    }

    /// Whether the validator has recognized this link as a light client's.
    pub(crate) const fn is_ready(&self) -> bool {
        matches!(self.state, State::Ready)
    }

    pub(crate) fn close_reason(&self) -> Option<&str> {
        match &self.state {
            State::Closed(reason) => Some(reason),
            State::Connecting | State::Ready => None,
        }
    }

    /// Returns why the link cannot take a submission now, if it cannot.
    pub(crate) fn blocked_by(&self, now: Time) -> Option<&'static str> {
        if !self.is_ready() {
            Some("link closed")
        } else if self.is_write_blocked || self.unacknowledged.len() >= MAX_UNACKNOWLEDGED {
            Some("backpressure")
        } else if self.paced_until > now + BURST {
            Some("link rate limit")
        } else {
            None
        }
    }

    /// Buffers a submission until the next [`flush`](Self::flush).
    pub(crate) fn submit(&mut self, now: Time, submission: &Submission) {
        let interval = Duration::from_micros(1_000_000 / SUBMISSIONS_PER_SECOND);
        self.paced_until = self.paced_until.max(now) + interval;
        self.unacknowledged.insert(submission.id);
        let message = submission.packet.clone();
        self.handle(now, Input::Unicast { link: LINK, lane: Lane::Transactions, message });
    }

    /// Removes and returns the responses received so far.
    pub(crate) fn take_responses(&mut self) -> Vec<(TransactionId, Response)> {
        std::mem::take(&mut self.responses)
    }

    /// Runs the mesh's timers and writes as much of the buffer as the socket takes.
    pub(crate) fn flush(&mut self, now: Time) {
        if self.close_reason().is_some() {
            return;
        }
        if self.mesh.deadline().is_some_and(|deadline| deadline <= now) {
            self.handle(now, Input::Tick);
        }
        if self.unwritten.is_empty() {
            return;
        }
        match self.stream.write(&self.unwritten) {
            Ok(count) => self.unwritten.advance(count),
            Err(error) => self.on_error(&error),
        }
        self.is_write_blocked = !self.unwritten.is_empty();
    }

    fn read(&mut self, now: Time, buffer: &mut [u8]) {
        match self.stream.read(buffer) {
            Ok(0) => self.close("closed by the validator".into()),
            Ok(count) => self.received.extend_from_slice(&buffer[..count]),
            Err(error) => self.on_error(&error),
        }
        while let Some(frame) = self.next_frame() {
            self.handle(now, Input::Received { link: LINK, frame });
        }
    }

    /// Frames are prefixed with their length, as a big-endian `u32`.
    fn next_frame(&mut self) -> Option<Bytes> {
        let (prefix, rest) = self.received.split_first_chunk()?;
        let length = u32::from_be_bytes(*prefix) as usize;
        if rest.len() < length {
            return None;
        }
        self.received.advance(size_of::<u32>());
        Some(self.received.split_to(length).freeze())
    }

    fn handle(&mut self, now: Time, input: Input) {
        self.mesh.handle(now, input);
        while let Some(output) = self.mesh.poll() {
            match output {
                Output::Send { link, frame } => {
                    self.unwritten.put_u32(frame.len() as u32);
                    self.unwritten.put_slice(&frame);
                    self.mesh.handle(now, Input::Sent { link });
                }
                Output::PeerUp { link, .. } => {
                    // A node treats a link as a light client's once it has sent a query.
                    let request = Request { above: Height(0), query: Query::Headers };
                    let message = Packet::AskLight(request).encode();
                    self.mesh.handle(now, Input::Unicast { link, lane: Lane::Control, message });
                }
                Output::Deliver { message, .. } => self.on_message(&message),
                Output::Dial { endpoint } => self.mesh.handle(now, Input::DialFailed { endpoint }),
                Output::Close { reason, .. } => self.close(format!("{reason:?}")),
                Output::PeerDown { .. } | Output::Misbehaved { .. } => {}
            }
        }
    }

    fn on_message(&mut self, message: &[u8]) {
        let Ok(packet) = Packet::decode(message) else {
            return self.close("unknown packet; is the program newer than the benchmark?".into());
        };
        if let Packet::Reaction { id, status } = packet {
            let response = match status {
                SubmitStatus::Taken => Response::Accepted,
                SubmitStatus::Final { height, .. } => Response::Final(height),
                SubmitStatus::Refused(reason) => Response::Refused(RefusalReason::of(&reason)),
            };
            self.unacknowledged.remove(&id);
            self.responses.push((id, response));
        } else if matches!((packet, &self.state), (Packet::Light(_), State::Connecting)) {
            self.state = State::Ready;
        }
    }

    fn on_error(&mut self, error: &io::Error) {
        if !matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) {
            self.close(error.kind().to_string());
        }
    }

    fn close(&mut self, reason: String) {
        if self.close_reason().is_none() {
            self.state = State::Closed(reason);
        }
    }
}

impl RefusalReason {
    fn of(reason: &Reason) -> Self {
        let Some(reject_reason) = reason.read() else {
            // Retrying keeps the nonces gapless against a program that has newer reasons.
            return Self { reason: "unknown reason".into(), is_busy: true };
        };
        let (text, is_busy) = match &reject_reason {
            RejectReason::Rejected(rejection) => (
                format!("{rejection:?}"),
                matches!(rejection, Rejection::NoRoom | Rejection::NonceTooFar),
            ),
            RejectReason::MempoolFull => (format!("{reject_reason:?}"), true),
            RejectReason::TooManyTables => (format!("{reject_reason:?}"), false),
        };
        Self { reason: text.chars().take_while(char::is_ascii_alphanumeric).collect(), is_busy }
    }
}

/// Waits up to `timeout` for data, and reads from every open link that has some.
pub(crate) fn receive<'a>(
    links: impl Iterator<Item = &'a mut Link>,
    timeout: Duration,
    clock: impl FnOnce() -> Time,
) -> Result<()> {
    let timeout = Timespec::try_from(timeout)?;
    let links: Vec<_> = links.filter(|link| link.close_reason().is_none()).collect();
    let mut sockets: Vec<_> =
        links.iter().map(|it| PollFd::new(&it.stream, PollFlags::IN)).collect();
    rustix::io::retry_on_intr(|| rustix::event::poll(&mut sockets, Some(&timeout)))?;
    let now = clock();
    let readable: Vec<bool> = sockets.iter().map(|socket| !socket.revents().is_empty()).collect();
    let mut buffer = [0; READ_BYTES];
    for (link, _) in links.into_iter().zip(readable).filter(|(_, is_readable)| *is_readable) {
        link.read(now, &mut buffer);
    }
    Ok(())
}
