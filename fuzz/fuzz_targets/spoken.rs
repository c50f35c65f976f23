#![no_main]
libfuzzer_sys::fuzz_target!(|bytes: &[u8]| bitcraps_host::fuzzing::spoken(bytes));
