//! Decides when the turns of a client's task are heavy: the task announces costly work, or its turns have proved costly.
//!
//! A flood of tiny requests has cheap turns, but no end. So the turns of a task with a backlog of requests count as one long turn.

use super::HeavyQueue;
use crate::tasks::{TIME_SLICE, WorkAccount};
use rustix::time::{ClockId, clock_gettime};
use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

/// Processor time that a turn may take on average. More adds to the task's debt, and less pays the debt off.
const ALLOWANCE_NS: u64 = 500_000;
/// From this debt on, the task's turns are heavy.
const HEAVY_DEBT_NS: u64 = 4_000_000;
const DEBT_NS_MAX: u64 = 2 * HEAVY_DEBT_NS;

/// What the task on this thread may do in its present turn.
#[derive(Clone, Copy, PartialEq, Eq)]
enum TurnState {
    /// The task cannot move, so it computes where it is.
    Pinned,
    /// The task shares its thread with tasks that must not wait.
    Live,
    /// The task has a thread for heavy work, and has announced no such work yet.
    Heavy,
    /// The task has a thread for heavy work, and has been using it since then.
    Working(Instant),
    /// The task waits for a heavy turn.
    Announced,
}

thread_local! {
    static TURN: Cell<TurnState> = const { Cell::new(TurnState::Pinned) };
}

/// Implements `Tasks::poll_heavy`. The first call of a heavy turn is always ready, so each such turn makes progress.
pub(in crate::real) fn poll_heavy(task: &Context<'_>) -> Poll<()> {
    match TURN.get() {
        TurnState::Pinned => {}
        TurnState::Heavy => TURN.set(TurnState::Working(Instant::now())),
        TurnState::Working(since) if since.elapsed() < TIME_SLICE => {}
        TurnState::Live | TurnState::Working(_) | TurnState::Announced => {
            TURN.set(TurnState::Announced);
            task.waker().wake_by_ref();
            return Poll::Pending;
        }
    }
    Poll::Ready(())
}

/// The cost of one client's task. Only the task's own turns change it.
pub(in crate::real) struct ClientWork {
    account: Arc<WorkAccount>,
    pub(super) heavy: Arc<HeavyQueue>,
    debt_ns: AtomicU64,
    has_announced: AtomicBool,
}

/// A turn that is under way.
pub(super) struct ClientTurn<'a> {
    work: &'a ClientWork,
    /// The thread's processor time at the start. Reading it is a system call, so only a task with a debt is measured.
    processor_time: Option<Duration>,
}

impl ClientWork {
    pub(in crate::real) fn new(account: Arc<WorkAccount>, heavy: Arc<HeavyQueue>) -> ClientWork {
        ClientWork { account, heavy, debt_ns: AtomicU64::new(0), has_announced: AtomicBool::new(false) }
    }

    pub(super) fn may_move(&self) -> bool {
        !self.account.stays_live()
    }

    pub(super) fn is_heavy(&self) -> bool {
        self.has_announced.load(Relaxed) || self.debt_ns.load(Relaxed) >= HEAVY_DEBT_NS
    }

    pub(super) fn begin_live_turn(&self) -> ClientTurn<'_> {
        self.begin(if self.may_move() { TurnState::Live } else { TurnState::Pinned })
    }

    pub(super) fn begin_heavy_turn(&self) -> ClientTurn<'_> {
        self.begin(TurnState::Heavy)
    }

    fn begin(&self, state: TurnState) -> ClientTurn<'_> {
        TURN.set(state);
        ClientTurn { work: self, processor_time: (self.debt_ns.load(Relaxed) > 0).then(thread_time) }
    }
}

impl ClientTurn<'_> {
    pub(super) fn end(self, took: Duration) {
        let ClientWork { account, debt_ns, has_announced, .. } = self.work;
        account.add_worked(took);
        let state = TURN.replace(TurnState::Pinned);
        has_announced.store(state == TurnState::Announced, Relaxed);
        let debt = match state {
            // Announced work costs no debt, so the client's next small request is live again.
            TurnState::Working(_) | TurnState::Announced => return,
            TurnState::Pinned => 0,
            TurnState::Live | TurnState::Heavy => {
                let used = self.processor_time.map(|before| thread_time().saturating_sub(before));
                let allowance_ns = if account.has_backlog() { 0 } else { ALLOWANCE_NS };
                debt_after(debt_ns.load(Relaxed), took, used, allowance_ns)
            }
        };
        debt_ns.store(debt, Relaxed);
    }
}

/// A turn may have taken long only because the kernel preempted it. So without its processor time `used`, a turn causes
/// just enough debt to have the next turns measured.
fn debt_after(debt_ns: u64, took: Duration, used: Option<Duration>, allowance_ns: u64) -> u64 {
    let debt_max_ns = if used.is_some() { DEBT_NS_MAX } else { HEAVY_DEBT_NS - ALLOWANCE_NS };
    (debt_ns + used.unwrap_or(took).as_nanos() as u64).saturating_sub(allowance_ns).min(debt_max_ns)
}

fn thread_time() -> Duration {
    Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::{ALLOWANCE_NS, Duration, HEAVY_DEBT_NS, debt_after};

    /// Returns whether a task is heavy after turns that each took a second, and used these microseconds.
    fn is_heavy_after(used_micros: &[u64]) -> bool {
        let turn = |debt: u64, used: &u64| {
            debt_after(debt, Duration::from_secs(1), (debt > 0).then(|| Duration::from_micros(*used)), ALLOWANCE_NS)
        };
        used_micros.iter().fold(0, turn) >= HEAVY_DEBT_NS
    }

    #[test]
    fn only_processor_time_makes_a_task_heavy() {
        assert!((1..50).all(|turns| !is_heavy_after(&vec![50; turns])));
        assert!(is_heavy_after(&[9_000, 50, 50, 50, 9_000, 50, 50, 50]));
        assert!(!is_heavy_after(&[[900_000; 9], [50; 9]].concat()));
    }

    #[test]
    fn cheap_turns_make_a_task_heavy_only_while_its_backlog_lasts() {
        let cheap = Duration::from_micros(100);
        let after = |debt: u64, turns: usize, allowance_ns: u64| {
            (0..turns).fold(debt, |debt, _| debt_after(debt, cheap, (debt > 0).then_some(cheap), allowance_ns))
        };
        assert_eq!(after(0, 1_000, ALLOWANCE_NS), 0);
        assert!(after(0, 10, 0) < HEAVY_DEBT_NS);
        let flooded = after(0, 1_000, 0);
        assert!(flooded >= HEAVY_DEBT_NS);
        assert_eq!(after(flooded, 20, ALLOWANCE_NS), 0);
    }
}
