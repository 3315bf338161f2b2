//! Plans and carries out the moves of replicas and leaders that balance a cluster or drain a broker.
//!
//! `plan` and `explain` are pure: facts in, moves or sentences out. `run` reads the facts and makes the moves through
//! [`Cluster`], with Kafka's own requests only. It keeps no state outside of the cluster, so it may be killed at any time.
#![forbid(unsafe_code)]

mod cluster;
mod error;
mod explain;
mod facts;
mod plan;
mod run;
pub mod table_report;
pub mod tables;
#[cfg(test)]
mod tests;
pub mod tiering;
pub mod timings;
pub mod words;

pub use cluster::{Cluster, Edit, Owner, Remote};
pub use error::Error;
pub use explain::Verdict;
pub use plan::{Racks, Refusal};
pub use run::ways::{Assignment, FOLLOWER_RATE, FOLLOWER_REPLICAS, LEADER_RATE, LEADER_REPLICAS, Moving, Ways};
pub use run::{BALANCER_ENABLE, Balancer, Copied, FactorPlan, FactorStep, Job, explain_name};
