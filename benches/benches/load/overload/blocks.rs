//! A thread that reads one validator's final blocks through its API.
//!
//! Blocks are the reference for what is final. Light-client responses are not enough, because a
//! node reports the result of only a limited number of transactions per link.

use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow};
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Body, SignedTransaction, TransactionId};
use data_encoding::HEXLOWER;
use serde::Deserialize;

use crate::api;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Pages that the thread reads ahead of the generator.
const QUEUED_PAGES: usize = 16;

pub(crate) struct Block {
    pub(crate) height: Height,
    pub(crate) transactions: Vec<TransactionId>,
}

/// The receiving end of the thread, which exits once this is dropped.
pub(crate) struct BlockFeed {
    pages: Receiver<Result<Vec<Block>>>,
    last_error: Option<anyhow::Error>,
}

impl BlockFeed {
    pub(crate) fn start(socket: PathBuf) -> Self {
        let (sender, pages) = mpsc::sync_channel(QUEUED_PAGES);
        thread::spawn(move || follow(&socket, &sender));
        Self { pages, last_error: None }
    }

    /// Returns the blocks read since the last call, in order.
    pub(crate) fn poll(&mut self) -> Vec<Block> {
        let mut blocks = Vec::new();
        for page in self.pages.try_iter().take(QUEUED_PAGES) {
            self.last_error = page.map(|page| blocks.extend(page)).err();
        }
        blocks
    }

    /// The error of the latest request, if it failed. The thread retries.
    pub(crate) const fn last_error(&self) -> Option<&anyhow::Error> {
        self.last_error.as_ref()
    }
}

#[derive(Deserialize)]
struct Page {
    blocks: Vec<EncodedBlock>,
    next: Option<u64>,
}

#[derive(Deserialize)]
struct EncodedBlock {
    height: u64,
    body: String,
}

fn follow(socket: &Path, sender: &SyncSender<Result<Vec<Block>>>) {
    let mut from = 1;
    loop {
        let mut has_more = false;
        let blocks = api::get(socket, &format!("blocks?from={from}")).and_then(|page: Page| {
            let blocks = page.blocks.iter().map(decode).collect::<Result<Vec<_>>>()?;
            from = blocks.last().map_or(from, |last| last.height.0 + 1);
            has_more = page.next.is_some();
            Ok(blocks)
        });
        if sender.send(blocks).is_err() {
            return;
        }
        if !has_more {
            thread::sleep(POLL_INTERVAL);
        }
    }
}

fn decode(block: &EncodedBlock) -> Result<Block> {
    let bytes = HEXLOWER.decode(block.body.as_bytes()).ok().context("a body is not hexadecimal")?;
    let body = Body::decode(&bytes).map_err(|error| anyhow!("invalid block body: {error:?}"))?;
    let transactions = body.transactions.iter().map(SignedTransaction::id).collect();
    Ok(Block { height: Height(block.height), transactions })
}
