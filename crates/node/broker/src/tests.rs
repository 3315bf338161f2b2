//! Tests of whole brokers that look inside them: over sockets with an image set by hand, and in the simulated world.

mod client;
mod crashes;
mod followers;
mod opening;
#[allow(dead_code, unreachable_pub, reason = "each user takes a part of it")]
#[path = "../tests/raw/mod.rs"]
mod raw;
mod records;
mod several;
mod stalled;
