//! The tools for topics and their partitions.

pub(crate) mod delete_records;
pub(crate) mod get_offsets;
pub(crate) mod leader_election;
mod partition_file;
pub(crate) mod reassign_partitions;
pub(crate) mod replica_verification;
pub(crate) mod tables;
pub(crate) mod tiers;
pub(crate) mod topic_command;
pub(crate) mod transactions;
