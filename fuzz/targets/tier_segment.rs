//! libFuzzer's way into `ottla_fuzz::tier_segment`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| ottla_fuzz::tier_segment(data));
