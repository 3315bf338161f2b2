//! libFuzzer's way into `ottla_fuzz::kerberos_token`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| ottla_fuzz::kerberos_token(data));
