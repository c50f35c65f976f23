//! `rebuy`: a player's request for more chips.

use anyhow::bail;
use bitcraps_api::{CauseCode, OperationRequest};
use bitcraps_protocol::chain::game::GameRejection;

use crate::cli::args::game::Rebuy;
use crate::cli::exit::refusal;
use crate::cli::game::operation::execute;
use crate::cli::game::{find, plan};
use crate::cli::session::Session;

/// Requests a re-buy, or withdraws the request.
pub(crate) async fn run(session: &Session, arguments: Rebuy) -> anyhow::Result<()> {
    let Rebuy { cancel, game, change } = arguments;
    let game = find::joined(&session.client, game.host.as_deref()).await?;
    let own = session.client.status().await?.peer;
    if game.host.peer == own {
        bail!(refusal(
            &GameRejection::IsHost,
            "you host this game: to pay a re-buy, run `bitcraps game rebuy PLAYER`"
        ));
    }
    if !cancel && plan::is_out_of_rebuys(&game, &own) {
        bail!(refusal(CauseCode::REBUY_LIMIT, plan::no_rebuys(&game)));
    }
    let (host, label) = (game.host.peer, game.host.called);
    let (operation, done) = if cancel {
        (OperationRequest::WithdrawRebuy { host }, "withdrew your request for a re-buy".to_owned())
    } else {
        let done = format!("asked {label} for a re-buy; the chips arrive once it is approved");
        (OperationRequest::RequestRebuy { host }, done)
    };
    execute(session, operation, change, done).await
}
