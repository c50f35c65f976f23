//! Performs the node's outputs: sends frames, writes records, dials, and delivers replies and
//! notices.

use bitcraps_api::Effect;
use bitcraps_protocol::event::{Action, CloseReason, Endpoint, Event, LinkId, Notice};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::node::{HaltCause, LightEvent, LightOutput};
use bitcraps_store::journal::Background;

use super::Loop;
use crate::runtime::endpoint::lasting_address;
use crate::runtime::host::{Exit, FailureKind};
use crate::runtime::inbox::LightRefusal;
use crate::runtime::{contacts, displacement, old_branch};

impl Loop {
    pub(super) fn perform(&mut self) -> Result<(), Exit> {
        let mut relayed = None;
        while let Some(event) = self.machine.poll() {
            let Some(output) = self.output_of(event) else { continue };
            match output {
                LightOutput::Action(action) => {
                    if let Action::Send { link, .. } = &action {
                        relayed = relayed.or(self.arrived.filter(|(from, _)| from != link));
                    }
                    self.act(action)?;
                }
                LightOutput::Response { request: query, answer } => {
                    if let Some(reply) = self.proof_replies.remove(&query) {
                        reply(answer);
                    }
                }
                LightOutput::Submitted { submission, answer } => {
                    if let Some(reply) = self.submit_replies.remove(&submission) {
                        reply(answer.map_err(Into::into));
                    }
                }
                LightOutput::Keep(bytes) => self.header_file.set(bytes),
            }
        }
        if let Some((_, arrived)) = relayed {
            self.metrics.counted.relayed(arrived.elapsed());
        }
        Ok(())
    }

    /// Answers a refused submission, and converts any other event. An accepted transaction keeps
    /// waiting until its refusal is confirmed.
    fn output_of(&mut self, event: LightEvent) -> Option<LightOutput> {
        match event {
            LightEvent::Refused { submission, id, error, is_confirmed, .. } => {
                if !is_confirmed {
                    tracing::info!(%id, %error, "no block has confirmed a transaction's refusal yet");
                }
                let reply = self.submit_replies.remove(&submission?)?;
                let effect = if is_confirmed { Effect::None } else { Effect::Unknown };
                reply(Err(LightRefusal { error, transaction: Some((id, effect)) }));
                None
            }
            LightEvent::Resolved(notice) => Some(LightOutput::Action(Action::Notify(notice))),
            other => other.into_output(),
        }
    }

    fn act(&mut self, action: Action) -> Result<(), Exit> {
        match action {
            Action::Send { link, frame } => {
                if let Some(sink) = self.sinks.get_mut(&link) {
                    self.metrics.counted.sent(frame.len());
                    sink.send(frame);
                }
            }
            Action::Persist { position, record } => {
                let _call = self.disk.begin();
                self.journal().append(position, record)?;
                self.recorder.appended(self.clock.now(), position);
            }
            Action::Load { key } => {
                let _call = self.disk.begin();
                let bytes = self.journal().whole()?.load(key)?;
                self.completions.push(Event::Loaded { key, bytes });
            }
            Action::Dial { endpoint } => self.dial(endpoint),
            Action::Close { link, reason } => {
                self.inbox.close_link(link);
                self.note_end(link, Some(reason));
                if let Some(mut sink) = self.sinks.remove(&link) {
                    sink.close(reason);
                }
            }
            Action::KeepKeys(keys) => {
                let _call = self.disk.begin();
                let data_dir = self.data_dir.clone();
                self.shared.writes.replace("the network key", move || data_dir.keep_keys(&keys));
            }
            Action::Notify(notice) => return self.notify(notice),
        }
        Ok(())
    }

    pub(super) fn journal(&mut self) -> &mut Background {
        self.journal.as_mut().expect("only a full node reads and writes records")
    }

    fn dial(&mut self, endpoint: Endpoint) {
        if self.displacement.as_ref().is_some_and(|it| it.is_paused(self.clock.now(), &endpoint)) {
            self.shared.contacts.fails(&endpoint, displacement::REASON);
            return self.completions.push(Event::DialFailed { endpoint });
        }
        match self.dialers.get_mut(&endpoint.transport) {
            Some(dial) => dial(endpoint),
            None => self.completions.push(Event::DialFailed { endpoint }),
        }
    }

    /// Records that a link was closed by either side.
    pub(super) fn note_end(&mut self, link: LinkId, closed: Option<CloseReason>) {
        let Some(endpoint) = self.opening.remove(&link) else { return };
        match contacts::refusal(closed) {
            Some(reason) => {
                self.shared.contacts.fails(&endpoint, reason);
                self.note_unreachable(&endpoint);
            }
            None => self.shared.contacts.reaches(&endpoint),
        }
    }

    pub(super) fn note_unreachable(&mut self, endpoint: &Endpoint) {
        if let Some(displacement) = &mut self.displacement {
            displacement.unreachable(endpoint);
        }
    }

    /// Records that a link's handshake has completed.
    fn note_peer(&mut self, peer: PeerId, link: LinkId) {
        if let Some(displacement) = &mut self.displacement {
            // Radio links are often short for other reasons.
            let dialled = self.opening.get(&link).filter(|it| lasting_address(it).is_some());
            displacement.connected(self.clock.now(), peer, dialled);
        }
        let Some(endpoint) = self.opening.remove(&link) else {
            return self.metrics.counted.inbound_connected();
        };
        self.shared.contacts.reaches(&endpoint);
        self.shared.contacts.owns(peer, &endpoint);
        let _call = self.disk.begin();
        if let Some(address) = lasting_address(&endpoint) {
            let data_dir = self.data_dir.clone();
            self.shared.writes.add("a peer's address", move || data_dir.remember_peer(&address));
        }
    }

    fn notify(&mut self, notice: Notice) -> Result<(), Exit> {
        if let Notice::PeerUp { peer, link } = notice {
            self.note_peer(peer, link);
        }
        if let (Notice::PeerDown { peer }, Some(displacement)) = (&notice, &mut self.displacement) {
            displacement.disconnected(self.clock.now(), *peer);
        }
        if let Notice::Misbehaved { .. } | Notice::Suspicious { .. } = notice {
            self.faults.mark_changed();
        }
        if let (Notice::Halted { .. }, Some(halt)) = (&notice, self.machine.halted()) {
            self.status.halt.get_or_init(|| halt.clone());
            if halt.cause == HaltCause::GameRestored {
                old_branch::mark(&self.data_dir);
            }
        }
        self.metrics.counted.note(&notice);
        self.observers.retain_mut(|observer| observer(&notice).is_continue());
        let Notice::Halted { reason } = notice else { return Ok(()) };
        Err(Exit::Failed { reason, kind: FailureKind::Halted })
    }
}
