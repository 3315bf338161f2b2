//! `ottla sql test`: runs statements on sample rows without a broker, and compares what the queries write.

mod bench;
#[cfg(test)]
mod examples;
#[cfg(test)]
mod ksqldb;
#[cfg(test)]
mod model;
mod script;

pub use script::{TestOutcome, TestRunner};
