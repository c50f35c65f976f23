//! Table chat and direct messages, for full and light nodes. Neither is recorded on the chain.
//!
//! The node decides who may post at a table and which links a line goes to.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use super::signer::Signer;
use crate::chain::TableId;
use crate::chat::{Chat, Line, RateLimitError, Room, SignedLine, Verdict, Words};
use crate::craps::Table;
use crate::event::{CommandError, CommandId, Fault, LinkId, Notice};
use crate::identity::{Context, Epoch, PeerId};
use crate::mesh::direct::{self, DirectMessage, DirectMessages, MessageId};
use crate::rng::Rng;
use crate::time::{BlockTime, Time};
use crate::wire::{Hash, List, decode, encode};

/// The payload of a direct message.
#[derive(serde::Serialize, serde::Deserialize)]
enum Content {
    Words(Words),
}

/// An action for the node to perform.
pub(crate) enum Output {
    Send(LinkId, DirectMessage),
    Notify(Notice),
    Penalise(LinkId, Fault),
    /// Charge the link for this much work.
    Charge(LinkId, u64),
}

/// The chat history, and the direct messages that a node sends, receives and forwards. In its
/// methods, `at` is the timestamp for a new line.
#[derive(Debug)]
#[cfg_attr(feature = "simulation", derive(Clone))]
pub(crate) struct Messenger {
    signer: Signer,
    chat: Chat,
    direct: DirectMessages,
}

impl Messenger {
    pub(crate) fn new(signer: Signer, work_bits: u8, rng: Rng, now: Time) -> Self {
        let (keypair, address) = (signer.keypair().clone(), signer.address());
        let author = direct::Author { keypair, address, network: signer.network(), work_bits };
        Self { signer, chat: Chat::new(now), direct: DirectMessages::new(now, author, rng) }
    }

    pub(crate) fn handle(&mut self, now: Time, input: direct::Input) {
        if let direct::Input::WallClock { unix_ms } = input {
            self.chat.wall_clock(unix_ms);
        }
        self.direct.handle(now, input);
    }

    /// Returns the next action. `at` is called only if a direct message has arrived.
    pub(crate) fn poll(&mut self, now: Time, at: impl Fn() -> BlockTime) -> Option<Output> {
        loop {
            return Some(match self.direct.poll()? {
                direct::Output::Send { link, direct_message } => Output::Send(link, direct_message),
                direct::Output::Deliver { from, message } => {
                    // A malformed payload is its author's fault, not the forwarding peer's.
                    let Ok(Content::Words(words)) = decode(&message, message.len()) else {
                        continue;
                    };
                    let Ok(line) = self.chat.hear(now, at(), from, words) else { continue };
                    Output::Notify(Notice::Said { room: Room::Peer(from), line })
                }
                direct::Output::Arrived { to, id } => {
                    Output::Notify(Notice::Delivered { id: command_id(id), to })
                }
                direct::Output::Lost { to, id } => {
                    Output::Notify(Notice::Undelivered { id: command_id(id), to })
                }
                direct::Output::Blame { link, fault } => Output::Penalise(link, fault),
                direct::Output::Spend { link, work } => Output::Charge(link, work),
            });
        }
    }

    pub(crate) fn deadline(&self) -> Option<Time> {
        self.direct.deadline()
    }

    pub(crate) fn lines(&self, room: Room) -> impl Iterator<Item = &Line> {
        self.chat.lines(room)
    }

    /// Signs and records the local player's line at a table. The caller sends it.
    pub(crate) fn post(
        &mut self,
        now: Time,
        at: BlockTime,
        finalized: BlockTime,
        table: TableId,
        words: Words,
    ) -> Result<(SignedLine, Line), CommandError> {
        self.chat.catch_up(now, finalized);
        let speaker = (self.signer.keypair(), self.signer.address(), &self.context());
        Ok(self.chat.say(now, at, speaker, table, words)?)
    }

    /// Queues and records a direct message from the local player.
    pub(crate) fn send_direct(
        &mut self,
        now: Time,
        at: BlockTime,
        to: PeerId,
        words: Words,
    ) -> Result<(CommandId, Line), CommandError> {
        if to == self.signer.peer() {
            return Err(CommandError::ToOneself);
        }
        let text = List::new(encode(&Content::Words(words.clone())));
        let text = text.expect("a line fits in a direct message");
        self.chat.affords(now)?;
        let id =
            self.direct.submit(now, to, text).map_err(|_| CommandError::TooManyDirectMessages)?;
        Ok((command_id(id), self.chat.write(now, at, self.signer.peer(), to, words)?))
    }

    /// Verifies another player's line at a table, and records it if it is new.
    pub(crate) fn receive(
        &mut self,
        now: Time,
        at: BlockTime,
        link: LinkId,
        line: &SignedLine,
    ) -> Verdict {
        self.chat.validate(now, at, link, line, &self.context())
    }

    const fn context(&self) -> Context {
        Context { network: self.signer.network(), epoch: Epoch(0) }
    }
}

/// The players whose lines at a table are dropped: those whom its owner has muted or removed.
pub(crate) fn silenced(table: &Table) -> impl Iterator<Item = PeerId> {
    table.muted().iter().chain(table.removed()).map(|player| PeerId(player.0))
}

/// The ID of the command that sent a direct message.
fn command_id(id: MessageId) -> CommandId {
    Hash::of("bitcraps 2026 letter", &id)
}

impl From<RateLimitError> for CommandError {
    fn from(RateLimitError: RateLimitError) -> Self {
        Self::TooMuchTalk
    }
}
