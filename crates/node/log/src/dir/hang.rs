//! Notices a disk that hangs. A slow disk completes a write now and then, and is left alone.
//!
//! If work waits and no write completes, a thread of its own writes and syncs one byte. That tells a hung disk from a
//! directory thread that has a long job.

use super::LogDir;
use ottla_host::disk::{Open, write_all_at};
use std::io;
use std::sync::Arc;
use std::time::Duration;

const PROBE: &str = ".ottla-probe";
const LOOK_INTERVAL: Duration = Duration::from_secs(2);
/// Looks without any completed write, 20 s in all. Looks are counted, because a paused process must not blame its disk.
const IDLE_LOOKS_MAX: u32 = 10;

impl LogDir {
    /// Returns whether the disk has stopped completing writes. That ends when it responds again.
    #[must_use]
    pub fn is_hung(&self) -> bool {
        self.is_hung.get()
    }

    /// Waits until the disk hangs.
    pub async fn until_hung(&self) {
        self.is_hung.until(|is_hung| is_hung).await;
    }

    /// Keeps [`LogDir::is_hung`] up to date until the directory fails.
    pub async fn watch_for_hangs(self: Arc<Self>) {
        while !self.is_offline() {
            let before = self.write_progress();
            let reads = [&self.readers, &self.urgent_readers].map(|pool| (pool, pool.usage()));
            let thread = self.host.tasks.offload(&self.lane, Box::new(|| ()));
            let is_thread_busy = self.host.within(LOOK_INTERVAL, thread).await.is_none();
            self.host.sleep(LOOK_INTERVAL).await;
            let has_waiting_work = is_thread_busy
                || reads.iter().any(|(pool, usage)| pool.is_stuck_since(*usage))
                || self.has_waiting_writes();
            if has_waiting_work && self.write_progress() == before {
                self.await_probe().await;
            }
        }
    }

    /// Returns a number that changes when a write completes. With a journal, an append to the page cache proves nothing.
    fn write_progress(&self) -> u64 {
        self.journal().map_or_else(|| self.appends.progressed_at().0, |journal| journal.durable_block())
    }

    fn has_waiting_writes(&self) -> bool {
        self.appends.are_under_way() || self.journal().is_some_and(|journal| !journal.await_newest().are_durable())
    }

    async fn await_probe(self: &Arc<Self>) {
        let own = self.clone();
        // An error is a response too, and the writes that meet it deal with it.
        let mut probe = self.host.tasks.offload(&format!("{} probe", self.lane), Box::new(move || drop(own.probe())));
        let dir = self.path.display();
        let mut before = self.write_progress();
        let mut idle_looks = 0;
        while self.host.within(LOOK_INTERVAL, &mut probe).await.is_none() {
            let progress = self.write_progress();
            idle_looks = if progress == before { idle_looks + 1 } else { 0 };
            before = progress;
            if idle_looks == IDLE_LOOKS_MAX {
                tracing::error!(%dir, "the disk hangs, so replicas in sync on other brokers take over; check the device with dmesg");
                self.is_hung.change(|_| true);
            }
        }
        if self.is_hung() {
            tracing::info!(%dir, "the disk responds again");
            self.is_hung.change(|_| false);
        }
    }

    fn probe(&self) -> io::Result<()> {
        let path = self.path.join(PROBE);
        let file = self.disk().open(&path, Open::Create)?;
        let synced = write_all_at(&*file, &[0], 0).and_then(|()| file.sync());
        self.disk().remove_file(&path).and(synced)
    }
}
