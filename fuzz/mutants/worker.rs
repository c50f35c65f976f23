//! Runs inputs of any fuzz target with any mutant, for `fuzz/mutants/run`. That script builds this
//! file as a fuzz target, so that it shares the targets' build, but libFuzzer never gets control.
//!
//! Each line of standard input gets one line in response. Inputs are in hexadecimal.
//!
//! | request | response |
//! |---|---|
//! | `inputs TARGET` | the target's seeds, and for `peer` its sweep |
//! | `run TARGET MUTANT INPUT` | `passed REACHED…`, or `failed MESSAGE` |

#![no_main]

use std::sync::Mutex;
use std::{io, panic, process};

use bitcraps_protocol::fuzzing::Target;
use bitcraps_protocol::mutants;

/// The message of the last panic.
static FAILURE: Mutex<String> = Mutex::new(String::new());

fn serve() {
    panic::set_hook(Box::new(|panic| {
        *FAILURE.lock().expect("no holder panics") = panic.to_string().replace('\n', " ");
    }));
    for line in io::stdin().lines() {
        let line = line.expect("requests are text");
        let words = Vec::from_iter(line.split(' '));
        let target = bitcraps_fuzz::targets().find(|target| target.name == words[1]);
        let target = target.expect("the script names a target");
        let response = match words[..] {
            ["inputs", _] => inputs(&target),
            ["run", _, mutant, input] => {
                run(&target, mutant.parse().expect("it is a number"), &from_hex(input))
            }
            _ => panic!("{line:?} is not a request"),
        };
        println!("{response}");
    }
    process::exit(0);
}

fn inputs(target: &Target) -> String {
    let mut inputs = (target.seeds)();
    if target.name == "peer" {
        inputs.extend(bitcraps_fuzz::simulated::peer::sweep());
    }
    let to_hex =
        |input: &Vec<u8>| String::from_iter(input.iter().map(|byte| format!("{byte:02x}")));
    Vec::from_iter(inputs.iter().map(to_hex)).join(" ")
}

fn run(target: &Target, mutant: u32, input: &[u8]) -> String {
    mutants::activate(mutant);
    mutants::take_reached();
    if panic::catch_unwind(|| (target.body)(input)).is_err() {
        return format!("failed {}", FAILURE.lock().expect("no holder panics"));
    }
    let reached = String::from_iter(mutants::take_reached().iter().map(|id| format!(" {id}")));
    format!("passed{reached}")
}

fn from_hex(text: &str) -> Vec<u8> {
    let byte = |at| u8::from_str_radix(&text[at..at + 2], 16).expect("it is hexadecimal");
    (0..text.len()).step_by(2).map(byte).collect()
}

libfuzzer_sys::fuzz_target!(init: serve(), |_input: &[u8]| {});
