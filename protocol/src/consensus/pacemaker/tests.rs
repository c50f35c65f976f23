//! The timeout after scripted views.

use super::super::cluster::validators;
use super::*;

const FIRST: ValidatorIndex = ValidatorIndex(0);

/// A new pacemaker for this many validators.
fn among(count: usize) -> Pacemaker {
    Pacemaker::new(Config::default(), &validators(count), Epoch(1), Time::ZERO)
}

/// Ends a view by a notarization after `length`. Its block is final if that was in time.
fn notarize(pacemaker: &mut Pacemaker, now: &mut Time, leader: usize, length: Duration) {
    let (leader, is_final) = (ValidatorIndex(leader as u16), length <= pacemaker.timeout());
    pacemaker.busy(*now);
    *now = *now + length;
    pacemaker.enter(*now, leader, Ending::Notarized, false);
    if is_final {
        pacemaker.on_final(leader, 0);
    }
}

/// The timeouts in seconds after views of four validators that end at once in this way.
fn timeouts_without_finality<const N: usize>(ending: Ending, lags: bool) -> [u64; N] {
    let mut pacemaker = among(4);
    [(); N].map(|()| {
        pacemaker.enter(Time::ZERO, FIRST, ending, lags);
        pacemaker.timeout().as_secs()
    })
}

#[test]
fn the_timeout_doubles_for_every_f_plus_one_views_without_a_final_block() {
    for ending in [Ending::Notarized, Ending::TimedOut] {
        let expected = [1, 1, 2, 2, 4, 4, 8, 8, 16, 16, 30, 30];
        assert_eq!(timeouts_without_finality(ending, false), expected, "{ending:?}");
    }
    assert_eq!(timeouts_without_finality::<99>(Ending::Overdue, false)[98], 30);
    assert_eq!(timeouts_without_finality(Ending::Skipped, false), [1; 9]);
    assert_eq!(timeouts_without_finality(Ending::Notarized, true), [1; 9], "it only lags");
}

#[test]
fn the_final_blocks_of_f_leaders_do_not_end_the_backoff() {
    let mut pacemaker = among(7);
    (0..7).for_each(|_| pacemaker.enter(Time::ZERO, FIRST, Ending::TimedOut, false));
    let timeouts = [0, 1, 0, 1, 2, 3].map(|leader| {
        pacemaker.enter(Time::ZERO, ValidatorIndex(leader), Ending::Notarized, false);
        pacemaker.on_final(ValidatorIndex(leader), 0);
        pacemaker.timeout().as_secs()
    });
    assert_eq!(timeouts, [4, 4, 4, 4, 4, 1]);
}

/// The timeouts in seconds after views of ten validators that were nullified after these
/// percentages of their timeouts.
fn timeouts_after<const N: usize>(percentages: [u32; N]) -> [u64; N] {
    let mut now = Time::ZERO;
    let mut pacemaker = among(10);
    percentages.map(|percent| {
        pacemaker.busy(now);
        now = now + pacemaker.timeout() * percent / 100;
        pacemaker.enter(now, FIRST, pacemaker.nullified_at(now, false), false);
        pacemaker.timeout().as_secs()
    })
}

#[test]
fn only_a_view_that_is_nullified_well_after_its_timeout_doubles_it_at_once() {
    assert_eq!(timeouts_after([0, 49, 50, 149, 149, 149, 149]), [1, 1, 1, 1, 1, 1, 2]);
    assert_eq!(timeouts_after([150; 5]), [2, 4, 4, 8, 16], "three of ten leaders may be faulty");
}

/// The longest timeout in milliseconds, from the third of twenty rotations on. The views of slow
/// leaders are notarized `overdue_ms` after the timeout, and the others take 100 ms.
fn longest_timeout(count: usize, is_slow: impl Fn(usize) -> bool, overdue_ms: u64) -> u128 {
    let (mut pacemaker, mut now) = (among(count), Time::ZERO);
    let timeouts = (0..count).cycle().take(20 * count).map(|leader| {
        let slow = pacemaker.timeout() + Duration::from_millis(overdue_ms);
        let length = if is_slow(leader) { slow } else { Duration::from_millis(100) };
        notarize(&mut pacemaker, &mut now, leader, length);
        pacemaker.timeout().as_millis()
    });
    timeouts.skip(2 * count).max().unwrap()
}

#[test]
fn only_more_than_f_slow_leaders_keep_raising_the_timeout() {
    for count in [4, 7, 10, 31, 100] {
        let faults = (count - 1) / 3;
        for (overdue_ms, expected) in [(0, 400), (1, 400), (9_000, 400)] {
            let spread = longest_timeout(count, |leader| leader % 3 == 1, overdue_ms);
            let adjacent = longest_timeout(count, |leader| leader < faults, overdue_ms);
            assert_eq!([spread, adjacent], [expected; 2], "{count}, {overdue_ms} ms");
            if count < Config::default().gathers_from {
                assert_eq!(longest_timeout(count, |leader| leader <= faults, overdue_ms), 30_000);
            }
        }
    }
}

#[test]
fn f_slow_leaders_that_are_also_slow_gatherers_do_not_raise_the_timeout() {
    let longest = [66, 67].map(|slow| longest_timeout(100, |leader| leader < slow, 0));
    assert_eq!(longest, [400, 30_000]);
}

#[test]
fn an_overdue_proposal_does_not_hide_a_timeout() {
    let mut pacemaker = among(1);
    let now = pacemaker.times_out_at(true);
    pacemaker.busy(now);
    assert_eq!(pacemaker.nullified_at(now, true), Ending::TimedOut);
}

#[test]
fn a_view_that_spans_an_outage_does_not_raise_the_timeout() {
    let mut pacemaker = among(4);
    let first = pacemaker.timeout();
    pacemaker.busy(Time::ZERO);
    pacemaker.enter(Time::ZERO + Duration::from_secs(120), FIRST, Ending::Notarized, false);
    assert_eq!((pacemaker.base_timeout(), pacemaker.timeout()), (first, first));
}

#[test]
fn the_timeout_outgrows_slow_views_within_a_rotation() {
    let length = Duration::from_secs(6);
    let late_views = |count: usize| {
        let (mut pacemaker, mut now) = (among(count), Time::ZERO);
        let late = (0..200).filter(|view| {
            let is_late = pacemaker.timeout() < length;
            notarize(&mut pacemaker, &mut now, view % count, length);
            is_late
        });
        late.last()
    };
    assert_eq!([1, 4, 10, 31].map(late_views), [1, 2, 4, 11].map(Some));
}

#[test]
fn the_timeout_outgrows_slow_views_that_alternate_with_instant_ones() {
    // One of two validators waits a round trip as the leader, and not at all as the voter.
    let (mut pacemaker, mut now) = (among(2), Time::ZERO);
    let round_trip = Duration::from_millis(1_600);
    let late = (0..50).filter(|_| {
        let is_late = pacemaker.timeout() < round_trip;
        notarize(&mut pacemaker, &mut now, 0, round_trip);
        notarize(&mut pacemaker, &mut now, 1, Duration::ZERO);
        is_late
    });
    assert_eq!(late.collect::<Vec<_>>(), [0]);
}

#[test]
fn headroom_needs_a_run_of_successful_views_and_a_quick_last_one() {
    let mut pacemaker = among(1);
    let mut now = Time::ZERO;
    let mut after = |views: u32, millis, ending| {
        for _ in 0..views {
            pacemaker.busy(now);
            now = now + Duration::from_millis(millis);
            pacemaker.enter(now, FIRST, ending, false);
            pacemaker.on_final(FIRST, 0);
        }
        pacemaker.has_headroom()
    };
    assert!(!after(STEADY_VIEWS - 1, 10, Ending::Notarized));
    assert!(after(1, 10, Ending::Notarized));
    assert!(!after(1, 10, Ending::Overdue));
    assert!(!after(STEADY_VIEWS - 1, 10, Ending::Notarized));
    assert!(after(50, 10, Ending::Notarized));
    assert!(!after(1, 150, Ending::Notarized), "twice as long would time out");
    assert!(after(50, 150, Ending::Notarized), "the timeout has adapted");
    assert!(!after(50, 600, Ending::Notarized));
}

#[test]
fn the_timeout_for_neighbours_grows_with_the_views_within_bounds() {
    let config = Config::default();
    let mut pacemaker = among(1);
    assert_eq!(pacemaker.reply_timeout(), config.answer_timeout);
    pacemaker.enter(Time::ZERO, FIRST, Ending::Overdue, false);
    assert_eq!(pacemaker.reply_timeout(), config.answer_timeout * 2);
    (0..10).for_each(|_| pacemaker.enter(Time::ZERO, FIRST, Ending::Overdue, false));
    assert_eq!(pacemaker.reply_timeout(), config.answer_timeout * REPLY_TIMEOUT_FACTOR);
    assert_eq!(pacemaker.certificate_timeout(), config.timeout_max / 8);
}

#[test]
fn rebroadcast_interval_grows_with_validator_count() {
    let mut pacemaker = among(1);
    let at = |millis| Time::ZERO + Duration::from_millis(millis);
    assert!(pacemaker.may_rebroadcast(at(0), 300), "it may have been restarted");
    assert!(!pacemaker.may_rebroadcast(at(29_999), 300));
    assert!(pacemaker.may_rebroadcast(at(29_999), 100));
    pacemaker.broadcast(at(30_000));
    assert!(!pacemaker.may_rebroadcast(at(59_999), 300));
    assert!(pacemaker.may_rebroadcast(at(60_000), 300));
    assert!(pacemaker.may_rebroadcast(at(60_400), 4));
}

#[test]
fn idle_view_times_out_after_its_idle_interval() {
    let config = Config::default();
    let mut pacemaker = among(1);
    let timeout = pacemaker.timeout();
    assert_eq!(pacemaker.times_out_at(false), Time::ZERO + config.idle_quiet + timeout);
    pacemaker.busy(Time::ZERO + Duration::from_millis(3));
    assert_eq!(pacemaker.times_out_at(false), Time::ZERO + Duration::from_millis(3) + timeout);
}

#[test]
fn new_link_cuts_the_retransmission_backoff_short_and_never_extends_it() {
    let config = Config::default();
    let mut pacemaker = among(1);
    (0..10).for_each(|_| pacemaker.resent(Time::ZERO));
    assert_eq!(pacemaker.resend_at(), Time::ZERO + config.resend_max);
    pacemaker.hurry(Time::ZERO);
    pacemaker.hurry(Time::ZERO + Duration::from_millis(100));
    assert_eq!(pacemaker.resend_at(), Time::ZERO + config.answer_timeout);
}
