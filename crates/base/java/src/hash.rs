//! `String.hashCode`, and the order of a `HashMap` or `HashSet` that follows from it.

/// The capacity of `new HashMap<>()`.
pub const DEFAULT_CAPACITY: usize = 16;

/// Returns the hash code of a text, which is made of its UTF-16 units.
#[must_use]
pub fn code(text: &str) -> i32 {
    text.encode_utf16().fold(0, |hash: i32, unit| hash.wrapping_mul(31).wrapping_add(unit.into()))
}

/// Sorts entries from the order of their insertion into the order of a map that was created with `capacity`.
pub fn sort_as_map<T>(entries: &mut [T], capacity: usize, key: impl Fn(&T) -> &str) {
    // The table doubles whenever more than three quarters are used.
    let buckets = (entries.len() * 4).div_ceil(3).max(capacity).next_power_of_two();
    entries.sort_by_cached_key(|entry| {
        let hash = code(key(entry)).cast_unsigned();
        (hash ^ (hash >> 16)) as usize % buckets
    });
}

#[cfg(test)]
mod tests {
    use super::{DEFAULT_CAPACITY, code, sort_as_map};

    #[test]
    fn texts_have_javas_hash_codes() {
        let codes = ["", "ab", "Ünicode", "😀-group", "polygenelubricants"].map(code);
        assert_eq!(codes, [0, 3105, 931_549_700, -1_198_440_043, i32::MIN]);
    }

    #[test]
    fn order_depends_on_the_capacity_and_the_number_of_entries() {
        let order = |keys: &str, capacity| {
            let mut keys: Vec<&str> = keys.split(' ').collect();
            sort_as_map(&mut keys, capacity, |key| key);
            keys.join(" ")
        };
        assert_eq!(order("a d", 2), "d a");
        assert_eq!(order("a d p", DEFAULT_CAPACITY), "p a d");
        assert_eq!(order("p a b c d e f g h i j k l", DEFAULT_CAPACITY), "a b c d e f g h i j k l p");
    }
}
