//! The fuzz target `director`: the host's program, in scenes that need not follow from its actions.

use alloc::string::ToString as _;
use alloc::vec::Vec;

use super::{BRANCHES, ROLLS, random_inputs};
use crate::chain::TableId;
use crate::choices::Choices;
use crate::collections::{SortedMap, SortedSet};
use crate::craps::Rules;
use crate::identity::PeerId;
use crate::night::director::{Action, Director, Input, Member, Scene, Seat, Settings, Table};
use crate::night::{Audit, Dossier, NightId, Record, Roll, fair_rules};
use crate::receipt::model::keypair;
use crate::time::BlockTime;

/// More steps make inputs slower and find nothing that fewer do not.
const STEPS: usize = 128;

/// A host, and the guests who keep its records.
struct Game {
    host: Host,
    backup: Host,
    options: Settings,
    now_ms: u64,
    /// The branch from which new rolls come.
    branch: usize,
    signed: Vec<Record>,
    /// The guests' dossiers.
    kept: SortedMap<NightId, Dossier>,
    /// Whether the host's node has those.
    is_linked: bool,
    /// The first round in which a player has had a stake up, by the night's start.
    first_stakes: SortedMap<(u64, PeerId), u64>,
}

/// The data of a backup.
#[derive(Clone)]
struct Host {
    director: Director,
    scene: Scene,
    /// The branch of each roll, by table.
    rolls: SortedMap<u32, Vec<usize>>,
}

/// Fuzzes the director. The input chooses changes of the scene, rolls, the host's choices, restarts
/// and restores, after which guests may return the lost records.
///
/// No two of its records conflict, and an audit of a new record with the host's own rolls raises
/// no alarm. It frees no seat whose line bet awaits a come-out of the tournament.
pub fn director(bytes: &[u8]) {
    let choices = &mut Choices::new(bytes);
    let mut game = Game::new(choices);
    for _ in 0..STEPS {
        let input = game.change(choices);
        // The program takes a step after each start, but not after each block.
        if input.is_some() || !choices.rarely(4) {
            game.step(input.unwrap_or(Input::Tick));
        }
        if choices.is_over() {
            break;
        }
    }
}

impl Game {
    fn new(choices: &mut Choices<'_>) -> Self {
        let tournament = Some(1 + choices.below(2) as u32);
        let options = Settings { tournament, ..Settings::default() };
        let member = Member { is_player: true, takes_part: true, chips: 500, ..Member::default() };
        let members = (1..3).map(|index| (keypair(index).peer(), member)).collect();
        let scene = Scene { host: keypair(0).peer(), buy_in: 500, members, ..Scene::default() };
        let mut host = Host { director: Director::default(), scene, rolls: SortedMap::new() };
        host.begin_night(1);
        host.director.start(options, host.scene.started_ms);
        let (signed, kept, first_stakes) = Default::default();
        let backup = host.clone();
        let mut game = Self {
            host,
            backup,
            options,
            now_ms: 1,
            branch: 0,
            signed,
            kept,
            is_linked: true,
            first_stakes,
        };
        game.step(Input::Tick);
        game
    }

    /// Makes one change. Returns the input of the step that must follow it, if any.
    fn change(&mut self, choices: &mut Choices<'_>) -> Option<Input> {
        let key = keypair(1 + choices.below(3) as u16).peer();
        let Host { scene, rolls, .. } = &mut self.host;
        match (choices.below(32), &mut scene.table) {
            (0..10, Some(table)) if table.round <= ROLLS as u64 => {
                rolls.entry(scene.table_id).or_default().push(self.branch);
                (table.round, table.has_point) = (table.round + 1, choices.rarely(2));
            }
            (10..13, Some(table)) => {
                let line = choices.pick(&[0, 10, -10, i64::MIN]);
                let is_page = Some(!choices.rarely(4));
                if line != 0 {
                    table.betting_ends_ms.get_or_insert(self.now_ms + 6_000);
                }
                table.seats.insert(
                    key,
                    Seat {
                        line,
                        has_line: line != 0,
                        has_bets: line != 0,
                        is_page,
                        ..Seat::default()
                    },
                );
            }
            (13, Some(table)) => _ = table.seats.remove(&key),
            (14, Some(table)) => toggle(&mut table.removed, key),
            (15, Some(table)) => table.is_paused = !table.is_paused,
            (16, Some(table)) => {
                [table.is_rolling, table.is_last_hand, table.is_closing] =
                    [2, 2, 4].map(|often| choices.rarely(often));
            }
            (17 | 18, _) => toggle(&mut scene.offline, key),
            (19, _) => _ = scene.members.remove(&key),
            (20, _) => {
                let (is_player, chips) = (!choices.rarely(4), choices.pick(&[500, 0]));
                scene.members.insert(key, Member { is_player, chips, ..Member::default() });
            }
            (21, table) => *table = None,
            (22, None) => self.host.begin_night(self.now_ms + 1),
            (23, _) => self.is_linked = !self.is_linked,
            (24, _) => self.backup = self.host.clone(),
            (25 | 26, _) => return Some(self.restart(choices)),
            (27, _) => self.now_ms += choices.pick(&[1_000, 3_600_000]),
            (28, None) => return Some(Input::RematchRequested(key)),
            (28.., _) => return Some(choose_input(key, choices)),
            _ => {}
        }
        None
    }

    /// Starts the program again, perhaps with the backup's chain or state, or with no state.
    fn restart(&mut self, choices: &mut Choices<'_>) -> Input {
        let Host { director, scene, rolls } = self.backup.clone();
        if choices.rarely(3) {
            (self.host.scene, self.host.rolls) = (scene, rolls);
            self.branch = 1 - self.branch;
        }
        match choices.below(4) {
            0 | 1 => {}
            2 => self.host.director = director,
            _ => self.host.director = Director::default(),
        }
        self.host.director.start(self.options, self.host.scene.started_ms);
        Input::Tick
    }

    fn step(&mut self, input: Input) {
        self.now_ms += 100;
        self.host.scene.now_ms = self.now_ms;
        let scene = self.host.scene.clone();
        let (key, network) = (keypair(0), BRANCHES[0].genesis.network());
        let night = NightId { host: key.peer(), started: BlockTime(scene.started_ms) };
        let held = if self.is_linked { self.kept.get(&night) } else { None };
        for single in held.into_iter().flat_map(Dossier::parts) {
            if self.host.director.hear(&scene, single.latest()) {
                let audit = self.host.audit(single);
                self.host.director.recover_from(&scene, &audit);
            }
        }
        let mut fetched = 0;
        while let Some((table, round)) = self.host.director.wanted_roll(&scene) {
            match self.host.roll(table, round) {
                Some(roll) => self.host.director.add_roll(&scene, roll, None),
                None if self.host.director.note_missing_roll(&scene) => break,
                None => {}
            }
            fetched += 1;
            assert!(fetched <= 2 * ROLLS, "the director never has all rolls");
        }
        match self.host.director.handle(&scene, input) {
            Ok(actions) => self.check_removals(&scene, &actions),
            Err(error) => crate::fuzzing::assert_printable(&error.to_string()),
        }
        for record in Vec::from_iter(self.host.director.records(key.peer())) {
            if !self.signed.contains(&record) {
                self.check(&record, Dossier::new(record.clone().sign(&key, network)));
            }
        }
    }

    /// A removal would return a stake that no receipt shows (`docs/nights.md`, The machines).
    fn check_removals(&mut self, scene: &Scene, actions: &[Action]) {
        let Some(table) = scene.table.as_ref().filter(|table| !table.has_point) else { return };
        let is_running = self.host.director.tournament().is_some_and(|scores| !scores.is_over());
        for (player, _) in table.seats.iter().filter(|(_, seat)| seat.has_line) {
            let first = self.first_stakes.entry((scene.started_ms, *player)).or_insert(table.round);
            *first = table.round.min(*first);
            // The table waits only one roll for a player who is offline.
            let has_waited = scene.offline.contains(player) && *first < table.round;
            let is_removed = actions.contains(&Action::Ban(*player))
                || actions.contains(&Action::Unseat(*player)) && !has_waited;
            assert!(!(is_running && is_removed), "{actions:?} returns the stake of {player:?}");
        }
    }

    /// Checks a new record, and gives it to the guests.
    fn check(&mut self, record: &Record, single: Dossier) {
        for other in self.signed.iter().filter(|other| other.night == record.night) {
            for (earlier, later) in [(other, record), (record, other)] {
                if earlier.revision <= later.revision {
                    assert_eq!(later.conflict_with(earlier), None, "{earlier:#?} {later:#?}");
                }
            }
        }
        self.signed.push(record.clone());
        self.kept.entry(record.night).or_insert_with(|| single.clone()).merge(&single);
        let report = self.host.audit(single).report();
        assert_eq!(report.map(|report| report.check.alarms).unwrap_or_default(), [], "{record:#?}");
    }
}

impl Host {
    fn begin_night(&mut self, now_ms: u64) {
        let scene = &mut self.scene;
        (scene.night, scene.table_id) = (scene.night + 1, scene.table_id + 1);
        let rules = fair_rules(Rules::default(), scene.buy_in);
        let table = Table { round: 1, rules, shooter: Some(keypair(1).peer()), ..Table::default() };
        (scene.started_ms, scene.table) = (now_ms, Some(table));
    }

    fn roll(&self, table: TableId, round: u64) -> Option<&'static Roll> {
        let index = round.checked_sub(1)? as usize;
        Some(&BRANCHES[*self.rolls.get(&table.0)?.get(index)?].rolls[index])
    }

    /// Audits a record with the host's rolls, as far as it covers them.
    fn audit(&self, single: Dossier) -> Audit {
        let Record { table, next_roll, .. } = *single.latest();
        let open = self.scene.table.as_ref().map(|table| table.round);
        let mut audit =
            Audit::new(single, if table.0 == self.scene.table_id { open } else { None });
        while let Some(round) = audit.wanted_roll().filter(|round| *round < next_roll)
            && let Some(roll) = self.roll(table, round)
        {
            audit.add_roll(roll.clone());
        }
        audit
    }
}

fn toggle(keys: &mut SortedSet<PeerId>, key: PeerId) {
    if !keys.remove(&key) {
        keys.insert(key);
    }
}

fn choose_input(key: PeerId, choices: &mut Choices<'_>) -> Input {
    let number = choices.pick(&[Some(1), Some(2), None, Some(0), Some(u32::MAX)]);
    match choices.below(12) {
        0 => Input::StartChosen,
        1 | 2 => Input::TournamentChosen(number),
        3 => Input::GoalChosen(number),
        4 => Input::RebuysChosen(number),
        5 => Input::BreakRequested(key),
        6 => Input::PlayRequested(key),
        7 => choices.pick(&[Input::SkipChosen(key), Input::BanChosen(key)]),
        8 => Input::ApprovalChosen,
        9 => Input::LobbyChosen,
        10 => Input::RematchChosen { equal_chips: choices.rarely(2) },
        _ => Input::RematchAttempted,
    }
}

/// Random bytes are valid steps, of which a third are rolls.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    random_inputs(16, 400)
}
