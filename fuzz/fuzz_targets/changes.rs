//! See `reprise_engine::fuzz::changes`.
#![no_main]
libfuzzer_sys::fuzz_target!(|data: &[u8]| reprise_engine::fuzz::changes(data));
