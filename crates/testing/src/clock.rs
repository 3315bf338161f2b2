//! The clocks of the broker, which a test moves ahead.

use ottla_host::tasks::TaskHandle;
use ottla_host::{BoxFuture, Clock, Host, Monotonic, Tasks, WallClock};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// How far the clocks of the broker are ahead of the machine's.
#[derive(Clone, Default, Debug)]
pub(crate) struct Ahead(watch::Sender<Duration>);

impl Ahead {
    /// A host like `host` whose clocks are as far ahead as this.
    pub(crate) fn moved(&self, host: Host) -> Host {
        let clock = Arc::new(Moved { clock: host.clock, ahead: self.clone() });
        let tasks = Arc::new(Timed { tasks: host.tasks, ahead: self.clone() });
        Host { clock, tasks, ..host }
    }

    /// Moves both clocks, and ends the timers whose time has come by that.
    pub(crate) fn advance(&self, by: Duration) {
        self.0.send_modify(|ahead| *ahead = ahead.saturating_add(by));
    }
}

struct Moved {
    clock: Arc<dyn Clock>,
    ahead: Ahead,
}

impl Clock for Moved {
    fn monotonic(&self) -> Monotonic {
        self.clock.monotonic() + *self.ahead.0.borrow()
    }

    fn uptime(&self) -> Monotonic {
        self.clock.uptime() + *self.ahead.0.borrow()
    }

    fn wall(&self) -> WallClock {
        let ahead = i64::try_from(self.ahead.0.borrow().as_millis()).unwrap_or(i64::MAX);
        WallClock(self.clock.wall().0.saturating_add(ahead))
    }
}

struct Timed {
    tasks: Arc<dyn Tasks>,
    ahead: Ahead,
}

impl Tasks for Timed {
    fn spawn(&self, name: &str, task: BoxFuture<'static, ()>) -> Arc<dyn TaskHandle> {
        self.tasks.spawn(name, task)
    }

    fn spawn_brief(&self, name: &str, task: BoxFuture<'static, ()>) -> Arc<dyn TaskHandle> {
        self.tasks.spawn_brief(name, task)
    }

    fn sleep_until(&self, deadline: Monotonic) -> BoxFuture<'static, ()> {
        let (tasks, ahead) = (self.tasks.clone(), self.ahead.clone());
        Box::pin(async move {
            let mut moves = ahead.0.subscribe();
            loop {
                let moved = *moves.borrow_and_update();
                let on_machine = Monotonic(0) + (deadline - (Monotonic(0) + moved));
                tokio::select! {
                    biased;
                    () = tasks.sleep_until(on_machine) => return,
                    // An error would mean that `ahead` is gone, but this future holds it.
                    _ = moves.changed() => {}
                }
            }
        })
    }

    fn offload(&self, lane: &str, work: Box<dyn FnOnce() + Send>) -> BoxFuture<'static, ()> {
        self.tasks.offload(lane, work)
    }
}
