//! Copies the output of a host to the worker's log.

use super::link::Link;
use std::collections::VecDeque;
use std::sync::Arc;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader};
use tokio::net::unix::pipe::Receiver;
use tokio::sync::watch;

const LINE_BYTES_MAX: u64 = 64 << 10;
const TRACE_LINES: usize = 10;

/// The last warnings, errors and lines of the JVM itself, without the frames of stack traces.
pub(super) type Trace = VecDeque<String>;

/// A line that begins with no level, such as a frame of a stack trace, has the level of the line before it.
pub(super) async fn copy(output: Receiver, link: Arc<Link>, trace: watch::Sender<Trace>) {
    let mut output = BufReader::new(output);
    let mut line = Vec::new();
    let mut level = "WARN";
    let mut is_cut = false;
    while let Ok(length @ 1..) = (&mut output).take(LINE_BYTES_MAX).read_until(b'\n', &mut line).await {
        let was_cut = std::mem::replace(&mut is_cut, length as u64 == LINE_BYTES_MAX && !line.ends_with(b"\n"));
        // A piece of a line could end in half a secret.
        let whole = if is_cut { "(a line that is too long)".into() } else { String::from_utf8_lossy(&line) };
        let named = split_level(&whole);
        let text = link.hide(named.map_or(&*whole, |(_, rest)| rest).trim_end());
        level = named.map_or(level, |(level, _)| level);
        if !was_cut && !text.is_empty() {
            write(level, &text);
            // The JVM's own last words have no level, and may follow a message of any level.
            let is_of_jvm = named.is_none() && (text.contains("Error") || text.starts_with('#'));
            if !text.starts_with('\t') && (is_of_jvm || matches!(level, "WARN" | "ERROR" | "FATAL")) {
                trace.send_modify(|lines| {
                    lines.drain(..lines.len().saturating_sub(TRACE_LINES - 1));
                    lines.push_back(text);
                });
            }
        }
        line.clear();
    }
}

fn split_level(line: &str) -> Option<(&'static str, &str)> {
    let (word, rest) = line.split_once(' ')?;
    Some((["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"].into_iter().find(|level| *level == word)?, rest))
}

/// Java's own levels have filtered the lines, so the worker's level must not drop the detailed ones.
fn write(level: &str, text: &str) {
    match level {
        "ERROR" | "FATAL" => tracing::error!("java: {text}"),
        "WARN" => tracing::warn!("java: {text}"),
        "INFO" => tracing::info!("java: {text}"),
        detailed => tracing::info!("java: {detailed} {text}"),
    }
}
