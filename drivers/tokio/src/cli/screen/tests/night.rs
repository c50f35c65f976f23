//! Re-buys, standings and the owner's tools.

use bitcraps_api::{GameView, HostingView, OperationRequest};
use bitcraps_host::api::NightRequest;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::night::{NightGoal, NightPlan, NightResults};
use crossterm::event::KeyCode;
use serde_json::{Value, json};

use super::super::night::text::race;
use super::{ANNA, BERT, Fixture, Request, Screen, Theme, drawn, expect, press, snapshot};

pub(super) const CLEO: PeerId = PeerId([0xc3; 32]);

fn person(peer: PeerId) -> Value {
    let names = [(ANNA, "anna"), (BERT, "bert"), (CLEO, "cleo")];
    let (_, called) = names.iter().find(|(known, _)| *known == peer).unwrap();
    json!({"peer": peer.to_string(), "called": called})
}

/// A game in which Bert has bought in for `bought_in`.
pub(super) fn game(
    host: PeerId,
    waiting: &[PeerId],
    rebuys: &[PeerId],
    bought_in: u64,
) -> Option<GameView> {
    let people = |peers: &[PeerId]| peers.iter().copied().map(person).collect::<Value>();
    let row = |rank: u64, peer, bought_in: u64, chips: u64, net: i64| {
        json!({"rank": rank, "player": person(peer), "bought_in": bought_in, "chips": chips,
               "on_table": 0, "net": net, "is_guest": false})
    };
    let players = [row(1, ANNA, 0, 1_120, 120), row(2, BERT, bought_in, bought_in - 480, -480)];
    let standings =
        json!({"players": players, "others_net": -15, "bank_net": 375, "bank_chips": 50_375});
    let view = json!({
        "host": person(host), "table": 1, "table_name": "kitchen", "paused": false,
        "last_hand": false, "closing": false, "removed": [], "muted": [], "night": 2,
        "started_ms": 0, "buy_in": 500, "invitation": null, "waiting": people(waiting),
        "rebuys": people(rebuys), "tonight": standings, "overall": standings,
    });
    let mut game: GameView = serde_json::from_value(view).unwrap();
    game.rank(&NightResults::default(), &NightResults::default());
    Some(game)
}

/// Anna's screen at a hosted table of `owner`.
fn screen(owner: PeerId) -> Screen {
    let mut table = Fixture::new().sit().game();
    table.table.owner = owner.to_string();
    table.seat.hosting = Some(HostingView::default());
    let mut screen = Screen::new(10);
    screen.show(table);
    screen
}

pub(super) fn show(screen: &mut Screen, game: Option<GameView>) {
    screen.show_night(game, &ANNA.to_string());
}

pub(super) fn sent(screen: &mut Screen, keys: &str) -> Vec<OperationRequest> {
    match press(screen, keys) {
        Some(Request::Act { operations, .. }) => operations,
        None => Vec::new(),
        Some(other) => panic!("{other:?}"),
    }
}

#[test]
fn requests_tools_and_standings_match_their_snapshots() {
    let mut screen = screen(ANNA);
    show(&mut screen, game(ANNA, &[CLEO], &[BERT], 500));
    expect("requests", &screen);
    press(&mut screen, "H");
    expect("host", &screen);
    press(&mut screen, "qs");
    expect("standings", &screen);
}

#[test]
fn new_request_does_not_move_the_selection() {
    let mut screen = screen(ANNA);
    show(&mut screen, game(ANNA, &[], &[BERT], 500));
    press(&mut screen, "H");
    show(&mut screen, game(ANNA, &[CLEO], &[BERT], 500));
    assert_eq!(screen.notice.text, "Request from cleo to join.");
    assert_eq!(sent(&mut screen, "d"), [OperationRequest::Decline { player: BERT.to_string() }]);
    assert_eq!(sent(&mut screen, "ka"), [OperationRequest::Admit { player: CLEO.to_string() }]);
    show(&mut screen, game(ANNA, &[], &[BERT], 500));
    assert_eq!(sent(&mut screen, "r"), [], "the chosen player has left the list");
}

#[test]
fn rebuy_of_unknown_outcome_is_not_offered_again() {
    use crate::cli::screen::model::Progress;

    let mut screen = screen(ANNA);
    show(&mut screen, game(ANNA, &[], &[BERT], 500));
    let Some(Request::Act { id, .. }) = press(&mut screen, "Ha") else { panic!() };
    for progress in [Progress::Asking, Progress::Unknown] {
        screen.progress(id, "paying", progress);
        assert!(screen.notice.text.starts_with("Paying: not known yet"), "{:?}", screen.notice);
        assert_eq!(sent(&mut screen, "a"), []);
    }
}

#[test]
fn rebuy_is_paid_once_per_request() {
    let mut screen = screen(ANNA);
    let grant = [OperationRequest::Grant { player: BERT.to_string(), amount: 500 }];
    show(&mut screen, game(ANNA, &[], &[BERT], 500));
    let Some(Request::Act { id, .. }) = press(&mut screen, "Ha") else { panic!() };
    screen.done(id, "paying", Err("too few chips".into()));
    assert_eq!(sent(&mut screen, "a"), grant, "a failed payment can be repeated");
    show(&mut screen, game(ANNA, &[], &[BERT], 500));
    assert_eq!(sent(&mut screen, "a"), [], "the view is older than the payment");
    show(&mut screen, game(ANNA, &[], &[BERT], 1_000));
    assert_eq!(sent(&mut screen, "a"), grant, "this is a new request");
}

#[test]
fn tools_toggle_and_work_without_a_game() {
    let (mut screen, table, player) = (screen(ANNA), 1, || BERT.to_string());
    assert_eq!(sent(&mut screen, "Hr"), [OperationRequest::Remove { table, player: player() }]);
    assert_eq!(sent(&mut screen, "m"), [OperationRequest::Mute { table, player: player() }]);
    assert_eq!(sent(&mut screen, "p"), [OperationRequest::Pause { table }]);
    assert_eq!(sent(&mut screen, "ljl"), [], "another key ends the confirmation");
    assert_eq!(sent(&mut screen, "l"), [OperationRequest::LastHand { table }]);
    let hosting = screen.game.as_mut().unwrap().seat.hosting.as_mut().unwrap();
    (hosting.paused, hosting.last_hand) = (true, true);
    (hosting.muted, hosting.removed) = (vec![player()], vec![player()]);
    assert_eq!(sent(&mut screen, "r"), [OperationRequest::Readmit { table, player: player() }]);
    assert_eq!(sent(&mut screen, "m"), [OperationRequest::Unmute { table, player: player() }]);
    assert_eq!(sent(&mut screen, "p"), [OperationRequest::Resume { table }]);
    assert_eq!(sent(&mut screen, "l"), [OperationRequest::CancelLastHand { table }]);
}

#[test]
fn dice_are_passed_on_only_from_the_chosen_shooter() {
    let mut screen = screen(ANNA);
    assert_eq!(press(&mut screen, "Hg"), None);
    screen.game.as_mut().unwrap().table.shooter = Some(BERT.to_string());
    let Some(Request::Skip { shooter, .. }) = press(&mut screen, "g") else { panic!() };
    assert_eq!(shooter, BERT.to_string());
}

#[test]
fn player_can_ask_for_a_rebuy_but_has_no_tools() {
    let (mut screen, host) = (screen(BERT), || BERT.to_string());
    show(&mut screen, game(BERT, &[], &[], 500));
    press(&mut screen, "H");
    assert_eq!(screen.notice.text, "Only the table's owner has the host's tools");
    assert_eq!(sent(&mut screen, "r"), [OperationRequest::RequestRebuy { host: host() }]);
    show(&mut screen, game(BERT, &[], &[ANNA], 500));
    assert_eq!(sent(&mut screen, "r"), [OperationRequest::WithdrawRebuy { host: host() }]);
    show(&mut screen, game(BERT, &[], &[], 500));
    assert_eq!(screen.notice.text, "Your re-buy request was declined or withdrawn.");
}

#[test]
fn break_is_not_offered_or_requested_while_breaks_are_off() {
    for breaks_off in [false, true] {
        let mut screen = screen(BERT);
        let mut plan = NightPlan::default();
        plan.breaks_off = breaks_off;
        let mut game = game(BERT, &[], &[], 500).unwrap();
        game.plan = Some(plan);
        show(&mut screen, Some(game));
        assert_eq!(press(&mut screen, "B").is_none(), breaks_off);
        assert_eq!(screen.notice.text.starts_with("The host has turned breaks off"), breaks_off);
        press(&mut screen, "?");
        let theme = Theme { has_colour: false, has_unicode: true };
        let help = snapshot(&drawn(&screen, theme, (120, 40)), false);
        assert_eq!(help.contains("ask for a break"), !breaks_off, "{help}");
    }
}

pub(super) fn picture(screen: &Screen) -> String {
    snapshot(&drawn(screen, Theme { has_colour: false, has_unicode: true }, (80, 24)), false)
}

/// Returns Anna's screen in the lobby of `host`, before she sits.
fn lobby(host: PeerId) -> Screen {
    let mut screen = screen(host);
    let seat = &mut screen.game.as_mut().unwrap().seat;
    seat.seated = false;
    seat.hosting.as_mut().unwrap().paused = true;
    let mut plan = NightPlan::default();
    plan.lobby = true;
    plan.goal = Some(NightGoal::new(15, 1));
    let mut game = game(host, &[], &[], 500).unwrap();
    game.plan = Some(plan);
    game.paused = true;
    game.round = Some(1);
    show(&mut screen, Some(game));
    screen
}

#[test]
fn lobby_seats_a_member_once_and_only_the_host_starts_the_night() {
    let mut guest = lobby(CLEO);
    let shown = picture(&guest);
    assert!(shown.contains("15 rolls") && shown.contains("Here (2): you, bert"), "{shown}");
    let Some(Request::Act { operations, .. }) = guest.come_to_night() else { panic!("no seat") };
    assert_eq!(operations, [OperationRequest::Sit { table: 1 }]);
    assert_eq!(guest.come_to_night(), None);
    assert_eq!(guest.press(KeyCode::Enter.into()), None);
    let mut host = lobby(ANNA);
    assert_eq!(host.come_to_night(), None);
    let start = host.press(KeyCode::Enter.into());
    assert!(matches!(start, Some(Request::Night { request: NightRequest::Start {}, .. })));

    let mut watcher = lobby(CLEO);
    show(&mut watcher, game(CLEO, &[], &[], 500));
    assert_eq!(watcher.come_to_night(), None, "another night seats nobody");
}

#[test]
fn race_gives_the_gap_to_the_best_other_player_with_a_place() {
    let races = |host, is_anna_late: bool| {
        let mut game = game(host, &[], &[], 500).unwrap();
        let contenders = is_anna_late.then(|| [BERT].into());
        game.rank(
            &NightResults { contenders, ..NightResults::default() },
            &NightResults::default(),
        );
        [ANNA, BERT].map(|player| race(&game, &player.to_string()).unwrap())
    };
    assert_eq!(races(CLEO, false), ["1st, 600 ahead; net +120", "2nd, 600 behind; net -480"]);
    assert_eq!(races(CLEO, true), ["No place (came late), 600 ahead; net +120", "1st; net -480"]);
    assert_eq!(races(ANNA, false)[0], "No place (bank's account), 600 ahead; net +120");
}

#[test]
fn rematch_is_offered_beside_standings_that_are_final() {
    for is_final in [true, false] {
        let mut screen = screen(CLEO);
        let mut next = game(CLEO, &[], &[], 500).unwrap();
        let mut last = next.clone();
        last.table_name.take_if(|_| is_final);
        show(&mut screen, Some(last));
        next.night = 3;
        next.table = 2;
        screen.show_rematch(next.clone());
        screen.leave();
        screen.show_final_standings();
        let shown = picture(&screen);
        assert!(shown.contains("Night 3 is open at table 2"), "{shown}");
        assert_eq!(shown.contains("+120"), is_final, "{shown}");
        assert_eq!(screen.press(KeyCode::Enter.into()), Some(Request::Visit(Some(2))));
        next.table_name = None;
        screen.show_rematch(next);
        assert_eq!(screen.press(KeyCode::Enter.into()), None, "that table has closed too");
        assert_eq!(press(&mut screen, "a"), None, "only the host plays again");
    }
}
