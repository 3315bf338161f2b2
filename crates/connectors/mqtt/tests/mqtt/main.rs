//! The MQTT source against a scripted server on loopback.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod delivery;
mod faults;
mod mock;
mod task;
