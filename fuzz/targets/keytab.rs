//! libFuzzer's way into `ottla_fuzz::keytab`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| ottla_fuzz::keytab(data));
