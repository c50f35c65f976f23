//! Reads pages of final blocks on a thread of its own, so that no request delays the node.

use std::io;
use std::path::Path;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;
use std::time::Duration;

use bitcraps_protocol::block::Height;
use bytes::Bytes;

use super::blocks::Blocks;
use super::index::Index;
use super::{JournalError, Location};

/// The number of pages that can wait. The next request blocks its caller.
const WAITING_PAGES: usize = 1024;
/// The time without requests after which the thread closes its segment.
const IDLE_TIME: Duration = Duration::from_secs(1);

/// The callback for the records of a page.
pub type OnPage = Box<dyn FnOnce(Result<Vec<(Height, Bytes)>, JournalError>) + Send>;

/// A request for consecutive final blocks.
pub struct PageRequest {
    /// The page starts with the first stored block at or above this height.
    pub from: Height,
    /// The maximum number of blocks.
    pub blocks: u64,
    /// The size after which the page ends.
    pub bytes: usize,
    /// Runs on the reading thread.
    pub on_page: OnPage,
}

/// A request, with the heights of its blocks and what the index knows of their locations.
type Job = (PageRequest, Vec<(Height, Option<Location>)>);

/// The reading thread, which ends after this is dropped.
pub(super) struct Pages(SyncSender<Job>);

impl Pages {
    pub(super) fn start(directory: &Path) -> io::Result<Self> {
        let (sender, jobs) = sync_channel(WAITING_PAGES);
        let blocks = Blocks::new(directory);
        thread::Builder::new().name("bitcraps-blocks".into()).spawn(move || run(blocks, &jobs))?;
        Ok(Self(sender))
    }

    /// Starts reading a page. All blocks of `index` must have been written.
    pub(super) fn read(&self, request: PageRequest, index: &Index) {
        let heights = index.heights(request.from, request.blocks);
        let located = heights.map(|height| (height, index.before(height))).collect();
        self.0.send((request, located)).expect("the thread runs until this is dropped");
    }
}

fn run(mut blocks: Blocks, jobs: &Receiver<Job>) {
    loop {
        let job = jobs.recv_timeout(IDLE_TIME).or_else(|_| {
            blocks.close();
            jobs.recv()
        });
        let Ok((PageRequest { bytes, on_page, .. }, located)) = job else { return };
        on_page(read(&mut blocks, located, bytes));
    }
}

fn read(
    blocks: &mut Blocks,
    located: Vec<(Height, Option<Location>)>,
    limit: usize,
) -> Result<Vec<(Height, Bytes)>, JournalError> {
    let (mut page, mut size) = (Vec::new(), 0);
    for (height, indexed) in located {
        let Some(bytes) = blocks.load(height, indexed)? else { break };
        size += bytes.len();
        page.push((height, bytes));
        if size > limit {
            break;
        }
    }
    Ok(page)
}
