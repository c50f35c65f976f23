//! Checks the notices that nodes send their clients against the chain. A notice about a height
//! that the oracle has not reached waits until it has.

use bitcraps_protocol::block::{Height, View};
use bitcraps_protocol::chain::{Operation, TableId, TransactionId};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::craps::{Dice, Round};
use bitcraps_protocol::event::{Command, CommandError, CommandId, Notice};
use bitcraps_protocol::wire::Hash;

use super::crypto::{hash, hash_bytes, unwrap_signed};
use super::model::Effects;
use super::{Final, same};

/// A false or missing notice: the node, and what is wrong.
pub(super) type Complaint = (usize, String);

/// The chain's results, and each node's notices about them.
#[derive(Clone, Debug, Default)]
pub(super) struct Clients {
    nodes: SortedMap<usize, Client>,
    included: SortedMap<TransactionId, Included>,
    rolls: SortedMap<(TableId, Round), Roll>,
    /// Transactions that a node has reported as failed.
    failed: SortedMap<TransactionId, (usize, CommandError)>,
    /// Operations whose refusal a light node has confirmed, and that it has not signed again.
    refused: SortedMap<TransactionId, (usize, Hash)>,
    waiting: SortedMap<Height, Vec<(usize, Notice)>>,
}

/// The client of one process.
#[derive(Clone, Debug, Default)]
struct Client {
    /// Whether the node executes blocks. A light node knows less, and may leave details out.
    is_full: bool,
    /// The newest height that it has reported.
    height: Height,
    /// Accepted commands without a result, each with the hash of its operation.
    open: SortedMap<CommandId, Option<Hash>>,
    ended: SortedSet<CommandId>,
    /// Blocks with transactions that it has reported during the current event.
    executed: Vec<Height>,
}

#[derive(Clone, Debug)]
struct Included {
    height: Height,
    operation: Hash,
    opened: Option<TableId>,
}

#[derive(Clone, Debug)]
struct Roll {
    view: View,
    settled: Option<Dice>,
    /// The first node that showed dice before the settlement.
    shown: Option<(usize, Dice)>,
}

impl Clients {
    /// Takes the effects of the newest of `blocks`.
    pub(super) fn block(&mut self, blocks: &[Final], effects: &Effects) -> Result<(), Complaint> {
        let height = Height(blocks.len() as u64);
        for executed in &effects.executed {
            let (id, operation) = (executed.id, fingerprint(&executed.transaction.operation));
            self.included.insert(id, Included { height, operation, opened: executed.opened });
            if let Some((node, _)) = self.refused.get(&id) {
                return Err((*node, was_refused(id, height)));
            }
            if let Some((node, rejection)) = self.failed.get(&id) {
                return Err((*node, took_effect(id, rejection, height)));
            }
        }
        for (roll, dice) in &effects.settled {
            let known = self.rolls.get_mut(&(roll.table, roll.round)).expect("it was thrown");
            known.settled = Some(*dice);
            if let Some((node, shown)) = known.shown {
                same("the roll that it showed", &shown, dice).map_err(|why| (node, why))?;
            }
        }
        for roll in &effects.rolled {
            let thrown = Roll { view: roll.view, settled: None, shown: None };
            let frozen = self.rolls.insert((roll.table, roll.round), thrown);
            if let Some((node, dice)) = frozen.and_then(|it| it.shown) {
                return Err((node, format!("it showed {dice} for a roll that is redrawn")));
            }
        }
        for (node, notice) in self.waiting.remove(&height).unwrap_or_default() {
            self.verify(blocks, node, &notice).map_err(|why| (node, why))?;
        }
        Ok(())
    }

    /// Records that a new process starts with a state of this height.
    pub(super) fn restarted(&mut self, node: usize, height: Height) {
        let client = self.nodes.entry(node).or_default();
        *client = Client { is_full: client.is_full, height, ..Client::default() };
    }

    pub(super) fn is_included(&self, id: &TransactionId) -> bool {
        self.included.contains_key(id)
    }

    pub(super) fn has_state(&mut self, node: usize) {
        self.nodes.entry(node).or_default().is_full = true;
    }

    /// Records an operation at a light node, which may sign a refused transaction again.
    pub(super) fn attempted(&mut self, node: usize, operation: &Operation) {
        let attempt = (node, fingerprint(operation));
        self.refused.retain(|_, refused| *refused != attempt);
    }

    /// Records that a light node has reported an operation as refused for certain.
    pub(super) fn refused(
        &mut self,
        node: usize,
        id: CommandId,
        operation: &Operation,
    ) -> Result<(), String> {
        self.refused.insert(id, (node, fingerprint(operation)));
        self.included.get(&id).map_or(Ok(()), |it| Err(was_refused(id, it.height)))
    }

    pub(super) fn submitted(
        &mut self,
        node: usize,
        id: CommandId,
        command: &Command,
    ) -> Result<(), String> {
        let operation = match command {
            Command::Operate(operation) => Some(fingerprint(operation)),
            Command::Submit(signed) => {
                same("a command's id", &id, &hash_bytes("transaction", &unwrap_signed(signed).0))?;
                None
            }
            Command::Upgrade => None,
            Command::Say { .. } | Command::Rotate { .. } | Command::Endorse { .. } => return Ok(()),
        };
        // Signing the same operation with the same nonce again gives the same id.
        if self.failed.get(&id).is_some_and(|(by, _)| *by == node) {
            self.failed.remove(&id);
        }
        let client = self.nodes.entry(node).or_default();
        client.ended.remove(&id);
        // Under rules 1, an upgrade is no transaction and has no result.
        client.open.extend((*command != Command::Upgrade).then_some((id, operation)));
        Ok(())
    }

    pub(super) fn notified(
        &mut self,
        blocks: &[Final],
        node: usize,
        notice: &Notice,
    ) -> Result<(), String> {
        let client = self.nodes.entry(node).or_default();
        if let Notice::Done { transaction: id, .. } | Notice::Failed { transaction: Some(id), .. } =
            notice
            && !client.ended.insert(*id)
        {
            return Err(format!("the result of command {id:?} is reported twice"));
        }
        let height = match notice {
            Notice::Finalized { height, transactions, .. } => {
                client.height = *height;
                client.executed.extend((*transactions > 0).then_some(*height));
                *height
            }
            Notice::Done { height, .. } => *height,
            Notice::Rolled { .. } | Notice::Settled { .. } => client.height,
            Notice::Failed { transaction: Some(id), error, .. } => {
                client.open.remove(id);
                self.failed.insert(*id, (node, error.clone()));
                let included = self.included.get(id);
                return included.map_or(Ok(()), |block| Err(took_effect(*id, error, block.height)));
            }
            Notice::InDoubt { transaction, is_last: true, .. } => {
                client.open.remove(transaction);
                return Ok(());
            }
            _ => return Ok(()),
        };
        if height.0 > blocks.len() as u64 {
            self.waiting.entry(height).or_default().push((node, notice.clone()));
            return Ok(());
        }
        self.verify(blocks, node, notice)
    }

    /// Checks that a node, after an event, has reported its commands in the blocks it executed.
    pub(super) fn came_to_rest(&mut self, node: usize) -> Result<(), String> {
        let Some(client) = self.nodes.get_mut(&node) else { return Ok(()) };
        for height in std::mem::take(&mut client.executed) {
            let is_in =
                |id: &&CommandId| self.included.get(id).is_some_and(|it| it.height == height);
            if let Some(id) = client.open.keys().filter(is_in).find(|id| !client.ended.contains(id))
            {
                return Err(format!(
                    "command {id:?} is final at height {height}, but not reported"
                ));
            }
        }
        Ok(())
    }

    fn verify(&mut self, blocks: &[Final], node: usize, notice: &Notice) -> Result<(), String> {
        let client = self.nodes.entry(node).or_default();
        let unthrown = || format!("it reports {notice:?}, but no final block has that roll");
        match *notice {
            Notice::Finalized { height, view, hash, time, transactions } => {
                let Some(block) = height.0.checked_sub(1).map(|it| &blocks[it as usize]) else {
                    return Ok(());
                };
                let header = &block.header;
                same(
                    "a reported block",
                    &(view, hash, time),
                    &(header.view, block.hash, header.time),
                )?;
                // A node that has the block only from a header or a snapshot reports none.
                if transactions > 0 {
                    same(
                        "the reported number of transactions",
                        &transactions,
                        &block.transactions,
                    )?;
                }
                Ok(())
            }
            Notice::Done { transaction: id, height, table, .. } => {
                let missing =
                    || format!("command {id:?} is reported done, but is in no final block");
                let included = self.included.get(&id).ok_or_else(missing)?;
                // A light node that has no proof of the block reports where it saw the nonce used.
                if client.is_full || height < included.height {
                    same("the reported height of a command", &height, &included.height)?;
                }
                if client.open.remove(&id).flatten().is_some_and(|it| it != included.operation) {
                    return Err(format!("command {id:?} is done, but as another operation"));
                }
                if client.is_full || table.is_some() {
                    same(
                        "the table that a command is said to have opened",
                        &table,
                        &included.opened,
                    )?;
                }
                Ok(())
            }
            Notice::Rolled { table, round, dice, view } => {
                let roll = self.rolls.get_mut(&(table, round)).ok_or_else(unthrown)?;
                same("the reported view of a roll", &view, &roll.view)?;
                let (_, first) = *roll.shown.get_or_insert((node, dice));
                same("a reported roll", &dice, &roll.settled.unwrap_or(first))
            }
            Notice::Settled { table, round, dice } => {
                let roll = self.rolls.get(&(table, round)).ok_or_else(unthrown)?;
                same("a reported settlement", &Some(dice), &roll.settled)
            }
            _ => Ok(()),
        }
    }
}

fn fingerprint(operation: &Operation) -> Hash {
    hash("simulated command", operation)
}

fn was_refused(id: TransactionId, height: Height) -> String {
    format!("command {id:?} is reported as refused, but is final at height {height}")
}

fn took_effect(id: TransactionId, rejection: &CommandError, height: Height) -> String {
    format!("command {id:?} is reported as failed ({rejection:?}), but is final at height {height}")
}
