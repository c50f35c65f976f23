//! `standings --export`: saves a tournament's signed record with the receipts of its rolls, so that
//! `verify` can compute its places offline.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow, bail};
use bitcraps_host::api::night_records::{self, StoredNight};
use bitcraps_host::api::{CauseCode, Code, GameView, RequestError, parse_peer};
use bitcraps_host::{StoredRolls, journal};
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::craps::Round;
use bitcraps_protocol::night::{Audit, Check, Dossier, NightProof, Record, Roll, Stage};
use bitcraps_protocol::receipt::{Receipt, Trust};
use bitcraps_tokio::api_client::{Client, ClientError};
use bitcraps_tokio::data_dir::DataDir;
use serde_json::json;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use super::{Source, current, expect_night, recorded};
use crate::cli::commands::account::receipt::night::Verdict;
use crate::cli::output::labels::has_name;
use crate::cli::output::{aside, file};
use crate::cli::session::Session;

/// The longest wait for a running node to store the record that it has just received.
const RECORD_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(250);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);
const NOT_RUNNING: &str = "no node is running, and this computer has no blocks of a game. Run \
                           `bitcraps node`, which begins no night, and export again";

/// The receipts that an audit wants, in their order.
struct Collector {
    audit: Audit,
    receipts: Vec<Receipt>,
    reported_at: Instant,
}

/// Exports a night of the game of `host`: the one with the number `night`, or the latest.
pub(super) async fn run(
    session: &Session,
    host: Option<String>,
    night: Option<u32>,
    path: &Path,
) -> anyhow::Result<()> {
    let client = &session.client;
    let (game, source) = current(client, host, true).await.map_err(without_advice_to_host)?;
    let night = night.unwrap_or(game.night);
    expect_night(&game, night)?;
    let data_dir = DataDir::new(client.data_dir());
    let dossier = dossier(&data_dir, &game, night, source).await?;
    let genesis = data_dir.genesis()?;
    let mut collector = Collector {
        audit: Audit::new(dossier, if night == game.night { game.round } else { None }),
        receipts: Vec::new(),
        reported_at: Instant::now(),
    };
    if source == Source::Node {
        collector.fetch(client).await?;
    }
    let build = move || -> anyhow::Result<_> {
        if source == Source::Journal {
            collector.replay(&data_dir, &genesis)?;
        }
        let proof = collector.finish(&game)?;
        let verdict = Verdict::of(&proof, Trust::Genesis(&genesis));
        Ok((proof.encode(), verdict.context("the result cannot be proved")?))
    };
    let (bytes, verdict) = spawn_blocking(build).await??;
    file::replace(path, &bytes, |start| start.starts_with(NightProof::MAGIC))?;
    // The file is still written, because it is the evidence.
    verdict.warnings().iter().for_each(|warning| aside(warning));
    if !verdict.score_check.is_final {
        aside("note: the host has not signed the end, so these places are not final");
    }
    let result = json!({"file": path.to_string_lossy(), "shows": verdict});
    session.output.answer(&result, || {
        let argument = bitcraps_host::sys::path_argument(path);
        format!(
            "{}\nwritten to {}; verify it with: bitcraps verify {argument}",
            verdict.title(),
            path.display()
        )
    })
}

/// Replaces the error of a stopped node, whose usual advice would begin a new night.
fn without_advice_to_host(error: anyhow::Error) -> anyhow::Error {
    if !matches!(error.downcast_ref(), Some(ClientError::Unreachable { .. })) {
        return error;
    }
    let refusal = RequestError::new(Code::Unreachable, CauseCode::NODE_UNREACHABLE, NOT_RUNNING);
    ClientError::Refused(refusal).into()
}

/// Returns the host's records of a night.
async fn dossier(
    data_dir: &DataDir,
    game: &GameView,
    night: u32,
    source: Source,
) -> anyhow::Result<Dossier> {
    let is_over = night != game.night || game.round.is_none();
    let check = if night == game.night { game.score_check.as_ref() } else { None };
    let has_alarm = |check: &Check| !check.alarms.is_empty();
    let is_behind = |stored: Option<&StoredNight>| {
        // A light node may have asked for the record only now.
        let Some(StoredNight { dossier, report, .. }) = stored else { return true };
        let lacks_alarm =
            check.is_some_and(has_alarm) && !report.iter().any(|report| has_alarm(&report.check));
        lacks_alarm || is_over && !dossier.latest().is_final()
    };
    let deadline = Instant::now() + RECORD_TIMEOUT;
    let mut stored = stored_night(data_dir, game, night)?;
    while source == Source::Node && is_behind(stored.as_ref()) && Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
        stored = stored_night(data_dir, game, night)?;
    }
    stored.map(|stored| stored.dossier).with_context(|| {
        format!(
            "this computer has no signed record of night {night}. Only a tournament that has \
             started has one, and only if its host runs a release after 0.7.0"
        )
    })
}

/// Returns what this computer has stored of a night, if that was a tournament.
pub(super) fn stored_night(
    data_dir: &DataDir,
    game: &GameView,
    night: u32,
) -> anyhow::Result<Option<StoredNight>> {
    let host = parse_peer(&game.host.peer)?;
    let mut nights = night_records::load(data_dir)?;
    nights.retain(|stored| {
        let record = stored.dossier.latest();
        if night == game.night {
            recorded::is_record_of(stored, game)
        } else {
            (record.night.host, record.number) == (host, night)
        }
    });
    // A restore can undo a night, whose number a later one then gets.
    let latest = nights.into_iter().max_by_key(|stored| stored.dossier.night());
    // A tournament that was cancelled after a roll still counts, which the proof decides.
    Ok(latest.filter(|StoredNight { dossier, .. }| {
        let has_earlier = dossier.superseded().is_some() || dossier.conflict().is_some();
        dossier.latest().stage != Stage::Cancelled || has_earlier
    }))
}

impl Collector {
    /// Gets the receipts from the running node.
    async fn fetch(&mut self, client: &Client) -> anyhow::Result<()> {
        let Record { table, next_roll, .. } = *self.audit.dossier().latest();
        while let Some(round) = self.wanted_roll() {
            let view = match client.receipt(table.0, round, None).await {
                // The table has closed before this roll.
                Err(ClientError::Refused(failure))
                    if failure.code == Code::NotFound && round >= next_roll =>
                {
                    break;
                }
                view => view.with_context(|| format!("cannot get the receipt of roll {round}"))?,
            };
            let receipt = view.bytes().and_then(|bytes| Receipt::decode(&bytes).ok());
            self.add(receipt.context("the node sent a malformed receipt")?)?;
        }
        Ok(())
    }

    /// Builds the receipts from the blocks of a stopped node.
    fn replay(&mut self, data_dir: &DataDir, genesis: &Genesis) -> anyhow::Result<()> {
        let Record { night, table, next_roll, .. } = *self.audit.dossier().latest();
        let journal = journal::directory(data_dir.directory());
        let mut rolls = StoredRolls::new(&journal, genesis, night.started)?;
        while let Some(round) = self.wanted_roll() {
            match rolls.material(table, Round(round))? {
                Some(material) => self.add(material.receipt(None)?)?,
                None if round >= next_roll => break,
                None => bail!(
                    "this computer lacks the blocks of roll {round}: export the night on the \
                     host's computer, or on another that has all its blocks"
                ),
            }
        }
        Ok(())
    }

    /// Returns the next roll. An audit starts again if the record is about other rolls, but a
    /// second pass would get the same ones.
    fn wanted_roll(&self) -> Option<u64> {
        let last = self.receipts.last().map(|receipt| receipt.claim.round.0);
        self.audit.wanted_roll().filter(|round| Some(*round) > last)
    }

    fn add(&mut self, receipt: Receipt) -> anyhow::Result<()> {
        let round = receipt.claim.round;
        let roll = Roll::of(&receipt).ok_or_else(|| anyhow!("the receipt shows no roll"))?;
        self.audit.add_roll(roll);
        self.receipts.push(receipt);
        if self.reported_at.elapsed() >= PROGRESS_INTERVAL {
            self.reported_at = Instant::now();
            let last = self.audit.dossier().latest().next_roll.saturating_sub(1).max(round.0);
            aside(&format!("collecting the receipts: at roll {round} of {last}"));
        }
        Ok(())
    }

    /// Returns the proof, with the labels of the host and of those who have a score.
    fn finish(self, game: &GameView) -> anyhow::Result<NightProof> {
        let dossier = self.audit.dossier().clone();
        let signed = dossier.latest().as_signed();
        let computed = self.audit.report(None).map(|report| report.tournament);
        let mut labels = Vec::new();
        for person in game.overall.players.iter().map(|row| &row.player) {
            let has_score =
                computed.iter().chain([&signed]).any(|own| own.score(&person.peer).is_some());
            if (has_score || *person == game.host) && has_name(&person.peer, &person.called) {
                labels.push((parse_peer(&person.peer)?, person.called.as_str()));
            }
        }
        Ok(NightProof::new(dossier, self.receipts, labels))
    }
}
