//! Bugs that the lake's simulation must catch. Each is a line that goes wrong only while a test has planted it.

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Bug {
    /// Files are committed on a new parent without the check of offsets.
    UncheckedOffsets,
    /// A commit does not check that the version before it still exists.
    UncheckedVersion,
    /// The files of a commit are deleted when it has timed out.
    DeletedAfterTimeout,
    /// The index learns the new rows before their commit is confirmed.
    EarlyIndex,
    /// A merge is committed although rows of its files were deleted meanwhile.
    LostDelete,
}

#[cfg(test)]
thread_local! {
    pub(crate) static PLANTED: std::cell::Cell<Option<Bug>> = const { std::cell::Cell::new(None) };
}

#[cfg(test)]
pub(crate) fn active(bug: Bug) -> bool {
    PLANTED.get() == Some(bug)
}

#[cfg(not(test))]
pub(crate) const fn active(_: Bug) -> bool {
    false
}
