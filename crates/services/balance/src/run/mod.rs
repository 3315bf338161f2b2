//! Reads the facts of a cluster and carries plans out.

mod balancer;
mod dead;
mod factor;
mod inspect;
mod job;
mod mover;
mod observe;
mod throttles;
pub(crate) mod ways;

pub use balancer::Balancer;
#[cfg(test)]
pub(crate) use dead::DEAD_BROKER_MS;
pub use factor::{FactorPlan, FactorStep};
#[cfg(test)]
pub(crate) use inspect::explain;
pub use inspect::explain_name;
pub use job::Job;
pub use mover::Copied;
pub use observe::BALANCER_ENABLE;
#[cfg(test)]
pub(crate) use observe::measured;
