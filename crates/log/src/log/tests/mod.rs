//! Rules of a log.

mod appends;
mod compaction;
mod crashes;
mod damage;
mod durable;
mod legacy;
mod model;
mod recovery;
mod relocation;
mod truncation;
mod world;
