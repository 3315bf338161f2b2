//! The rules of time that a stored query or a view keeps for its whole life, because its state was computed by them.

/// How a plan treats fractions of a ms, the days of intervals, and the last day of the calendar.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, serde::Serialize, serde::Deserialize)]
pub(crate) enum TimeRules {
    /// A stored query reads all times in ms, and a comparison never drops a fraction. `TO_TIMESTAMP` rounds to a ms. Each 24 hours
    /// of an interval are a day. An inferred text with a time after [`COARSE_MS_MAX`] is compared as a text.
    Coarse,
    /// Declared and stored columns have ms, and the time of a row is cut to its ms for a comparison with one. A query has these
    /// rules only if it has had them since its creation.
    Cut,
    /// Each time keeps its microseconds, so no comparison needs a rule of its own.
    #[default]
    Exact,
}

/// The last ms that has a date in the keys and in the signature of a view with [`TimeRules::Coarse`]. It is on 9999-12-30.
pub(crate) const COARSE_MS_MAX: i64 = 253_402_207_200_999;
