//! `game forget --absent`: frees the places of the members who have been away the longest.

use anyhow::ensure;
use bitcraps_api::{CauseCode, GameView, OperationRequest, RankView, TransactionView};
use serde::Serialize;

use crate::cli::args::Change;
use crate::cli::exit::refusal;
use crate::cli::game::room::{NEXT_STEP_BY_NAME, longest_absent, proposal};
use crate::cli::game::{find, operation};
use crate::cli::replay::Reply;
use crate::cli::session::Session;

/// The JSON result of `game forget --absent`.
#[derive(Serialize)]
struct Forgetting<'a> {
    members: &'a [&'a RankView],
    /// One for each member; empty without `--yes`.
    transactions: Vec<Reply<TransactionView>>,
}

/// Lists the `count` members who have been away longest, and forgets them if `is_confirmed`.
pub(super) async fn forget_absent(
    session: &Session,
    count: Option<u8>,
    is_confirmed: bool,
    change: Change,
) -> anyhow::Result<()> {
    let game = find::hosted(&session.client).await?;
    let members = longest_absent(&game, count.map_or(GameView::MIN_ROOM, usize::from));
    ensure!(
        !members.is_empty(),
        refusal(CauseCode::NOT_ABSENT, format!("no member is absent tonight; {NEXT_STEP_BY_NAME}"))
    );
    let mut view = Forgetting { members: &members, transactions: Vec::new() };
    if !is_confirmed {
        return session.output.answer(&view, || proposal(&members));
    }
    for member in &members {
        let forget = OperationRequest::Forget { player: member.player.peer.clone() };
        let sent = session.submit(forget, change.clone()).await?.map(|played| played.transaction);
        session.output.words(&operation::outcome(&sent.view, forgotten(&member.player.called)))?;
        view.transactions.push(sent);
    }
    if session.output.json { session.output.answer(&view, String::new) } else { Ok(()) }
}

pub(super) fn forgotten(label: &str) -> String {
    format!("dropped {label} from the standings; they keep their chips")
}
