//! libFuzzer's way into `ottla_fuzz::iceberg_manifest`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| ottla_fuzz::iceberg_manifest(data));
