#![no_main]
use bitcraps_protocol::fuzzing::session;
// Fills caches first, so that their coverage is not credited to an input.
libfuzzer_sys::fuzz_target!(init: session(&[]), |bytes: &[u8]| session(bytes));
