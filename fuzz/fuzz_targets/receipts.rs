#![no_main]
use bitcraps_protocol::fuzzing::receipts;
// Fills caches first, so that their coverage is not credited to an input.
libfuzzer_sys::fuzz_target!(init: receipts(&[]), |bytes: &[u8]| receipts(bytes));
