//! The backup schedule of a running node. The caller supplies the time and does the waiting.

use std::time::Duration;

use bitcraps_protocol::block::Height;

use super::{Backup, BackupError, Catalog, Retention, Subject, Target, Unusable, claimed_height};

const HOUR: u64 = 60 * 60;
/// The interval between incremental backups.
pub const EVERY: Duration = Duration::from_secs(HOUR);
/// The interval between cumulative backups, which need none of the incremental ones in between.
pub const FULL_EVERY: Duration = Duration::from_secs(24 * HOUR);
/// The seconds after which the old backups that a new one depends on are read again.
const REREAD_SECONDS: u64 = 7 * 24 * HOUR;
/// The retention period of backups, in days.
pub const KEPT_DAYS: u64 = 30;
/// The age in hours at which an incomplete backup counts as abandoned.
pub const UNFINISHED_HOURS: u64 = 24;

/// A schedule, with what it remembers between its runs.
#[derive(Clone, Debug)]
pub struct Schedule {
    every: Duration,
    cumulative_every: Duration,
    retention: Retention,
    /// The last backup that it created. The next one extends it without downloading it again.
    created: Option<Backup>,
    /// The time at which it last read all pairs that it extends.
    reread: Option<u64>,
    /// Whether it has pruned since the last cumulative backup.
    has_pruned: bool,
    /// Whether the next run makes a backup, however recent the last one is.
    is_due: bool,
}

/// The result of one run.
#[derive(Debug)]
#[non_exhaustive]
pub struct Run {
    /// The time until the next backup is due.
    pub wait: Duration,
    /// A problem that did not prevent the backup.
    pub problem: Option<String>,
}

impl Schedule {
    /// The schedule for the `backup` setting.
    pub const NODE: Self = Self {
        every: EVERY,
        cumulative_every: FULL_EVERY,
        retention: Retention::Seconds(KEPT_DAYS * 24 * HOUR),
        created: None,
        reread: None,
        has_pruned: false,
        is_due: false,
    };

    /// The schedule for a hosted game's local backups. Weeks may pass between nights, so they are
    /// limited by number and not by age.
    pub const GAME: Self = Self {
        every: Duration::from_secs(5 * 60),
        cumulative_every: Duration::from_secs(12 * HOUR),
        retention: Retention::Full(4),
        created: None,
        reread: None,
        has_pruned: false,
        is_due: false,
    };

    /// Sets the interval between incremental backups.
    #[doc(hidden)]
    #[must_use]
    pub fn every(self, every: Duration) -> Self {
        Self { every, ..self }
    }

    /// Makes a backup due at every run.
    #[doc(hidden)]
    #[deprecated(since = "0.5.0", note = "use `backup::create` for a backup on demand")]
    #[must_use]
    pub fn immediate(self) -> Self {
        Self { every: Duration::ZERO, ..self }
    }

    /// Makes a backup due at the next run.
    #[doc(hidden)]
    pub const fn expedite(&mut self) {
        self.is_due = true;
    }

    /// Backs up the last blocks of a node that has stopped, and returns the height that it reached
    /// and any problem. To keep the stop short, it is incremental if possible, and prunes nothing.
    #[doc(hidden)]
    pub fn finish(
        &self,
        subject: Subject<'_>,
        target: &dyn Target,
        now: u64,
    ) -> Result<(Height, Option<String>), BackupError> {
        let mut catalog = Catalog::open(target, subject.origin(), now)?;
        let damage = subject.damage()?.map(|damage| damage.to_string());
        let base = subject.base(&mut catalog, self.created.as_ref())?;
        let created = subject.create(&mut catalog, base.as_ref())?;
        let problem = damage.or_else(|| catalog.shortfall(&created)).or_else(|| catalog.problem());
        Ok((created.newest, problem))
    }

    /// Creates the backup that is due at `now`, in Unix seconds, and prunes old ones. Calls `latest`
    /// with the most recent backup, before and after.
    pub fn run(
        &mut self,
        subject: Subject<'_>,
        target: &dyn Target,
        now: u64,
        latest: impl Fn(&Backup),
    ) -> Result<Run, Unusable> {
        let mut catalog = Catalog::open(target, subject.origin(), now)?;
        let age = |backup: Option<&Backup>| {
            backup
                .map_or(Duration::MAX, |last| Duration::from_secs(now.saturating_sub(last.created)))
        };
        let mut wait =
            self.every.saturating_sub(age(catalog.latest().inspect(|last| latest(last))));
        let damage = subject.damage()?;
        // Incremental backups continue past damage that an earlier one covers.
        let is_cumulative =
            age(catalog.latest_cumulative()) >= self.cumulative_every && damage.is_none();
        let mut problem = damage.map(|damage| damage.to_string());
        // It stays due after a failure.
        self.is_due |= is_cumulative || wait.is_zero();
        if self.is_due {
            let created = if is_cumulative {
                self.create_cumulative(subject, &mut catalog)?
            } else {
                let base = subject.base(&mut catalog, self.created.as_ref())?;
                subject.create(&mut catalog, base.as_ref())?
            };
            latest(&created);
            problem = problem.or_else(|| catalog.shortfall(&created));
            self.has_pruned &= !is_cumulative && created.after > Height(0);
            self.created = Some(created);
            self.is_due = false;
            wait = self.every;
        }
        if matches!(self.retention, Retention::Full(_)) {
            // Nobody tends these backups, so a damaged file that is superseded must not stop pruning.
            let height = Some(catalog.height());
            catalog.unreadable.retain(|error| {
                matches!(error, BackupError::Io { .. }) || claimed_height(error) >= height
            });
        }
        if !self.has_pruned && catalog.unreadable.is_empty() {
            for old in catalog.obsolete(self.retention, Some(subject.keypair))?.iter().rev() {
                target.remove(&old.name)?;
            }
            for left in target.leftovers(now.saturating_sub(UNFINISHED_HOURS * HOUR))? {
                target.remove_leftover(&left)?;
            }
            self.has_pruned = true;
        }
        Ok(Run { wait, problem: problem.or_else(|| catalog.problem()) })
    }

    fn create_cumulative(
        &mut self,
        subject: Subject<'_>,
        catalog: &mut Catalog<'_>,
    ) -> Result<Backup, BackupError> {
        let now = catalog.now;
        let reads_all = self.reread.is_none_or(|last| now.abs_diff(last) >= REREAD_SECONDS);
        let created = subject.create_cumulative(catalog, reads_all)?;
        if reads_all {
            self.reread = Some(now);
        }
        Ok(created)
    }
}

impl Catalog<'_> {
    /// Returns a warning if the backup that was just `created` is lower than an earlier one.
    pub fn shortfall(&self, created: &Backup) -> Option<String> {
        (created.newest < self.height()).then(|| {
            format!(
                "the journal ends at block {}, but an earlier backup reaches block {}. Unless the \
                 node is catching up, stop it; `bitcraps doctor` then shows the next step",
                created.newest,
                self.height()
            )
        })
    }
}
