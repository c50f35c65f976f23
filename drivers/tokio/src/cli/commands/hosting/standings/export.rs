//! `standings --export`: saves a tournament's signed record with the receipts of its rolls, so that
//! `verify` can compute its places offline.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use bitcraps_api::{CauseCode, Code, GameView, RequestError};
use bitcraps_host::api::night_records::{self, StoredNight};
use bitcraps_protocol::chain::{Genesis, TableId};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::Round;
use bitcraps_protocol::night::{
    ChainNight, Check, Dossier, GuestInput, GuestSetup, GuestStep, NightGuest, NightId, NightProof,
    ProofError,
};
use bitcraps_protocol::receipt::{Receipt, Trust};
use bitcraps_protocol::time::Time;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::history::StoredRolls;
use bitcraps_store::journal;
use bitcraps_tokio::api_client::{Client, ClientError};
use serde_json::json;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use super::{Source, current, expect_night, recorded};
use crate::cli::commands::account::receipt::night::Verdict;
use crate::cli::exit::No;
use crate::cli::output::labels::has_name;
use crate::cli::output::{aside, file};
use crate::cli::session::Session;

/// The longest wait for a running node to store the record that it has just received.
const RECORD_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(250);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);
const NOT_RUNNING: &str = "no node is running, and this computer has no blocks of a game. Run \
                           `bitcraps node`, which begins no night, and export again";

/// Feeds a guest's machine the receipts of one night.
struct Collector {
    guest: NightGuest,
    night: NightId,
    /// The last roll that the host has signed.
    last_roll: u64,
    reported_at: Instant,
}

/// Exports a night of the game of `host`: the one with the number `night`, or the latest tournament.
pub(super) async fn run(
    session: &Session,
    host: Option<String>,
    night: Option<u32>,
    path: &Path,
) -> anyhow::Result<()> {
    let client = &session.client;
    let (game, source) = current(client, host, true).await.map_err(without_advice_to_host)?;
    night.map(|night| expect_night(&game, night)).transpose()?;
    let data_dir = DataDir::new(client.data_dir());
    let mut collector = Collector::new(&dossier(&data_dir, &game, night, source).await?, &game);
    let genesis = data_dir.genesis()?;
    if source == Source::Node {
        collector.fetch(client).await?;
    }
    let build = move || -> anyhow::Result<_> {
        if source == Source::Journal {
            collector.replay(&data_dir, &genesis)?;
        }
        let proof = collector.finish(&game, &genesis)?;
        let verdict = Verdict::of(&proof, Trust::Genesis(&genesis), true);
        Ok((proof.encode(), verdict.context("the result cannot be proved")?))
    };
    let (bytes, verdict) = spawn_blocking(build).await??;
    file::replace(path, &bytes, |start| start.starts_with(NightProof::MARK))?;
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
    })?;
    match verdict.score_check.alarms.is_empty() {
        true => Ok(()),
        false => Err(No("the host's record is wrong; the file is the evidence".into()).into()),
    }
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
    night: Option<u32>,
    source: Source,
) -> anyhow::Result<Dossier> {
    let is_tonight = night.is_none_or(|night| night == game.night)
        && game.tournament().is_some()
        && !game.is_in_lobby();
    let has_alarm = |check: &Check| !check.alarms.is_empty();
    // The file lags behind a running node.
    let is_behind = |stored: Option<&StoredNight>| match stored {
        Some(stored) if recorded::is_record_of(stored, game) => {
            let lacks_alarm = game.score_check.as_ref().is_some_and(has_alarm)
                && !stored.report.iter().any(|report| has_alarm(&report.check));
            lacks_alarm || game.round.is_none() && !stored.dossier.latest().is_final()
        }
        Some(stored) => is_tonight || !stored.dossier.latest().is_final(),
        None => true,
    };
    let deadline = Instant::now() + RECORD_TIMEOUT;
    let mut stored = stored_night(data_dir, game, night)?;
    while source == Source::Node && is_behind(stored.as_ref()) && Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
        stored = stored_night(data_dir, game, night)?;
    }
    stored.map(|stored| stored.dossier).with_context(|| {
        let night = night.map_or("this game".into(), |night| format!("night {night}"));
        format!(
            "this computer has no signed record of {night} with a roll. Only a tournament that has \
             had one can be exported; `standings --nights` lists the nights"
        )
    })
}

/// Returns what this computer has stored of the tournament with this number, or of the latest.
pub(super) fn stored_night(
    data_dir: &DataDir,
    game: &GameView,
    night: Option<u32>,
) -> anyhow::Result<Option<StoredNight>> {
    let mut nights = night_records::load(data_dir)?;
    nights.retain(|stored @ StoredNight { dossier, .. }| {
        let record = dossier.latest();
        // A tournament that was cancelled after a roll still counts, which the proof decides.
        let is_played =
            record.has_rolls() || dossier.superseded().is_some() || dossier.conflict().is_some();
        let is_earlier = record.night.host == game.host.key() && record.number < game.night;
        let is_of_game = is_earlier || recorded::is_record_of(stored, game);
        is_played && is_of_game && night.is_none_or(|night| night == record.number)
    });
    // A restore can undo a night, whose number a later one then gets.
    Ok(nights.into_iter().max_by_key(|stored| stored.dossier.night()))
}

impl Collector {
    fn new(dossier: &Dossier, game: &GameView) -> Self {
        let record = dossier.latest();
        let round = game.round.filter(|_| game.table == record.table.0);
        let night = ChainNight { id: record.night, table: record.table, is_open: round.is_some() };
        let mut guest =
            NightGuest::new(GuestSetup { keeps_receipts: true, ..GuestSetup::default() });
        guest.handle(Time::ZERO, GuestInput::Nights(&[night]));
        if let Some(round) = round {
            guest.handle(Time::ZERO, GuestInput::Round(record.table, Round(round)));
        }
        guest.handle(Time::ZERO, GuestInput::Records(dossier));
        let last_roll = record.next_roll.saturating_sub(1);
        Self { guest, night: record.night, last_roll, reported_at: Instant::now() }
    }

    /// Gets the receipts from the running node.
    async fn fetch(&mut self, client: &Client) -> anyhow::Result<()> {
        while let Some((table, round)) = self.wanted_roll() {
            let receipt = match client.receipt(table.0, round.0, None).await {
                Err(ClientError::Refused(failure)) if failure.code == Code::NotFound => None,
                view => {
                    let view =
                        view.with_context(|| format!("cannot get the receipt of roll {round}"))?;
                    let receipt = view.bytes().and_then(|bytes| Receipt::decode(&bytes).ok());
                    Some(receipt.context("the node sent a malformed receipt")?)
                }
            };
            self.add(table, round, receipt.as_ref());
        }
        Ok(())
    }

    /// Builds the receipts from the blocks of a stopped node.
    fn replay(&mut self, data_dir: &DataDir, genesis: &Genesis) -> anyhow::Result<()> {
        let journal = journal::directory(data_dir.directory());
        let mut rolls = StoredRolls::new(&journal, genesis, self.night.started)?;
        while let Some((table, round)) = self.wanted_roll() {
            let receipt = rolls.material(table, round)?.map(|material| material.receipt(None));
            self.add(table, round, receipt.transpose()?.as_ref());
        }
        Ok(())
    }

    fn wanted_roll(&mut self) -> Option<(TableId, Round)> {
        std::iter::from_fn(|| self.guest.poll()).find_map(|step| match step {
            GuestStep::FetchRoll(table, round) => Some((table, round)),
            _ => None,
        })
    }

    fn add(&mut self, table: TableId, round: Round, receipt: Option<&Receipt>) {
        self.guest.handle(
            Time::ZERO,
            receipt.map_or(GuestInput::NoRoll(table, round), GuestInput::Receipt),
        );
        if self.reported_at.elapsed() >= PROGRESS_INTERVAL {
            self.reported_at = Instant::now();
            aside(&format!(
                "collecting the receipts: at roll {round} of {}",
                self.last_roll.max(round.0)
            ));
        }
    }

    /// Returns the proof, with the labels of the host and of those who have a score.
    fn finish(self, game: &GameView, genesis: &Genesis) -> anyhow::Result<NightProof> {
        let computed = self.guest.report(self.night).map(|report| report.tournament);
        let signed = self.guest.dossiers().map(|dossier| dossier.latest().as_signed());
        let scored = Vec::from_iter(signed.chain(computed));
        let people =
            game.overall.players.iter().chain(&game.tonight.players).map(|row| &row.player);
        let labels = people.filter(|person| {
            let has_score = scored.iter().any(|own| own.score(&person.key()).is_some());
            (has_score || **person == game.host) && has_name(&person.peer, &person.called)
        });
        let labels =
            SortedMap::from_iter(labels.map(|person| (person.key(), person.called.as_str())));
        self.guest.proof(self.night, genesis, labels).map_err(|error| match error {
            ProofError::MissingRoll(round) => anyhow::anyhow!(
                "this computer lacks the blocks of roll {round}: export the night on the host's \
                 computer, or on another that has all its blocks"
            ),
            other => other.into(),
        })
    }
}
