//! libFuzzer's way into `ottla_fuzz::certificate_path`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| ottla_fuzz::certificate_path(data));
