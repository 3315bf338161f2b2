//! Two clusters of whole brokers that mirror each other in turn:
//! 1. Every batch in a mirror equals the source's at that offset, unless compaction has changed it.
//! 2. After a planned switch, each acknowledged record is there once, and a group neither repeats nor skips one.
//! 3. After a stop, no transaction hangs, and a new record is stored also under a producer id that the source has used.
//! 4. Without a recovery, no committed record disappears above the log start.

mod backups;
mod batches;
mod cut_off;
mod draining;
mod failures;
mod inventories;
mod readers;
mod scene;
mod site;
mod slow_registry;
mod stops;
mod story;
mod writers;

pub(crate) use story::run;
