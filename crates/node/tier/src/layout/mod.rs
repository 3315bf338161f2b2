//! Names and bytes of the objects that hold a segment.
//!
//! The plug-in (Aiven's `tiered-storage-for-apache-kafka`) stores three objects:
//! ```text
//! .log            the segment in chunks, each optionally compressed and then encrypted
//! .indexes        five files one after the other, each optionally encrypted
//! .rsm-manifest   JSON that locates chunks and indexes; it is written last
//! ```
//! Kafka's `LocalTieredStorage` stores each file of a segment as it is.

pub mod chunks;
pub mod custom;
pub mod indexes;
pub mod manifest;
pub mod names;
pub mod scan;
pub mod seek;
mod segment;

pub use segment::{Malformed, SegmentFacts, SegmentRef};

#[cfg(test)]
mod tests;
