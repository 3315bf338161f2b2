//! `RemoteStorage` on simulated time, over a store in memory with faults.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod damage;
mod plugin;
mod reads;
mod uploads;
mod world;
