//! What the plan has to know about the windows of an aggregate.

use crate::chain::{CalendarWindows, SessionWindows, SlidingWindows, TimeWindows, WindowSize};
use crate::stores::{Kept, StoreKind};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Shape {
    Time,
    Sliding,
    Session,
}

/// The windows of an aggregate.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Windowing {
    shape: Shape,
    /// None for sessions, whose keys hold their end.
    pub(super) size: Option<WindowSize>,
    /// Stream time that passes between the end of a window and its last change.
    pub(super) grace_ms: i64,
    /// For how long the aggregate itself needs the rows.
    pub(super) needed_ms: i64,
    /// After which silence the windows close by the clock.
    pub(super) idle_ms: Option<i64>,
}

impl Windowing {
    pub(crate) fn time(windows: TimeWindows) -> Windowing {
        let TimeWindows { size_ms, grace_ms, .. } = windows;
        Windowing {
            shape: Shape::Time,
            size: Some(WindowSize::Fixed(size_ms)),
            grace_ms,
            needed_ms: size_ms.saturating_add(grace_ms),
            idle_ms: None,
        }
    }

    pub(crate) fn calendar(windows: CalendarWindows) -> Windowing {
        let (size, grace_ms) = (Some(WindowSize::Calendar(windows)), windows.grace_ms);
        let needed_ms = windows.longest_ms().saturating_add(grace_ms);
        Windowing { shape: Shape::Time, size, grace_ms, needed_ms, idle_ms: None }
    }

    pub(crate) fn sliding(windows: SlidingWindows) -> Windowing {
        let SlidingWindows { within_ms, grace_ms } = windows;
        let needed_ms = within_ms.saturating_mul(2).saturating_add(grace_ms);
        Windowing {
            shape: Shape::Sliding,
            size: Some(WindowSize::Fixed(within_ms)),
            grace_ms,
            needed_ms,
            idle_ms: None,
        }
    }

    pub(crate) fn session(windows: SessionWindows) -> Windowing {
        let needed_ms = windows.gap_ms.saturating_add(windows.grace_ms);
        Windowing { shape: Shape::Session, size: None, grace_ms: needed_ms, needed_ms, idle_ms: None }
    }

    /// Returns the kind of the aggregate's store.
    pub(super) fn store(&self, retention_ms: Option<i64>, emits_final: bool) -> StoreKind {
        let kept = Kept { retention_ms: retention_ms.unwrap_or(self.needed_ms), emits_final };
        match self.shape {
            Shape::Time | Shape::Sliding => StoreKind::Windows(kept),
            Shape::Session => StoreKind::Sessions(kept),
        }
    }

    /// Whether the store may hold changes back until a commit. Kafka Streams caches final results of fixed windows only.
    pub(super) fn caches(&self, emits_final: bool) -> bool {
        !emits_final || self.shape == Shape::Time
    }
}
