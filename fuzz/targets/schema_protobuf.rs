//! libFuzzer's way into `ottla_fuzz::schema_protobuf`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| ottla_fuzz::schema_protobuf(data));
