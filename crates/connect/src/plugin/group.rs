//! A child process that leads a process group.

use ottla_host::Host;
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, WaitIdStatus, kill_process_group, waitid};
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

    /// Returns how the process has ended, if it has. Its id stays reserved.
    pub(super) fn status(&self) -> Option<WaitIdStatus> {
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        waitid(WaitId::Pid(Pid::from_child(self.child.as_ref()?)), options).ok()?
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
