//! The bodies of the fuzz targets for requests, files and texts that the host parses. Those that
//! need private items are in the `fuzzing` modules beside their parsers. See
//! [`bitcraps_protocol::fuzzing`] for how targets work.

mod api;
mod spoken;
mod ticket;

pub use api::api;
pub use bitcraps_protocol::fuzzing::Target;
pub use spoken::spoken;
pub use ticket::ticket;

pub use crate::backup::fuzzing::backup;
pub use crate::config::fuzzing::settings;
pub use crate::identity::fuzzing::identity;
pub use crate::strategy::fuzzing::strategy;

/// The targets of this crate.
pub const TARGETS: [Target; 7] = [
    Target { name: "api", body: api, seeds: api::seeds },
    Target { name: "backup", body: backup, seeds: crate::backup::fuzzing::seeds },
    Target { name: "identity", body: identity, seeds: crate::identity::fuzzing::seeds },
    Target { name: "settings", body: settings, seeds: crate::config::fuzzing::seeds },
    Target { name: "spoken", body: spoken, seeds: spoken::seeds },
    Target { name: "strategy", body: strategy, seeds: crate::strategy::fuzzing::seeds },
    Target { name: "ticket", body: ticket, seeds: ticket::seeds },
];

/// Panics if a message is empty, or has control characters that a terminal would interpret.
#[track_caller]
pub fn assert_printable(message: &str) {
    assert!(!message.is_empty(), "a message is empty");
    assert!(!message.contains(char::is_control), "{message:?} has control characters");
}

#[cfg(test)]
mod tests {
    use super::*;

    fn replay(name: &str) {
        let target = TARGETS.iter().find(|target| target.name == name).expect("it is listed");
        assert!(target.replay() > 0);
    }

    #[test]
    fn texts_of_the_corpus_mean_one_thing() {
        replay("api");
    }

    #[test]
    fn backups_of_the_corpus_are_read_as_written_or_refused() {
        replay("backup");
    }

    #[test]
    fn identity_files_of_the_corpus_open_only_to_their_key() {
        replay("identity");
    }

    #[test]
    fn settings_of_the_corpus_are_within_their_limits_or_refused() {
        replay("settings");
    }

    #[test]
    fn spoken_bets_of_the_corpus_round_trip() {
        replay("spoken");
    }

    #[test]
    fn strategies_of_the_corpus_round_trip_and_can_be_played() {
        replay("strategy");
    }

    #[test]
    fn tickets_of_the_corpus_have_one_encoding() {
        replay("ticket");
    }
}
