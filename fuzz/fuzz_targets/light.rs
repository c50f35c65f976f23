#![no_main]
use bitcraps_protocol::fuzzing::light;
// Fills caches first, so that their coverage is not credited to an input.
libfuzzer_sys::fuzz_target!(init: light(&[]), |bytes: &[u8]| light(bytes));
