//! Whole brokers with tiered storage, which die at each step of a copy and of a deletion, over a store that fails:
//! 1. Every committed record that has not expired is readable, with one value for each offset.
//! 2. A local segment disappears only if a finished copy covers it.
//! 3. After a quiet time, the store holds exactly the objects of finished segments.
//! 4. Read-committed consumers and share groups see no aborted record.

mod checks;
mod cluster;
pub(crate) mod copies;
mod losses;
mod scenes;
mod starts;
mod story;
mod tripwire;
mod writers;

pub(crate) use story::run;
