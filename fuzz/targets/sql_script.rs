//! libFuzzer's way into `ottla_fuzz::sql_script`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| ottla_fuzz::sql_script(data));
