//! The commands `swarm` and `merge`.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use bitcraps_sim::run::Report;
use bitcraps_sim::scenario::units;
use bitcraps_sim::swarm::{self, Summary};
use bitcraps_sim::tested::Tested;
use clap::Args;

use super::flags::{RunFlags, seeds, shard};
use super::progress::Progress;
use super::run::Json;
use super::{files, print, print_line};

/// Number of seeds whose configurations are checked before the first run.
const CHECKED_SEEDS: usize = 100;

#[derive(Debug, Args)]
pub(super) struct Swarm {
    /// Seeds to run, as FIRST..LAST (inclusive)
    #[arg(long, value_parser = seeds, default_value = "1..100")]
    seeds: (u64, u64),
    /// Run only the seeds whose remainder modulo M is I
    #[arg(long, value_name = "I/M", value_parser = shard, default_value = "0/1")]
    shard: (u64, u64),
    /// Number of parallel runs
    #[arg(long, default_value_t = 1)]
    jobs: usize,
    /// Start no more runs after this time, such as 90s, 10m or 2h
    #[arg(long, value_parser = units::duration)]
    budget: Option<Duration>,
    /// Write the reports to this file as JSON, one per line, as soon as each run ends
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Directory to save failed runs to [default: the current directory]
    #[arg(long, value_name = "DIRECTORY")]
    keep: Option<PathBuf>,
    #[command(flatten)]
    flags: RunFlags,
}

#[derive(Debug, Args)]
pub(super) struct Merge {
    /// Files written by `swarm --json`
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// Print the summary as JSON
    #[arg(long)]
    json: bool,
}

impl Swarm {
    pub(super) fn run(self) -> anyhow::Result<u8> {
        let Self { seeds: (first, last), shard, jobs, budget, .. } = self;
        let swarm = swarm::Swarm { first, last, shard, jobs, budget };
        let mut options = self.flags.resolve()?;
        options.draw |= options.profile.is_none() && self.flags.file().is_none();
        let options = options.with_newest_rules();
        let config = |seed| options.config(seed).with_context(|| format!("seed {seed}"));
        swarm.seeds().take(CHECKED_SEEDS).try_for_each(|seed| config(seed).map(drop))?;
        files::check(self.flags.file(), &[self.json.as_deref()])?;
        files::check_directory(self.keep.as_deref())?;
        let mut log = self.json.as_deref().map(Log::create).transpose()?;
        let kept = |seed| self.keep.clone().unwrap_or_default().join(failure_name(seed));

        let mut progress = Progress::new(swarm.seed_count()).within(budget);
        let (reports, result) = swarm.try_run(config, |report, failure| {
            progress.ran(report);
            log.as_mut().map(|log| log.append(report)).transpose()?;
            failure.map_or(Ok(()), |failure| failure.write(&kept(report.config.seed)))
        });
        progress.end();
        let summary = Summary::with(&reports, &options.requested());
        print_line(&print::summary(&summary, &Tested::of(&reports), kept))?;
        result?;
        log.map(|log| log.sort(&reports)).transpose()?;
        Ok(summary.exit_code())
    }
}

impl Merge {
    pub(super) fn run(self) -> anyhow::Result<u8> {
        let reports = self.files.iter().map(|path| {
            let reports = swarm::read(path)?;
            reports.iter().for_each(|report| super::rounding::warn(path, &report.config));
            Ok(reports)
        });
        let reports = reports.collect::<anyhow::Result<Vec<_>>>()?.concat();
        let reports = swarm::merge(reports);
        let summary = Summary::of(&reports);
        // Shards usually keep their failures beside their reports.
        let kept = |seed| {
            let name = failure_name(seed);
            let mut beside = self.files.iter().map(|file| file.with_file_name(&name));
            beside.find(|path| path.exists()).unwrap_or_else(|| name.clone().into())
        };
        print_line(&match self.json {
            true => print::json(&summary, &Tested::of(&reports))?,
            false => print::summary(&summary, &Tested::of(&reports), kept),
        })?;
        Ok(summary.exit_code())
    }
}

fn failure_name(seed: u64) -> String {
    format!("fail-{seed}.sim")
}

/// The file of reports. Each is written at once, so that an interrupted swarm keeps them.
struct Log<'a> {
    path: &'a Path,
    file: File,
    last_seed: u64,
    is_sorted: bool,
}

impl<'a> Log<'a> {
    fn create(path: &'a Path) -> anyhow::Result<Self> {
        let file =
            File::create(path).with_context(|| format!("cannot write {}", path.display()))?;
        Ok(Self { path, file, last_seed: 0, is_sorted: true })
    }

    fn append(&mut self, report: &Report) -> anyhow::Result<()> {
        self.is_sorted &= self.last_seed <= report.config.seed;
        self.last_seed = report.config.seed;
        let line = serde_json::to_string(&Json::of(report))? + "\n";
        let written = self.file.write_all(line.as_bytes());
        written.with_context(|| format!("writing {}", self.path.display()))
    }

    /// Replaces the file by one in the order of the seeds, if parallel runs ended out of order.
    fn sort(self, reports: &[Report]) -> anyhow::Result<()> {
        if self.is_sorted || !self.path.symlink_metadata().is_ok_and(|it| it.is_file()) {
            return Ok(());
        }
        let mut temporary = self.path.as_os_str().to_owned();
        temporary.push(".sorting");
        let mut sorted = Log::create(Path::new(&temporary))?;
        reports.iter().try_for_each(|report| sorted.append(report))?;
        // Windows cannot replace an open file.
        drop((self.file, sorted));
        fs::rename(&temporary, self.path)
            .with_context(|| format!("writing {}", self.path.display()))
    }
}
