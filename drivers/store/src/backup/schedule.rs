//! The backup schedule of a running node. The caller supplies the time and does the waiting.

use std::time::Duration;

use bitcraps_protocol::block::Height;

use super::{
    Backup, BackupError, Catalog, Retention, Subject, Target, Unusable, claimed_height, pairs,
};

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
    /// The time at which it has pruned, unless it has made a cumulative backup since.
    pruned: Option<u64>,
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
        pruned: None,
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
        pruned: None,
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
        let created = self.create_incremental(subject, &mut catalog)?;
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
        // After one failed read, a pair would look lost, and everything after it be written again.
        if catalog.unreadable.iter().any(|error| matches!(error, BackupError::Io { .. })) {
            catalog = Catalog::open(target, subject.origin(), now)?;
        }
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
        // It stays due after a failure.
        self.is_due |= wait.is_zero();
        let mut created = is_cumulative.then(|| self.create_cumulative(subject, &mut catalog));
        // A target without room for a pair still gets its incremental backups, and is still pruned.
        let failure = created.take_if(|result| result.is_err());
        if created.is_none() && self.is_due {
            created = Some(self.create_incremental(subject, &mut catalog));
        }
        let mut problem = damage.map(|damage| damage.to_string());
        if let Some(Ok(created)) = &created {
            latest(created);
            problem = problem.or_else(|| catalog.shortfall(created));
            if is_cumulative && failure.is_none() || created.after == Height(0) {
                self.pruned = None;
            }
            self.created = Some(created.clone());
            self.is_due = false;
            wait = self.every;
        }
        let is_pruning_due =
            self.pruned.is_none_or(|last| now.abs_diff(last) >= self.cumulative_every.as_secs());
        let pruned = is_pruning_due.then(|| self.prune(subject, &mut catalog));
        failure.or(created).transpose()?;
        pruned.transpose()?;
        Ok(Run { wait, problem: problem.or_else(|| catalog.problem()) })
    }

    fn prune(&mut self, subject: Subject<'_>, catalog: &mut Catalog<'_>) -> Result<(), Unusable> {
        if matches!(self.retention, Retention::Full(_)) {
            // Nobody tends these backups, so a damaged file that is superseded must not stop pruning.
            let height = Some(catalog.height());
            catalog.unreadable.retain(|error| {
                matches!(error, BackupError::Io { .. }) || claimed_height(error) >= height
            });
        }
        if !catalog.unreadable.is_empty() {
            return Ok(());
        }
        let target = catalog.target;
        for old in catalog.obsolete(self.retention, Some(subject.keypair))?.iter().rev() {
            target.remove(&old.name)?;
            catalog.backups.retain(|backup| backup != old);
        }
        for left in target.leftovers(catalog.now.saturating_sub(UNFINISHED_HOURS * HOUR))? {
            target.remove_leftover(&left)?;
        }
        self.pruned = Some(catalog.now);
        Ok(())
    }

    fn create_incremental(
        &self,
        subject: Subject<'_>,
        catalog: &mut Catalog<'_>,
    ) -> Result<Backup, BackupError> {
        let base = subject.base(catalog, self.created.as_ref())?;
        subject.create(catalog, base.as_ref())
    }

    /// Reads the last pairs before it extends them, or all of them once a week, and backs up again
    /// whatever follows a damaged one.
    fn create_cumulative(
        &mut self,
        subject: Subject<'_>,
        catalog: &mut Catalog<'_>,
    ) -> Result<Backup, BackupError> {
        let Some(listed) = subject.extensible_pairs(catalog)? else {
            return subject.create(catalog, None);
        };
        let now = catalog.now;
        let reads_all = self.reread.is_none_or(|last| now.abs_diff(last) >= REREAD_SECONDS);
        let chain = catalog.intact_pairs(listed.clone(), reads_all, subject.keypair);
        if reads_all && chain == listed {
            self.reread = Some(now);
        }
        let base = pairs::base(&chain, now);
        if base != chain {
            match subject.create_pair(catalog, base, |_| {}) {
                Ok(merged) => return Ok(merged),
                Err(error) => {
                    tracing::warn!(%error, "cannot merge a month's backups; check the free space");
                }
            }
        }
        // The run prunes again, and reports any error.
        subject.create_pair(catalog, &chain, |catalog| drop(self.prune(subject, catalog)))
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
