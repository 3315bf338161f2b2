//! Share partitions and the share coordinator under killed members, moved leaders and coordinators, lost responses,
//! jumping clocks, compaction and retention: no record is lost, none whose acceptance was confirmed comes again, locks
//! are exclusive and end on time, and keys keep their order.

mod checker;
mod coordinator;
mod leader;
mod log;
mod story;

pub(crate) use story::run;
