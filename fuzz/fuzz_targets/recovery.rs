#![no_main]
use bitcraps_sim::fuzzing::recovery;
// Fills caches first, so that their coverage is not credited to an input.
libfuzzer_sys::fuzz_target!(init: recovery(&[]), |bytes: &[u8]| recovery(bytes));
