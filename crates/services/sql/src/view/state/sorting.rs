//! Sorts items by keys that lie all over the memory.
//!
//! A comparison of two such keys waits for the memory twice. So each key is read once for every eight bytes that it shares with
//! many others, and the items are sorted by those numbers.

/// So few items are sorted by their whole keys.
const FEW_ITEMS: usize = 8;

/// Items whose keys share so many bytes are sorted by their whole keys. That bounds the recursion.
const SHARED_BYTES_MAX: usize = 256;

pub(super) fn sorted_by_key<'k, T: Copy>(items: impl Iterator<Item = T>, key: impl Fn(T) -> &'k [u8]) -> Vec<T> {
    let mut numbered = Vec::from_iter(items.map(|item| (0, item)));
    sort_behind(0, &mut numbered, &key);
    numbered.into_iter().map(|(_, item)| item).collect()
}

/// The keys agree in the first `shared` bytes, if each is padded with zeros.
fn sort_behind<'k, T: Copy>(shared: usize, items: &mut [(u64, T)], key: &impl Fn(T) -> &'k [u8]) {
    if items.len() <= FEW_ITEMS || shared >= SHARED_BYTES_MAX {
        return items.sort_unstable_by_key(|(_, item)| key(*item));
    }
    for (number, item) in items.iter_mut() {
        let rest = key(*item).get(shared..).unwrap_or_default();
        let padded = || std::array::from_fn(|at| rest.get(at).copied().unwrap_or(0));
        *number = u64::from_be_bytes(rest.first_chunk().copied().unwrap_or_else(padded));
    }
    items.sort_unstable_by_key(|(number, _)| *number);
    for equal in items.chunk_by_mut(|(left, _), (right, _)| left == right).filter(|equal| equal.len() > 1) {
        sort_behind(shared + size_of::<u64>(), equal, key);
    }
}

#[cfg(test)]
mod tests {
    use super::sorted_by_key;
    use proptest::prelude::{prop, proptest};

    proptest! {
        #[test]
        fn keys_get_the_order_of_their_bytes(shared in 0..300usize, ends in prop::collection::vec(prop::collection::vec(0..2u8, 0..12), 0..100)) {
            let keys = Vec::from_iter(ends.iter().map(|end| [&vec![7; shared][..], end].concat()));
            let mut wanted = Vec::from_iter(keys.iter().map(Vec::as_slice));
            wanted.sort_unstable();

            assert_eq!(sorted_by_key(keys.iter().map(Vec::as_slice), |key| key), wanted);
        }
    }
}
