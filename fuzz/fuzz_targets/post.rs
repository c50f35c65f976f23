#![no_main]
use bitcraps_protocol::fuzzing::post;
// Fills caches first, so that their coverage is not credited to an input.
libfuzzer_sys::fuzz_target!(init: post(&[]), |bytes: &[u8]| post(bytes));
