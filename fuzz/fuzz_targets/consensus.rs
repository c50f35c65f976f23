#![no_main]
use bitcraps_protocol::fuzzing::consensus;
// Fills caches first, so that their coverage is not credited to an input.
libfuzzer_sys::fuzz_target!(init: consensus(&[]), |bytes: &[u8]| consensus(bytes));
