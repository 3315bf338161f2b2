//! A broker on real sockets and real directories.

#[allow(dead_code, unreachable_pub, reason = "each test program uses a part of it")]
#[macro_use]
#[path = "../raw/mod.rs"]
mod raw;

mod admin;
mod classic_groups;
mod compaction;
mod configs;
mod connections;
mod directories;
mod groups;
mod lag;
mod large;
mod many_threads;
mod moves;
mod older_release;
mod quotas;
mod records;
mod running_settings;
mod sasl;
mod shares;
mod streams_groups;
mod three_nodes;
mod timings;
mod topics;
mod transactional_offsets;
mod transactions;
