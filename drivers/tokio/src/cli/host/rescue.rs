//! Keeps a hosted game safe: the check before `host` starts, its last backup, and `game restore`.

use anyhow::{Context as _, bail};
use bitcraps_host::backup::{Directory, Schedule, Subject, Target};
use bitcraps_host::journal::{self, Origin};
use bitcraps_host::lock::Lock;
use bitcraps_host::rescue::{self, Rescue, Trouble};
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::identity::Keypair;
use bitcraps_tokio::backup::{Source, target, unix_seconds};
use bitcraps_tokio::config::Config;
use bitcraps_tokio::data_dir::{DataDir, write_whole};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde::Serialize;

use crate::cli::exit::{Unsafe, sentence};
use crate::cli::operate::backup::identity;
use crate::cli::output::{Output, aside, grouped};

const NO_BACKUP: &str = "no usable backup was found. If there is one elsewhere, run `bitcraps game \
    restore --target DIR`. If other nodes have the blocks, fetch them with `bitcraps node`, after \
    `bitcraps store repair` if it refuses. Otherwise start a new game in another data directory";

/// The result of `game restore`.
#[derive(Debug, Default, Serialize)]
pub(super) struct Restored {
    changed: bool,
    /// The last restored block; `None` if there is nothing to restore.
    pub(super) height: Option<u64>,
    time_ms: Option<u64>,
    lost_blocks: u64,
    /// The directory to which the old journal is moved.
    aside: Option<String>,
    /// The most recent backup, if it is of another branch.
    other_branch: Option<String>,
    /// The number of validators, if this one's votes are lost.
    #[serde(skip)]
    validators: Option<usize>,
}

/// Fails if hosting would abandon blocks that can be restored, or start again from genesis.
/// `accepts_loss` allows an intact journal that is behind its backups.
pub(super) fn check(config: &Config, keypair: &Keypair, accepts_loss: bool) -> anyhow::Result<()> {
    let data_dir = DataDir::new(&config.data_dir.value);
    let _lock = Lock::take(data_dir.directory())?;
    let genesis = data_dir.genesis()?;
    let origin = Origin { network: genesis.network(), peer: keypair.peer() };
    let Some(trouble) = Trouble::find(&data_dir, &genesis, origin)? else { return Ok(()) };
    let is_behind = matches!(trouble, Trouble::Behind);
    let journal = journal::directory(data_dir.directory());
    if accepts_loss && is_behind && rescue::highest_block(&journal, origin)?.0 > 0 {
        return Ok(());
    }
    // An unreachable backup target must not stop a game whose journal works.
    let place = config.backup.value.as_deref().filter(|_| !is_behind);
    let plan = recover(&data_dir, &genesis, keypair, place, true).with_context(|| {
        let local = data_dir.game_backups();
        format!(
            "{trouble} (`bitcraps game restore --target {}` uses only the local backups)",
            local.display()
        )
    })?;
    if plan.height.is_some() {
        let effect = plan.effect();
        bail!(Unsafe(format!("{trouble}. A restore returns {effect}\n{}", advice(place))));
    }
    let is_founder = genesis.validators.iter().all(|card| card.address.peer == origin.peer);
    match trouble {
        Trouble::Behind => aside(
            "warning: a backup or an earlier journal has higher blocks, but is damaged or from \
             before a restore; see `bitcraps backup verify` and `bitcraps store repair --dry-run`",
        ),
        // Other nodes may have the blocks, and a sole validator asks them before it continues.
        Trouble::Missing if !is_founder || (accepts_loss && !data_dir.game_backups().exists()) => {}
        Trouble::Missing | Trouble::Damaged => bail!(Unsafe(format!("{trouble}, and {NO_BACKUP}"))),
    }
    Ok(())
}

/// Fails if a directory without a genesis holds a game, which a new network would hide.
pub(super) fn check_unused(config: &Config, keypair: &Keypair) -> anyhow::Result<()> {
    let data_dir = &DataDir::new(&config.data_dir.value);
    // A key that was imported after the loss of a disk may have its game in the backup target.
    let is_new =
        journal::is_prepared_for(&journal::directory(data_dir.directory()), keypair.peer())?;
    if let Some(place) = config.backup.value.as_ref().filter(|_| !is_new)
        && rescue::find_genesis(data_dir, keypair, &*target::open(place, data_dir.directory())?)?
            .is_some()
    {
        bail!(Unsafe(format!("{place} has a game of this key. {}", advice(Some(place)))));
    }
    let has_journal = !journal::is_unused(&journal::directory(data_dir.directory()))?;
    if has_journal || data_dir.game_backups().exists() {
        let path = data_dir.genesis_path();
        bail!(Unsafe(format!(
            "{} is missing. Restore it with: bitcraps game restore",
            path.display()
        )));
    }
    Ok(())
}

/// Backs up the last blocks of a game whose node has stopped.
pub(super) fn back_up(Source { data_dir, genesis, keypair }: &Source) {
    let target = Directory::new(&DataDir::new(data_dir).game_backups());
    let subject = Subject::new(data_dir, genesis, keypair);
    let problem = match Schedule::GAME.immediate().run(subject, &target, unix_seconds(), |_| {}) {
        Ok(run) => run.problem,
        Err(error) => Some(sentence(&error.into())),
    };
    if let Some(problem) = problem {
        aside(&format!("warning: the game's backups need attention: {problem}"));
    }
}

/// `game restore`.
pub(crate) fn run(
    config: &Config,
    place: Option<&str>,
    dry_run: bool,
    output: Output,
) -> anyhow::Result<()> {
    let data_dir = DataDir::new(&config.data_dir.value);
    let keypair = identity(&data_dir)?.keypair;
    let _lock = Lock::take(data_dir.directory())?;
    let place = place.or(config.backup.value.as_deref());
    let genesis = match data_dir.genesis() {
        Ok(genesis) => genesis,
        Err(error) => {
            let mut found = None;
            for target in targets(&data_dir, place)? {
                found = found.or(rescue::find_genesis(&data_dir, &keypair, &*target)?);
            }
            let genesis = found.ok_or(error)?;
            if !dry_run {
                write_whole(&data_dir.genesis_path(), &genesis.encode())?;
            }
            aside("the file `genesis` is taken from a backup");
            genesis
        }
    };
    let restored = recover(&data_dir, &genesis, &keypair, place, dry_run)?;
    let origin = Origin { network: genesis.network(), peer: keypair.peer() };
    if restored.height.is_none()
        && let Some(trouble @ (Trouble::Missing | Trouble::Damaged)) =
            Trouble::find(&data_dir, &genesis, origin)?
    {
        bail!(Unsafe(format!("{trouble}, and {NO_BACKUP}")));
    }
    output.answer(&restored, || match restored.height {
        None => "the journal is intact, and no backup continues it; it was left as it is".into(),
        Some(_) if dry_run => format!("would restore the game {}", restored.effect()),
        Some(_) => format!("restored the game {}\n{}", restored.effect(), restored.next_step()),
    })
}

/// Restores the best state from the journals, the game's backups and those in `place`.
pub(super) fn recover(
    data_dir: &DataDir,
    genesis: &Genesis,
    keypair: &Keypair,
    place: Option<&str>,
    dry_run: bool,
) -> anyhow::Result<Restored> {
    let targets = targets(data_dir, place)?;
    let targets: Vec<_> = targets.iter().map(|target| &**target).collect();
    let Some(plan) = Rescue::plan(data_dir, genesis, keypair, &targets, unix_seconds())? else {
        return Ok(Restored::default());
    };
    plan.run(dry_run)?;
    Ok(Restored {
        changed: !dry_run,
        height: Some(plan.height.0),
        time_ms: Some(plan.time.as_millis()),
        lost_blocks: plan.lost_blocks,
        aside: plan.aside.map(|path| path.display().to_string()),
        other_branch: plan.other_branch,
        validators: plan.validators,
    })
}

fn advice(place: Option<&str>) -> String {
    let place = place.and_then(crate::cli::sys::quote);
    let flag = place.map(|place| format!(" --target {place}")).unwrap_or_default();
    format!("Restore it with: bitcraps game restore{flag}")
}

fn targets(data_dir: &DataDir, place: Option<&str>) -> anyhow::Result<Vec<Box<dyn Target>>> {
    let mut targets: Vec<Box<dyn Target>> =
        vec![Box::new(Directory::new(&data_dir.game_backups()))];
    targets.extend(place.map(|place| target::open(place, data_dir.directory())).transpose()?);
    Ok(targets)
}

impl Restored {
    fn effect(&self) -> String {
        let height = grouped(self.height.unwrap_or_default());
        let time = Timestamp::from_millisecond(self.time_ms.unwrap_or_default().cast_signed());
        let time = time.unwrap_or_default().to_zoned_datetime(TimeZone::system());
        let time = time.strftime("%Y-%m-%d %H:%M:%S");
        let lost = match self.lost_blocks {
            0 => "No later block is known; any bets and payments after that time are lost".into(),
            blocks => format!(
                "Bets and payments after that time are lost (final blocks: at least {})",
                grouped(blocks)
            ),
        };
        let kept = self.aside.as_ref().map(|path| format!(" The old journal is kept in {path}."));
        let other = self.other_branch.as_ref().map(|name| {
            format!(
                " The game was last played on another, lower branch, which this undoes. To keep \
                 that one instead, run `bitcraps backup restore --replace {name}`."
            )
        });
        let notes: String = kept.into_iter().chain(other).collect();
        format!("to block {height} of {time}. {lost}.{notes}")
    }

    pub(super) const fn next_step(&self) -> &'static str {
        match self.validators {
            Some(2 | 3) => {
                "Make sure that the other validators are online, and that this key runs nowhere \
                 else. Then continue with: bitcraps host --accept-lost-journal"
            }
            Some(_) | None => "Continue with: bitcraps host",
        }
    }
}
