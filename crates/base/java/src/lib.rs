//! What Java's library does, where Kafka's settings and formats show it.
#![forbid(unsafe_code)]

pub mod date;
pub mod duration;
pub mod float;
pub mod hash;
pub mod pattern;
pub mod re2;
pub mod zone;
