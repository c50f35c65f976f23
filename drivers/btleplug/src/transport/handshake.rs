//! The handshake that opens a link over a connection: the central sends a hello, and the peripheral
//! answers with a welcome that assigns a channel or refuses the link. A guest who has no node yet
//! gets answers without a link.

use bitcraps_protocol::event::Direction;
use bitcraps_protocol::time::Time;

use super::{EXPECT_PEER, Link, NOBODY, Output, Transport};
use crate::greeting::{CHANNELS, Channel, LEAST_FRAME_BYTES, MOST_FRAME_BYTES, Nonce, Packet};
use crate::radio::{Adapter, Command, Port, Role};

impl Transport {
    /// A connection is ready. Asks for a link over it.
    pub(super) fn connected(&mut self, now: Time, port: &Port) {
        let nonce = Nonce(self.rng.below(1 << 32) as u32);
        if self.has_link(port, Role::Peripheral) {
            // The other side has opened a link first.
            if let Some(attempt) = self.dials.take(port) {
                self.outputs.push_back(Output::DialFailed { endpoint: attempt.endpoint });
            }
        } else if !self.dials.greet(now, port, nonce) {
            self.disconnect_if_unused(port);
        }
    }

    /// Answers a write that may be from a guest who joins.
    pub(super) fn answer_guest(
        &mut self,
        now: Time,
        port: &Port,
        frame: &[u8],
        most_bytes: Option<u16>,
    ) {
        let frame_bytes = most_bytes.unwrap_or(LEAST_FRAME_BYTES).min(self.policy.frame_bytes);
        if let Some(on) = self.powered(&port.adapter) {
            on.expects_peer_until = now + EXPECT_PEER;
        }
        for frame in self.guests.handle(now, port, frame, frame_bytes) {
            let port = port.clone();
            let send = Command::Send { port, role: Role::Peripheral, frame, token: NOBODY };
            self.outputs.push_back(Output::Radio(send));
        }
    }

    /// Answers a hello.
    pub(super) fn welcome(&mut self, now: Time, port: Port, nonce: Nonce, most_bytes: u16) {
        let most_bytes =
            most_bytes.min(self.policy.frame_bytes).clamp(LEAST_FRAME_BYTES, MOST_FRAME_BYTES);
        let known = self.by_port.get(&(port.clone(), Role::Peripheral)).copied();
        let known = known.and_then(|key| Some((key, self.links.get(&key)?)));
        let (channel, most_bytes) = match known {
            // The welcome was lost.
            Some((_, link)) if link.nonce == nonce => (Some(link.channel), link.frame_bytes),
            Some((key, _)) => {
                // The other side has restarted.
                self.forget(key);
                (self.accept(now, &port, nonce, most_bytes), most_bytes)
            }
            None => (self.accept(now, &port, nonce, most_bytes), most_bytes),
        };
        let packet = Packet::Welcome { nonce, channel, most_bytes };
        self.say(port, Role::Peripheral, &packet, NOBODY);
    }

    fn accept(
        &mut self,
        now: Time,
        port: &Port,
        nonce: Nonce,
        frame_bytes: u16,
    ) -> Option<Channel> {
        let full = self.count(&port.adapter, Role::Peripheral) >= self.policy.inbound;
        if full || self.has_link(port, Role::Central) || self.wins(port, nonce) {
            return None;
        }
        let channel = self.free_channel(&port.adapter)?;
        // The connection has ended the advertisement, which the next guest needs.
        self.powered(&port.adapter)?.resume_advertising(now);
        if let Some(attempt) = self.dials.take(port) {
            self.outputs.push_back(Output::DialFailed { endpoint: attempt.endpoint });
        }
        let (port, role) = (port.clone(), Role::Peripheral);
        let link = Link { port, role, channel, nonce, frame_bytes, since: now };
        self.up(link, Direction::Inbound);
        Some(channel)
    }

    /// Whether this side's hello wins if both sides have sent one over the same connection. Both
    /// sides know both nonces, so they agree.
    fn wins(&self, port: &Port, theirs: Nonce) -> bool {
        self.dials.nonce(port).is_some_and(|own| own.0 < theirs.0)
    }

    /// Returns the free channel that has not been used for the longest time.
    fn free_channel(&mut self, adapter: &Adapter) -> Option<Channel> {
        let last = self.adapters.get(adapter)?.on.as_ref()?.last_channel;
        let used: Vec<u8> = self
            .links
            .values()
            .filter(|it| it.port.adapter == *adapter && it.role == Role::Peripheral)
            .map(|it| it.channel.0)
            .collect();
        let mut next = (0..CHANNELS).map(|step| (last + step) % CHANNELS + 1);
        let free = next.find(|it| !used.contains(it))?;
        self.powered(adapter)?.last_channel = free;
        Some(Channel(free))
    }

    pub(super) fn welcomed(
        &mut self,
        now: Time,
        port: Port,
        nonce: Nonce,
        channel: Option<Channel>,
        most_bytes: u16,
    ) {
        if self.dials.nonce(&port) != Some(nonce) {
            return;
        }
        let Some(attempt) = self.dials.take(&port) else { return };
        let Some(channel) = channel else { return self.failed(now, attempt) };
        self.sightings.succeeded(now, &port);
        let frame_bytes = most_bytes.clamp(LEAST_FRAME_BYTES, self.policy.frame_bytes);
        self.up(
            Link { port, role: Role::Central, channel, nonce, frame_bytes, since: now },
            Direction::Outbound,
        );
    }
}
