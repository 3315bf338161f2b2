//! libFuzzer's way into `ottla_fuzz::tls_records`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| ottla_fuzz::tls_records(data));
