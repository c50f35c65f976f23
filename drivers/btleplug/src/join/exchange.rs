//! The guest's side of one exchange, over frames that may be lost, repeated and reordered.
//!
//! ```text
//! request  = kind of credential ‖ share ‖ proof
//! response = share ‖ length, u32 LE ‖ encrypted answer
//! ```

use std::time::Duration;

use bitcraps_host::api::RadioCode;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::time::Time;
use bytes::Bytes;

use super::frame::{Frame, MAX_CHUNK_BYTES, PART_BYTES, Refusal, SHARE_PARTS, SessionId, WINDOW};
use super::keys::{
    BY_CODE, BY_TICKET, Handshake, MAX_ANSWER_BYTES, SHARE_BYTES, SessionKey, Side, code_password,
    ticket_password,
};
use super::{Credential, Found, JoinError, covered_by_code};

/// The delay before frames are repeated. It doubles while nothing arrives.
const RETRY_DELAY: Duration = Duration::from_millis(250);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(1);

pub(super) struct Exchange {
    id: SessionId,
    credential: Credential,
    frame_bytes: u16,
    /// Becomes the `key` once, so that the node gets a single proof.
    handshake: Option<Handshake>,
    key: Option<SessionKey>,
    request: Vec<u8>,
    response: Vec<u8>,
    /// Chunks of the current window that follow a gap, by offset.
    early: SortedMap<usize, Vec<u8>>,
    /// The number of chunks that have extended the response since the last read.
    chunks: usize,
    send_at: Time,
    retry_delay: Duration,
}

impl Exchange {
    pub(super) fn new(now: Time, credential: Credential, frame_bytes: u16, rng: &mut Rng) -> Self {
        let (kind, password) = match &credential {
            Credential::Code(code) => (BY_CODE, code_password(code)),
            Credential::Ticket(routed) => {
                let ticket = &routed.invitation.ticket;
                (BY_TICKET, ticket_password(ticket.network, ticket.key.as_ref()))
            }
        };
        let (handshake, share) = Handshake::start(Side::Guest, &password, rng);
        let mut id = SessionId([0; 4]);
        rng.fill(&mut id.0);
        Self {
            id,
            credential,
            frame_bytes,
            handshake: Some(handshake),
            key: None,
            request: [vec![kind], share].concat(),
            response: Vec::new(),
            early: SortedMap::new(),
            chunks: 0,
            send_at: now,
            retry_delay: RETRY_DELAY,
        }
    }

    pub(super) const fn deadline(&self) -> Time {
        self.send_at
    }

    /// Returns the frames that are due: the parts that the node may lack, and a read.
    pub(super) fn poll(&mut self, now: Time) -> Vec<Bytes> {
        if now < self.send_at {
            return Vec::new();
        }
        self.send_at = now + self.retry_delay;
        self.retry_delay = (2 * self.retry_delay).min(MAX_RETRY_DELAY);
        self.chunks = 0;
        let offset = self.response.len();
        let (parts, _) = self.request.as_chunks::<PART_BYTES>();
        let answered = match offset {
            0 => 0,
            1..=SHARE_BYTES => SHARE_PARTS,
            _ => parts.len(),
        };
        let parts = parts.iter().enumerate().skip(answered);
        let parts = parts.map(|(index, &bytes)| Frame::Part { index, bytes });
        let read = Frame::Read { offset, most_bytes: self.frame_bytes };
        parts.chain([read]).map(|frame| frame.encode(self.id)).collect()
    }

    /// Handles a notification. Returns `Ok(None)` until the exchange has ended.
    pub(super) fn handle(&mut self, now: Time, frame: &[u8]) -> Result<Option<Found>, JoinError> {
        match Frame::decode(frame).filter(|(id, _)| *id == self.id).map(|(_, frame)| frame) {
            Some(Frame::Chunk { offset, bytes }) => {
                self.append(now, offset, bytes);
                self.advance(now)
            }
            Some(Frame::Refusal(Refusal::NoOffer)) => Err(JoinError::NoOffer),
            Some(Frame::Refusal(Refusal::WrongSecret)) => Err(JoinError::WrongSecret),
            Some(Frame::Refusal(Refusal::UnknownSession)) => Err(JoinError::NoAnswer),
            Some(Frame::Part { .. } | Frame::Read { .. }) | None => Ok(None),
        }
    }

    fn append(&mut self, now: Time, offset: usize, bytes: &[u8]) {
        let start = self.response.len();
        if (start..start + WINDOW * MAX_CHUNK_BYTES).contains(&offset) {
            self.early.insert(offset, bytes.to_vec());
        }
        while let Some(next) = self.early.remove(&self.response.len()) {
            self.response.extend(next);
            self.chunks += 1;
            self.retry_delay = RETRY_DELAY;
            self.send_at = if self.chunks >= WINDOW { now } else { now + RETRY_DELAY };
        }
        self.early = self.early.split_off(&self.response.len());
    }

    fn advance(&mut self, now: Time) -> Result<Option<Found>, JoinError> {
        let Some((share, rest)) = self.response.split_at_checked(SHARE_BYTES) else {
            return Ok(None);
        };
        if let Some(handshake) = self.handshake.take() {
            let key = handshake.finish(share).ok_or(JoinError::Forged)?;
            self.request.extend(key.proof());
            self.key = Some(key);
            self.send_at = now;
        }
        let Some((length, sealed)) = rest.split_first_chunk() else { return Ok(None) };
        let length = u32::from_le_bytes(*length) as usize;
        if length > MAX_ANSWER_BYTES {
            return Err(JoinError::Forged);
        }
        let Some(sealed) = sealed.get(..length) else { return Ok(None) };
        let answer = self.key.as_ref().and_then(|key| key.open(sealed)).ok_or(JoinError::Forged)?;
        let (ticket, genesis) = answer.ok_or(JoinError::Expired)?;
        self.verify(&ticket, &genesis).map(Some).ok_or(JoinError::Forged)
    }

    /// Checks that the answer belongs to the credential, since other guests know the password too.
    fn verify(&self, ticket: &str, genesis: &[u8]) -> Option<Found> {
        let genesis = Genesis::decode(genesis).ok()?;
        let ticket = match &self.credential {
            Credential::Code(code) => {
                let ticket = covered_by_code(&ticket.parse().ok()?, &genesis);
                (RadioCode::of(&ticket)? == *code).then_some(ticket)?
            }
            Credential::Ticket(ticket) => (**ticket).clone(),
        };
        let is_valid =
            genesis.network() == ticket.invitation.ticket.network && genesis.check().is_ok();
        is_valid.then_some(Found { ticket, genesis })
    }
}
