//! Which windows a record belongs to.

use std::time::Duration;

fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

/// Windows of a fixed size that begin at fixed times.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimeWindows {
    pub(crate) size_ms: i64,
    pub(crate) advance_ms: i64,
    pub(crate) grace_ms: i64,
    /// Start of the first window.
    pub(crate) first_ms: i64,
}

impl TimeWindows {
    /// Windows one behind the other. Each record belongs to one of them.
    pub fn tumbling(size: Duration) -> TimeWindows {
        TimeWindows::hopping(size, size)
    }

    /// Windows that overlap: a new one begins each time `advance` has passed.
    pub fn hopping(size: Duration, advance: Duration) -> TimeWindows {
        let size_ms = millis(size).max(1);
        TimeWindows { size_ms, advance_ms: millis(advance).clamp(1, size_ms), grace_ms: 0, first_ms: 0 }
    }

    /// Takes late records until so much stream time has passed since the end of their window. Zero by default.
    pub fn grace(self, grace: Duration) -> TimeWindows {
        TimeWindows { grace_ms: millis(grace), ..self }
    }

    /// Returns the starts of the windows that a time belongs to, from the oldest on.
    pub(crate) fn starts(self, timestamp: i64) -> impl Iterator<Item = i64> {
        let since = timestamp.saturating_sub(self.first_ms).saturating_sub(self.size_ms);
        let first = since.saturating_add(self.advance_ms).max(0) / self.advance_ms * self.advance_ms;
        std::iter::successors(Some(self.first_ms + first), move |start| start.checked_add(self.advance_ms))
            .take_while(move |start| *start <= timestamp)
    }
}

/// One window that never ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct UnlimitedWindows {
    start_ms: i64,
}

impl UnlimitedWindows {
    /// A window with all records from a time on, in milliseconds since 1970. Older records belong to none.
    pub fn from(start: i64) -> UnlimitedWindows {
        UnlimitedWindows { start_ms: start.max(0) }
    }

    /// Returns the window as one of a size that nothing reaches.
    pub(crate) fn as_time(self) -> TimeWindows {
        TimeWindows { size_ms: i64::MAX, advance_ms: i64::MAX, grace_ms: 0, first_ms: self.start_ms }
    }
}

/// A window for each distinct set of records that lie within a time of each other.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SlidingWindows {
    pub(crate) within_ms: i64,
    pub(crate) grace_ms: i64,
}

impl SlidingWindows {
    /// Windows of records that are at most so much time apart.
    pub fn within(difference: Duration) -> SlidingWindows {
        SlidingWindows { within_ms: millis(difference), grace_ms: 0 }
    }

    /// Takes late records until so much stream time has passed since the end of their window. Zero by default.
    pub fn grace(self, grace: Duration) -> SlidingWindows {
        SlidingWindows { grace_ms: millis(grace), ..self }
    }
}

/// Sessions: records with no longer pause between them than a gap.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SessionWindows {
    pub(crate) gap_ms: i64,
    pub(crate) grace_ms: i64,
}

impl SessionWindows {
    /// Sessions that end after a pause of this length.
    pub fn gap(gap: Duration) -> SessionWindows {
        SessionWindows { gap_ms: millis(gap), grace_ms: 0 }
    }

    /// Takes late records until so much stream time has passed since the end of their session. Zero by default.
    pub fn grace(self, grace: Duration) -> SessionWindows {
        SessionWindows { grace_ms: millis(grace), ..self }
    }
}

/// How far apart two records of joined streams may be.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct JoinWindows {
    pub(crate) before_ms: i64,
    pub(crate) after_ms: i64,
    pub(crate) grace_ms: i64,
    pub(crate) is_eager: bool,
}

impl JoinWindows {
    /// Joins records that are at most so much time apart, whichever comes first.
    pub fn within(difference: Duration) -> JoinWindows {
        JoinWindows { before_ms: millis(difference), after_ms: millis(difference), grace_ms: 0, is_eager: false }
    }

    /// Sets how much earlier the record of the other stream may be.
    pub fn before(self, before: Duration) -> JoinWindows {
        JoinWindows { before_ms: millis(before), ..self }
    }

    /// Sets how much later the record of the other stream may be.
    pub fn after(self, after: Duration) -> JoinWindows {
        JoinWindows { after_ms: millis(after), ..self }
    }

    /// Takes late records until so much stream time has passed since the end of their window. Zero by default.
    pub fn grace(self, grace: Duration) -> JoinWindows {
        JoinWindows { grace_ms: millis(grace), ..self }
    }

    /// Emits a record without a partner at once instead of when its window closes, like Kafka's deprecated `JoinWindows.of`.
    /// A partner that arrives later still makes a second result.
    pub fn eager(self) -> JoinWindows {
        JoinWindows { is_eager: true, ..self }
    }

    /// Returns for how long each side keeps its records.
    pub(crate) fn retention_ms(self) -> i64 {
        self.before_ms.saturating_add(self.after_ms).saturating_add(self.grace_ms)
    }
}
