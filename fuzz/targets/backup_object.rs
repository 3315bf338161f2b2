//! libFuzzer's way into `ottla_fuzz::backup_object`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| ottla_fuzz::backup_object(data));
