//! The progress of long work: a bar with the time left on a terminal, and a plain line now and then in a pipe.

use ottla_balance::words::seconds;
use std::fmt::Display;
use std::io::{IsTerminal, Write, stderr, stdout};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// Time between two lines in a pipe.
const LINE_PAUSE: Duration = Duration::from_secs(10);
/// Shortest time between two drawings of the bar.
const BAR_PAUSE: Duration = Duration::from_millis(100);
/// Shortest time from which the speed is estimated.
const ESTIMATE_AFTER: Duration = Duration::from_secs(1);
const BAR_CELLS: u64 = 20;
/// Moves to the start of the line and erases it.
const ERASE: &str = "\r\x1b[K";

/// How much of some work is done.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Amount {
    pub(crate) done: u64,
    pub(crate) total: u64,
}

/// Prints the progress and the other lines of a command, so that neither overwrites the other. Dropping it erases the bar.
///
/// A closed output is ignored, because the command may have to undo something before it ends.
pub(crate) struct Progress {
    /// Returns a text such as `1.2 GB of 3.0 GB copied`.
    describe: fn(Amount) -> String,
    is_terminal: bool,
    /// Prints a line.
    print: fn(&dyn Display),
    begun: Instant,
    meter: Mutex<Meter>,
}

/// What has been seen and shown. Times count from the start of the command.
#[derive(Default)]
struct Meter {
    /// The first reading of the current work.
    first: Option<Reading>,
    shown_at: Duration,
    /// The last line of the terminal; empty if there is none.
    bar: String,
}

#[derive(Clone, Copy)]
struct Reading {
    at: Duration,
    done: u64,
}

impl Progress {
    pub(crate) fn new(describe: fn(Amount) -> String) -> Progress {
        let is_terminal = stdout().is_terminal() && can_draw();
        let print = |line: &dyn Display| drop(writeln!(stdout(), "{line}"));
        Progress { describe, is_terminal, print, begun: Instant::now(), meter: Mutex::default() }
    }

    /// Returns one that leaves standard output to the records of a command, and shows nothing for short work.
    pub(crate) fn beside_output(describe: fn(Amount) -> String) -> Progress {
        let meter = Mutex::new(Meter { shown_at: ESTIMATE_AFTER, ..Meter::default() });
        Progress { describe, is_terminal: can_draw(), print: |line| super::note(line), begun: Instant::now(), meter }
    }

    /// Shows an amount, unless one was shown a moment ago. An amount of zero begins a new estimate.
    pub(crate) fn show(&self, amount: Amount) {
        let left = self.meter().time_left(self.begun.elapsed(), amount);
        if amount.done >= amount.total {
            return self.meter().draw(String::new());
        }
        self.show_text(|| {
            let text = status(amount, &(self.describe)(amount), left);
            if self.is_terminal { format!("{} {text}", bar(amount)) } else { text }
        });
    }

    /// Like [`Progress::show`], for work whose total is unknown.
    pub(crate) fn show_text(&self, text: impl FnOnce() -> String) {
        let now = self.begun.elapsed();
        let mut meter = self.meter();
        if now.saturating_sub(meter.shown_at) >= if self.is_terminal { BAR_PAUSE } else { LINE_PAUSE } {
            meter.shown_at = now;
            if self.is_terminal { meter.draw(text()) } else { (self.print)(&text()) }
        }
    }

    /// Erases the bar before other output. It returns when that output pauses.
    pub(crate) fn hide(&self) {
        let mut meter = self.meter();
        meter.shown_at = self.begun.elapsed() + ESTIMATE_AFTER;
        meter.draw(String::new());
    }

    /// Prints a line above the bar.
    pub(crate) fn line(&self, line: impl Display) {
        let mut meter = self.meter();
        let bar = meter.bar.clone();
        meter.draw(String::new());
        (self.print)(&line);
        meter.draw(bar);
    }

    fn meter(&self) -> MutexGuard<'_, Meter> {
        self.meter.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.meter().draw(String::new());
    }
}

impl Meter {
    /// Notes a reading, and returns how long the rest takes at the mean speed so far; None while that is unknown.
    fn time_left(&mut self, now: Duration, Amount { done, total }: Amount) -> Option<Duration> {
        let first = self.first.filter(|first| done > 0 && done >= first.done).unwrap_or(Reading { at: now, done });
        self.first = Some(first);
        let taken = now.checked_sub(first.at).filter(|taken| *taken >= ESTIMATE_AFTER && done > first.done)?;
        let share = total.saturating_sub(done) as f64 / (done - first.done) as f64;
        Duration::try_from_secs_f64(taken.as_secs_f64() * share).ok()
    }

    /// Replaces the last line of the terminal. Wrapping is off meanwhile, so that a narrow terminal cuts the line.
    fn draw(&mut self, bar: String) {
        if !bar.is_empty() || !self.bar.is_empty() {
            drop(stderr().write_all(format!("{ERASE}\x1b[?7l{bar}\x1b[?7h").as_bytes()));
        }
        self.bar = bar;
    }
}

fn can_draw() -> bool {
    stderr().is_terminal() && std::env::var_os("TERM").is_none_or(|name| name != "dumb")
}

/// Returns how many of `parts` are done, rounded down.
fn share(Amount { done, total }: Amount, parts: u64) -> u64 {
    let share = u128::from(done.min(total)) * u128::from(parts) / u128::from(total.max(1));
    share.try_into().unwrap_or(parts)
}

fn bar(amount: Amount) -> String {
    let cells: String = (0..BAR_CELLS).map(|cell| if cell < share(amount, BAR_CELLS) { '#' } else { '-' }).collect();
    format!("[{cells}]")
}

fn status(amount: Amount, described: &str, left: Option<Duration>) -> String {
    let left = left.map_or("time left unknown".to_owned(), |left| format!("about {} left", seconds(left.as_secs())));
    format!("{} %: {described}, {left}", share(amount, 100))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the seconds left after each reading of seconds and amount, out of 100.
    fn estimates<const N: usize>(readings: [(u64, u64); N]) -> [Option<u64>; N] {
        let mut meter = Meter::default();
        let mut left = |at, done| meter.time_left(Duration::from_secs(at), Amount { done, total: 100 });
        readings.map(|(at, done)| left(at, done).map(|left| left.as_secs()))
    }

    #[test]
    fn time_left_follows_the_mean_speed() {
        assert_eq!(estimates([(5, 0), (15, 20), (25, 20), (45, 80)]), [None, Some(40), Some(80), Some(10)]);
    }

    #[test]
    fn work_that_was_done_before_the_first_reading_is_no_speed() {
        assert_eq!(estimates([(0, 50), (10, 50), (20, 75)]), [None, None, Some(20)]);
    }

    #[test]
    fn next_piece_of_work_gets_its_own_estimate() {
        assert_eq!(estimates([(0, 0), (10, 100), (60, 0), (70, 50)]), [None, Some(0), None, Some(10)]);
    }

    #[test]
    fn unfinished_work_is_never_shown_as_complete() {
        let almost = Amount { done: u64::MAX - 1, total: u64::MAX };
        assert_eq!(bar(almost), "[###################-]");
        assert_eq!(status(almost, "some", None), "99 %: some, time left unknown");
        assert_eq!(status(almost, "some", Some(Duration::from_secs(200))), "99 %: some, about 3 min left");
    }
}
