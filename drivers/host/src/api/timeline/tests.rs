//! The timeline against the readings that wrong clocks produce.

use bitcraps_protocol::time::{BlockTime, Time};

use super::keeper::Timekeeper;
use super::*;

const HOUR: u64 = 3_600_000;
const DAY: u64 = 24 * HOUR;
const NOW: u64 = 1_800_000_000_000;
const FAST: u64 = NOW + 30 * DAY;

/// Returns the timeline after starts with these block times and clocks.
fn after(starts: &[(u64, u64)]) -> Timeline {
    let mut timeline = Timeline::default();
    for &(block_ms, local_ms) in starts {
        timeline.observe(block_ms, Reading { block_ms, local_ms }, 3_000);
    }
    timeline
}

#[test]
fn skew_stops_and_unset_clocks_record_nothing() {
    let starts = [(NOW, NOW), (NOW + MIN_LEAD_MS, NOW), (NOW, NOW + 7 * DAY), (NOW, 5_000)];
    assert_eq!(after(&starts), Timeline::default());
}

#[test]
fn full_timeline_is_read_back() {
    let starts: Vec<_> = (0..300).map(|start| (FAST + start, NOW + start * HOUR)).collect();
    let timeline = after(&starts);
    assert_eq!(timeline.segments.len(), MAX_SEGMENTS);
    let home = tempfile::tempdir().unwrap();
    let data_dir = DataDir::new(home.path());
    timeline.store(&data_dir).unwrap();
    assert_eq!(Timeline::load(&data_dir), timeline);
}

#[test]
fn slow_block_time_is_predicted_until_it_is_right_again() {
    let timeline = after(&[(FAST, NOW), (FAST + 9 * HOUR, NOW + 10 * HOUR)]);
    assert_eq!(timeline, after(&[(FAST, NOW)]));
    let times = [NOW - DAY, FAST - HOUR, FAST + 9 * HOUR, NOW + 400 * DAY];
    let expected = [NOW - DAY, NOW - HOUR, NOW + 10 * HOUR, NOW + 400 * DAY];
    assert_eq!(times.map(|time| timeline.local_ms(time)), expected);
}

#[test]
fn a_stop_separates_adjacent_block_times() {
    let timeline = after(&[(FAST, NOW), (FAST, NOW + 7 * DAY)]);
    assert_eq!([FAST, FAST + 9].map(|time| timeline.local_ms(time)), [NOW, NOW + 7 * DAY + 10]);
    assert_eq!(timeline.block_ms(NOW + DAY), FAST + 1);
}

#[test]
fn a_stop_that_outlasts_the_lead_keeps_the_end_of_a_link() {
    let mut timeline = after(&[(NOW + DAY, NOW), (NOW + DAY, NOW + 25 * HOUR)]);
    assert_eq!(timeline.link(NOW + 36 * HOUR, || 12 * HOUR).unwrap().ends_ms, NOW + 12 * HOUR);
    assert_eq!(timeline.local_ms(NOW + 26 * HOUR), NOW + 26 * HOUR);
}

#[test]
fn a_second_fast_clock_is_corrected_too() {
    let mut timeline = after(&[(FAST, NOW), (FAST, NOW + 20 * DAY)]);
    let block_ms = FAST + 9 * HOUR;
    let end = |timeline: &mut Timeline| timeline.link(block_ms + HOUR, || HOUR).unwrap().ends_ms;
    assert_eq!(end(&mut timeline), NOW + 20 * DAY + 11 * HOUR);
    timeline.observe(block_ms, Reading { block_ms, local_ms: NOW + DAY }, 3_000);
    assert_eq!((end(&mut timeline), timeline.local_ms(FAST)), (NOW + DAY + HOUR, NOW));
}

#[test]
fn a_slow_clock_that_is_corrected_leaves_nothing() {
    assert_eq!(after(&[(NOW, NOW - DAY), (NOW + 9_000, NOW + 10_000)]), Timeline::default());
}

#[test]
fn a_slow_clock_at_the_start_is_told_from_a_sleep_that_outlasts_the_lead() {
    for (uptime_ms, expected) in [(1_000, NOW), (DAY + HOUR, NOW - DAY)] {
        let home = tempfile::tempdir().unwrap();
        let mut keeper = Timekeeper::load(home.path(), BlockTime(NOW));
        keeper.record(Time::ZERO, Reading { block_ms: NOW, local_ms: NOW - DAY }, 3_000);
        let later = Reading { block_ms: NOW + HOUR, local_ms: NOW + HOUR };
        keeper.record(Time::from_micros(uptime_ms * 1_000), later, 3_000);
        assert_eq!(Timeline::load(&DataDir::new(home.path())).local_ms(NOW), expected);
    }
}

#[test]
fn segments_are_bounded() {
    let starts: Vec<_> = (0..300).map(|start| (FAST + start, NOW + start * HOUR)).collect();
    assert_eq!(after(&starts).segments.len(), MAX_SEGMENTS);
}

#[test]
fn version_1_file_round_trips_and_a_damaged_one_is_empty() {
    const GOLDEN: &str = include_str!("../../../tests/golden/timeline");
    let home = tempfile::tempdir().unwrap();
    let data_dir = DataDir::new(home.path());
    let mut timeline = after(&[(FAST, NOW)]);
    timeline.link(FAST + HOUR, || HOUR);
    timeline.store(&data_dir).unwrap();
    assert_eq!(data_dir.read(FILE).unwrap().unwrap(), GOLDEN);
    assert_eq!(Timeline::load(&data_dir), timeline);
    data_dir.write(FILE, &GOLDEN.as_bytes()[..40]).unwrap();
    assert_eq!(Timeline::load(&data_dir), Timeline::default());
}
