//! Lines for the user: on standard output what was asked for, on standard error what there is to tell about it.

pub mod json;
pub(crate) mod progress;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::fstat;
use std::fmt;
use std::io::{ErrorKind, Write};
use std::sync::atomic::{AtomicBool, Ordering};

/// The warning of an unoptimized build, for all output that has a speed or a size.
pub const DEBUG_BUILD: Option<&str> =
    if cfg!(debug_assertions) { Some("unoptimized, not for measuring; build with --release for that") } else { None };

/// Exit code when standard output takes no more, as Kafka's tools have it for whatever went wrong.
const FAILED: i32 = 1;

static ENDS_WITH_READER: AtomicBool = AtomicBool::new(false);

/// Prints a line.
pub fn line(line: impl fmt::Display) {
    text(format_args!("{line}\n"));
}

/// Lets the process end well once nobody reads its output, as after `| head`. That is for tools whose output has no end.
pub(crate) fn end_with_reader() {
    ENDS_WITH_READER.store(true, Ordering::Relaxed);
}

/// Prints text. Without a reader the tool goes on, so that it completes its changes and its exit code stays true.
pub fn text(text: impl fmt::Display) {
    if json::is_wanted() {
        return;
    }
    let Err(error) = write!(std::io::stdout().lock(), "{text}") else { return };
    if error.kind() == ErrorKind::BrokenPipe {
        if ENDS_WITH_READER.load(Ordering::Relaxed) {
            std::process::exit(0);
        }
        return;
    }
    note(format_args!("could not write to standard output: {error}"));
    std::process::exit(FAILED);
}

/// Prints a failure to standard output, as Kafka's tools do. With `--json` it goes to standard error and fails the command.
pub(crate) fn problem(text: impl fmt::Display) {
    json::mark_incomplete();
    if json::is_wanted() { note(text.to_string().trim_start()) } else { line(text) }
}

/// Returns when nobody can read standard output any more, as after `| head` has ended. A file or a terminal can always be
/// read.
pub(crate) fn until_unread() {
    let screen = std::io::stdout();
    // No event is asked for: the system reports a closed pipe all the same.
    let mut watched = [PollFd::new(&screen, PollFlags::empty())];
    while poll(&mut watched, None).is_err() {}
}

/// Returns whether nobody can read standard output any more.
pub(crate) fn is_unread() -> bool {
    let screen = std::io::stdout();
    poll(&mut [PollFd::new(&screen, PollFlags::empty())], Some(&Timespec::default())).is_ok_and(|ready| ready > 0)
}

/// Tells something beside the output; where nobody listens, nothing is lost.
pub fn note(text: impl fmt::Display) {
    drop(writeln!(std::io::stderr().lock(), "{text}"));
}

/// Returns whether standard output and standard error lead to the same terminal, pipe or file.
pub(crate) fn is_one_stream() -> bool {
    match (fstat(std::io::stdout()), fstat(std::io::stderr())) {
        (Ok(out), Ok(error)) => out.st_dev == error.st_dev && out.st_ino == error.st_ino,
        (Err(_), _) | (_, Err(_)) => false,
    }
}

/// Prints a table with a tab after each column, as Kafka's tools do.
pub(crate) fn table(columns: &[&str], rows: &[impl AsRef<[String]>]) {
    let widths: Vec<usize> = (0..columns.len())
        .map(|at| rows.iter().map(|row| row.as_ref()[at].chars().count()).fold(columns[at].len(), usize::max))
        .collect();
    let row = |cells: &mut dyn Iterator<Item = &str>| -> String {
        cells.zip(&widths).map(|(cell, width)| format!("{cell:width$}\t")).collect()
    };
    line(row(&mut columns.iter().copied()));
    for cells in rows {
        line(row(&mut cells.as_ref().iter().map(String::as_str)));
    }
}

/// Returns a count with its noun: `1 record`, `2 records`.
pub fn counted(count: impl Into<i64>, noun: &str) -> String {
    let count = count.into();
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
