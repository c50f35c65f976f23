//! `GET /v1/blocks`: finalized blocks, in pages.

use bitcraps_api::{CauseCode, Code, RequestError};
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{StateEntry, StateKey};
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::wire::encode;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{PAGE_BYTES, hex};

const HEADER_BYTES: usize = 1024;

/// A page of finalized blocks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct BlocksView {
    /// Consecutive blocks, starting at the requested height or at the oldest that the node stores.
    pub blocks: Vec<BlockView>,
    /// The height at which the next page starts, or `None` on the last page.
    pub next: Option<u64>,
    /// The dice keys of the current epoch.
    pub dice_keys: Vec<DiceKeyView>,
    /// The hash of the dice key in the genesis, or all zeros if there was none.
    pub first_dice_key: String,
}

/// A finalized block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct BlockView {
    /// The block height.
    pub height: u64,
    /// The binary header, hex-encoded.
    pub header: String,
    /// The binary body, hex-encoded.
    pub body: String,
}

/// A dice key of the chain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct DiceKeyView {
    /// The key's version within its epoch.
    pub version: u32,
    /// The key's hash, as in block headers.
    pub hash: String,
}

/// Returns the latest height and a page without blocks. This step of `GET /v1/blocks` runs on the
/// node's thread.
pub fn blocks_frame(node: &Node) -> (Height, BlocksView) {
    let state = node.state();
    let epoch = state.meta().epoch;
    let keys = (0..).map_while(|version| state.prove(&StateKey::DiceKey(epoch, version)));
    let keys = keys.filter_map(|(entry, _)| match entry {
        StateEntry::DiceKey(key) => {
            Some(DiceKeyView { version: key.version, hash: key.hash().to_string() })
        }
        _ => None,
    });
    let first = node.genesis().dealt().map(|dealt| dealt.key.hash()).unwrap_or_default();
    let frame = BlocksView {
        blocks: Vec::new(),
        next: None,
        dice_keys: keys.collect(),
        first_dice_key: first.to_string(),
    };
    (node.header().height, frame)
}

/// Fills a page from [`blocks_frame`] with the blocks in `records`. Can run on any thread.
pub fn fill_blocks(
    (newest, mut page): (Height, BlocksView),
    records: Vec<(Height, Bytes)>,
) -> Result<BlocksView, RequestError> {
    let mut size = 0;
    for (height, bytes) in records {
        let Ok(Entry::Decided(decided)) = Entry::from_bytes(&bytes) else {
            let message = format!("the journal has no valid record of block {height}");
            return Err(RequestError::new(Code::Failed, CauseCode::STORAGE_ERROR, message));
        };
        if size > PAGE_BYTES {
            break;
        }
        size += decided.block.body.len() + HEADER_BYTES;
        page.next = Some(height.0 + 1).filter(|next| *next <= newest.0);
        page.blocks.push(BlockView {
            height: height.0,
            header: hex(&encode(&decided.block.header)),
            body: hex(&decided.block.body),
        });
    }
    Ok(page)
}
