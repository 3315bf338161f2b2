//! Rules of a log.

mod appends;
mod blocks;
mod checkpoints;
mod clocks;
mod compaction;
mod crashes;
mod damage;
mod derived;
mod durable;
mod jumps;
mod legacy;
mod model;
mod recall;
mod recovery;
mod relocation;
mod removed;
mod room;
mod tier;
mod tiered;
mod truncation;
mod world;
