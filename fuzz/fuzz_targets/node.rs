#![no_main]
use bitcraps_sim::fuzzing::node;
// Fills caches first, so that their coverage is not credited to an input.
libfuzzer_sys::fuzz_target!(init: node(&[]), |bytes: &[u8]| node(bytes));
