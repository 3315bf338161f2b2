//! Log compaction.

use ottla_host::setting::Value;

use super::Given;
use crate::settings::config::cleaner::CleanerConfig;

fn fraction(read: &Given<'_>, name: &'static str) -> f64 {
    match read.value(name) {
        Some(Value::Fraction(number)) => number,
        Some(Value::Boolean(_) | Value::Number(_) | Value::Text(_) | Value::List(_)) | None => {
            unreachable!("{name} is a fraction with a default")
        }
    }
}

/// Reads the settings of compaction.
pub(super) fn cleaner(read: &Given<'_>) -> CleanerConfig {
    CleanerConfig {
        threads: if read.flag("log.cleaner.enable") { read.size("log.cleaner.threads") } else { 0 },
        // A rate above what the number holds is none.
        io_bytes_per_second: fraction(read, "log.cleaner.io.max.bytes.per.second").max(1.0) as u64,
        dedupe_bytes: read.size("log.cleaner.dedupe.buffer.size"),
        dedupe_load_ppm: (fraction(read, "log.cleaner.io.buffer.load.factor").clamp(0.0, 1.0) * 1e6) as u32,
        io_buffer_bytes: read.size("log.cleaner.io.buffer.size"),
        backoff_ms: read.unsigned("log.cleaner.backoff.ms"),
    }
}
