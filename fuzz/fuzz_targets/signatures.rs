#![no_main]
use bitcraps_protocol::fuzzing::signatures;
// Fills caches first, so that their coverage is not credited to an input.
libfuzzer_sys::fuzz_target!(init: signatures(&[]), |bytes: &[u8]| signatures(bytes));
