//! Chat between nodes that are not fully connected.

use alloc::string::String;

use super::*;
use crate::chat::{Room, Words};

const fn in_a_line(one: usize, other: usize) -> bool {
    one.abs_diff(other) == 1
}

impl World {
    pub(super) fn say(
        &mut self,
        index: usize,
        room: Room,
        words: &str,
    ) -> Result<CommandId, Refusal> {
        let node = self.hosts[index].node.as_mut().expect("it runs");
        let words = Words::new(words).unwrap();
        let outcome = node.submit(self.now, Command::Say { room, words });
        self.perform_actions(index);
        outcome
    }

    fn peer(&self, index: usize) -> crate::identity::PeerId {
        self.hosts[index].keypair.peer()
    }

    /// The chat lines that a node reported.
    pub(super) fn lines_seen(&self, index: usize) -> Vec<(Room, usize, String)> {
        let said = self.hosts[index].notices.iter().filter_map(|notice| match notice {
            Notice::Said { room, line } => Some((*room, line.from, line.words.to_string())),
            _ => None,
        });
        let by = |peer| self.hosts.iter().position(|it| it.keypair.peer() == peer).unwrap();
        said.map(|(room, from, words)| (room, by(from), words)).collect()
    }

    fn shows(&self, index: usize, room: Room) -> usize {
        self.hosts[index].node.as_ref().unwrap().lines(room).count()
    }
}

const SECOND: Duration = Duration::from_secs(1);

#[test]
fn direct_messages_cross_several_hops_without_notifying_the_forwarders() {
    let mut world = World::with_links(4, 0, in_a_line);
    world.run_until(SECOND, |_| false);
    let (first, last) = (world.peer(0), world.peer(3));
    let id = world.say(0, Room::Peer(last), "are you there?").unwrap();
    world.run_until(SECOND, |_| false);
    world.say(3, Room::Peer(first), "yes").unwrap();
    world.run_until(SECOND, |_| false);
    let lines = |other| {
        let room = Room::Peer(other);
        [(room, 0, "are you there?".into()), (room, 3, "yes".into())]
    };
    assert_eq!(
        (world.lines_seen(0), world.lines_seen(3)),
        (lines(last).into(), lines(first).into())
    );
    let delivered = Notice::Delivered { id, to: last };
    assert!(world.hosts[0].notices.contains(&delivered));
    for middle in [1, 2] {
        assert_eq!(world.lines_seen(middle), []);
        assert_eq!(
            world.shows(middle, Room::Peer(first)) + world.shows(middle, Room::Peer(last)),
            0
        );
    }
    assert_eq!(world.say(0, Room::Peer(first), "me"), Err(Refusal::ToOneself));
}

#[test]
fn only_seated_players_and_the_owner_can_post_at_a_table() {
    let mut world = World::with_links(4, 1, in_a_line);
    let room = Room::Table(TABLE);
    assert_eq!(world.say(3, room, "no table yet"), Err(Refusal::NotAtTable));
    let name = Text::new("table").unwrap();
    world.execute(0, Operation::OpenTable { name, rules: rules(), bank: Chips(1_000) });
    assert_eq!(world.say(3, room, "not seated"), Err(Refusal::NotAtTable));
    world.execute(3, Operation::Sit { table: TABLE });
    world.say(3, room, "hard eight!").unwrap();
    world.run_until(SECOND, |_| false);
    world.say(0, room, "good luck").unwrap();
    world.run_until(SECOND, |_| false);
    for index in 0..5 {
        let heard = world.lines_seen(index);
        assert_eq!(heard, [(room, 3, "hard eight!".into()), (room, 0, "good luck".into())]);
        assert_eq!(world.shows(index, room), 2);
    }
    for _ in 0..8 {
        world.say(3, room, "more").unwrap();
    }
    assert_eq!(world.say(3, room, "too much"), Err(Refusal::TooMuchTalk));
    assert_eq!(world.say(3, Room::Peer(world.peer(0)), "too"), Err(Refusal::TooMuchTalk));
}

#[test]
fn an_author_is_heard_after_a_restart_with_the_clock_set_back() {
    let (mut world, room) = (World::new(2, 0), Room::Table(TABLE));
    world.open_table();
    world.say(0, room, "before").unwrap();
    world.run_until(SECOND, |_| false);
    for _ in 0..2 {
        world.execute(1, Operation::Transfer { to: world.address(0), amount: Chips(1) });
    }
    world.run_until(SECOND, |_| false);
    world.kill(0);
    world.has_clocks = false;
    world.start(0);
    world.deliver(0, Event::WallClock { unix_ms: START_MS - 3_600_000 });
    world.run_until(SECOND, |_| false);
    world.say(0, room, "after").unwrap();
    world.run_until(SECOND, |_| false);
    assert_eq!(world.lines_seen(1), [(room, 0, "before".into()), (room, 0, "after".into())]);
}
