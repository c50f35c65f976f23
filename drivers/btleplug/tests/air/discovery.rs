//! How soon guests find a host whose advertising packets they mostly miss, and how much nodes scan.

use std::time::Duration;

use bitcraps_btleplug::policy::ADVERTISING_INTERVAL;
use bitcraps_protocol::testing::sampling::sample;
use bitcraps_protocol::testing::{MINUTE, SECOND};

use crate::CALM;
use crate::game::{Game, HOST};

/// Returns the median and the longest time from a first guest's command to a final bet.
#[expect(clippy::print_stdout, reason = "figures for people")]
fn join_times(advertising_interval: Duration) -> (Duration, Duration) {
    let join = |seed: u8| {
        let mut game = Game::host(seed, true, CALM, 517);
        game.cluster.air.advertising_interval = advertising_interval;
        // The guest arrives at any point of the host's slower scanning schedule.
        game.cluster.run_for(u32::from(40 + seed % 15) * SECOND);
        game.join(1 + usize::from(seed % 6), game.code())
    };
    let mut times: Vec<Duration> = sample(0..60, 11).map(join).collect();
    times.sort();
    let (count, median, longest) = (times.len(), times[times.len() / 2], times[times.len() - 1]);
    println!(
        "{count} joins at {advertising_interval:?}: median {median:.1?}, longest {longest:.1?}"
    );
    (median, longest)
}

#[test]
fn guest_joins_within_seconds_despite_missed_advertisements() {
    let (median, longest) = join_times(*ADVERTISING_INTERVAL.end());
    assert!(median < 8 * SECOND && longest < 15 * SECOND);
}

#[test]
fn guest_joins_slowly_at_the_default_interval_of_linux() {
    let (median, longest) = join_times(Duration::from_millis(1280));
    assert!(median > 15 * SECOND && longest < 2 * MINUTE);
}

/// Lets the nodes settle, and returns for how many of 30 seconds the first three scan.
fn seconds_scanning(game: &mut Game) -> [usize; 3] {
    game.cluster.run_for(MINUTE);
    let mut seconds = [0; 3];
    for _ in 0..30 {
        game.cluster.run_for(SECOND);
        game.cluster.air.scanning.iter().for_each(|station| seconds[*station] += 1);
    }
    seconds
}

#[test]
fn nodes_scan_less_only_while_they_reach_the_host() {
    let mut game = Game::host(0, true, CALM, 517);
    game.place(2, Some(1));
    game.join(1, game.code());
    game.join(2, game.code());
    assert_eq!(seconds_scanning(&mut game), [10, 10, 10]);

    // The guests keep their own link, which does not count as the game.
    game.place(HOST, None);
    // Until then, the nearer one spends its time dialling the host.
    game.cluster.run_for(MINUTE);
    assert_eq!(seconds_scanning(&mut game), [10, 27, 27]);
    assert_eq!(game.cluster.links_of(2), 1);
}
