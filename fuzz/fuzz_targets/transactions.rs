#![no_main]
use bitcraps_sim::fuzzing::transactions;
// Fills caches first, so that their coverage is not credited to an input.
libfuzzer_sys::fuzz_target!(init: transactions(&[]), |bytes: &[u8]| transactions(bytes));
