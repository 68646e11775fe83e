//! See `reprise_engine::fuzz::memcached`.
#![no_main]
libfuzzer_sys::fuzz_target!(|data: &[u8]| reprise_engine::fuzz::memcached(data));
