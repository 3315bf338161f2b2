//! Mistakes in the operators of views. The test that compares views with their `SELECT` must find each of them.

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ViewBug {
    /// A record of another partition replaces a later row of its key.
    OvertakenRow,
    /// A deletion is forgotten while other partitions are behind.
    ForgottenDeletion,
    /// A failed row counts as failed also after its retraction.
    LastingFailure,
    /// A row of an outer join is not shown again when its last partner leaves.
    MissingPadding,
    /// A join meets the rows that a key had earlier in the step.
    StalePartners,
    /// A join leaves out the rows at the upper bound of its band.
    OpenBand,
    /// A group stays when its last row leaves.
    EmptyGroup,
    /// A sum of doubles is rounded after each row.
    RoundedSum,
    /// `MIN` and `MAX` keep only the winners of rows that can be retracted.
    DroppedRunnerUp,
    /// `LIMIT` keeps only the winners of rows that can be retracted.
    DroppedLoser,
    /// The best row of a partition retracts a winner that was never passed on.
    PassingWinner,
    /// A null in a subquery does not reach the rows that look for another value.
    IgnoredNullMember,
    /// `OVER` does not retract the rows that a change has moved.
    StaleRank,
    /// `EXCEPT` does not show a row again when its partner leaves.
    LastingExclusion,
    /// A row leaves a millisecond after its time.
    LateExpiry,
    /// Equal rows of a result without a key share one record.
    MergedDuplicates,
    /// Changes that were moved out of memory are not written to the result.
    LostSpill,
    /// The cache is taken for complete, although the files have further rows.
    IgnoredFiles,
    /// The groups that hold the result pass their rows on again without retracting them first.
    RepeatedResult,
    /// A partial group counts once, however many partners it has in a join.
    UnweightedPartial,
    /// The planner has changed in a way that no signature shows: each scan keeps the order of its rows.
    OtherLowering,
}

#[cfg(test)]
thread_local! {
    static PLANTED: std::cell::Cell<Option<ViewBug>> = const { std::cell::Cell::new(None) };
}

impl ViewBug {
    #[cfg(not(test))]
    pub(crate) const fn is_planted(self) -> bool {
        false
    }

    #[cfg(test)]
    pub(crate) fn is_planted(self) -> bool {
        PLANTED.get() == Some(self)
    }

    /// Does some work with the bug planted in this thread.
    #[cfg(test)]
    pub(crate) fn while_planted<T>(self, work: impl FnOnce() -> T) -> T {
        PLANTED.set(Some(self));
        let result = work();
        PLANTED.set(None);
        result
    }
}
