//! Finds what proves a roll: among the newest that the node remembers, or in its blocks.

use bitcraps_api::no_receipt;
use bitcraps_protocol::chain::{Genesis, State, TableId};
use bitcraps_protocol::craps::Round;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::receipt::{Material, NoReceipt};
use bitcraps_store::history::{Facts, NoBlocks};

use super::elsewhere::elsewhere;
use super::{Code, Failure, ask};
use crate::runtime::Handle;

/// What the state says of a roll that the node does not remember.
enum Said {
    /// There has never been such a table.
    NoTable,
    /// The table has not come to this roll; its next one is this.
    NotYet(Round),
    /// It was thrown, or the table is closed.
    Maybe,
}

impl Said {
    fn of(state: &State, id: TableId, round: Round) -> Self {
        match state.table(id) {
            None if id == TableId(0) || id >= state.meta().next_table => Self::NoTable,
            Some(entry) if round >= entry.table.round() => Self::NotYet(entry.table.round()),
            Some(_) | None => Self::Maybe,
        }
    }
}

/// What proves a roll: the node remembers the newest ones, and the others are found in its journal.
pub(super) async fn find_material(
    handle: &Handle,
    table: TableId,
    round: Round,
) -> Result<(Material, Genesis), Failure> {
    let find = move |node: &Node| {
        let said = Said::of(node.state(), table, round);
        let found = node.rolls().material(table, round);
        (found, said, node.genesis().clone(), node.header().height.0)
    };
    let (found, said, genesis, newest) = ask::query(handle, find).await?;
    match (found, said) {
        (Ok(material), _) => return Ok((material, genesis)),
        (Err(NoReceipt::Unknown), Said::Maybe) => {}
        (Err(NoReceipt::Unknown), Said::NoTable) => {
            let message = format!("there has never been a table {}", table.0);
            return Err(Failure::new(Code::NotFound, message));
        }
        (Err(NoReceipt::Unknown), Said::NotYet(next)) => {
            let (table, round, next) = (table.0, round.0, next.0);
            let message = format!(
                "roll {round} of table {table} has not been thrown: the next one there is {next}"
            );
            return Err(Failure::new(Code::NotFound, message));
        }
        (Err(none), _) => return Err(no_receipt(none)),
    }
    let history = handle.history().ok_or_else(Failure::halted)?;
    history.catch_up(newest).await;
    elsewhere(move || match history.material(table, round)? {
        Ok(material) => Ok((material, genesis)),
        Err(why) => Err(not_here(table, round, &why, history.facts()?, newest)),
    })
    .await
}

/// Why the node's blocks do not prove a roll that was thrown, if it ever was.
fn not_here(
    TableId(table): TableId,
    Round(round): Round,
    why: &NoBlocks,
    facts: Option<Facts>,
    newest: u64,
) -> Failure {
    const ASK: &str = "ask a node that keeps all blocks (history = \"archive\")";
    let of = format!("roll {round} of table {table}");
    let facts = match (why, facts) {
        (NoBlocks::Unproved(none), _) => return no_receipt(*none),
        (_, Some(facts)) if facts.height >= newest => facts,
        (_, facts) => {
            let height = facts.map_or(0, |facts| facts.height);
            let message = format!(
                "the node is still reading its blocks, {height} of {newest} so far; try again later"
            );
            return Failure::new(Code::Busy, message);
        }
    };
    let message = match why {
        NoBlocks::Removed(height) => format!(
            "{of} was thrown in block {height}, which this node has removed to save space: {ASK}"
        ),
        NoBlocks::TooSlow => {
            let message = format!("executing the blocks before {of} took too long; try again");
            return Failure::new(Code::Busy, message);
        }
        NoBlocks::NoRoll { newest: Some(last) } if round > *last => {
            format!("there is no {of}: the table was closed after roll {last}")
        }
        NoBlocks::NoRoll { .. } | NoBlocks::Unproved(_) if facts.begins == 0 => {
            format!("there is no {of}")
        }
        NoBlocks::NoRoll { .. } | NoBlocks::Unproved(_) => {
            let begins = facts.begins;
            let why = match facts.fetched {
                true => {
                    "this node joined with the state of a later block, and never had those before"
                }
                false => "this node has removed its oldest blocks to save space",
            };
            format!("{of} was thrown before block {begins}, if ever, and {why}: {ASK}")
        }
    };
    Failure::new(Code::NotFound, message)
}
