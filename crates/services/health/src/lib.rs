//! One verdict on a cluster, for the tools, the console and the metric.
//!
//! [`survey`] reads [`facts`] with Kafka's own requests. The rest is pure: [`findings::find`] turns facts into findings,
//! [`jobs`] gives all long-running work one shape, and [`stop`] judges the same facts without one node.
#![forbid(unsafe_code)]

pub mod facts;
pub mod findings;
pub mod jobs;
#[cfg(test)]
mod sample;
pub mod stop;
pub mod survey;
pub mod words;
