//! Tests of KIP-848 groups.

mod assignors;
mod beside_kafka;
mod hashes;
pub(in crate::group) mod scene;
pub(in crate::group) mod script;
mod walks;
