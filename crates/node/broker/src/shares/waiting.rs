//! The fetches that wait for one share partition. A change wakes only the one that has waited longest. If that one
//! leaves records behind, it wakes the next.
//!
//! A fetch with `MinBytes` may decline the records. So it does not queue before others, and every change wakes it.

use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::sync::Notify;

/// The waiting fetches of a share partition.
#[derive(Default)]
pub(super) struct Waiting {
    /// Whether something has changed since a fetch last looked.
    has_news: AtomicBool,
    /// The oldest is first. Lock order: a leaf.
    queue: Mutex<VecDeque<Arc<Notify>>>,
    /// The fetches that wait for a minimum of bytes. Lock order: a leaf.
    watchers: Mutex<VecDeque<Arc<Notify>>>,
}

impl Waiting {
    /// Reports that records may be available.
    pub(super) fn announce(&self) {
        self.has_news.store(true, Ordering::SeqCst);
        if let Some(first) = self.queue.lock().front() {
            first.notify_one();
        }
        self.watchers.lock().iter().for_each(|bell| bell.notify_one());
    }

    /// Reports something that every fetch has to see.
    pub(super) fn announce_to_all(&self) {
        self.announce();
        self.queue.lock().iter().for_each(|bell| bell.notify_one());
    }

    /// Returns whether there was news. The caller looks at the share partition afterwards, so no change is missed.
    pub(super) fn take_news(&self) -> bool {
        self.has_news.swap(false, Ordering::SeqCst)
    }

    /// Queues a fetch until the guard is dropped. News from before is reported as if it came now.
    pub(super) fn join<'a>(&'a self, bell: &'a Arc<Notify>) -> Place<'a> {
        self.queue.lock().push_back(bell.clone());
        self.pass_on();
        Place { waiting: self, list: &self.queue, bell }
    }

    /// Wakes a fetch now and at every change, until the guard is dropped.
    pub(super) fn watch<'a>(&'a self, bell: &'a Arc<Notify>) -> Place<'a> {
        self.watchers.lock().push_back(bell.clone());
        bell.notify_one();
        Place { waiting: self, list: &self.watchers, bell }
    }

    fn pass_on(&self) {
        if self.has_news.load(Ordering::SeqCst)
            && let Some(first) = self.queue.lock().front()
        {
            first.notify_one();
        }
    }
}

/// A fetch's place in the queue.
pub(super) struct Place<'a> {
    waiting: &'a Waiting,
    list: &'a Mutex<VecDeque<Arc<Notify>>>,
    bell: &'a Arc<Notify>,
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        self.list.lock().retain(|other| !Arc::ptr_eq(other, self.bell));
        self.waiting.pass_on();
    }
}

#[cfg(test)]
mod tests {
    use super::Waiting;
    use futures_util::FutureExt;
    use std::sync::Arc;
    use tokio::sync::Notify;

    fn rung(bells: &[Arc<Notify>; 3]) -> [bool; 3] {
        bells.each_ref().map(|bell| bell.notified().now_or_never().is_some())
    }

    #[test]
    fn news_wakes_the_oldest_fetch_and_passes_on_if_that_one_leaves_without_it() {
        let (waiting, bells) = (Waiting::default(), <[Arc<Notify>; 3]>::default());
        let [first, second, _third] = bells.each_ref().map(|bell| waiting.join(bell));
        waiting.announce();
        assert_eq!(rung(&bells), [true, false, false]);
        drop(first);
        assert_eq!(rung(&bells), [false, true, false]);
        assert!(waiting.take_news());
        drop(second);
        assert_eq!(rung(&bells), [false, false, false]);
    }

    #[test]
    fn fetch_with_a_minimum_of_bytes_keeps_no_news_from_a_later_fetch() {
        let (waiting, bells) = (Waiting::default(), <[Arc<Notify>; 3]>::default());
        let _places = [waiting.watch(&bells[0]), waiting.join(&bells[1]), waiting.join(&bells[2])];
        assert_eq!(rung(&bells), [true, false, false]);
        waiting.announce();
        assert_eq!(rung(&bells), [true, true, false]);
    }
}
