#![no_main]
use bitcraps_protocol::fuzzing::mesh;
// Fills caches first, so that their coverage is not credited to an input.
libfuzzer_sys::fuzz_target!(init: mesh(&[]), |bytes: &[u8]| mesh(bytes));
