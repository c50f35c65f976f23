//! Real nodes: whole processes and sockets on this machine, as people and programs use them. One
//! program, so that it is linked once and tests that wait run beside others:
//! `cargo test-all --test nodes mesh::` runs those of one file.

// They use Unix sockets, signals and shells. `.ci/windows` tests the Windows programs.
#![cfg(unix)]
#![allow(clippy::unwrap_used, reason = "a test fails where it is surprised")]
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "a failed test shows what led to it")]

mod alerts;
mod api;
#[cfg(feature = "s3")]
mod bucket;
mod causes;
mod chat;
mod cli;
mod closing;
mod cluster;
mod console;
mod contest;
mod crashes;
mod damage;
#[path = "../../../host/tests/shared/deadline.rs"]
mod deadline;
mod disk;
mod docs;
mod doctor;
mod embedded;
mod epochs;
mod events;
mod export;
#[cfg(target_os = "linux")]
mod ext4;
mod fair;
mod fast_clock;
#[cfg(feature = "s3")]
mod fault;
mod first_minute;
mod first_rules;
mod full_game;
mod game;
#[cfg(slow_tests)]
mod gateway;
mod group;
mod guards;
mod hands;
mod history;
mod hostile;
mod http;
mod idempotency;
#[cfg(target_os = "linux")]
mod idle;
mod isolated;
mod joining;
mod keepsakes;
mod kill;
mod lan;
mod laptop;
mod layout;
mod light;
mod limits;
mod manual;
mod mesh;
mod missing;
mod names;
mod next_step;
mod night;
mod operate;
mod outage;
mod output;
mod output_files;
mod outside;
mod paths;
mod plugins;
mod private;
mod process;
mod reads;
mod receipts;
mod released;
mod requests;
mod rescue;
mod restored;
mod scores;
mod seat;
mod short_code;
#[path = "../../../host/tests/shared/skip.rs"]
mod skip;
mod smol;
#[cfg(target_os = "linux")]
mod stalls;
mod stopping;
mod successor;
mod support;
mod terminal;
mod terms;
mod tiers;
mod tournament;
mod validate;
mod wait;
mod walkthrough;
mod web;
mod words;
mod year;

use bitcraps_protocol::testing::sampling;
