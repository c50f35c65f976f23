//! `game`: the host's tools.

mod forget;
pub(crate) mod moving;
mod page;
mod plan;
pub(crate) mod restore;

use anyhow::bail;
use bitcraps_api::{CauseCode, GameView, OperationRequest, parse_peer};
use bitcraps_host::api::{IdempotencyKey, NightRequest};
use bitcraps_protocol::chain::game::GameRejection;
use bitcraps_protocol::identity::Address;
use bitcraps_tokio::api_client::Client;

use crate::cli::args::Change;
use crate::cli::args::game::{AtTable, Game, Member, NumberOrOff, OwnTable};
use crate::cli::exit::{Usage, refusal};
use crate::cli::game::condition::Condition;
use crate::cli::game::find::{self, Person};
use crate::cli::game::operation::{execute, outcome, submit};
use crate::cli::game::{invitation, text, unseat};
use crate::cli::output::{aside, quantity};
use crate::cli::session::{Session, timeline};

/// Runs one of the host's tools.
pub(crate) async fn run(session: &Session, command: Game) -> anyhow::Result<()> {
    let client = &session.client;
    let (operation, change, done) = match command {
        Game::Show(chosen) => {
            let own = client.status().await?.peer;
            let game = find::game(client, chosen.host.as_deref()).await?;
            let is_host = game.host.peer == own;
            let code =
                if is_host && !session.output.json { code_line(client, &game).await } else { None };
            let condition = Condition::fetch(client, &game).await;
            let words = || {
                text::game(&game, &condition, is_host, &timeline(client))
                    + &code.unwrap_or_default()
            };
            return session.output.answer(&game, words);
        }
        Game::Goal { rolls } => {
            return plan::change(session, NightRequest::SetGoal { rolls: rolls.0 }).await;
        }
        Game::Tournament { come_outs: NumberOrOff(come_outs) } => {
            return plan::change(session, NightRequest::SetTournament { come_outs }).await;
        }
        Game::Rebuys { limit } => {
            return plan::change(session, NightRequest::SetRebuys { limit: limit.0 }).await;
        }
        Game::Bots { count } => {
            return plan::change(session, NightRequest::SetBots { count }).await;
        }
        Game::Start => return plan::change(session, NightRequest::Start {}).await,
        Game::Again { lobby, equal_chips } => {
            return plan::change(session, NightRequest::Rematch { lobby, equal_chips }).await;
        }
        Game::Return { player, code } => return page::return_key(session, player, code).await,
        Game::KeyCopies { switch } => return page::key_copies(session, switch).await,
        Game::HostLink { new, remote } => return page::host_link(session, new, remote).await,
        Game::Admit { player: None, change, .. } => return admit_all(session, change).await,
        Game::Admit { player: Some(player), change, .. } => {
            let game = find::hosted(client).await?;
            let Person { key, label, .. } = find::person(client, Some(&game), &player).await?;
            (OperationRequest::Admit { player: key }, change, format!("admitted {label}"))
        }
        Game::Decline(Member { player, change }) => {
            let game = find::hosted(client).await?;
            let Person { key, label, .. } = find::person(client, Some(&game), &player).await?;
            let done = format!("declined the request of {label}");
            (OperationRequest::Decline { player: key }, change, done)
        }
        Game::Forget { player: None, absent, yes, change } => {
            return forget::forget_absent(session, absent.flatten(), yes, change).await;
        }
        Game::Forget { player: Some(player), change, .. } => {
            let game = find::hosted(client).await?;
            let Person { key, label, .. } = find::person(client, Some(&game), &player).await?;
            (OperationRequest::Forget { player: key }, change, forget::forgotten(&label))
        }
        Game::Rebuy { player, chips, change } => {
            let (operation, done) = grant(client, player, chips).await?;
            (operation, change, done)
        }
        Game::Revoke(change) => {
            let escrow = find::hosted(client).await?.invitation.map_or(0, |it| it.escrow);
            let done = format!("revoked the invitation and refunded {}", quantity(escrow, "chip"));
            (OperationRequest::Revoke {}, change, done)
        }
        Game::Remove(at) => {
            let (table, Person { key, label, .. }, change) = at_table(client, at).await?;
            let mut done =
                format!("removed {label} from table {table}; any bets come down or play out");
            if unseat::is_tournament_table(client, table).await? {
                const LOSS: &str = ". They lose their place in the tournament, unless you readmit them \
                                    before it ends";
                // These options are about one transaction, which the program may refuse.
                if change.idempotency_key.is_none() && !change.no_wait {
                    let settings = client
                        .change_night(NightRequest::Remove { player: parse_peer(&key)? })
                        .await?;
                    if settings.waits_for_roll {
                        done =
                            format!("{label} has the stake up, and is removed after the next roll");
                    }
                    return session.output.answer(&settings, || done + LOSS);
                }
                done += LOSS;
            }
            (OperationRequest::Remove { table, player: key }, change, done)
        }
        Game::Readmit(at) => {
            let (table, Person { key, label, .. }, change) = at_table(client, at).await?;
            let done = format!("{label} may sit at table {table} again");
            (OperationRequest::Readmit { table, player: key }, change, done)
        }
        Game::Skip { table } => {
            let (table, _) = find::own_table(client, table).await?;
            let (view, done) = tokio::select! {
                skipped = unseat::skip_shooter(client, table, None) => skipped?,
                never = session.report_stalls() => match never {},
            };
            return session.output.answer(&view, || done);
        }
        Game::Mute(at) => {
            let (table, Person { key, label, .. }, change) = at_table(client, at).await?;
            let done = format!("muted {label} at table {table}");
            (OperationRequest::Mute { table, player: key }, change, done)
        }
        Game::Unmute(at) => {
            let (table, Person { key, label, .. }, change) = at_table(client, at).await?;
            let done = format!("{label} may chat at table {table} again");
            (OperationRequest::Unmute { table, player: key }, change, done)
        }
        Game::Pause(OwnTable { table, change }) => {
            let (table, _) = find::own_table(client, table).await?;
            (OperationRequest::Pause { table }, change, format!("paused table {table}"))
        }
        Game::Resume(OwnTable { table, change }) => {
            let (table, _) = find::own_table(client, table).await?;
            (OperationRequest::Resume { table }, change, format!("resumed table {table}"))
        }
        Game::LastHand { cancel: true, at: OwnTable { table, change } } => {
            let (table, _) = find::own_table(client, table).await?;
            let done = format!("cancelled the last hand at table {table}");
            (OperationRequest::CancelLastHand { table }, change, done)
        }
        Game::LastHand { cancel: false, at: OwnTable { table, change } } => {
            let (table, _) = find::own_table(client, table).await?;
            let done = format!(
                "called the last hand: table {table} closes after the seven-out, or now if no \
                 hand is under way"
            );
            (OperationRequest::LastHand { table }, change, done)
        }
    };
    execute(session, operation, change, done).await
}

/// Returns the line of `game show` with the short code of this node's own game.
async fn code_line(client: &Client, game: &GameView) -> Option<String> {
    game.invitation.as_ref().filter(|invitation| !invitation.revoked)?;
    let short = invitation::short_code(client).await?;
    Some(text::line("code", &format!("{} at {}", short.code, short.address)))
}

async fn admit_all(session: &Session, change: Change) -> anyhow::Result<()> {
    let game = find::hosted(&session.client).await?;
    if game.waiting.is_empty() {
        session.output.words("nobody is waiting to join")?;
    }
    let mut views = Vec::new();
    for player in game.waiting {
        let mut change = change.clone();
        // A key names one request.
        if let Some(key) = &mut change.idempotency_key {
            *key = IdempotencyKey::parse(&format!("{} {}", key.as_str(), player.peer)).map_err(
                |_| Usage("with --all, use an idempotency key of at most 190 characters".into()),
            )?;
        }
        let admit = OperationRequest::Admit { player: player.peer };
        let reply = submit(session, admit, change).await?;
        session.output.words(&outcome(&reply.view, format!("admitted {}", player.called)))?;
        views.push(reply);
    }
    if session.output.json { session.output.answer(&views, String::new) } else { Ok(()) }
}

/// Returns the payment of a re-buy, and its description.
async fn grant(
    client: &Client,
    typed: String,
    chips: Option<u64>,
) -> anyhow::Result<(OperationRequest, String)> {
    let game = find::hosted(client).await?;
    let Person { key, label, exists } = find::person(client, Some(&game), &typed).await?;
    let is_name = parse_peer(&typed).is_err();
    // Anybody with the link can take a name, even without being admitted.
    let is_member = game.overall.players.iter().any(|it| it.player.peer == key && !it.is_guest);
    if !is_member && !game.rebuys.iter().any(|it| it.peer == key) && is_name {
        let message = format!(
            "{label} is not a member of your game: admit them if they are waiting, or give their \
             address, which starts with craps1"
        );
        bail!(refusal(&GameRejection::NotAMember, message));
    }
    if let Some(chips) = chips
        && is_name
        && client.account(&format!("{typed} {chips}")).await.is_ok()
    {
        let message = format!(
            "a player is called \"{label} {chips}\": quote that name, or give a key instead"
        );
        bail!(refusal(CauseCode::AMBIGUOUS_PLAYER, message));
    }
    // Only an address has a checksum, and the proof of work that a new account needs.
    let player = match (typed.trim().parse::<Address>(), exists) {
        (Ok(_), _) => typed,
        (Err(_), true) => key,
        (Err(_), false) => {
            bail!(refusal(
                CauseCode::UNKNOWN_PLAYER,
                format!(
                    "{label} has no account yet: give the player's address, which starts with \
                     craps1"
                )
            ))
        }
    };
    if game.tournament().is_some() && game.round.is_some() {
        aside("note: in a tournament, more chips raise neither the score nor the limit");
    }
    let amount = chips.unwrap_or(game.buy_in);
    let done = format!("{label} bought in for {}", quantity(amount, "chip"));
    Ok((OperationRequest::Grant { player, amount }, done))
}

async fn at_table(client: &Client, arguments: AtTable) -> anyhow::Result<(u32, Person, Change)> {
    let AtTable { player, at: OwnTable { table, change } } = arguments;
    let (table, game) = find::own_table(client, table).await?;
    Ok((table, find::person(client, game.as_ref(), &player).await?, change))
}
