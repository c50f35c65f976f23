//! The node's side of the exchange.
//!
//! A session tests one guess, and holds one of [`MAX_SESSIONS`] slots for at least [`MIN_LIFETIME`].
//! That bounds guesses and CPU time. Wrong guesses have no lasting effect, so they lock nobody out.

use std::fmt;
use std::time::Duration;

use bitcraps_host::api::{RadioCode, RadioOffer};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::time::Time;
use bytes::Bytes;
use subtle::ConstantTimeEq as _;

use super::covered_by_code;
use super::frame::{
    CHUNK_HEADER_BYTES, Frame, MAX_CHUNK_BYTES, PART_BYTES, PARTS, Refusal, SHARE_PARTS, SessionId,
    WINDOW,
};
use super::keys::{
    Answer, BY_CODE, BY_TICKET, Handshake, SessionKey, Side, code_password, ticket_password,
};
use crate::greeting::LEAST_FRAME_BYTES;
use crate::radio::Port;

/// The number of sessions, one per device. The least recently used is evicted.
const MAX_SESSIONS: usize = 16;
const MIN_LIFETIME: Duration = Duration::from_secs(1);
/// The time before a session gets the same bytes again, so that reads cannot flood the radio.
const REPEAT_INTERVAL: Duration = Duration::from_millis(200);

/// Answers guests with the node's offer.
pub(crate) struct Server {
    offer: Option<RadioOffer>,
    sessions: SortedMap<Port, Session>,
    rng: Rng,
}

struct Session {
    id: SessionId,
    began: Time,
    used: Time,
    parts: [Option<[u8; PART_BYTES]>; PARTS],
    /// The key and the withheld answer, from the guest's share until its proof.
    pending: Option<(SessionKey, Answer)>,
    /// The bytes that the guest may read so far.
    response: Result<Vec<u8>, Refusal>,
    /// The end of the bytes that have been sent.
    sent: usize,
    repeat_at: Time,
}

impl Server {
    pub(crate) const fn new(rng: Rng) -> Self {
        Self { offer: None, sessions: SortedMap::new(), rng }
    }

    /// Replaces the offer. A change ends all sessions, so that none outlasts a revoked link.
    pub(crate) fn set_offer(&mut self, offer: Option<RadioOffer>) {
        if self.offer != offer {
            self.offer = offer;
            self.sessions.clear();
        }
    }

    /// Whether a guest can get a ticket here.
    pub(crate) fn is_inviting(&self) -> bool {
        self.offer.as_ref().is_some_and(|offer| offer.ticket.is_some() && !offer.has_expired)
    }

    /// Handles a write from `port`, and returns the replies, each of at most `frame_bytes`.
    pub(crate) fn handle(
        &mut self,
        now: Time,
        port: &Port,
        frame: &[u8],
        frame_bytes: u16,
    ) -> Vec<Bytes> {
        let Some((id, frame)) = Frame::decode(frame) else { return Vec::new() };
        if matches!(frame, Frame::Part { index, .. } if index < SHARE_PARTS) {
            self.admit(now, port, id);
        }
        let Some(session) = self.sessions.get_mut(port).filter(|session| session.id == id) else {
            // A first read may overtake its parts, or wait for a slot.
            let was_dropped = matches!(frame, Frame::Read { offset: 1.., .. });
            let refusal = was_dropped.then(|| Frame::Refusal(Refusal::UnknownSession).encode(id));
            return refusal.into_iter().collect();
        };
        session.used = now;
        match frame {
            Frame::Part { index, bytes } => {
                session.parts[index].get_or_insert(bytes);
                if let Err(refusal) = session.advance(self.offer.as_ref(), &mut self.rng) {
                    tracing::debug!(%port, ?refusal, "refused a guest over Bluetooth");
                    session.response = Err(refusal);
                }
                Vec::new()
            }
            Frame::Read { offset, most_bytes } => {
                session.read(now, offset, most_bytes.min(frame_bytes))
            }
            Frame::Chunk { .. } | Frame::Refusal(_) => Vec::new(),
        }
    }

    /// Starts the session `id` if it is new and there is a slot for it.
    fn admit(&mut self, now: Time, port: &Port, id: SessionId) {
        let may_end = |session: &Session| session.began + MIN_LIFETIME <= now;
        match self.sessions.get(port) {
            Some(session) if session.id == id || !may_end(session) => return,
            None if self.sessions.len() >= MAX_SESSIONS => {
                let oldest = self.sessions.iter().min_by_key(|(_, session)| session.used);
                let oldest = oldest.filter(|(_, session)| may_end(session));
                let Some(oldest) = oldest.map(|(port, _)| port.clone()) else { return };
                self.sessions.remove(&oldest);
            }
            Some(_) | None => {}
        }
        let session = Session {
            id,
            began: now,
            used: now,
            parts: [None; PARTS],
            pending: None,
            response: Ok(Vec::new()),
            sent: 0,
            repeat_at: now,
        };
        self.sessions.insert(port.clone(), session);
    }
}

impl Session {
    /// Extends the response as far as the guest's parts allow.
    fn advance(&mut self, offer: Option<&RadioOffer>, rng: &mut Rng) -> Result<(), Refusal> {
        let Ok(response) = &mut self.response else { return Ok(()) };
        let (request, proof) = self.parts.split_at(SHARE_PARTS);
        if response.is_empty()
            && let Some(request) = concat(request)
        {
            let selected = offer.and_then(|offer| select(offer, request[0]));
            let (password, answer) = selected.ok_or(Refusal::NoOffer)?;
            let (handshake, share) = Handshake::start(Side::Node, &password, rng);
            let key = handshake.finish(&request[1..]).ok_or(Refusal::WrongSecret)?;
            self.pending = Some((key, answer));
            *response = share;
        }
        if let Some(proof) = concat(proof)
            && let Some((key, answer)) = self.pending.take()
        {
            if !bool::from(key.proof().ct_eq(&proof)) {
                return Err(Refusal::WrongSecret);
            }
            let sealed = key.seal(&answer);
            response.extend((sealed.len() as u32).to_le_bytes());
            response.extend(sealed);
        }
        Ok(())
    }

    fn read(&mut self, now: Time, offset: usize, frame_bytes: u16) -> Vec<Bytes> {
        let rest = match &self.response {
            Ok(response) => response.get(offset..).unwrap_or_default(),
            Err(refusal) => return vec![Frame::Refusal(*refusal).encode(self.id)],
        };
        let size = usize::from(frame_bytes.max(LEAST_FRAME_BYTES)) - CHUNK_HEADER_BYTES;
        let size = size.min(MAX_CHUNK_BYTES);
        if rest.is_empty() || (offset < self.sent && now < self.repeat_at) {
            return Vec::new();
        }
        self.sent = self.sent.max(offset + rest.len().min(WINDOW * size));
        self.repeat_at = now + REPEAT_INTERVAL;
        let chunks = rest.chunks(size).zip((offset..).step_by(size)).take(WINDOW);
        chunks.map(|(bytes, offset)| Frame::Chunk { offset, bytes }.encode(self.id)).collect()
    }
}

/// Returns the bytes of `parts` once all have arrived.
fn concat(parts: &[Option<[u8; PART_BYTES]>]) -> Option<Vec<u8>> {
    Some(parts.iter().copied().collect::<Option<Vec<_>>>()?.concat())
}

/// Returns the password and the answer for a `kind` of credential.
fn select(offer: &RadioOffer, kind: u8) -> Option<(spake2::Password, Answer)> {
    let genesis = offer.genesis.encode();
    match kind {
        BY_CODE => {
            let ticket = &covered_by_code(offer.ticket.as_ref()?, &offer.genesis);
            let answer = (!offer.has_expired).then(|| (ticket.to_string(), genesis));
            Some((code_password(&RadioCode::of(ticket)?), answer))
        }
        BY_TICKET => {
            let password = ticket_password(offer.genesis.network(), offer.key.as_ref());
            Some((password, Some((String::new(), genesis))))
        }
        _ => None,
    }
}

impl fmt::Debug for Server {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Server({} sessions)", self.sessions.len())
    }
}
