#![no_main]
use bitcraps_sim::fuzzing::world;
// Fills caches first, so that their coverage is not credited to an input.
libfuzzer_sys::fuzz_target!(init: world(&[]), |bytes: &[u8]| world(bytes));
