//! Messages that no honest node would send.

use bitcraps_protocol::block::{Height, ValidatorIndex, View};
use bitcraps_protocol::chain::{Nonce, Operation, PartId, StateKey, Transaction};
use bitcraps_protocol::consensus::{Message, Request, Statement, Status};
use bitcraps_protocol::craps::{Bet, Chips, Round, Rules};
use bitcraps_protocol::fuzzing::Choices;
use bitcraps_protocol::identity::Address;
use bitcraps_protocol::light::{self, Query};
use bitcraps_protocol::simulation::{Agreement, Packet};
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::{Hash, Text};
use bytes::Bytes;

use super::driver::{SIGNATURES, START_MS};
use super::node::{Net, TABLE};

impl Net {
    /// Returns a message with a valid signature that no honest node would send.
    pub(super) fn forged(&self, other: usize, choices: &mut Choices<'_>) -> Packet {
        let status = self.victim().node().status();
        let view = match choices.below(8) {
            0 => View(u64::MAX - choices.below(4)),
            near => View((status.view.0 + 4).saturating_sub(near)),
        };
        let block = match choices.below(4) {
            0 => status.block,
            1 => Hash([choices.byte(); 32]),
            _ => self.proposed(choices).unwrap_or(status.block),
        };
        match choices.below(8) {
            kind @ 0..=4 => {
                let statement = match kind {
                    0 | 1 => Statement::Notarize { view, block, time: BlockTime(START_MS) },
                    2 | 3 => Statement::Finalize { view, block },
                    _ => {
                        let highest = View(view.0.saturating_sub(choices.below(4)));
                        Statement::Nullify { view, highest }
                    }
                };
                // The name of any validator, or of one that does not exist.
                let voter = choices.index(self.founded.identities.len()).max(1);
                self.vote(voter, statement)
            }
            5 => {
                let finalized = Height(choices.pick(&[5, 3_000, u64::MAX]));
                self.in_epoch(Message::Status(Status { view, finalized }))
            }
            6 => {
                let from = Height(choices.below(16));
                self.in_epoch(Message::Request(match choices.below(4) {
                    0 => Request::Decided { from },
                    1 => Request::Block { hash: block },
                    2 => Request::Certificate { above: view },
                    _ => Request::Notarization { at_least: view },
                }))
            }
            _ => {
                let (key, proof) = &self.founded.identities[other];
                let sender = Address { peer: key.peer(), proof: *proof };
                let transaction = Transaction {
                    sender,
                    nonce: Nonce(1 + choices.below(4)),
                    expires: Height(1_000),
                    operation: self.operation(choices),
                };
                let signed = transaction.sign(&SIGNATURES.equip(key), status.network);
                Packet::Transaction(signed.signed().clone())
            }
        }
    }

    /// Returns a vote in the current epoch, signed by the node `voter`.
    pub(super) fn vote(&self, voter: usize, statement: Statement) -> Packet {
        let (validators, context) = self.victim().node().validators();
        let index = validators.index(&self.peer(voter)).unwrap_or(ValidatorIndex(voter as u16));
        let key = SIGNATURES.equip(&self.founded.identities[voter].0);
        self.in_epoch(Message::Vote(statement.sign(index, &key, &context).into_inner()))
    }

    fn in_epoch(&self, message: Message) -> Packet {
        let (_, context) = self.victim().node().validators();
        Packet::of_agreement(context.epoch, Agreement::Consensus(message))
    }

    /// Returns a recently proposed block.
    fn proposed(&self, choices: &mut Choices<'_>) -> Option<Hash> {
        let packets = self.said.iter().filter_map(|message| Packet::decode(message).ok());
        let proposals = packets.filter_map(|packet| match packet.into_agreement() {
            Ok((_, Agreement::Consensus(Message::Proposal(it)))) => Some(it.block.hash()),
            _ => None,
        });
        let proposals: Vec<Hash> = proposals.collect();
        (!proposals.is_empty()).then(|| choices.pick(&proposals))
    }

    /// Returns an operation of a player.
    pub(super) fn operation(&self, choices: &mut Choices<'_>) -> Operation {
        let table = TABLE;
        let round = self.round();
        match choices.below(8) {
            0 => open_table(Chips(choices.below(1 << 14))),
            1 => Operation::Sit { table },
            2 | 3 => {
                let bet = choices.pick(&[Bet::Pass, Bet::Field, Bet::AnySeven, Bet::Come]);
                let amount = Chips(1 + choices.below(256));
                Operation::Bet { table, round, bet, amount }
            }
            4 | 5 => Operation::Roll { table, round },
            6 => {
                let (key, proof) = &self.founded.identities[choices.index(2)];
                let to = Address { peer: key.peer(), proof: *proof };
                Operation::Transfer { to, amount: Chips(choices.below(1 << 14)) }
            }
            _ => Operation::Stand { table },
        }
    }

    /// Returns a rarely used request.
    pub(super) fn request(&self, choices: &mut Choices<'_>) -> Packet {
        let status = self.victim().node().status();
        let table = TABLE;
        let ask = |query| Packet::AskLight(light::Request { above: Height(0), query });
        match choices.below(8) {
            0 => Packet::Hello,
            1 => Packet::AskRotation,
            2 => Packet::AskGenesis,
            3 => Packet::AskSnapshot,
            4 => {
                let key = choices.pick(&[StateKey::Meta, StateKey::Table(table)]);
                let parts = [PartId::all(0).next().expect("the whole"), PartId::holding(&key)];
                Packet::AskPart { block: status.block, part: choices.pick(&parts) }
            }
            5 => ask(Query::Headers),
            6 => ask(Query::Entry(StateKey::Table(table))),
            _ => {
                let round = Round(1 + choices.below(2));
                ask(Query::Receipt { table, round, player: None })
            }
        }
    }
}

/// Returns the operation that opens a table without a betting window.
pub(super) fn open_table(bank: Chips) -> Operation {
    let name = Text::new("t").expect("a short name");
    Operation::OpenTable { name, rules: Rules { window_ms: 0, ..Rules::default() }, bank }
}

/// Changes, removes or inserts some bytes.
pub(super) fn changed(bytes: &Bytes, choices: &mut Choices<'_>) -> Bytes {
    let mut bytes = bytes.to_vec();
    for _ in 0..=choices.below(3) {
        let at = choices.below(1 << 16) as usize % (bytes.len() + 1);
        match choices.below(5) {
            0 => bytes.truncate(at),
            1 => bytes.insert(at, choices.byte()),
            _ if at == bytes.len() => {}
            2 => bytes[at] ^= 1 << choices.below(8),
            _ => bytes[at] = choices.byte(),
        }
    }
    Bytes::from(bytes)
}
