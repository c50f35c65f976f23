#![no_main]
use bitcraps_sim::fuzzing::craps;
// Fills caches first, so that their coverage is not credited to an input.
libfuzzer_sys::fuzz_target!(init: craps(&[]), |bytes: &[u8]| craps(bytes));
