//! The bodies of the fuzz targets for requests, files and texts that the host parses. Those that
//! need private items are in the `fuzzing` modules beside their parsers. See
//! [`bitcraps_protocol::fuzzing`] for how targets work.

mod api;
mod spoken;
mod ticket;

pub use api::api;
pub use bitcraps_protocol::fuzzing::{Target, assert_printable};
pub use spoken::spoken;
pub use ticket::ticket;

pub use crate::config::fuzzing::settings;
pub use bitcraps_practice::strategy::fuzzing::strategy;
pub use bitcraps_store::backup::fuzzing::backup;
pub use bitcraps_store::identity::fuzzing::identity;

/// The targets of this crate.
pub const TARGETS: [Target; 7] = [
    Target { name: "api", body: api, seeds: api::seeds },
    bitcraps_store::backup::fuzzing::TARGET,
    bitcraps_store::identity::fuzzing::TARGET,
    Target { name: "settings", body: settings, seeds: crate::config::fuzzing::seeds },
    Target { name: "spoken", body: spoken, seeds: spoken::seeds },
    bitcraps_practice::strategy::fuzzing::TARGET,
    Target { name: "ticket", body: ticket, seeds: ticket::seeds },
];

#[cfg(test)]
mod tests {
    use super::*;

    fn replay(name: &str) {
        let target = TARGETS.iter().find(|target| target.name == name).expect("it is listed");
        assert!(target.replay() > 0);
    }

    #[test]
    fn api_corpus_round_trips() {
        replay("api");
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
    fn tickets_of_the_corpus_have_one_encoding() {
        replay("ticket");
    }
}
