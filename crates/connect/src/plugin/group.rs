//! A child process that leads a process group.

use ottla_host::Host;
use rustix::process::{Pid, Signal, kill_process_group};
use std::process::Child;

/// Kills the process and its descendants when it is dropped.
pub(super) struct ProcessGroup {
    child: Option<Child>,
    host: Host,
}

impl ProcessGroup {
    pub(super) fn new(child: Child, host: Host) -> ProcessGroup {
        ProcessGroup { child: Some(child), host }
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        let Some(mut child) = self.child.take() else { return };
        // The process has not been waited for, so its id cannot belong to another one.
        let _ = kill_process_group(Pid::from_child(&child), Signal::KILL);
        let _ = child.kill();
        let reaped = self.host.tasks.offload("connect-children", Box::new(move || drop(child.wait())));
        self.host.tasks.spawn("connector process ends", reaped);
    }
}
