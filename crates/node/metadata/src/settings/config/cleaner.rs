//! What log compaction goes by, as plain numbers.

use ottla_host::reserves::{MemoryUse, Reserves};
use std::collections::BTreeMap;

/// Threads, memory and speed of log compaction.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CleanerConfig {
    /// `log.cleaner.threads`; 0 where `log.cleaner.enable` is false.
    pub threads: usize,
    /// `log.cleaner.io.max.bytes.per.second`.
    pub io_bytes_per_second: u64,
    /// `log.cleaner.dedupe.buffer.size`, of all threads.
    pub dedupe_bytes: usize,
    /// `log.cleaner.io.buffer.load.factor`, in millionths.
    pub dedupe_load_ppm: u32,
    /// `log.cleaner.io.buffer.size`, of all threads.
    pub io_buffer_bytes: usize,
    /// `log.cleaner.backoff.ms`.
    pub backoff_ms: u64,
}

impl CleanerConfig {
    /// Fits the settings that are not `given` to the processors and the memory of a node.
    ///
    /// Each further thread brings its own buffers. Threads divide a given buffer or rate, so those keep the single thread.
    #[must_use]
    pub fn fitted(&self, given: &BTreeMap<String, String>, reserves: &Reserves) -> CleanerConfig {
        let mut fitted = self.clone();
        if given.contains_key("log.cleaner.dedupe.buffer.size") {
            return fitted;
        }
        if !given.contains_key("log.cleaner.threads") && !given.contains_key("log.cleaner.io.max.bytes.per.second") {
            let workers = reserves.workers_for(MemoryUse::Compaction, self.dedupe_bytes + self.io_buffer_bytes);
            fitted.threads *= workers;
            fitted.dedupe_bytes *= workers;
            fitted.io_buffer_bytes *= workers;
        }
        fitted.dedupe_bytes = fitted.dedupe_bytes.min(reserves.memory_for(MemoryUse::Compaction));
        fitted
    }
}
