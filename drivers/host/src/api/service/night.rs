//! Adds a night's plan and results to games, and serves the program that runs this node's own.

use bitcraps_api::reads::Source as _;
use bitcraps_api::{CauseCode, GameView};
use bitcraps_protocol::chain::{Operation, TableId};
use bitcraps_protocol::craps::Round;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::night::host::{Fetched, Finished, touches_night};
use bitcraps_protocol::night::{Dossier, NightId};
use bitcraps_protocol::time::BlockTime;

use super::{Code, Outcome, Reader, RequestError, Service};
use crate::api::ask;
use crate::api::night_link::NightLink;
use crate::api::reads::source::read;
use crate::api::receipt::find_material;
use crate::sys::sync::lock;

impl Service {
    /// Returns the connection to the program that runs this node's game.
    #[doc(hidden)]
    pub fn night(&self) -> &NightLink {
        &self.night
    }

    /// Returns a roll from this full node's blocks, for that program.
    #[doc(hidden)]
    pub async fn night_roll(&self, table: TableId, round: Round) -> Fetched {
        match find_material(&self.reader(), table, round).await {
            Ok((material, _)) => Fetched::of(Ok(material)),
            Err(error) if error.code == Code::NotFound => Fetched::Missing,
            Err(error) => {
                tracing::info!(%error, roll = round.0, "the tournament's scores wait for a receipt");
                Fetched::Busy
            }
        }
    }

    /// Submits that program's operations together, and waits for each until `timeout` ends.
    #[doc(hidden)]
    pub async fn submit_for_night(
        &self,
        operations: Vec<Operation>,
        timeout: impl Future<Output = ()> + Send,
    ) -> Finished {
        let mut timeout = std::pin::pin!(timeout);
        let queued =
            Vec::from_iter(operations.into_iter().map(|own| self.submitter.submit_now(own)));
        let mut finished = Finished::Done;
        for accepted in queued {
            let outcome = match accepted.await {
                Ok(accepted) => self.hub.settled(accepted.id, timeout.as_mut()).await,
                Err(error) if error.id().is_some() && error.code != Code::Refused => {
                    Outcome::Unknown
                }
                Err(error) => Outcome::Failed { reason: error.message },
            };
            match outcome {
                Outcome::Final { .. } => {}
                Outcome::Failed { reason } => {
                    tracing::debug!(%reason, "an action of the host's program was rejected");
                    finished = Finished::Refused;
                }
                Outcome::Waiting | Outcome::Unknown => return Finished::Unknown,
            }
        }
        finished
    }

    /// Returns how far the block time `started_ms` was ahead of this node's clock.
    #[doc(hidden)]
    pub fn lead_ms(&self, started_ms: u64) -> u64 {
        started_ms.saturating_sub(lock(&self.timekeeper).timeline().local_ms(started_ms))
    }

    /// `GET /v1/games/{host}`
    pub(super) async fn game(
        &self,
        reader: &Reader<'_>,
        host: PeerId,
    ) -> Result<GameView, RequestError> {
        let mut game = read!(reader, |source| source.labelled_game(host))?;
        let is_own = host == self.handle.status().peer;
        if let Some(link) = &mut game.invitation {
            let mut timekeeper = lock(&self.timekeeper);
            if is_own {
                timekeeper.correct(link);
            } else {
                link.expires_ms = timekeeper.timeline().local_ms(link.expires_ms);
            }
        }
        let night = NightId { host, started: BlockTime(game.started_ms) };
        let is_new = self.checker.follow(night);
        let mut records = self.night_records(night).await?;
        if records.is_none() && is_new && !is_own {
            self.checker.await_records(night).await;
            records = self.night_records(night).await?;
        }
        let report = self.checker.report(night);
        let own = self
            .night
            .state()
            .filter(|own| is_own && own.view.results.started_ms == game.started_ms);
        // The program's own scores are a moment newer than their check.
        let own =
            own.filter(|_| report.as_ref().is_none_or(|report| report.check.alarms.is_empty()));
        let signed = || {
            let records = records.filter(|records| records.latest().table.0 == game.table);
            records.map(|records| records.view(report.as_ref()))
        };
        let Some(view) = own.map(|own| own.view.clone()).or_else(signed) else { return Ok(game) };
        game.apply(view);
        if let Some(report) = report {
            (game.score_check, game.awards) = (Some(report.check), report.awards);
        }
        if game.tonight.forgotten().next().is_none() {
            return Ok(game);
        }
        if !self.is_light {
            return ask::query(&self.handle, move |node| {
                game.tonight.describe_forgotten(node.state());
                game
            })
            .await;
        }
        for row in game.tonight.forgotten() {
            let key = row.player.key();
            if let Some(label) = self.labeller.of_event(key).await {
                row.player.called = label;
            }
            row.chips = reader.account_entry(key).await?.1.unwrap_or_default().balance.0;
        }
        Ok(game)
    }

    /// Lets the night's program refuse an operation or, without one, the night's record.
    pub(super) async fn announce(&self, operation: &Operation) -> Result<(), RequestError> {
        if self.night.is_shown() || self.is_light || !touches_night(operation) {
            return self.night.announce(operation).await;
        }
        let sight =
            ask::query(&self.handle, |node| node.night_sight(node.address().peer, 0)).await?;
        let refusal =
            |error| RequestError::new(Code::Refused, CauseCode::CANNOT_SKIP, format!("{error}"));
        sight.map_or(Ok(()), |sight| sight.review(operation)).map_err(refusal)
    }

    async fn night_records(&self, night: NightId) -> Result<Option<Dossier>, RequestError> {
        ask::query_any(&self.handle, move |node| node.night_records(night).cloned()).await
    }
}
