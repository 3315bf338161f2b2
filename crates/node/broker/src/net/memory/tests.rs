//! Which request gets memory, and which waiter is woken.

use super::{Account, Growth, MemoryBudget};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Wake, Waker};

const LARGE: usize = 1 << 20;

#[derive(Default)]
struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::SeqCst);
    }
}

struct Reader {
    account: Account,
    woken: Arc<Woken>,
}

impl Reader {
    fn grows(&mut self, further: usize, length: usize) -> bool {
        let growth = Growth { held: self.account.bytes, further, length };
        self.account.poll_grow(&Context::from_waker(&Waker::from(self.woken.clone())), growth).is_ready()
    }

    fn is_woken(&self) -> bool {
        self.woken.0.swap(false, Ordering::SeqCst)
    }
}

/// Returns connections that hold these bytes of a budget of 100.
fn holding<const N: usize>(bytes: [usize; N]) -> [Reader; N] {
    let budget = MemoryBudget::new(100);
    bytes.map(|bytes| {
        let mut account = Account::new(&budget);
        account.set(bytes);
        Reader { account, woken: Arc::default() }
    })
}

#[test]
fn only_the_oldest_partial_request_exceeds_the_limit() {
    let [mut first, mut second] = holding([35, 35]);
    assert!(first.grows(50, LARGE) && !second.grows(50, LARGE) && first.grows(500, LARGE) && !second.is_woken());
    drop(first);
    assert!(second.is_woken() && second.grows(50, LARGE));
    assert_eq!(second.account.budget().used(), 85);
}

#[test]
fn small_request_passes_large_ones_that_wait() {
    let [mut oldest, mut large, mut small] = holding([35, 35, 0]);
    assert!(oldest.grows(10, LARGE) && !large.grows(10, LARGE) && small.grows(10, 10));
}

#[test]
fn oldest_waits_while_whole_requests_fill_the_budget() {
    let [mut whole, mut partial] = holding([100, 5]);
    assert!(!partial.grows(10, LARGE) && !partial.is_woken());
    whole.account.set(99);
    assert!(partial.is_woken() && partial.grows(10, LARGE));
}

#[test]
fn oldest_never_waits_for_another_waiter() {
    let [mut first, mut second] = holding([5, 100]);
    assert!(!first.grows(10, LARGE) && !second.grows(10, LARGE));
    assert!(first.is_woken() && first.grows(10, LARGE));
}
