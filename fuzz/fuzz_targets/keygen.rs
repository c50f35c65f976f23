#![no_main]
use bitcraps_protocol::fuzzing::keygen;
// Fills caches first, so that their coverage is not credited to an input.
libfuzzer_sys::fuzz_target!(init: keygen(&[]), |bytes: &[u8]| keygen(bytes));
