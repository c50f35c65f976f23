#![no_main]
use bitcraps_protocol::fuzzing::keyring;
// Fills caches first, so that their coverage is not credited to an input.
libfuzzer_sys::fuzz_target!(init: keyring(&[]), |bytes: &[u8]| keyring(bytes));
