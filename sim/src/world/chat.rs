//! Checks that nodes show no chat line in the name of a sound player who did not write it.

use bitcraps_protocol::chat::{Line, Words};
use bitcraps_protocol::event::Command;
use bitcraps_protocol::identity::PeerId;

use super::World;
use crate::checks::Check;

/// The lines that players have submitted, with their authors.
pub(super) type Written = Vec<(PeerId, Words)>;

impl World {
    /// Notes a command if it is a chat line.
    pub(super) fn note_chat(&mut self, node: usize, command: &Command) {
        if let Command::Say { words, .. } = command {
            self.chat.push((self.nodes[node].keypair.peer(), words.clone()));
        }
    }

    /// Checks a line that a node shows.
    pub(super) fn check_chat(&mut self, node: usize, line: &Line) {
        self.count("line of chat");
        let is_written =
            self.chat.iter().any(|(from, words)| (from, words) == (&line.from, &line.words));
        let author = self.nodes.iter().position(|it| it.keypair.peer() == line.from);
        if !is_written && self.is_sound(node) && author.is_some_and(|it| self.is_sound(it)) {
            self.violate(Check::Client, node, "it shows a forged chat line".to_owned());
        }
    }
}
