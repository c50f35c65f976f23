//! The clients' requests and responses, and the chain to compare them with. This is the format of
//! `--save-history`. Times are microseconds since the start of the run, on one monotonic clock.

use std::path::PathBuf;

use anyhow::{bail, ensure};
use bitcraps_protocol::chain::{Body, Operation};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::journal::Entry;
use bitcraps_store::journal;
use serde::Serialize;

use crate::cli::args::Fault;

/// The first bytes of a saved history.
pub(super) const PREFIX: &[u8] = br#"{"outages":["#;

/// The requests are in the order of their ends.
#[derive(Debug, Default, Serialize)]
pub(super) struct History {
    pub(super) outages: Vec<Outage>,
    pub(super) writes: Vec<Write>,
    pub(super) reads: Vec<Read>,
    /// The final chain, by height.
    pub(super) blocks: SortedMap<u64, Block>,
}

/// A node, and a period in which it had a request or a fault.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Span {
    pub(super) node: String,
    pub(super) start_us: u64,
    pub(super) end_us: u64,
}

#[derive(Debug, Serialize)]
pub(super) struct Outage {
    #[serde(flatten)]
    pub(super) span: Span,
    pub(super) round: u64,
    pub(super) fault: Fault,
}

/// A payment, which its amount identifies.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Payment {
    pub(super) to: String,
    pub(super) amount: u64,
    pub(super) key: Option<String>,
    /// The number of earlier attempts.
    pub(super) retry: u32,
}

/// One attempt at a payment.
#[derive(Debug, Serialize)]
pub(super) struct Write {
    #[serde(flatten)]
    pub(super) span: Span,
    #[serde(flatten)]
    pub(super) payment: Payment,
    #[serde(flatten)]
    pub(super) outcome: Outcome,
    pub(super) id: Option<String>,
    pub(super) error: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "effect", rename_all = "snake_case")]
pub(super) enum Outcome {
    Final { height: u64 },
    None,
    Unknown,
}

/// A request for a balance.
#[derive(Debug, Serialize)]
pub(super) struct Read {
    #[serde(flatten)]
    pub(super) span: Span,
    pub(super) account: String,
    #[serde(flatten)]
    pub(super) demand: Demand,
    /// `None` if the request failed.
    pub(super) balance: Option<u64>,
    pub(super) height: Option<u64>,
    pub(super) block: Option<String>,
    pub(super) error: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "demand", content = "min_height", rename_all = "snake_case")]
pub(super) enum Demand {
    Ordinary,
    MinHeight(u64),
    Fresh,
}

#[derive(Debug, Serialize)]
pub(super) struct Block {
    pub(super) hash: String,
    pub(super) transfers: Vec<Transfer>,
}

#[derive(Clone, Debug, Serialize)]
pub(super) struct Transfer {
    pub(super) id: String,
    pub(super) to: String,
    pub(super) amount: u64,
}

impl Write {
    /// Returns the height at which the payment was reported final.
    pub(super) const fn height(&self) -> Option<u64> {
        match self.outcome {
            Outcome::Final { height } => Some(height),
            Outcome::None | Outcome::Unknown => None,
        }
    }
}

/// Decodes the blocks in the journals of stopped nodes, with their transfers above the height
/// `after`. Fails unless they form one chain.
pub(super) fn read_chain(nodes: &[PathBuf], after: u64) -> anyhow::Result<SortedMap<u64, Block>> {
    let mut blocks = SortedMap::new();
    for node in nodes {
        let (name, mut stored) = (node.display(), Vec::new());
        let findings = journal::check(&journal::directory(node), |record| {
            if let Ok(Entry::Decided(decided)) = Entry::from_bytes(&record.bytes) {
                stored.push(decided.block);
            }
        })?;
        if let Some(damage) = findings.damage {
            bail!("{name}: {damage}");
        }
        for block in stored {
            let height = block.header.height.0;
            for (height, hash) in [(height - 1, block.header.parent.hash), (height, block.hash())] {
                let new = Block { hash: hash.to_string(), transfers: Vec::new() };
                let is_same = blocks.entry(height).or_insert(new).hash == hash.to_string();
                ensure!(is_same, "{name} has a conflicting block at height {height}");
            }
            if height > after {
                let transfers = transfers(&Body::decode(&block.body)?)?;
                blocks.insert(height, Block { hash: block.hash().to_string(), transfers });
            }
        }
    }
    Ok(blocks)
}

fn transfers(body: &Body) -> anyhow::Result<Vec<Transfer>> {
    let mut transfers = Vec::new();
    for signed in body.transactions.iter() {
        let transaction = signed.read()?;
        if let Operation::Transfer { to, amount } = &transaction.operation
            && !transaction.does_nothing()
        {
            let id = signed.id().to_string();
            transfers.push(Transfer { id, to: to.to_string(), amount: amount.0 });
        }
    }
    Ok(transfers)
}
