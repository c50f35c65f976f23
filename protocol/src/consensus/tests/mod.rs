//! Tests of consensus: a small network under random schedules, a single machine step by step, and a
//! model check of all votes about one view.

mod catch_up;
mod certificates;
mod coin_lock;
mod compact_proposals;
mod deferred;
mod epochs;
mod gathering;
mod guards;
mod jumps;
mod proof_cases;
mod rules;
mod schedules;
mod serving;
mod steps;
mod vote_sync;
mod wire;

use super::cluster;
