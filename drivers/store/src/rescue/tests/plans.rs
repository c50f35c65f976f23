//! The plan and the advice, as tables of cases. No case has a disk.

use bitcraps_protocol::block::Height;
use bitcraps_protocol::keyring::StoredKeys;
use bitcraps_protocol::wire::{decode, encode};

use crate::backup::attachment::Attachment;
use crate::rescue::advice::{Advice, Remedy};
use crate::rescue::facts::{
    Basis, Facts, Journal, Occupant, Options, Role, Survey, Unreadable, Vacancy,
};
use crate::rescue::plan::{Write, objection, plan};
use crate::rescue::state::{GameState, Gap, LIVE, Record};
use crate::rescue::{Effect, Move, Problem, Start};

const HOST: Role = Role { validators: Some(1), hosts: true };
const ONE_OF_FOUR: Role = Role { validators: Some(4), hosts: false };

/// Parses words such as `nights=9`. The value of `network-keys` is the version of the key.
fn files(words: &str) -> Attachment {
    let file = |word: &str| {
        let (name, value) = word.split_once('=').unwrap();
        let content = match name.ends_with("network-keys") {
            true => keys(value.parse().unwrap()),
            false => value.into(),
        };
        (name.to_owned(), content)
    };
    Attachment(words.split_whitespace().map(file).collect())
}

pub(super) fn keys(version: u32) -> Vec<u8> {
    StoredKeys::of(decode(&encode(&(version, [7_u8; 32])), 64).unwrap()).encode()
}

/// An empty directory, and a backup of a private game at block 9.
fn lost() -> Facts {
    let date = (Height(9), 100);
    let copy = GameState::of_backup(files("network-keys=1 nights=9 peers=9"), date);
    Facts {
        genesis: b"G".into(),
        journal: Journal { problem: Some(Problem::Missing), ..Journal::default() },
        effect: Some(Effect { height: Height(9), role: HOST, ..Effect::default() }),
        basis: Some(Basis {
            date,
            state: Some(copy.clone()),
            is_fork: false,
            hosts: true,
            target: Some("/usb".into()),
        }),
        copies: vec![(date, copy)],
        ..Facts::default()
    }
}

/// The same backup without its `.files`.
fn bare() -> Facts {
    let basis = lost().basis.map(|basis| Basis { state: None, ..basis });
    Facts { basis, copies: Vec::new(), ..lost() }
}

/// The backup, and a game's directory whose `own` files have seen this height.
fn game(height: u64, own: &str) -> Facts {
    Facts {
        files: files(&format!("genesis=G {own}")),
        is_genesis_intact: true,
        is_game: true,
        journal: Journal { height: Height(height), ..Journal::default() },
        files_height: Height(height),
        ..lost()
    }
}

/// A directory that has nothing to gain from the backup's blocks.
fn current(own: &str) -> Facts {
    Facts { effect: None, basis: None, ..game(9, own) }
}

fn intact() -> Facts {
    current("network-keys=1 nights=own peers=own")
}

/// A directory of 0.8.0 that was restored without `.files`, which the backup now has.
fn in_doubt() -> Facts {
    let overdue = lost().copies.pop().map(|(_, copy)| copy);
    Facts { overdue, ..current("privacy-unknown= nights=own peers=own") }
}

fn stale(files: u64, blocks: u64) -> Record {
    let gap = Gap { after: (Height(files), LIVE), until: (Height(blocks), 100) };
    Record { restored: Some(gap.after), gap: Some(gap), ..Record::default() }
}

fn recorded(record: Record, mut facts: Facts) -> Facts {
    facts.files.0.insert("game-state".into(), record.encode());
    facts
}

fn with_journal(problem: Option<Problem>, voteless: Option<Role>, mut facts: Facts) -> Facts {
    (facts.journal.problem, facts.journal.voteless) = (problem, voteless);
    facts
}

fn unreadable(name: &str, mut facts: Facts) -> Facts {
    facts.files.0.remove(name);
    facts.unreadable.insert(name.into(), Unreadable::default());
    facts
}

/// Returns the planned writes in order, or the objection.
fn outcome(facts: &Facts, options: &Options) -> String {
    let describe = |write: &Write| match write {
        Write::SetAside { keeps_key: true, .. } => "set aside but keep key".into(),
        Write::SetAside { keeps_key: false, .. } => "set aside".into(),
        Write::Identity(_) => "identity".into(),
        Write::Record(Record { privacy, restored, gap, .. }) => {
            let privacy = privacy.map_or("Unknown".into(), |it| format!("{it:?}"));
            let date = restored.map(|(height, _)| format!(" at {height}")).unwrap_or_default();
            let gap = gap.map(|gap| format!(" lacks {}", gap.until.0)).unwrap_or_default();
            format!("[{privacy}{date}{gap}]")
        }
        Write::File(name, content) => match (1..3).find(|version| keys(*version) == *content) {
            Some(version) => format!("{name}={version}"),
            None => format!("{name}={}", String::from_utf8_lossy(content).trim_end()),
        },
        Write::Keep(name, _) => format!("keep {name}"),
        Write::Remove(name) => format!("remove {name}"),
        Write::GameBackups => "game-backups".into(),
        Write::Journal => "journal".into(),
        Write::AcceptLoss => "accept loss".into(),
        Write::Extra(name, _) => format!("copy {name}"),
        Write::TakeBack { forgets_votes: true } => "forget votes and take back".into(),
        Write::TakeBack { forgets_votes: false } => "take back".into(),
        Write::FollowDisk(place) => format!("follow {place}"),
    };
    match objection(facts, options) {
        None => plan(facts, options).writes.iter().map(describe).collect::<Vec<_>>().join(", "),
        Some(objection) => format!("{objection:?}"),
    }
}

#[test]
fn directory_and_backups_determine_the_writes_and_their_order() {
    let fork = lost().basis.map(|basis| Basis { is_fork: true, ..basis });
    let repair = |keeps_votes| Some(Effect { role: HOST, keeps_votes, ..Effect::default() });
    let old = "network-keys=1 nights=own peers=own";
    let cases = [
        (
            "new computer",
            lost(),
            "[Private at 0], network-keys=1, nights=9, genesis=G, peers=9, [Private at 9], \
             game-backups, journal, accept loss",
        ),
        ("nothing is wrong", intact(), ""),
        ("missing files return", current("nights=own"), "[Private], network-keys=1, peers=9"),
        ("damaged genesis", Facts { is_genesis_intact: false, ..intact() }, "genesis=G"),
        (
            "an old copy keeps only its newer key",
            game(5, "network-keys=2 nights=own peers=own"),
            "[Private], nights=9, peers=9, [Private at 9], journal, accept loss",
        ),
        ("files as new as the backup", game(9, old), "journal, accept loss"),
        (
            "files of another branch",
            Facts { basis: fork, ..game(12, old) },
            "[Private], nights=9, peers=9, [Private at 9], journal, accept loss",
        ),
        (
            "settings of unknown age",
            game(0, old),
            "[Private], nights=9, [Private at 9], journal, accept loss",
        ),
        (
            "settings of a restore that was killed before its blocks",
            recorded(
                Record { restored: Some((Height(12), 200)), ..Record::default() },
                game(0, old),
            ),
            "[Private at 0], nights=9, peers=9, [Private at 9], journal, accept loss",
        ),
        (
            "settings beside blocks that came without their own",
            recorded(stale(5, 9), game(9, old)),
            "nights=9, peers=9, [Private at 9], journal, accept loss",
        ),
        (
            "a bot has the newest key",
            current("network-keys=1 nights=own peers=own bots/1/network-keys=2"),
            "[Private], network-keys=2",
        ),
        (
            "a game's backups without files",
            bare(),
            "[Unknown at 0 lacks 9], game-backups.other=/usb, genesis=G, game-backups, \
             journal, accept loss",
        ),
        (
            "another node's backups without files",
            Facts {
                effect: Some(Effect { role: ONE_OF_FOUR, ..Effect::default() }),
                basis: bare().basis.map(|basis| Basis { hosts: false, ..basis }),
                ..bare()
            },
            "[Unknown at 0 lacks 9], game-backups.other=/usb, genesis=G, journal, \
             remove game-backups.other, [Public at 0 lacks 9]",
        ),
        (
            "the files turn up in a directory of 0.8.0",
            in_doubt(),
            "[Private at 0 lacks 9], network-keys=1, nights=9, peers=9, [Private at 9]",
        ),
        ("a repair keeps the votes", Facts { effect: repair(true), ..intact() }, "journal"),
        ("or loses them", Facts { effect: repair(false), ..intact() }, "journal, accept loss"),
        (
            "killed after the journal",
            with_journal(None, Some(HOST), Facts { is_game: false, ..intact() }),
            "accept loss, game-backups",
        ),
        (
            "unreadable keys",
            unreadable("network-keys", intact()),
            "[Private], keep network-keys, network-keys=1",
        ),
        (
            "unreadable genesis",
            unreadable("genesis", Facts { is_genesis_intact: false, ..intact() }),
            "keep genesis, genesis=G",
        ),
        ("unreadable record", unreadable("game-state", intact()), ""),
        ("an unreadable file that stays", unreadable("port", intact()), ""),
        (
            "a bot's unreadable keys prove nothing",
            unreadable("bots/1/network-keys", Facts { copies: Vec::new(), ..current("") }),
            "[Unknown]",
        ),
    ];
    for (name, facts, expected) in cases {
        assert_eq!(outcome(&facts, &Options::default()), expected, "{name}");
    }
}

#[test]
fn options_add_writes_or_objections() {
    let none = Options::default;
    let identity = || Options { identity: Some("key".into()), ..none() };
    let take_back = || Options { takes_back: true, ..none() };
    let friends = || Options {
        has_friends: true,
        extras: ["host-rules.json", "host-options"].map(|name| (name.into(), name.into())).into(),
        ..none()
    };
    let occupied = |obstacle| Facts {
        occupant: Some(Occupant::Game { place: "aside".into(), obstacle }),
        ..lost()
    };
    let whole = outcome(&lost(), &none());
    let cases = [
        ("the source has the key", lost(), identity(), format!("identity, {whole}")),
        ("another key leaves", occupied(None), identity(), format!("set aside, identity, {whole}")),
        ("the same key stays", occupied(None), none(), format!("set aside but keep key, {whole}")),
        ("somebody has joined", occupied(Some("no")), none(), r#"Occupied("no")"#.into()),
        ("foreign link", lost(), Options { is_link_foreign: true, ..none() }, "ForeignLink".into()),
        (
            "a link replaces the files",
            bare(),
            Options { link: Some(files("network-keys=2")), ..none() },
            "[Private at 0], network-keys=2, [Private at 0 lacks 9], genesis=G, game-backups, journal, accept loss".into(),
        ),
        (
            "a guessed target may be absent",
            in_doubt(),
            Options { target: Some("/disk".into()), ..none() },
            format!("{}, follow /disk", outcome(&in_doubt(), &none())),
        ),
        ("taking back", intact(), take_back(), "forget votes and take back".into()),
        ("with new blocks", lost(), take_back(), format!("{whole}, take back")),
        (
            "without the later backups",
            intact(),
            Options { lacks_backups: true, ..take_back() },
            "NoLaterBackups".into(),
        ),
        (
            "without any blocks, only files return",
            with_journal(Some(Problem::Missing), None, current("nights=own peers=own")),
            Options { takes_back: true, ..identity() },
            "[Private], network-keys=1".into(),
        ),
        ("friends", lost(), friends(), format!("{whole}, copy host-rules.json, copy host-options")),
        (
            "friends, and options of its own",
            game(9, "network-keys=1 nights=own peers=own host-options=own"),
            friends(),
            "journal, accept loss".into(),
        ),
    ];
    for (name, facts, options, expected) in cases {
        assert_eq!(outcome(&facts, &options), expected, "{name}");
    }
}

#[test]
fn advice_follows_the_plan() {
    use Problem::*;
    let of = |facts| Survey { facts, is_founder: true, local: "local".into(), ..Survey::default() };
    let broken = |problem| of(with_journal(Some(problem), None, intact()));
    let vacant = |vacancy| Survey { vacancy: Some(vacancy), ..Survey::default() };
    let (unused, usb) = (Vacancy::default(), || Some("/usb".to_owned()));
    let behind = |place: &str| {
        let effect = Some(Effect { place: Some(place.into()), ..Effect::default() });
        Survey { claimed_height: Height(12), ..of(Facts { effect, ..intact() }) }
    };
    let start = |hosts, accepts_loss| Remedy::Start(Start { hosts, accepts_loss });
    let restored = || of(with_journal(None, Some(HOST), intact()));
    let cases = [
        (of(intact()), None, start(true, false)),
        (restored(), None, start(true, true)),
        (Survey { is_loss_accepted: true, ..restored() }, None, start(true, false)),
        (behind("/usb"), Some(Behind), Remedy::Restore(usb())),
        (behind("local"), Some(Behind), Remedy::Restore(None)),
        (
            Survey { is_configured_unreachable: true, ..behind("/usb") },
            Some(Behind),
            Remedy::Restore(Some("local".into())),
        ),
        // The higher backup is unusable, so a restore would change nothing.
        (Survey { claimed_height: Height(12), ..of(intact()) }, None, start(true, false)),
        (of(current("")), Some(NoKeys), Remedy::Restore(None)),
        (of(unreadable("network-keys", intact())), Some(NoKeys), Remedy::Restore(None)),
        (
            of(unreadable("network-keys", Facts { copies: Vec::new(), ..intact() })),
            Some(NoKeys),
            Remedy::FixFiles,
        ),
        (broken(Damaged), Some(Damaged), Remedy::FindBackup),
        (broken(Missing), Some(Missing), Remedy::FindBackup),
        (Survey { is_founder: false, ..broken(Missing) }, None, start(true, false)),
        (Survey { unverified: usb(), ..broken(Missing) }, Some(Missing), Remedy::Restore(usb())),
        (Survey { hidden_game: usb(), ..broken(Empty) }, Some(HidesGame), Remedy::Restore(usb())),
        (
            Survey { moved: Some(Move::Exported), ..of(intact()) },
            Some(Moved(Move::Exported)),
            Remedy::ImportGame,
        ),
        (vacant(unused), Some(NoNetwork), start(false, false)),
        (vacant(Vacancy { has_key: true, ..unused }), Some(NotRestored), Remedy::FindBackup),
        (vacant(Vacancy { is_used: true, ..unused }), Some(NoIdentity), Remedy::ImportKey),
        (vacant(Vacancy { is_target_used: true, ..unused }), Some(OtherKey), Remedy::ImportKey),
        (Survey { unverified: usb(), ..vacant(unused) }, Some(NoGenesis), Remedy::Restore(usb())),
        (
            Survey { facts: unreadable("genesis", Facts::default()), ..vacant(unused) },
            Some(NoGenesis),
            Remedy::FixFiles,
        ),
    ];
    for (index, (survey, problem, remedy)) in cases.into_iter().enumerate() {
        let advice = Advice::of(survey);
        assert_eq!((advice.problem, advice.remedy), (problem, remedy), "case {index}");
    }
}

#[test]
fn planning_has_no_access_to_a_disk() {
    let sources = [
        include_str!("../facts.rs"),
        include_str!("../plan.rs"),
        include_str!("../merge.rs"),
        include_str!("../state.rs"),
        include_str!("../released.rs"),
        include_str!("../advice.rs"),
    ];
    let handles = ["DataDir", "Target", "Catalog", "Restorer", "Inspection", "record_file"];
    let calls = ["fs::", "files::", "journal::", "markers::", ".exists(", ".is_file(", ".is_dir("];
    for line in sources.iter().flat_map(|source| source.lines()) {
        let is_comment = line.trim_start().starts_with("//");
        let has_access = handles.iter().chain(&calls).any(|word| line.contains(word));
        assert!(is_comment || !has_access, "read it in an inspection instead: {line}");
    }
}
