//! The real outside of a machine: tokio for sockets, timers and tasks, the page cache and named threads for disks.

mod clock;
mod control;
mod crew;
mod disk;
mod file;
mod lane;
mod limits;
mod lock;
mod names;
mod net;
pub mod platform;
mod process;
mod runtime;
mod sleepers;
mod sync_pool;
mod syscall;
mod tasks;

#[cfg(test)]
mod tests;

pub use disk::RealDisk;
pub use limits::process_reserves;
pub use names::resolve_peer;
pub use process::{ProcessMetrics, host_name, raise_file_limit, user_id};
pub use runtime::{Runtime, host_of_caller, stop_signal};
pub use sleepers::RuntimeThreads;
pub use syscall::refuse_name_plugins;
