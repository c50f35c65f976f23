#![no_main]
use bitcraps_host::fuzzing::backup;
// Fills caches first, so that their coverage is not credited to an input.
libfuzzer_sys::fuzz_target!(init: backup(&[]), |bytes: &[u8]| backup(bytes));
