//! The backup schedule of a running node. The caller supplies the time and does the waiting.

use std::time::Duration;

use bitcraps_protocol::block::Height;

use super::{Backup, BackupError, Catalog, Created, Kind, Retention, Subject, Target, check};

const HOUR: u64 = 60 * 60;
const DAY: u64 = 24 * HOUR;
/// The interval between backups.
pub const EVERY: Duration = Duration::from_secs(HOUR);
/// The retention period of backups, in days.
pub const KEPT_DAYS: u64 = 30;
/// The age in hours at which an incomplete backup counts as abandoned.
pub const UNFINISHED_HOURS: u64 = 24;
/// The number of history files that one run writes, so that it never delays a stop for long.
const HISTORY_PER_RUN: usize = 2;
/// The pause before the next run, while history is left to write.
const HISTORY_PAUSE: Duration = Duration::from_secs(1);
/// The seconds for which a node that starts below an earlier backup is watched for its first block.
const FIRST_BLOCK_SECONDS: u64 = 60;
const FIRST_BLOCK_PAUSE: Duration = Duration::from_secs(2);
/// The number of backups after which pruning does not wait for the next day.
const BACKUPS_PER_PRUNING: u32 = 300;

/// A schedule, with what it remembers between its runs.
#[derive(Clone, Debug)]
pub struct Schedule {
    every: Duration,
    retention: Retention,
    /// The time at which it has last pruned, and the number of backups since.
    pruned: Option<(u64, u32)>,
    /// Whether the next run makes a backup, however recent the last one is.
    is_due: bool,
    /// The time and the height of its first backup.
    first: Option<(u64, Height)>,
}

/// The result of one run.
#[derive(Debug)]
#[non_exhaustive]
pub struct Run {
    /// The time until the next run.
    pub wait: Duration,
    /// A problem that did not prevent the backup.
    pub problem: Option<String>,
}

impl Schedule {
    /// The schedule for the `backup` setting.
    pub const NODE: Self = Self::new(EVERY, KEPT_DAYS);

    /// The schedule for a hosted game's local backups. A pause counts for at most 12 hours of its two
    /// days, so it keeps the last three weekly nights.
    pub const GAME: Self = Self::new(Duration::from_secs(5 * 60), 2);

    const fn new(every: Duration, days: u64) -> Self {
        let retention = Retention { seconds: days * DAY, blocks: None };
        Self { every, retention, pruned: None, is_due: false, first: None }
    }

    /// Sets the interval between backups.
    #[doc(hidden)]
    #[must_use]
    pub const fn every(self, every: Duration) -> Self {
        Self { every, ..self }
    }

    /// Limits the history to the newest `blocks`, for a node that prunes its journal.
    #[doc(hidden)]
    #[must_use]
    pub const fn keeping(self, blocks: Option<u64>) -> Self {
        Self { retention: Retention { blocks, ..self.retention }, ..self }
    }

    /// Makes a backup due at the next run.
    #[doc(hidden)]
    pub const fn expedite(&mut self) {
        self.is_due = true;
    }

    /// Backs up a node that has stopped, and returns the height that it reached and any problem. To
    /// keep the stop short, it prunes nothing.
    #[doc(hidden)]
    pub fn finish(
        &self,
        subject: Subject<'_>,
        target: &dyn Target,
        now: u64,
    ) -> Result<(Height, Option<String>), BackupError> {
        let mut catalog = Catalog::of_names(target, subject.origin(), now)?;
        let Created { backup, fault } = subject.create(&mut catalog, Kind::Scheduled)?;
        let (_, gap) = self.add_history(subject, &mut catalog, &backup);
        let fault = fault.map(|fault| fault.to_string());
        Ok((backup.newest, fault.or_else(|| catalog.shortfall(&backup, subject.keypair)).or(gap)))
    }

    /// Creates the backup that is due at `now`, in Unix seconds, and prunes old ones. Calls `latest`
    /// with the most recent backup, before and after.
    pub fn run(
        &mut self,
        subject: Subject<'_>,
        target: &dyn Target,
        now: u64,
        latest: impl Fn(&Backup),
    ) -> Result<Run, BackupError> {
        let mut catalog = Catalog::of_names(target, subject.origin(), now)?;
        let previous = catalog.latest().inspect(|last| latest(last)).cloned();
        let age = previous.as_ref().and_then(|last| now.checked_sub(last.created));
        let mut wait =
            age.map_or(Duration::ZERO, |age| self.every.saturating_sub(Duration::from_secs(age)));
        // It stays due after a failure.
        let is_whole = |last: &Backup| last.stands_alone() && check(target, last, None).is_ok();
        self.is_due = self.is_due || wait.is_zero() || !previous.as_ref().is_some_and(is_whole);
        // After a return to an earlier state, only a new block shows that the game has left the old one.
        if let Some(last) = previous.as_ref().filter(|last| self.is_at_start(last))
            && catalog.shortfall(last, subject.keypair).is_some()
        {
            self.is_due |= subject.height()? > last.newest;
        }
        let created = match previous {
            Some(backup) if !self.is_due => {
                Ok(Created { backup, fault: subject.damage()?.map(Into::into) })
            }
            Some(_) | None => subject.create(&mut catalog, Kind::Scheduled),
        };
        let Created { backup, fault } = created.inspect_err(|_| {
            // A target that is full may have room afterwards. The first error matters more.
            let _ = self.prune(subject, target, now);
        })?;
        if std::mem::take(&mut self.is_due) {
            latest(&backup);
            self.pruned.iter_mut().for_each(|(_, count)| *count += 1);
            wait = self.every;
        }
        let (started, _) = *self.first.get_or_insert((now, backup.newest));
        let mut shortfall = catalog.shortfall(&backup, subject.keypair);
        let is_early = self.is_at_start(&backup) && now.abs_diff(started) < FIRST_BLOCK_SECONDS;
        if shortfall.take_if(|_| is_early).is_some() {
            wait = wait.min(FIRST_BLOCK_PAUSE);
        }
        let (has_more, mut problem) = self.add_history(subject, &mut catalog, &backup);
        if has_more {
            wait = wait.min(HISTORY_PAUSE);
        } else if let Err(error) = self.prune(subject, target, now) {
            problem = problem.or(Some(format!("old backups cannot be pruned: {error}")));
        }
        Ok(Run { wait, problem: fault.map(|fault| fault.to_string()).or(shortfall).or(problem) })
    }

    /// Returns whether `backup` has no block that its first backup lacks.
    fn is_at_start(&self, backup: &Backup) -> bool {
        self.first.is_some_and(|(_, height)| backup.newest == height)
    }

    /// Adds history for the backup `last`. Returns whether more is left to write, and any problem.
    fn add_history(
        &self,
        subject: Subject<'_>,
        catalog: &mut Catalog<'_>,
        last: &Backup,
    ) -> (bool, Option<String>) {
        match subject.add_some_history(catalog, last, self.retention, HISTORY_PER_RUN) {
            Ok(progress) => (progress.budget == 0, progress.problem()),
            Err(error) => (false, Some(format!("only the newest blocks are backed up: {error}"))),
        }
    }

    /// Inspects the history and prunes, if that is due.
    fn prune(
        &mut self,
        subject: Subject<'_>,
        target: &dyn Target,
        now: u64,
    ) -> Result<(), BackupError> {
        let is_recent =
            |(at, count): (u64, u32)| now.abs_diff(at) < DAY && count < BACKUPS_PER_PRUNING;
        if self.pruned.is_some_and(is_recent) {
            return Ok(());
        }
        let (catalog, keypair) = (Catalog::open(target, subject.origin(), now)?, subject.keypair);
        let plan = catalog.plan_pruning(self.retention, Some(keypair))?;
        let pruned = catalog.prune(&plan, Some(keypair));
        for left in target.leftovers(now.saturating_sub(UNFINISHED_HOURS * HOUR))? {
            target.remove_leftover(&left)?;
        }
        let mut catalog = Catalog::of_names(target, subject.origin(), now)?;
        if let Some(last) = catalog.latest().cloned() {
            subject.inspect_history(&mut catalog, &last, self.retention)?;
        }
        pruned.map(|()| self.pruned = Some((now, 0)))
    }
}
