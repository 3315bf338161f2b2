//! What log compaction goes by, as plain numbers.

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
