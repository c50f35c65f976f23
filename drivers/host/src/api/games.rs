//! Hosted games, from a full node's state or from a light node's proofs.

use bitcraps_api::{GameSummary, GameView, RequestError, proofs};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::node::{LightNode, Node};

use super::ask;
use super::reads::reader::Reader;

/// `GET /v1/games`
pub(super) async fn list(reader: &Reader<'_>) -> Result<Vec<GameSummary>, RequestError> {
    let status = reader.handle.status();
    let own = status.peer;
    if !status.light {
        return reader
            .query(move |node: &Node| bitcraps_api::list_games(node.state(), own))
            .await?;
    }
    // Hosts usually validate, so this finds most games after their table has closed.
    let validators = |node: &LightNode| {
        let set = node.follower().validators();
        set.indexes().filter_map(|index| set.peer(index)).collect()
    };
    let validators = ask::query_light(reader.handle, validators).await?;
    proofs::games(|query| reader.prove(query), own, validators).await
}

/// `GET /v1/games/{host}`
pub(super) async fn find(reader: &Reader<'_>, host: PeerId) -> Result<GameView, RequestError> {
    if reader.handle.status().light {
        return proofs::game(|query| reader.prove(query), host).await;
    }
    let find = move |node: &Node| bitcraps_api::find_game(node.state(), host, node.header().time);
    reader.query(find).await?
}
