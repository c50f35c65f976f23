#![no_main]
use bitcraps_protocol::fuzzing::night;
// Fills caches first, so that their coverage is not credited to an input.
libfuzzer_sys::fuzz_target!(init: night(&[]), |bytes: &[u8]| night(bytes));
