//! The memory of requests and responses.
//!
//! A connection pays for the buffers that it holds, and not for the lengths that its client announces. Only the growth of
//! a buffer can wait: a request that is whole is carried out, which frees its memory. Partial requests cannot block each
//! other for good, because the one that has waited longest may exceed the limit.

#[cfg(test)]
mod tests;

use ottla_host::striped::Padded;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::task::{Context, Poll, Waker};

/// The last quarter of a budget is kept for requests up to this length.
const SMALL_REQUEST: usize = 64 << 10;
/// The most that is kept free for the rest of a woken request, since its announced length may be untrue.
const PROMISED_MAX: usize = 1 << 20;

/// Memory that many connections share.
pub(crate) struct MemoryBudget {
    limit: usize,
    used: Padded<AtomicUsize>,
    /// The length of `waiters`. A waiter raises it before it reads `used`, and a release lowers `used` before it reads this.
    waiting: AtomicUsize,
    next_ticket: AtomicU64,
    /// By ticket, the oldest first. Lock order: a leaf.
    waiters: Mutex<BTreeMap<u64, Waiter>>,
}

/// A step by which the buffer of a partial request grows.
#[derive(Clone, Copy, Debug)]
pub(super) struct Growth {
    /// Bytes of the buffer so far.
    pub(super) held: usize,
    pub(super) further: usize,
    /// Length of the whole request.
    pub(super) length: usize,
}

/// A request that had to wait. It keeps its place until it is whole.
struct Waiter {
    growth: Growth,
    /// None while it reads.
    waker: Option<Waker>,
}

/// One connection's part of a budget.
pub(super) struct Account {
    budget: Arc<MemoryBudget>,
    bytes: usize,
    ticket: Option<u64>,
}

impl MemoryBudget {
    pub(super) fn new(limit: usize) -> Arc<MemoryBudget> {
        Arc::new(MemoryBudget {
            limit,
            used: Padded::default(),
            waiting: 0.into(),
            next_ticket: 0.into(),
            waiters: Mutex::default(),
        })
    }

    pub(crate) fn limit(&self) -> usize {
        self.limit
    }

    pub(crate) fn used(&self) -> usize {
        self.used.load(SeqCst)
    }

    /// Returns the number of partial requests that have had to wait.
    pub(crate) fn waiting(&self) -> usize {
        self.waiting.load(SeqCst)
    }

    /// Returns whether half of the budget is free even after `bytes`. Buffers may then be larger than what has arrived.
    pub(super) fn is_ample(&self, bytes: usize) -> bool {
        self.used() + bytes < self.limit / 2
    }

    /// Returns the use after `growth`, if that is within the limit.
    fn after(&self, used: usize, growth: Growth) -> Option<usize> {
        let limit = if growth.length <= SMALL_REQUEST { self.limit } else { self.limit / 4 * 3 };
        Some(used + growth.further).filter(|used| *used <= limit)
    }

    fn try_take(&self, growth: Growth) -> bool {
        self.used.try_update(SeqCst, SeqCst, |used| self.after(used, growth)).is_ok()
    }

    /// Returns whether `ticket` may exceed the limit. Even the oldest waits while whole requests fill the budget, as behind a
    /// disk that hangs. Those end without further memory.
    fn may_exceed(&self, waiters: &BTreeMap<u64, Waiter>, ticket: u64) -> bool {
        let of_waiters = || waiters.values().map(|waiter| waiter.growth.held).sum();
        waiters.keys().next() == Some(&ticket) && self.used().saturating_sub(of_waiters()) < self.limit
    }

    /// Wakes as many waiters as can finish. If more were woken, each would get a part, and all would wait again.
    fn wake(&self) {
        let mut waiters = self.waiters.lock();
        let used = self.used();
        let oldest = waiters.keys().next().copied().filter(|ticket| self.may_exceed(&waiters, *ticket));
        let mut promised = 0;
        let mut wakers = Vec::new();
        for (ticket, Waiter { growth, waker }) in waiters.iter_mut() {
            let ahead = if growth.length <= SMALL_REQUEST { 0 } else { promised };
            if Some(*ticket) == oldest || self.after(used + ahead, *growth).is_some() {
                promised += growth.length.saturating_sub(growth.held).min(PROMISED_MAX);
                wakers.extend(waker.take());
            }
        }
        drop(waiters);
        wakers.into_iter().for_each(Waker::wake);
    }
}

impl Account {
    pub(super) fn new(budget: &Arc<MemoryBudget>) -> Account {
        Account { budget: budget.clone(), bytes: 0, ticket: None }
    }

    pub(super) fn budget(&self) -> &MemoryBudget {
        &self.budget
    }

    /// Sets the bytes that the connection holds. They are in memory already, so this never waits.
    pub(super) fn set(&mut self, bytes: usize) {
        let before = std::mem::replace(&mut self.bytes, bytes);
        if bytes > before {
            self.budget.used.fetch_add(bytes - before, SeqCst);
        } else if bytes < before {
            self.budget.used.fetch_sub(before - bytes, SeqCst);
            if self.budget.waiting() > 0 {
                self.budget.wake();
            }
        }
    }

    /// Pays for `growth` once the budget allows it.
    pub(super) fn poll_grow(&mut self, task: &Context<'_>, growth: Growth) -> Poll<()> {
        let budget = &*self.budget;
        if self.ticket.is_some() || !budget.try_take(growth) {
            let ticket = *self.ticket.get_or_insert_with(|| budget.next_ticket.fetch_add(1, SeqCst));
            let mut waiters = budget.waiters.lock();
            let is_new = waiters.insert(ticket, Waiter { growth, waker: Some(task.waker().clone()) }).is_none();
            budget.waiting.store(waiters.len(), SeqCst);
            if budget.may_exceed(&waiters, ticket) {
                budget.used.fetch_add(growth.further, SeqCst);
            } else if !budget.try_take(growth) {
                drop(waiters);
                if is_new {
                    // The oldest waiter may have waited for the memory of this request.
                    budget.wake();
                }
                return Poll::Pending;
            }
            waiters.insert(
                ticket,
                Waiter { growth: Growth { held: growth.held + growth.further, ..growth }, waker: None },
            );
        }
        self.bytes += growth.further;
        Poll::Ready(())
    }

    /// Gives up the place among the waiters, because the request is whole or the connection is not read.
    pub(super) fn leave_queue(&mut self) {
        let Some(ticket) = self.ticket.take() else { return };
        let mut waiters = self.budget.waiters.lock();
        waiters.remove(&ticket);
        self.budget.waiting.store(waiters.len(), SeqCst);
        drop(waiters);
        self.budget.wake();
    }
}

impl Drop for Account {
    fn drop(&mut self) {
        self.set(0);
        self.leave_queue();
    }
}
