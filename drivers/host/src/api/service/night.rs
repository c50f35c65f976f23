//! Adds the [night's state](crate::api::NightState) to games, for programs and for pages.

use std::collections::{BTreeMap, BTreeSet};

use bitcraps_api::night::{NightPlan, NightResults};
use bitcraps_api::shown;
use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::chat::Room;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::night::{NightId, Report};
use bitcraps_protocol::node::{LightNode, Node};
use bitcraps_protocol::time::BlockTime;
use serde::Serialize;

use super::{Answer, Code, Reader, RequestError, Service};
use crate::api::night_link::{NightLink, NightState};
use crate::api::timeline::keeper::LIGHT_TOLERANCE_MS;
use crate::api::{Body, GameView, StandingsView, ask};
use crate::sys::sync::{StdArc, lock};

/// The response to a page's `night` request. Players are given by key.
#[derive(Serialize)]
struct PageNight<'a> {
    table: u32,
    night: u32,
    started_ms: u64,
    /// How far block time was ahead of this node's clock at that start.
    lead_ms: u64,
    #[serde(flatten)]
    plan: &'a NightPlan,
    bettors: Option<Vec<&'a str>>,
    season_bettors: Option<Vec<&'a str>>,
    bots: Vec<&'a String>,
    /// The buy-ins when the table closed. Pages take the winnings from proofs.
    closed: Option<&'a BTreeMap<String, u64>>,
    /// The players who can get a place, once the last counted roll is over.
    contenders: Option<&'a BTreeSet<String>>,
    received: &'a BTreeMap<String, u64>,
    /// The night before, for a page that has missed its close.
    previous: Option<&'a NightResults>,
}

/// The origin of a game's off-chain state.
enum Origin {
    /// The program that runs this node's own game.
    Program(StdArc<NightState>),
    /// The host's notices in the chat.
    Notices(Box<NightResults>),
}

impl Service {
    /// Returns the connection to the program that runs this node's game.
    #[doc(hidden)]
    pub fn night(&self) -> &NightLink {
        &self.night
    }

    /// `GET /v1/games/{host}`
    pub(super) async fn game(
        &self,
        reader: &Reader<'_>,
        host: PeerId,
    ) -> Result<GameView, RequestError> {
        let (mut game, origin) = self.game_with_state(reader, host).await?;
        self.checker.follow(host);
        let night = NightId { host, started: BlockTime(game.started_ms) };
        let Some(Report { tournament, check, awards, .. }) = self.checker.report(night) else {
            return Ok(game);
        };
        // The program's own scores are a moment newer than their check.
        if matches!(origin, Origin::Notices(_)) || !check.alarms.is_empty() {
            game.plan.get_or_insert_default().tournament = Some(tournament.clone());
            let (started_ms, tournament) = (game.started_ms, Some(tournament));
            game.apply(&NightResults { started_ms, tournament, ..NightResults::default() });
        }
        (game.score_check, game.awards) = (Some(check), awards);
        Ok(game)
    }

    /// Handles a page's request for the night of `host`.
    pub(super) async fn night_for_page(&self, host: PeerId) -> Result<Answer, RequestError> {
        if self.night.is_stopping() {
            return Err(RequestError::halted());
        }
        let status = self.handle.status();
        if host == status.peer
            && let Some(body) = self.night.cached_response(status.height)
        {
            return Ok(Answer::json(200, body));
        }
        let (game, origin) = match self.game_with_state(&self.reader(), host).await {
            Err(failure) if failure.code == Code::NotFound => return Ok(Answer::of(&())),
            found => found?,
        };
        let Some(plan) = &game.plan else { return Ok(Answer::of(&())) };
        let (state, results) = match &origin {
            Origin::Program(state) => (Some(&**state), &state.results),
            Origin::Notices(results) => (None, &**results),
        };
        let local_ms = lock(&self.timekeeper).timeline().local_ms(game.started_ms);
        let answer = Answer::of(&PageNight {
            table: game.table,
            night: game.night,
            started_ms: game.started_ms,
            lead_ms: game.started_ms - local_ms,
            plan,
            bettors: state.map(|_| bettors(&game.tonight)),
            season_bettors: state.map(|_| bettors(&game.overall)),
            bots: state.iter().flat_map(|state| &state.bots).collect(),
            closed: results.closed.as_ref().filter(|_| game.round.is_none()),
            contenders: results.contenders.as_ref(),
            received: &results.received,
            previous: state.and_then(|state| state.previous.as_ref()),
        });
        if let (Origin::Program(state), Body::Json(body)) = (origin, &answer.body) {
            self.night.cache_response(status.height, state, body.clone());
        }
        Ok(answer)
    }

    /// Returns a game with its off-chain state.
    async fn game_with_state(
        &self,
        reader: &Reader<'_>,
        host: PeerId,
    ) -> Result<(GameView, Origin), RequestError> {
        let mut game = crate::api::games::find(reader, host).await?;
        if let Some(link) = &mut game.invitation {
            let mut timekeeper = lock(&self.timekeeper);
            if host == self.handle.status().peer {
                timekeeper.correct(link);
            } else {
                link.expires_ms = timekeeper.timeline().local_ms(link.expires_ms);
            }
        }
        let state = self.night.state().filter(|state| {
            host == self.handle.status().peer && state.results.started_ms == game.started_ms
        });
        if let Some(state) = state {
            for row in &mut game.overall.players {
                row.has_bet |= state.season_bettors.contains(&row.player.peer);
            }
            game.apply(&state.results);
            game.plan = Some(state.plan.clone());
            return Ok((game, Origin::Program(state)));
        }
        let room = Room::Table(TableId(game.table));
        let chat = if self.is_light {
            ask::query_light(&self.handle, move |node: &LightNode| shown(node.lines(room))).await?
        } else {
            ask::query(&self.handle, move |node: &Node| shown(node.lines(room))).await?
        };
        let started_ms = game.started_ms;
        let local_ms = lock(&self.timekeeper).timeline().local_ms(started_ms);
        // A light node dates the chat by its own clock.
        if self.is_light && local_ms != started_ms {
            game.started_ms = local_ms.saturating_sub(LIGHT_TOLERANCE_MS);
        }
        game.plan = NightPlan::from_chat(&game, &chat.lines).filter(|_| game.round.is_some());
        let results = NightResults::from_chat(&game, game.started_ms, &chat.lines);
        game.apply(&results);
        game.started_ms = started_ms;
        Ok((game, Origin::Notices(Box::new(results))))
    }
}

/// Returns the players with a decided bet. Stakes that are up do not count, because a page keeps
/// the list while they may come down again.
fn bettors(standings: &StandingsView) -> Vec<&str> {
    let rows = standings.players.iter().filter(|row| row.has_bet);
    rows.map(|row| row.player.peer.as_str()).collect()
}
