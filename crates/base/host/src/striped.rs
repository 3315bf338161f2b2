//! Values that many threads write, laid out so that the threads rarely meet in a cache line.

use std::ops::Deref;
use std::ptr;

/// Copies of a striped value. Threads whose addresses hash alike share one.
const STRIPES: usize = 16;

/// A value that shares its cache lines with no other, so that writing it does not slow the readers of its neighbours.
#[derive(Debug, Default)]
#[repr(align(64))]
pub struct Padded<T>(pub T);

impl<T> Deref for Padded<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

/// Several copies of a value, of which each thread always uses the same one. It takes at least a kilobyte.
#[derive(Debug, Default)]
pub struct Striped<T>([Padded<T>; STRIPES]);

thread_local! {
    /// Its address, which is another one in each thread, picks the stripe. It holds nothing.
    static MARK: u8 = const { 0 };
}

impl<T> Striped<T> {
    /// Returns the copy of the calling thread. Other threads may use it too.
    #[must_use]
    pub fn local(&self) -> &T {
        let address = MARK.with(|mark| ptr::from_ref(mark).addr());
        &self.0[spread(address as u64, STRIPES)]
    }

    /// Returns all copies.
    pub fn all(&self) -> impl Iterator<Item = &T> {
        self.0.iter().map(|stripe| &stripe.0)
    }
}

/// Maps `number` to one of `places` (Fibonacci hashing). Consecutive numbers are spread evenly, and so is every second or
/// third of them.
#[must_use]
pub fn spread(number: u64, places: usize) -> usize {
    let fraction = number.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    usize::try_from((u128::from(fraction) * places as u128) >> u64::BITS).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::spread;

    #[test]
    fn numbers_at_any_small_distance_give_each_place_about_its_share() {
        for distance in 1..=8 {
            let mut counts = [0; 16];
            (0..160).for_each(|step| counts[spread(step * distance, 16)] += 1);
            assert!(counts.iter().all(|count| (5..=15).contains(count)), "distance {distance}: {counts:?}");
        }
    }
}
