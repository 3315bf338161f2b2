//! libFuzzer's way into `ottla_fuzz::schema_json`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| ottla_fuzz::schema_json(data));
