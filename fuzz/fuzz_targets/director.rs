#![no_main]
use bitcraps_protocol::fuzzing::director;
// Fills caches first, so that their coverage is not credited to an input.
libfuzzer_sys::fuzz_target!(init: director(&[]), |bytes: &[u8]| director(bytes));
