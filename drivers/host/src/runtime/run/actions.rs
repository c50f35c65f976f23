//! Performs the node's actions: sends frames, writes records, dials, and delivers replies and
//! notices.

use bitcraps_api::submission_answer;
use bitcraps_protocol::event::{Action, CloseReason, Endpoint, Event, LinkId, Notice, RecordKey};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::node::HaltCause;
use bitcraps_store::journal::{Background, OnPage, PageRequest};

use super::Loop;
use crate::runtime::endpoint::lasting_address;
use crate::runtime::host::{Exit, FailureKind};
use crate::runtime::inbox::Input;
use crate::runtime::{contacts, displacement, old_branch};
use crate::sys::clock;

impl Loop {
    pub(super) fn perform(&mut self) -> Result<(), Exit> {
        let mut relayed = None;
        while let Some(action) = self.node.poll() {
            if let Action::Send { link, .. } = &action {
                relayed = relayed.or(self.arrived.filter(|(from, _)| from != link));
            }
            self.act(action)?;
        }
        if let Some((_, arrived)) = relayed {
            self.metrics.counted.relayed(arrived.elapsed());
        }
        Ok(())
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
            Action::Load { key } => return self.load(key),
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
            Action::KeepHeaders(headers) => self.header_file.set(headers),
            Action::Run(job) => self.workers.start(self.clock.now(), job),
            Action::Notify(Notice::Answered { request, result }) => {
                if let Some(reply) = self.proof_replies.remove(&request) {
                    reply(result);
                }
            }
            Action::Notify(Notice::Diagnosed(diagnostic)) => {
                let status = self.status.read();
                self.recorder.record(self.clock.now(), clock::unix_ms(), &status, &diagnostic);
            }
            Action::Notify(notice) => {
                let is_answer = self.answer_submissions(&notice);
                // Observers hear of a failure only if its submitter got no error.
                let is_private = matches!(notice, Notice::Accepted { .. })
                    || is_answer && matches!(notice, Notice::Failed { .. });
                if !is_private {
                    return self.notify(notice);
                }
            }
        }
        Ok(())
    }

    fn load(&mut self, key: RecordKey) -> Result<(), Exit> {
        let (RecordKey::Block(from), shared) = (key, self.shared.clone());
        let on_page: OnPage = Box::new(move |page| match page {
            Ok(mut page) => {
                // The page has a later block if the journal lacks this one.
                let bytes =
                    page.pop().and_then(|(height, bytes)| (height == from).then_some(bytes));
                shared.complete(Event::Loaded { key, bytes });
            }
            Err(error) => shared.deliver(Input::Unreadable(Box::new(error))),
        });
        let _call = self.disk.begin();
        Ok(self.journal().read(PageRequest { from, blocks: 1, bytes: 0, on_page })?)
    }

    /// Calls those who wait for the result in `notice`, if it is one. Returns whether any did.
    fn answer_submissions(&mut self, notice: &Notice) -> bool {
        if self.submit_replies.is_empty() {
            return false;
        }
        let Some((id, answer)) = submission_answer(notice) else { return false };
        let waiting = self.submit_replies.extract_if(.., |(command, _)| *command == id);
        let mut is_answer = false;
        for (_, reply) in waiting {
            reply(answer.clone());
            is_answer = true;
        }
        is_answer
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
        if let (Notice::Halted { .. }, Some(halt)) = (&notice, self.node.halted()) {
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
