//! Early writeback on files that record their calls.

use super::{RANGE_BYTES, WAITING_MAX, Writeback};
use ottla_host::File;
use ottla_sim::Sim;
use std::io::{self, IoSlice};
use std::os::fd::BorrowedFd;
use std::sync::{Arc, Mutex};
use std::time::Duration;

type Calls = Arc<Mutex<Vec<String>>>;

#[derive(Debug)]
struct Recording {
    name: char,
    calls: Calls,
}

impl Recording {
    fn file(name: char, calls: &Calls) -> Arc<dyn File> {
        Arc::new(Recording { name, calls: Arc::clone(calls) })
    }

    fn record(&self, verb: &str, at: u64, len: u64) {
        assert_eq!(len, RANGE_BYTES);
        self.calls.lock().unwrap().push(format!("{verb} {}{}", self.name, at / RANGE_BYTES));
    }
}

impl File for Recording {
    fn start_writeback(&self, at: u64, len: u64) -> io::Result<()> {
        self.record("start", at, len);
        Ok(())
    }

    fn wait_for_writeback(&self, at: u64, len: u64) {
        self.record("wait", at, len);
    }

    fn read_at(&self, _: &mut [u8], _: u64) -> io::Result<usize> {
        unreachable!("writeback does not read")
    }

    fn write_at(&self, _: &[IoSlice<'_>], _: u64) -> io::Result<usize> {
        unreachable!("writeback changes no bytes")
    }

    fn len(&self) -> io::Result<u64> {
        unreachable!("writeback knows its ranges")
    }

    fn set_len(&self, _: u64) -> io::Result<()> {
        unreachable!("writeback changes no length")
    }

    fn reserve(&self, _: u64) -> io::Result<()> {
        unreachable!("writeback reserves nothing")
    }

    fn sync(&self) -> io::Result<()> {
        unreachable!("a sync would take the file's errors from the flush")
    }

    fn read_ahead(&self, _: u64, _: u64) -> io::Result<()> {
        unreachable!("writeback does not read")
    }

    fn is_cached(&self, _: u64, _: u64) -> bool {
        true
    }

    fn descriptor(&self) -> Option<BorrowedFd<'_>> {
        None
    }
}

/// Lets the thread finish, and returns its calls since the last such look.
async fn settled(sim: &Sim, calls: &Calls) -> Vec<String> {
    sim.sleep(Duration::from_secs(1)).await;
    std::mem::take(&mut *calls.lock().unwrap())
}

#[test]
fn a_fourth_range_starts_only_after_the_oldest_has_ended_also_in_another_file_and_after_a_pause() {
    Sim::run(7, async |sim: Sim| {
        let tasks = sim.node("broker").host().tasks;
        let calls = Calls::default();
        let files = ['a', 'b'].map(|name| Recording::file(name, &calls));
        let writeback = Writeback::new("log-dir");
        writeback.add(&*tasks, &files[0], 0, 3 * RANGE_BYTES);
        assert_eq!(settled(&sim, &calls).await, ["start a0", "start a1", "start a2"]);
        writeback.add(&*tasks, &files[1], 5 * RANGE_BYTES, 2 * RANGE_BYTES);
        assert_eq!(settled(&sim, &calls).await, ["wait a0", "start b5", "wait a1", "start b6"]);
    });
}

#[test]
fn ranges_beyond_the_bound_are_left_to_the_kernel_and_later_ones_are_written() {
    Sim::run(7, async |sim: Sim| {
        let tasks = sim.node("broker").host().tasks;
        let calls = Calls::default();
        let file = Recording::file('a', &calls);
        let writeback = Writeback::new("log-dir");
        writeback.add(&*tasks, &file, 0, 5000 * RANGE_BYTES);
        let started = settled(&sim, &calls).await.iter().filter(|call| call.starts_with("start")).count();
        assert_eq!(started, WAITING_MAX);
        writeback.add(&*tasks, &file, 5000 * RANGE_BYTES, RANGE_BYTES);
        assert_eq!(settled(&sim, &calls).await.last().unwrap(), "start a5000");
    });
}

#[test]
fn a_waiting_range_does_not_keep_its_file_open() {
    Sim::run(7, async |sim: Sim| {
        let tasks = sim.node("broker").host().tasks;
        let calls = Calls::default();
        let kept = Recording::file('b', &calls);
        let writeback = Writeback::new("log-dir");
        writeback.add(&*tasks, &Recording::file('a', &calls), 0, 4 * RANGE_BYTES);
        writeback.add(&*tasks, &kept, 0, RANGE_BYTES);
        assert_eq!(settled(&sim, &calls).await, ["start b0"]);
    });
}
