//! Consensus alone: honest validators in a full mesh agree on blocks of eight bytes.
//!
//! Each validator signs and verifies for itself, decodes its own copy of every message, and encodes
//! its journal into memory. Nothing is executed, and no dice are thrown.

use std::collections::VecDeque;
use std::time::Duration;

use bitcraps_protocol::block::{Commitments, Height, View};
use bitcraps_protocol::consensus::{
    Config, Consensus, Demand, Input, JournalState, Message, Output,
};
use bitcraps_protocol::event::{LinkId, Record};
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::{decode, encode};
use bytes::Bytes;

use crate::cases::votes::Committee;
use crate::cpu_time;

/// The latency of all links: δ.
pub const DELTA: Duration = Duration::from_millis(10);

/// The number of blocks before the measurement, in which timeouts adapt and caches fill.
pub const WARM_UP: u64 = 20;

/// The cost and latency of some final blocks.
#[derive(Clone, Copy, Debug)]
pub struct Measured {
    /// The CPU time of all validators together.
    pub time: Duration,
    /// The mean time from a proposal until its block is final at the last validator, in δ.
    pub finality: f64,
    /// The mean time between blocks, in δ.
    pub block_time: f64,
}

/// Runs until this many blocks after the warm-up are final at all validators. Votes are broadcast,
/// unless the next leader `gathers` them.
pub fn measure(validators: u16, blocks: u64, gathers: bool) -> Measured {
    let gathers_from = if gathers { 1 } else { usize::MAX };
    let config = Config { gathers_from, gathers_early: true, ..Config::default() };
    let mut network = Network::new(validators, config);
    let first = network.run_until_final(Height(WARM_UP));
    let start = cpu_time();
    let last = network.run_until_final(Height(WARM_UP + blocks));
    let time = cpu_time() - start;
    let measured = &network.blocks[WARM_UP as usize..][..blocks as usize];
    let finality: Duration = measured.iter().map(|it| it.last_final.since(it.proposed)).sum();
    let mean = |total: Duration| total.div_duration_f64(DELTA) / blocks as f64;
    Measured { time, finality: mean(finality), block_time: mean(last.since(first)) }
}

struct Network {
    now: Time,
    validators: Vec<Consensus>,
    journals: Vec<Vec<Record>>,
    /// In order of arrival, because all links have the same latency.
    in_flight: VecDeque<Frame>,
    /// The blocks from height 1 on.
    blocks: Vec<Progress>,
}

struct Frame {
    arrives: Time,
    from: usize,
    to: usize,
    bytes: Bytes,
}

struct Progress {
    proposed: Time,
    /// The number of validators at which the block is final, and when the last of them learned it.
    finals: usize,
    last_final: Time,
}

impl Network {
    fn new(count: u16, config: Config) -> Self {
        let committee = Committee::new(count);
        let start = |key| {
            let mut validator = committee.validator(key, config);
            validator.resume(Time::ZERO, 0, JournalState::Known);
            validator
        };
        let mut network = Self {
            now: Time::ZERO,
            validators: committee.keys.iter().map(start).collect(),
            journals: vec![Vec::new(); count.into()],
            in_flight: VecDeque::new(),
            blocks: Vec::new(),
        };
        for index in 0..count.into() {
            for (other, key) in committee.keys.iter().enumerate().filter(|it| it.0 != index) {
                let link = LinkId(other as u64);
                network.handle(index, Input::LinkUp { link, peer: key.peer() });
            }
            network.handle(index, Input::Demand(Demand { content: true, brisk: true }));
        }
        network
    }

    /// Returns the time at which the block became final at the last validator.
    fn run_until_final(&mut self, height: Height) -> Time {
        loop {
            let block = self.blocks.get(height.0 as usize - 1);
            if let Some(block) = block.filter(|it| it.finals == self.validators.len()) {
                return block.last_final;
            }
            let Frame { arrives, from, to, bytes } =
                self.in_flight.pop_front().expect("honest validators never fall silent");
            if arrives > self.now {
                self.advance_to(arrives);
            }
            let link = LinkId(from as u64);
            match decode(&bytes, bytes.len()).expect("it was encoded") {
                // As a node does in a full mesh.
                Message::Vote(vote) => {
                    self.validators[to].handle_unrelayed_vote(self.now, link, vote);
                    self.drain(to);
                }
                message => self.handle(to, Input::Received { link, message }),
            }
        }
    }

    fn advance_to(&mut self, now: Time) {
        self.now = now;
        for index in 0..self.validators.len() {
            if self.validators[index].deadline().is_some_and(|deadline| deadline <= now) {
                self.handle(index, Input::Tick);
            }
        }
    }

    fn handle(&mut self, index: usize, input: Input) {
        self.validators[index].handle(self.now, input);
        self.drain(index);
    }

    fn drain(&mut self, index: usize) {
        while let Some(output) = self.validators[index].poll() {
            if let Some(response) = self.perform(index, output) {
                self.validators[index].handle(self.now, response);
            }
        }
    }

    /// Executes an output of the validator with this index, and returns the response, if any.
    fn perform(&mut self, index: usize, output: Output) -> Option<Input> {
        match output {
            Output::Persist(position, entry) => {
                self.journals[index].push(entry.into());
                return Some(Input::Persisted(position));
            }
            Output::Build { parent, view: View(view), height, .. } => {
                assert_eq!(view, height.0, "no view fails");
                self.blocks.push(Progress { proposed: self.now, finals: 0, last_final: self.now });
                let body = Bytes::copy_from_slice(&view.to_be_bytes());
                return Some(Input::Built { parent, body, commitments: Commitments::default() });
            }
            Output::Validate(block) => {
                return Some(Input::Validated { block: block.hash(), valid: true });
            }
            Output::Broadcast { message, .. } => {
                self.send(index, (0..self.validators.len()).filter(|to| *to != index), &message);
            }
            Output::Send { link, message } => self.send(index, [link.0 as usize], &message),
            Output::Hand { link, vote } => {
                self.send(index, [link.0 as usize], &Message::Vote(vote))
            }
            Output::Decide(block, _) => {
                let block = &mut self.blocks[block.header.height.0 as usize - 1];
                block.finals += 1;
                block.last_final = self.now;
            }
            // In a full mesh, everybody hears the author.
            Output::Relay | Output::Entered(_) => {}
            output => panic!("unexpected without faults: {output:?}"),
        }
        None
    }

    fn send(&mut self, from: usize, to: impl IntoIterator<Item = usize>, message: &Message) {
        let bytes = Bytes::from(encode(message));
        let frame = |to| Frame { arrives: self.now + DELTA, from, to, bytes: bytes.clone() };
        self.in_flight.extend(to.into_iter().map(frame));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_takes_two_hops_and_finality_three() {
        let measured = measure(4, 20, false);
        assert_eq!((measured.block_time, measured.finality), (2.0, 3.0));
    }

    #[test]
    fn vote_aggregation_adds_two_hops_to_finality() {
        let measured = measure(7, 20, true);
        assert_eq!((measured.block_time, measured.finality), (2.0, 5.0));
    }
}
