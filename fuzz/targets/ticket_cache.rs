//! libFuzzer's way into `ottla_fuzz::ticket_cache`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| ottla_fuzz::ticket_cache(data));
