//! Places, rests and the approval of new players.

use super::*;

const ALL: [u8; 3] = [ANNA, BEN, CLEO];
const NOTHING: [Action; 0] = [];
const IMPOSE: Action = Action::RequireApproval(true);
const LIFT: Action = Action::RequireApproval(false);

/// Returns the places on the guest's screen, which must be those on the host's.
fn places(world: &World) -> Vec<(PeerId, Option<u64>)> {
    let standings = world.report().tournament.standings();
    assert_eq!(standings, world.director.tournament().unwrap().standings());
    standings.into_iter().map(|row| (row.key, row.place)).collect()
}

fn fair() -> World {
    let mut world = World::in_lobby();
    assert_eq!(world.tick(), NOTHING);
    assert_eq!(world.send(Input::StartChosen), [Action::Resume, IMPOSE]);
    world
}

#[test]
fn early_end_does_not_crown_a_sleeper() {
    let mut world = World::started();
    world.chain.table.as_mut().unwrap().sit(Player(peer(BEN).0)).unwrap();
    for _ in 0..2 {
        world.bet(ANNA, Bet::DontPass, 50);
        world.play(&[]);
    }
    assert_eq!(places(&world), [(peer(BEN), Some(1)), (peer(ANNA), Some(2))]);
    world.close();
    assert_eq!(places(&world), [(peer(ANNA), Some(1)), (peer(BEN), None)]);
    assert_eq!(world.report().check.claims, [Claim::EarlyEnd { played: 2 }]);
}

#[test]
fn banned_leader_has_no_place_also_after_the_close_and_a_restore() {
    let mut world = World::started();
    world.bet(ANNA, Bet::Pass, 100);
    world.play(&[BEN]);
    let before = world.backup().nights;
    world.chain.banned.insert(ANNA);
    world.tick();
    world.close();
    for nights in [&world.backup().nights, &before, "{}"] {
        world.restore(nights);
        assert_eq!(places(&world), [(peer(BEN), Some(1)), (peer(ANNA), None)]);
    }
}

#[test]
fn seat_of_a_stranger_is_freed_without_a_ruling() {
    let mut world = World::started();
    world.play(&ALL);
    let rulings = world.dossier().latest().rulings.clone();
    world.bet(STRANGER, Bet::Field, 10);
    assert_eq!(world.set_offline(&[STRANGER]), [Action::Unseat(peer(STRANGER))]);
    assert_eq!(world.dossier().latest().rulings, rulings);
}

#[test]
fn host_who_ends_a_rest_is_told_that_most_players_are_offline() {
    let mut world = World::started();
    world.play(&ALL);
    assert_eq!(world.set_offline(&[ANNA, BEN]), [Action::Pause]);
    world.tick();
    assert!(!world.director.plays_without_majority(&world.scene()));
    world.chain.is_paused = false;
    world.tick();
    assert!(world.director.plays_without_majority(&world.scene()));
}

#[test]
fn tournament_rests_while_most_entrants_are_offline() {
    let mut world = fair();
    world.play(&ALL);
    assert_eq!(world.set_offline(&[ANNA]), [Action::Unseat(peer(ANNA))]);
    world.bet(STRANGER, Bet::Pass, 10);
    assert_eq!(world.set_offline(&[ANNA, BEN]), [Action::Pause]);
    assert_eq!(world.send(Input::PlayRequested(peer(CLEO))), NOTHING);
    assert_eq!(world.restart(), NOTHING);
    assert_eq!(world.set_offline(&[BEN]), [Action::Resume, Action::Unseat(peer(BEN))]);
}

#[test]
fn host_can_end_a_rest_which_frees_the_seats() {
    let mut world = fair();
    world.play(&ALL);
    assert_eq!(world.set_offline(&[ANNA, BEN]), [Action::Pause]);
    world.chain.is_paused = false;
    assert_eq!(world.tick(), [ANNA, BEN].map(|player| Action::Unseat(peer(player))));
    assert_eq!(world.play(&[CLEO]), NOTHING);
    world.set_offline(&[]);
    assert_eq!(world.set_offline(&[ANNA, BEN]), [Action::Pause]);
}

#[test]
fn rest_whose_pause_was_lost_in_a_crash_begins_again() {
    let mut world = fair();
    world.play(&ALL);
    assert_eq!(world.set_offline(&[ANNA, BEN]), [Action::Pause]);
    world.chain.is_paused = false;
    assert_eq!(world.restart(), [Action::Pause]);
}

#[test]
fn end_of_a_break_gives_the_remaining_guest_no_roll() {
    let mut world = fair();
    world.play(&ALL);
    assert_eq!(world.send(Input::BreakRequested(peer(CLEO))), [Action::Pause]);
    world.set_offline(&[ANNA, BEN]);
    assert_eq!(world.send(Input::PlayRequested(peer(CLEO))), NOTHING);
    assert_eq!(world.set_offline(&[]), [Action::Resume]);
}

#[test]
fn approval_is_needed_from_the_start_to_the_close_of_a_tournament() {
    let mut world = fair();
    assert_eq!(world.restart(), NOTHING);
    world.chain.table = None;
    assert_eq!(world.restart(), [LIFT]);
}

#[test]
fn link_that_admits_nobody_is_not_renewed() {
    let mut world = fair();
    world.chain.link_needs_approval = None;
    assert_eq!(world.close(), NOTHING);
    world.begin_night(false);
    world.chain.link_needs_approval = Some(true);
    assert_eq!(world.tick(), [LIFT]);
    world.chain.link_needs_approval = None;
    assert_eq!(world.send(Input::StartChosen), [Action::Resume]);
    world.chain.link_needs_approval = Some(false);
    assert_eq!(world.tick(), [IMPOSE]);
}

#[test]
fn hosts_choice_of_approval_holds_for_one_tournament() {
    let mut world = World::in_lobby();
    world.chain.link_needs_approval = Some(true);
    assert_eq!((world.send(Input::StartChosen), world.close()), (vec![Action::Resume], vec![]));

    let mut world = fair();
    assert_eq!((world.send(Input::ApprovalChosen), world.close()), (vec![], vec![]));

    let mut world = fair();
    world.chain.link_needs_approval = Some(false);
    assert_eq!((world.tick(), world.restart()), (vec![], vec![]));
    world.chain.link_needs_approval = None;
    world.begin_night(false);
    world.tick();
    world.send(Input::StartChosen);
    world.chain.link_needs_approval = Some(false);
    assert_eq!(world.tick(), [IMPOSE]);
}

#[test]
fn tournament_stored_by_0_8_0_keeps_its_terms_and_scores_and_its_rematch_is_fair() {
    for come_outs in [0, 1] {
        let mut world = World::in_lobby();
        if come_outs > 0 {
            world.send(Input::StartChosen);
            world.play(&ALL);
        }
        // Without the guest, whose record has other terms.
        let mut stored: serde_json::Value = serde_json::from_str(&world.backup().nights).unwrap();
        let tournament = &mut stored["tonight"]["results"]["tournament"];
        tournament.as_object_mut().unwrap().remove("is_fair");
        tournament.as_object_mut().unwrap().remove("has_entry_list");
        tournament["stakes"] = serde_json::json!([25, 62, 125]);
        let expected: Tournament = serde_json::from_value(tournament.clone()).unwrap();
        let mut director: Director = serde_json::from_value(stored).unwrap();
        let mut scene = world.scene();
        director.start(world.options, scene.started_ms);
        director.handle(&scene, Input::Tick).unwrap();
        assert_eq!(director.tournament(), Some(&expected));

        (scene.started_ms, scene.table_id) = (2_000, 2);
        director.handle(&scene, Input::Tick).unwrap();
        assert!(director.tournament().unwrap().is_fair);
    }
}
