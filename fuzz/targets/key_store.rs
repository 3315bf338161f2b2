//! libFuzzer's way into `ottla_fuzz::key_store`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| ottla_fuzz::key_store(data));
