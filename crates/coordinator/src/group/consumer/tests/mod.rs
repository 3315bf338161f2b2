//! Tests of KIP-848 groups.

mod assignors;
mod beside_kafka;
mod hashes;
pub(in crate::group) mod scene;
mod script;
mod walks;
