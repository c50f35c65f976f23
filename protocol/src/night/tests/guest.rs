//! A guest's machine, with real receipts.

use super::proof::Played;
use super::*;
use crate::craps::Round;
use crate::receipt::Trust;
use crate::time::Time;

impl Played {
    /// Returns a guest that knows the closed night and its record.
    fn guest(&self, record: Record, rolls: &[u8]) -> NightGuest {
        let mut guest = NightGuest::new(GuestSetup { keeps_receipts: true, rolls });
        let night = ChainNight { id: self.record.night, table: TABLE, is_open: false };
        guest.handle(Time::ZERO, GuestInput::Nights(&[night]));
        guest.handle(Time::ZERO, GuestInput::Records(&self.sign(record, 0)));
        guest
    }

    /// Serves the first `count` rolls. Returns the rounds that the guest has requested.
    fn serve(&self, guest: &mut NightGuest, count: usize) -> Vec<u64> {
        let mut rounds = Vec::new();
        while let Some(step) = guest.poll() {
            let GuestStep::FetchRoll(table, round @ Round(number)) = step else { continue };
            rounds.push(number);
            let receipt = self.receipts[..count].get(number as usize - 1);
            guest.handle(
                Time::ZERO,
                receipt.map_or(GuestInput::NoRoll(table, round), GuestInput::Receipt),
            );
        }
        rounds
    }
}

#[test]
fn guest_that_starts_again_fetches_only_the_missed_rolls_until_it_exports() {
    let played = Played::new();
    let night = played.record.night;
    let mut first = played.guest(played.record.clone(), &[]);
    assert_eq!(played.serve(&mut first, 2), [1, 2, 3]);
    assert!(first.deadline().is_some() && !first.report(night).unwrap().check.is_final);

    let mut second = played.guest(played.record.clone(), &first.encode_rolls());
    assert_eq!(played.serve(&mut second, 4), [3, 4, 5]);
    let report = second.report(night).unwrap();
    assert!(report.check.is_final && report.check.alarms.is_empty(), "{report:?}");
    assert_eq!((second.deadline(), second.missing_receipts(night)), (None, Some(2)));

    second.handle(Time::ZERO, GuestInput::Export(night));
    assert_eq!(played.serve(&mut second, 4), [1, 2]);
    let genesis = &played.net.ledger.genesis;
    assert_eq!(
        second.proof(night, genesis, []).unwrap().verify(Trust::Genesis(genesis)),
        Ok(report)
    );
}

#[test]
fn record_of_another_night_is_an_alarm_and_one_of_another_table_is_ignored() {
    let played = Played::new();
    let night = played.record.night;
    let mut guest = played.guest(Record { number: 2, ..played.record.clone() }, &[]);
    played.serve(&mut guest, 4);
    assert_eq!(guest.report(night).unwrap().check.alarms, [Alarm::OtherNight]);

    let table = crate::chain::TableId(2);
    let mut guest = played.guest(Record { table, ..played.record.clone() }, &[]);
    assert_eq!((played.serve(&mut guest, 4), guest.view(night)), (vec![], None));
}

#[test]
fn earlier_night_is_requested_a_few_times_although_it_has_an_end() {
    let played = Played::new();
    let (earlier, mut guest) = (played.record.night, played.guest(played.record.clone(), &[]));
    played.serve(&mut guest, 4);
    let id = NightId { started: earlier.started.plus_millis(1), ..earlier };
    let table = crate::chain::TableId(2);
    guest.handle(Time::ZERO, GuestInput::Nights(&[ChainNight { id, table, is_open: true }]));
    for seconds in 1..100 {
        guest.handle(Time::ZERO + core::time::Duration::from_secs(seconds), GuestInput::Block);
    }
    let steps = core::iter::from_fn(|| guest.poll());
    assert_eq!(steps.filter(|step| *step == GuestStep::Follow(earlier)).count(), 3);
}
