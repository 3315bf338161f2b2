//! `ottla sql test`: runs statements on sample rows without a broker, and compares what the queries write.

mod bench;
#[cfg(test)]
mod captured;
#[cfg(test)]
mod examples;
#[cfg(test)]
mod ksqldb;
#[cfg(test)]
mod limits;
#[cfg(test)]
mod members;
#[cfg(test)]
mod model;
#[cfg(test)]
mod queries;
#[cfg(test)]
mod random_queries;
#[cfg(test)]
mod records;
#[cfg(test)]
mod rewrites;
#[cfg(test)]
mod samples;
mod script;
#[cfg(test)]
mod selects;
#[cfg(test)]
mod stored_plans;
#[cfg(test)]
mod text_views;
#[cfg(test)]
mod times;
#[cfg(test)]
mod view_judge;
#[cfg(test)]
mod view_numbers;
mod views;

#[cfg(test)]
pub(crate) use bench::TestBench;
pub use script::{TestOutcome, TestRunner};
