//! `store …`: checks and repairs a stopped node's journal, and snapshots a running node.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use bitcraps_host::config::Settings;
use bitcraps_protocol::event::Record;
use bitcraps_protocol::journal::Entry;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::journal;
use bitcraps_store::journal::{Findings, Repair};
use bitcraps_store::lock::Lock;
use bitcraps_store::rescue::Problem;
use serde::Serialize;
use serde_json::json;
use tokio::time::sleep;

use super::reset;
use crate::cli::args::Store;
use crate::cli::exit::Unsafe;
use crate::cli::output::{Output, aside, grouped, quantity};
use crate::cli::restore::advice;
use crate::cli::session::Session;

/// The interval for polling whether the snapshot exists.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long to wait before printing a progress message.
const PROGRESS_DELAY: Duration = Duration::from_secs(2);

/// The result of `store check` and `store repair`.
#[derive(Debug, Serialize)]
struct View {
    sound: bool,
    files: u64,
    bytes: u64,
    records: u64,
    blocks: u64,
    newest_block: Option<u64>,
    votes: u64,
    /// Bytes of a write torn by a crash; harmless.
    torn_bytes: u64,
    /// Whether the journal was created after an earlier one was lost.
    after_loss: bool,
    damage: Option<String>,
    advice: String,
    /// The directory to which a repair moved, or would move, the damaged files.
    aside: Option<String>,
    /// Whether anything was changed.
    changed: bool,
    /// The newest final blocks that a repair is known to lose.
    lost_blocks: Option<u64>,
    keeps_votes: Option<bool>,
}

#[derive(Debug, Default)]
struct Contents {
    votes: u64,
    records: u64,
    /// The index of the first record that cannot be decoded.
    unreadable: Option<u64>,
}

pub(crate) async fn run(
    config: &Settings,
    session: &Session,
    command: Store,
) -> anyhow::Result<()> {
    let data_dir = &DataDir::new(&config.data_dir.value);
    let done = match command {
        Store::Check => return check(data_dir, game_trouble(config), session.output),
        Store::Repair { from, dry_run } => repair(data_dir, from, dry_run, session.output),
        Store::Reset { dry_run } => reset::run(data_dir, dry_run, session.output),
        Store::Snapshot => return snapshot(session).await,
    };
    if let Some(trouble) = game_trouble(config) {
        aside(&format!("warning: {trouble}"));
    }
    done
}

/// Describes a game's trouble with its next step. A journal may be intact and still lack the game.
fn game_trouble(config: &Settings) -> Option<String> {
    let notice = advice::if_stopped(config)?;
    (notice.problem()? != Problem::NoNetwork).then(|| notice.to_string())
}

fn check(data_dir: &DataDir, game_trouble: Option<String>, output: Output) -> anyhow::Result<()> {
    let _lock = Lock::take_for_reading(data_dir.directory())?;
    let mut contents = Contents::default();
    let findings = journal::check_start(data_dir, |record| contents.note(record))?;
    let mut view = View::of(&findings);
    view.votes = contents.votes;
    if let Some(position) = contents.unreadable {
        view.sound = false;
        view.damage.get_or_insert(format!(
            "record {position} is intact, but this version of the program cannot read it"
        ));
    }
    if let Some(trouble) = &game_trouble {
        view.advice.clone_from(trouble);
    }
    output.answer(&view, || view.words())?;
    match (view.damage, game_trouble) {
        (Some(damage), Some(_)) => Err(Unsafe(advice::without_hint(&damage)).into()),
        (Some(damage), None) => Err(Unsafe(damage).into()),
        (None, trouble) => {
            trouble.inspect(|trouble| aside(&format!("warning: {trouble}")));
            Ok(())
        }
    }
}

fn repair(
    data_dir: &DataDir,
    from: Option<PathBuf>,
    dry_run: bool,
    output: Output,
) -> anyhow::Result<()> {
    let _lock = Lock::take(data_dir.directory())?;
    let from = from.map(|path| {
        let home = data_dir.directory();
        let places = [path.clone(), journal::directory(home).join(&path)];
        places.into_iter().find(|place| place.exists()).unwrap_or_else(|| home.join(path))
    });
    let plan = Repair::plan(data_dir, data_dir.genesis().ok().as_ref(), from.as_deref())?;
    plan.run(dry_run)?;
    for (path, height) in &plan.branches {
        let name = path.file_name().unwrap_or_default().display();
        aside(&format!(
            "note: {name} holds another branch of the chain, up to height {height}. See what \
             switching to it would lose with: bitcraps store repair --dry-run --from {name}"
        ));
    }
    let mut view = View::of(&plan.findings);
    if !plan.is_needed() {
        return output.answer(&view, || "no damage found; nothing was changed".into());
    }
    view.aside = plan.aside.as_ref().map(|path| path.display().to_string());
    view.changed = !dry_run;
    view.lost_blocks = Some(plan.lost_blocks);
    view.keeps_votes = Some(plan.keeps_votes);
    output.answer(&view, || {
        let [keep, lose, put] = match dry_run {
            true => ["would keep", "would lose", "would move"],
            false => ["kept", "lost", "moved"],
        };
        let blocks = quantity(view.blocks, "block");
        let from = plan.from().map(|path| format!(" from {}", path.display())).unwrap_or_default();
        let height = grouped(plan.height().0);
        let mut lines = vec![format!("{keep} {blocks}{from}, and the state at height {height}")];
        if plan.lost_blocks > 0 {
            let lost = grouped(plan.lost_blocks);
            lines.push(format!(
                "{lose} the newest final blocks: at least {lost}. Peers or backups may have them"
            ));
        }
        lines.extend(view.aside.iter().map(|aside| format!("{put} the old journal to {aside}")));
        lines.push(match plan.keeps_votes {
            true => {
                "the newest blocks and votes are intact, so the node continues as before".into()
            }
            false => {
                "after the next start, a validator does not vote until its peers have reported \
                      how far it had voted"
                    .into()
            }
        });
        lines.join("\n")
    })
}

/// Requests a snapshot and waits until the node has written it.
async fn snapshot(session: &Session) -> anyhow::Result<()> {
    let before = session.client.make_snapshot().await?.newest;
    let started = Instant::now();
    let mut reported = false;
    loop {
        let status = session.client.status().await?;
        if status.snapshot > before {
            let height = status.snapshot.unwrap_or_default();
            let view = json!({ "height": height });
            let words = || format!("saved a snapshot of height {}", grouped(height));
            return session.output.answer(&view, words);
        }
        if !reported && started.elapsed() > PROGRESS_DELAY {
            aside("waiting for the next block; Ctrl-C does not cancel the snapshot");
            reported = true;
        }
        // An idle network takes up to ten seconds.
        sleep((started.elapsed() / 4).clamp(POLL_INTERVAL, 10 * POLL_INTERVAL)).await;
    }
}

impl Contents {
    fn note(&mut self, record: &Record) {
        match Entry::from_bytes(&record.bytes) {
            Ok(entry) => self.votes += u64::from(matches!(entry, Entry::Vote(_))),
            Err(_) => {
                self.unreadable.get_or_insert(self.records);
            }
        }
        self.records += 1;
    }
}

impl View {
    fn of(findings: &Findings) -> Self {
        Self {
            sound: findings.damage.is_none(),
            files: findings.segments,
            bytes: findings.bytes,
            records: findings.records,
            blocks: findings.blocks,
            newest_block: findings.newest_block.map(|height| height.0),
            votes: 0,
            torn_bytes: findings.torn_bytes,
            after_loss: findings.after_loss,
            damage: findings.damage.as_ref().map(ToString::to_string),
            advice: findings.advice(),
            aside: None,
            changed: false,
            lost_blocks: None,
            keeps_votes: None,
        }
    }

    fn words(&self) -> String {
        let newest = self.newest_block.map_or("none".to_owned(), grouped);
        let mut lines = vec![
            format!(
                "journal          {}, {} bytes, {}",
                quantity(self.files, "file"),
                grouped(self.bytes),
                quantity(self.records, "record")
            ),
            format!("blocks           {}, newest at height {newest}", grouped(self.blocks)),
            format!("own votes        {}", grouped(self.votes)),
        ];
        if self.torn_bytes > 0 {
            lines.push(format!(
                "incomplete       {} bytes at the end, cut off by a crash; harmless, the next \
                 start drops them",
                grouped(self.torn_bytes)
            ));
        }
        if self.after_loss {
            lines.push("created after    an earlier journal of this key was lost".into());
        }
        lines.push(match self.sound {
            true => "intact           yes".into(),
            false => format!("intact           NO: {}", self.advice),
        });
        lines.join("\n")
    }
}
