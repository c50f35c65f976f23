//! Hosted games, from a full node's state or from a light node's proofs.

use bitcraps_api::proofs;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::node::{LightNode, Node};

use super::{GameSummary, GameView, RequestError, ask};
use crate::runtime::Handle;

/// `GET /v1/games`
pub(super) async fn list(handle: &Handle) -> Result<Vec<GameSummary>, RequestError> {
    let status = handle.status();
    let own = status.peer;
    if !status.light {
        return ask::query(handle, move |node: &Node| bitcraps_api::list_games(node.state(), own))
            .await?;
    }
    // Hosts usually validate, so this finds most games after their table has closed.
    let validators = |node: &LightNode| {
        let set = node.follower().validators();
        set.indexes().filter_map(|index| set.peer(index)).collect()
    };
    let validators = ask::query_light(handle, validators).await?;
    proofs::games(|query| ask::prove(handle, query), own, validators).await
}

/// `GET /v1/games/{host}`
pub(super) async fn find(handle: &Handle, host: PeerId) -> Result<GameView, RequestError> {
    if handle.status().light {
        return proofs::game(|query| ask::prove(handle, query), host).await;
    }
    let find = move |node: &Node| bitcraps_api::find_game(node.state(), host, node.header().time);
    ask::query(handle, find).await?
}
