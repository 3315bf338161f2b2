//! A sorted map whose copies share what did not change: a list of short sorted runs behind counted pointers.

use std::sync::Arc;

/// Entries of a run, beyond which it is split.
const RUN_MAX: usize = 128;

type Run<K, V> = Arc<Vec<(K, V)>>;

/// The map. A copy costs one counted pointer; a change after it copies one run and the list of runs.
#[derive(Clone, Debug)]
pub(super) struct Ordered<K, V> {
    /// No run is empty; keys rise within a run and from run to run.
    runs: Arc<Vec<Run<K, V>>>,
    len: usize,
}

impl<K, V> Default for Ordered<K, V> {
    fn default() -> Ordered<K, V> {
        Ordered { runs: Arc::default(), len: 0 }
    }
}

impl<K, V> Ordered<K, V> {
    /// Returns the number of entries.
    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// Returns the last entry of which `leads` holds; it must hold of a beginning of the map and of nothing behind it.
    pub(super) fn last_of(&self, leads: impl Fn(&K) -> bool) -> Option<(&K, &V)> {
        let run = self.runs.partition_point(|run| leads(&run[0].0)).checked_sub(1)?;
        let run = &self.runs[run];
        let (key, value) = &run[run.partition_point(|(key, _)| leads(key)) - 1];
        Some((key, value))
    }

    /// Returns all entries by key.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.runs.iter().flat_map(|run| run.iter().map(|(key, value)| (key, value)))
    }
}

impl<K: Ord + Clone, V: Clone> Ordered<K, V> {
    /// Returns the value of `key` to be changed; `fresh` makes one if there is none.
    pub(super) fn entry(&mut self, key: &K, fresh: impl FnOnce() -> V) -> &mut V {
        let runs = Arc::make_mut(&mut self.runs);
        if runs.is_empty() {
            runs.push(Arc::default());
        }
        let mut at = runs.partition_point(|run| run.first().is_some_and(|(first, _)| first <= key)).saturating_sub(1);
        let found = runs[at].binary_search_by(|(other, _)| other.cmp(key));
        let mut place = found.unwrap_or_else(|place| place);
        if found.is_err() {
            self.len += 1;
            let run = Arc::make_mut(&mut runs[at]);
            run.insert(place, (key.clone(), fresh()));
            if run.len() > RUN_MAX {
                let upper = run.split_off(RUN_MAX / 2);
                runs.insert(at + 1, Arc::new(upper));
                if place >= RUN_MAX / 2 {
                    (at, place) = (at + 1, place - RUN_MAX / 2);
                }
            }
        }
        &mut Arc::make_mut(&mut runs[at])[place].1
    }

    /// Removes a key and returns its value.
    pub(super) fn remove(&mut self, key: &K) -> Option<V> {
        let at = self.runs.partition_point(|run| run[0].0 <= *key).checked_sub(1)?;
        let place = self.runs[at].binary_search_by(|(other, _)| other.cmp(key)).ok()?;
        let runs = Arc::make_mut(&mut self.runs);
        let run = Arc::make_mut(&mut runs[at]);
        let (_, value) = run.remove(place);
        if run.is_empty() {
            runs.remove(at);
        }
        self.len -= 1;
        Some(value)
    }
}

impl<K: PartialEq, V: PartialEq> PartialEq for Ordered<K, V> {
    fn eq(&self, other: &Ordered<K, V>) -> bool {
        self.len == other.len && self.iter().eq(other.iter())
    }
}

#[cfg(test)]
mod tests {
    use super::Ordered;
    use std::cell::Cell;

    #[test]
    fn copies_do_not_see_later_changes() {
        let mut one = Ordered::default();
        for key in (0..1000).rev() {
            *one.entry(&key, || 0) += key;
        }
        let two = one.clone();
        assert_eq!((one.remove(&7), one.remove(&7)), (Some(7), None));
        *one.entry(&8, || 0) = -1;
        assert_eq!((one.len(), two.len()), (999, 1000));
        assert!(
            two.iter().eq((0..1000).map(|key| (key, key)).collect::<Vec<_>>().iter().map(|(key, value)| (key, value)))
        );
        assert_eq!((one.last_of(|key| *key <= 7), one.last_of(|key| *key <= 8)), (Some((&6, &6)), Some((&8, &-1))));
        assert_ne!(one, two);
        assert_eq!(one.last_of(|_| false), None);
    }

    #[test]
    fn a_search_among_100000_entries_compares_20_keys() {
        let mut map = Ordered::default();
        for key in 0..100_000 {
            map.entry(&key, || ());
        }
        let compared = Cell::new(0);
        let leads = |key: &i32| {
            compared.set(compared.get() + 1);
            *key <= 54_321
        };
        assert_eq!(map.last_of(leads), Some((&54_321, &())));
        assert!(compared.get() <= 20, "{}", compared.get());
    }
}
