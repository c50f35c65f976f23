//! Announces requests for spare keys in the host's terminal. Anybody can make one, so their number
//! is limited.

use std::time::{Duration, Instant};

use bitcraps_api::PersonView;

use crate::cli::game::page::request;

const WINDOW: Duration = Duration::from_secs(600);
/// The number of players whose requests are announced per [`WINDOW`], each once.
const MAX_ANNOUNCED: usize = 5;
const MORE: &str = "browsers ask for more players' chips, which may be somebody guessing; if a \
                    player shows you a code, type: return NAME CODE";

/// The requests that the host has been told of.
#[derive(Default)]
pub(super) struct KeyRequests {
    waiting: Vec<PersonView>,
    /// The keys of the players that were announced in the last [`WINDOW`].
    announced: Vec<(String, Instant)>,
}

impl KeyRequests {
    /// Returns the lines for the players that are new in `waiting`.
    pub(super) fn news(&mut self, waiting: Vec<PersonView>, now: Instant) -> Vec<String> {
        self.announced.retain(|(_, at)| now.duration_since(*at) < WINDOW);
        let mut lines = Vec::new();
        for player in waiting.iter().filter(|player| !self.waiting.contains(player)) {
            let count = self.announced.len();
            if count <= MAX_ANNOUNCED && self.announced.iter().all(|(key, _)| *key != player.peer) {
                lines.push(if count < MAX_ANNOUNCED {
                    request(player, "type:")
                } else {
                    MORE.into()
                });
                self.announced.push((player.peer.clone(), now));
            }
        }
        self.waiting = waiting;
        lines
    }
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::identity::PeerId;

    use super::*;

    #[test]
    fn flood_of_requests_prints_six_lines_in_ten_minutes() {
        let player = |number: u8| PersonView::new(PeerId([number; 32]), format!("p{number}"));
        let line = |number| request(&player(number), "type:");
        let (mut requests, now) = (KeyRequests::default(), Instant::now());
        let lines: Vec<String> = (0..100)
            .flat_map(|number| [vec![player(0)], vec![player(number)], Vec::new()])
            .flat_map(|waiting| requests.news(waiting, now))
            .collect();
        assert_eq!(lines, [line(0), line(1), line(2), line(3), line(4), MORE.into()]);
        assert_eq!(requests.news(vec![player(0)], now + WINDOW), [line(0)]);
        assert_eq!(requests.news(vec![player(0)], now + 3 * WINDOW), [""; 0]);
    }
}
