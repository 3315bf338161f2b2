//! The graph of operators: what the user has described, under Kafka's names, in Kafka's order, cut into sub-topologies.

mod build;
mod building;
mod describe;
mod error;
mod graph;
mod java;
mod lower;
mod optimize;
mod pattern;
mod physical;
mod picture;
mod step;
mod topology;
mod windowing;

pub(crate) use building::{Building, Entry, Made, Maker, TimeNeeds, WatermarkClose};
pub use error::TopologyError;
pub(crate) use pattern::TopicPattern;
pub(crate) use physical::{Kind, Processor, Target, Topic};
pub use step::AutoOffsetReset;
pub(crate) use step::{Cogrouped, Effect, JoinForeign, JoinStreams, Naming, Operation, Shuffle, Step, StepId};
pub use topology::{Optimize, Topology};
pub(crate) use topology::{Plan, Settled};
pub(crate) use windowing::Windowing;
