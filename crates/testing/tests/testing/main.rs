//! The test broker, as the tests of its users see it.

mod admin;
mod broker;
mod client;
mod faults;
mod releases;
mod time;
