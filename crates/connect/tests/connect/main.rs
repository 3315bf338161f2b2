//! Connect against a broker in the test's process.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod eager;
mod java;
mod tasks;
mod workers;
