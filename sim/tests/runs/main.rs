//! Tests of the simulator's public interface and commands, in one binary so that they overlap.

mod cli;
mod compat;
mod crash_everywhere;
mod deploy;
mod diagnosis;
mod extensions;
mod isolated;
mod networks;
mod regressions;
mod reports;
mod restores;
mod shell;
mod verdicts;
mod waits;
