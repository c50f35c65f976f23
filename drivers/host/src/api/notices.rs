//! Tells the host's notices in a table's chat from the lines that people type.
//!
//! The receiving node decides, from the line's signed author and the table's owner on the chain.
//! So a guest cannot forge the mark, and the notices of an older host get it too.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use bitcraps_protocol::chain::{StateEntry, StateKey, TableId};
use bitcraps_protocol::chat::Room;
use bitcraps_protocol::event::Notice;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::light::{Proven, Query};
use futures_channel::oneshot;
use serde::{Deserialize, Serialize};

use super::{LineView, LinesView};
use crate::runtime::Handle;
use crate::sys::sync::{Mutex, StdArc, lock};

/// The number of tables whose owner is cached. The oldest table is evicted.
const CACHED_OWNERS: usize = 1024;

/// The most recent messages of a table or a direct conversation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "LinesView"))]
#[non_exhaustive]
pub struct ChatLines {
    /// The messages, oldest first.
    pub lines: Vec<ChatLine>,
}

/// A chat message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "LineView"))]
#[non_exhaustive]
pub struct ChatLine {
    /// The author, the time and the text.
    #[serde(flatten)]
    pub line: LineView,
    /// True for a notice: a line of the table's owner that starts with `[word] `. Otherwise absent.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub notice: bool,
}

impl ChatLine {
    /// Creates a message with its mark.
    pub const fn new(line: LineView, notice: bool) -> Self {
        Self { line, notice }
    }
}

/// Returns whether `text` starts with a word of the letters a to z in brackets, and a space.
pub fn has_notice_tag(text: &str) -> bool {
    let tag = text.strip_prefix('[').and_then(|rest| rest.split_once("] "));
    tag.is_some_and(|(word, _)| !word.is_empty() && word.bytes().all(|it| it.is_ascii_lowercase()))
}

/// Returns the table of an event that is a notice if the table's owner has sent it.
pub(super) fn tagged_table(event: &Notice) -> Option<TableId> {
    let Notice::Said { room: Room::Table(table), line } = event else { return None };
    has_notice_tag(&line.words.to_string()).then_some(*table)
}

/// The owners of the tables that have had a tagged line. A table's owner never changes.
#[derive(Clone)]
pub(super) struct TableOwners {
    handle: Handle,
    known: StdArc<Mutex<BTreeMap<TableId, PeerId>>>,
    /// Whether a light node has waited in vain for the owner in one of this stream's events.
    has_failed: bool,
}

impl TableOwners {
    /// Looks up each owner when the line arrives, because its table may close before it is read.
    pub(super) fn start(handle: &Handle) -> Self {
        let owners = Self { handle: handle.clone(), known: StdArc::default(), has_failed: false };
        let observer = owners.clone();
        handle.subscribe(move |event| {
            drop(tagged_table(event).map(|table| observer.request(table)));
            ControlFlow::Continue(())
        });
        owners
    }

    /// Returns `None` for an unknown table, or if a light node gets no proof.
    pub(super) async fn of(&self, table: TableId) -> Option<PeerId> {
        self.request(table).await.ok().or_else(|| lock(&self.known).get(&table).copied())
    }

    /// Like [`of`](Self::of), but a stream waits for only one proof that fails. A neighbour could
    /// otherwise delay all events with lines for tables that do not exist.
    pub(super) async fn of_event(&mut self, table: TableId) -> Option<PeerId> {
        if self.has_failed {
            return lock(&self.known).get(&table).copied();
        }
        let owner = self.of(table).await;
        self.has_failed = owner.is_none() && self.handle.status().light;
        owner
    }

    /// Marks the notices among the lines of `room`.
    pub(super) async fn mark(&self, room: Room, LinesView { lines }: LinesView) -> ChatLines {
        let has_tags = lines.iter().any(|line| has_notice_tag(&line.text));
        let owner = match room {
            Room::Table(table) if has_tags => self.of(table).await.map(|it| it.to_string()),
            Room::Table(_) | Room::Peer(_) => None,
        };
        let lines = lines.into_iter().map(|line| {
            let notice = owner.as_ref() == Some(&line.from) && has_notice_tag(&line.text);
            ChatLine { line, notice }
        });
        ChatLines { lines: lines.collect() }
    }

    /// Starts a lookup, which fills the cache even if the result is dropped.
    fn request(&self, table: TableId) -> oneshot::Receiver<PeerId> {
        let (reply, result) = oneshot::channel();
        let known = self.known.clone();
        let found = move |owner| {
            let mut known = lock(&known);
            known.insert(table, owner);
            if known.len() > CACHED_OWNERS {
                known.pop_first();
            }
            let _ = reply.send(owner);
        };
        let cached = lock(&self.known).get(&table).copied();
        match cached {
            Some(owner) => found(owner),
            None if self.handle.status().light => {
                self.handle.prove(Query::Entry(StateKey::Table(table)), |proven| {
                    if let Ok(Proven::Entry(_, Some(entry))) = proven
                        && let StateEntry::Table(entry) = *entry
                    {
                        found(entry.owner);
                    }
                });
            }
            None => self.handle.query(move |node| {
                if let Some(entry) = node.state().table(table) {
                    found(entry.owner);
                }
            }),
        }
        result
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Poll, Waker};

    use bitcraps_api::night::{BREAKS_OFF, STOPPED, Term};
    use bitcraps_protocol::testing::{GenesisBuilder, TABLE, keypair};
    use bitcraps_store::Identity;

    use super::*;
    use crate::config::Options;
    use crate::runtime::Host;

    #[test]
    fn only_a_lowercase_word_in_brackets_is_a_tag() {
        let terms = [
            Term::Lobby(true),
            Term::EqualChips(5),
            Term::Contenders(None),
            Term::Received(BTreeMap::new()),
        ];
        assert!(terms.iter().all(|term| has_notice_tag(&term.notice())));
        assert!([STOPPED, BREAKS_OFF, "[future] x"].into_iter().all(has_notice_tag));
        for text in ["hi", "[night]", "[] x", " [night] x", "[Ben] hi", "[a b] c", "[1] x", "[é] x"]
        {
            assert!(!has_notice_tag(text), "{text}");
        }
    }

    #[test]
    fn only_a_light_nodes_stream_stops_waiting_after_a_failed_lookup() {
        let poll = |owners: &mut TableOwners| {
            pin!(owners.of_event(TABLE)).poll(&mut Context::from_waker(Waker::noop()))
        };
        let genesis = GenesisBuilder::new([&keypair(0)]).work_bits(0).build();
        for light in [true, false] {
            let (home, identity) = (tempfile::tempdir().unwrap(), Identity::generate(0).unwrap());
            let start = || {
                let options = Options::new(home.path(), genesis.clone(), identity.clone());
                Host::start(Options { light, ..options }).unwrap()
            };
            // A stopped node fails every lookup at once, and a blocked one answers none.
            let stopped = start().handle();
            let blocked = start();
            let (_release, released) = std::sync::mpsc::channel::<()>();
            let block = move || assert!(released.recv().is_err());
            if light {
                blocked.handle().query_light(move |_| block());
            } else {
                blocked.handle().query(move |_| block());
            }
            let mut other = TableOwners::start(&blocked.handle());
            let mut stream = TableOwners { handle: stopped, ..other.clone() };
            assert_eq!(poll(&mut stream), Poll::Ready(None));
            stream.handle = blocked.handle();
            assert_eq!(poll(&mut stream), if light { Poll::Ready(None) } else { Poll::Pending });
            assert_eq!(poll(&mut other), Poll::Pending);

            let owner = keypair(0).peer();
            lock(&other.known).insert(TABLE, owner);
            assert_eq!(poll(&mut stream), Poll::Ready(Some(owner)));
        }
    }
}
