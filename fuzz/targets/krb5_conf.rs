//! libFuzzer's way into `ottla_fuzz::krb5_conf`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| ottla_fuzz::krb5_conf(data));
