//! `GET /v1/tables/{id}/hands`: the hands of a table as a hand file, produced while it is read.

use std::collections::VecDeque;

use bitcraps_api::{CauseCode, Code, RequestError};
use bitcraps_practice::hands;
use bitcraps_practice::hands::HandLine;
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::TableId;
use bytes::Bytes;

use super::answer::{ErrorBody, json_line};
use super::blocking::spawn_blocking;
use super::reads::reader::Reader;
use super::{Hands, ask};
use crate::runtime::Handle;

/// The hands of a table, from its opening to the latest finalized block at the time of the
/// request. If an error occurs midway, the last line is an error body, which is never a valid line
/// of a hand file.
pub struct HandFile {
    handle: Handle,
    /// `None` once all blocks are processed.
    hands: Option<Hands>,
    height: Height,
    end: Height,
    lines: VecDeque<Bytes>,
}

impl HandFile {
    /// Starts exporting the hands of `table`, which may be closed.
    pub(super) async fn of(reader: &Reader<'_>, table: TableId) -> Result<Self, RequestError> {
        let find = reader.query(|node| {
            (node.state().meta().next_table, node.header().height, node.genesis().clone())
        });
        let (next_table, end, genesis) = find.await?;
        check_has_existed(table, next_table)?;
        Ok(Self {
            handle: reader.handle.clone(),
            hands: Some(Hands::new(table, &genesis)),
            height: Height(0),
            end,
            lines: VecDeque::new(),
        })
    }

    /// Returns the next line. Not cancel-safe.
    pub(super) async fn next(&mut self) -> Option<Bytes> {
        while self.lines.is_empty() && self.hands.is_some() {
            if let Err(error) = self.advance().await {
                self.hands = None;
                return Some(json_line(&ErrorBody { error }));
            }
        }
        self.lines.pop_front()
    }

    /// Processes the next batch of blocks, or finishes the export.
    async fn advance(&mut self) -> Result<(), RequestError> {
        if let Some(hands) = self.hands.take_if(|_| self.height >= self.end) {
            self.lines.extend(hands.finish().into_iter().map(format_line));
        }
        let Some(mut hands) = self.hands.take() else { return Ok(()) };
        let next = self.height.next();
        let blocks = ask::blocks(&self.handle, next).await?;
        if blocks.first().is_none_or(|(first, _)| *first != next) {
            let message = format!("this node does not keep block {next}: ask another one");
            return Err(RequestError::new(Code::NotFound, CauseCode::BLOCKS_MISSING, message));
        }
        let (mut height, end) = (self.height, self.end);
        let apply = move || {
            let mut lines = VecDeque::new();
            for (at, block) in blocks {
                if at != height.next() || height >= end {
                    break;
                }
                height = at;
                lines.extend(hands.apply(&block)?.into_iter().map(format_line));
            }
            Ok((Some(hands), height, lines))
        };
        (self.hands, self.height, self.lines) = spawn_blocking(apply).await?;
        Ok(())
    }
}

fn format_line(line: HandLine) -> Bytes {
    hands::line(line).into()
}

pub(super) fn check_has_existed(table: TableId, next_table: TableId) -> Result<(), RequestError> {
    if table > TableId(0) && table < next_table {
        return Ok(());
    }
    let message = format!("there has never been a table {}", table.0);
    Err(RequestError::new(Code::NotFound, CauseCode::NO_SUCH_TABLE.with(table.0), message))
}
