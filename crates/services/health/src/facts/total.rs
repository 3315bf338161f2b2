//! A sum or a maximum of values of which some may be unknown.

/// What is known about a figure.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Total<T> {
    /// Nothing is known.
    Unknown,
    /// Some parts are missing. The value is above zero.
    AtLeast(T),
    /// No part is missing.
    Exactly(T),
    /// The value counts offsets, of which some hold no record. It is above zero.
    AtMost(T),
}

/// A number that is not negative.
pub trait Amount: Copy + Default + PartialOrd {
    /// Adds without overflow.
    fn plus(self, other: Self) -> Self;
}

impl Amount for i64 {
    fn plus(self, other: i64) -> i64 {
        self.saturating_add(other)
    }
}

impl Amount for f64 {
    fn plus(self, other: f64) -> f64 {
        self + other
    }
}

impl<T: Amount> Total<T> {
    /// Adds the parts. No parts add up to zero.
    pub fn sum(parts: impl IntoIterator<Item = Option<T>>) -> Total<T> {
        Total::fold(parts, T::plus)
    }

    /// Returns the largest part.
    pub fn max(parts: impl IntoIterator<Item = Option<T>>) -> Total<T> {
        Total::fold(parts, |left, right| if right > left { right } else { left })
    }

    fn fold(parts: impl IntoIterator<Item = Option<T>>, join: fn(T, T) -> T) -> Total<T> {
        let mut is_partial = false;
        let known = parts.into_iter().inspect(|part| is_partial |= part.is_none()).flatten();
        Total::Exactly(known.fold(T::default(), join)).partial_if(is_partial)
    }

    /// Returns what is known if further parts are missing.
    pub fn partial_if(self, is_partial: bool) -> Total<T> {
        match self {
            _ if !is_partial => self,
            Total::Exactly(value) | Total::AtLeast(value) if value > T::default() => Total::AtLeast(value),
            Total::Exactly(_) | Total::AtLeast(_) | Total::AtMost(_) | Total::Unknown => Total::Unknown,
        }
    }

    /// Returns what is known if some of the counted offsets may hold no record.
    pub fn sparse_if(self, is_sparse: bool) -> Total<T> {
        match self {
            _ if !is_sparse => self,
            Total::Exactly(value) if value > T::default() => Total::AtMost(value),
            Total::Exactly(_) | Total::AtMost(_) => self,
            Total::AtLeast(_) | Total::Unknown => Total::Unknown,
        }
    }

    /// Returns the value if no part is missing.
    pub fn exact(self) -> Option<T> {
        if let Total::Exactly(value) = self { Some(value) } else { None }
    }

    /// Returns the value, also if it is only a bound.
    pub fn bound(self) -> Option<T> {
        match self {
            Total::AtLeast(value) | Total::Exactly(value) | Total::AtMost(value) => Some(value),
            Total::Unknown => None,
        }
    }
}

impl<T> From<Option<T>> for Total<T> {
    fn from(value: Option<T>) -> Total<T> {
        value.map_or(Total::Unknown, Total::Exactly)
    }
}

#[cfg(test)]
mod tests {
    use super::Total;

    #[test]
    fn sum_with_a_missing_part_is_never_exact_and_never_zero() {
        assert_eq!(Total::sum([Some(2_i64), Some(3)]), Total::Exactly(5));
        assert_eq!(Total::sum([Some(2_i64), None]), Total::AtLeast(2));
        assert_eq!(Total::sum([Some(0_i64), None]), Total::Unknown);
        assert_eq!(Total::max([None, Some(2_i64), Some(3)]), Total::AtLeast(3));
        assert_eq!([0_i64, 4].map(|it| Total::Exactly(it).sparse_if(true)), [Total::Exactly(0), Total::AtMost(4)]);
        assert_eq!(Total::AtLeast(4_i64).sparse_if(true), Total::Unknown);
    }
}
