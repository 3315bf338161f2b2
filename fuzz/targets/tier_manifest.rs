//! libFuzzer's way into `ottla_fuzz::tier_manifest`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| ottla_fuzz::tier_manifest(data));
