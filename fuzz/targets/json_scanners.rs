//! libFuzzer's way into `ottla_fuzz::json_scanners`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| ottla_fuzz::json_scanners(data));
