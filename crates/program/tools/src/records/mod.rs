//! The tools that write, read, measure and dump records.

pub(crate) mod console_consumer;
pub(crate) mod console_producer;
pub(crate) mod console_share_consumer;
pub(crate) mod consumer_perf_test;
pub(crate) mod dump_log;
pub(crate) mod e2e_latency;
mod events;
mod numbers;
mod pace;
mod printing;
pub(crate) mod producer_perf_test;
mod reading_speed;
pub(crate) mod share_consumer_perf_test;
pub(crate) mod verifiable_consumer;
pub(crate) mod verifiable_producer;
pub(crate) mod verifiable_share_consumer;
