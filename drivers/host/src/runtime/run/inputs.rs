//! Passes the inbox's inputs to the node: events, new links, commands and queries.

use bitcraps_protocol::block::Height;
use bitcraps_protocol::event::{Command, Direction, Event};
use bitcraps_protocol::light::Query;
use bitcraps_protocol::night::{Dossier, NightId, Record};
use bitcraps_protocol::node::AnyNode;
use bitcraps_store::journal::{OnPage, PageRequest};

use super::Loop;
use crate::runtime::condition::standing;
use crate::runtime::handle::{PAGE_BLOCKS, PAGE_BYTES};
use crate::runtime::host::Exit;
use crate::runtime::inbox::{Input, LinkUp, ProofReply, Reply};

/// The maximum number of observers. Further ones are dropped.
const MAX_OBSERVERS: usize = 256;
const INVALID_RECORD: &str = "a night's stored record has an invalid signature, and is ignored";

impl Loop {
    /// Handles one input. An unsupported request is dropped with its callback, which notifies the
    /// caller.
    pub(super) fn accept(&mut self, input: Input) -> Result<(), Exit> {
        match input {
            Input::Event(event) => return self.accept_event(event),
            Input::LinkUp(up) => return self.link_up(up),
            Input::Submit { command, absent_until, reply } => {
                return self.submit(*command, absent_until, reply);
            }
            Input::Prove(query, reply) => return self.prove(query, reply),
            Input::Query(query) => query(&self.node),
            Input::Blocks(from, readout) => {
                if let Some(journal) = &mut self.journal {
                    let _call = self.disk.begin();
                    // The node itself does not need these blocks, so an error does not stop it.
                    let on_page: OnPage =
                        Box::new(|page| readout(page.map_err(|error| error.to_string())));
                    let (blocks, bytes) = (PAGE_BLOCKS, PAGE_BYTES);
                    journal.read(PageRequest { from, blocks, bytes, on_page })?;
                }
            }
            Input::Unreadable(error) => return Err((*error).into()),
            Input::Subscribe(observer) => {
                if self.observers.len() < MAX_OBSERVERS {
                    self.observers.push(observer);
                }
            }
            Input::Dialer(transport, dialer) => {
                self.dialers.insert(transport, dialer);
            }
            Input::FollowNight(night) => return self.follow_night(night),
            Input::AddRecords(dossier) => return self.add_records(&dossier),
            Input::PublishRecord(record) => return self.publish_record(*record),
            Input::RecallRoll(material) => {
                if let AnyNode::Full(node) = &mut self.node {
                    node.recall_roll(*material);
                }
                return self.perform();
            }
        }
        Ok(())
    }

    /// Handles an event, unless its link was closed by the node.
    pub(super) fn accept_event(&mut self, event: Event) -> Result<(), Exit> {
        let is_relevant = match &event {
            Event::Received { link, .. } | Event::Sent { link } => self.sinks.contains_key(link),
            Event::LinkDown { link } => {
                self.note_end(*link, None);
                self.sinks.remove(link).is_some()
            }
            Event::Persisted { position } => {
                let _call = self.disk.begin();
                let took = self.journal().synced()?;
                self.recorder.synced(self.clock.now(), *position, took);
                true
            }
            Event::DialFailed { endpoint } => {
                self.note_unreachable(endpoint);
                true
            }
            Event::LinkUp { .. }
            | Event::Loaded { .. }
            | Event::WallClock { .. }
            | Event::Discovered { .. }
            | Event::Reachable { .. }
            | Event::Ran(_)
            | Event::SnapshotWanted
            | Event::Tick => true,
        };
        if let (true, Event::Received { frame, .. }) = (is_relevant, &event) {
            self.metrics.counted.received(frame.len());
        }
        if is_relevant { self.handle(event) } else { Ok(()) }
    }

    fn link_up(&mut self, up: LinkUp) -> Result<(), Exit> {
        let LinkUp { link, kind, mtu, direction, endpoint, sink } = up;
        self.sinks.insert(link, sink);
        if direction == Direction::Outbound {
            self.opening.insert(link, endpoint.clone());
        }
        self.handle(Event::LinkUp { link, kind, mtu, direction, endpoint })
    }

    fn submit(
        &mut self,
        command: Command,
        absent_until: Option<Height>,
        reply: Reply,
    ) -> Result<(), Exit> {
        // These have no result of their own: the caller reads their effect from the status.
        let changes_key = matches!(command, Command::Rotate { .. } | Command::Endorse { .. });
        let absent = match &command {
            Command::Submit(signed) => absent_until.map(|height| (signed.id(), height)),
            _ => None,
        };
        match self.node.submit(self.clock.now(), command) {
            Ok(id) => {
                if let Some(((transaction, height), node)) = absent.zip(self.node.light_mut()) {
                    node.note_absent(transaction, height);
                }
                if changes_key {
                    self.status.publish_now(self.node.status(), standing(&self.node));
                }
                self.submit_replies.push((id, reply));
            }
            Err(refusal) => {
                self.metrics.counted.refused(&refusal);
                reply(Err(refusal.into()));
            }
        }
        self.perform()
    }

    fn follow_night(&mut self, night: NightId) -> Result<(), Exit> {
        self.node.follow_night(self.clock.now(), night);
        self.perform()
    }

    fn add_records(&mut self, dossier: &Dossier) -> Result<(), Exit> {
        if self.node.add_night_records(self.clock.now(), dossier).is_err() {
            tracing::warn!("{INVALID_RECORD}");
        }
        self.perform()
    }

    fn publish_record(&mut self, record: Record) -> Result<(), Exit> {
        if let AnyNode::Full(node) = &mut self.node
            && node.publish_night_record(self.clock.now(), record).is_err()
        {
            tracing::warn!("{INVALID_RECORD}");
        }
        self.perform()
    }

    fn prove(&mut self, query: Query, reply: ProofReply) -> Result<(), Exit> {
        let Some(node) = self.node.light_mut() else { return Ok(()) };
        match node.ask(self.clock.now(), query) {
            Ok(request) => drop(self.proof_replies.insert(request, reply)),
            Err(reason) => reply(Err(reason)),
        }
        self.perform()
    }
}
