use super::{NODE_MAX, SharedMap};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;

fn filled<V: Clone>(count: u32, value: impl Fn(u32) -> V) -> SharedMap<u32, V> {
    let mut map = SharedMap::default();
    (0..count).for_each(|key| drop(map.insert(key, value(key))));
    map
}

#[test]
fn map_agrees_with_a_btree_and_copies_see_no_later_change() {
    let mut map = SharedMap::default();
    let mut model = BTreeMap::new();
    let mut random = 1_u32;
    for round in 0..60_u32 {
        let former = map.clone();
        let former_model = model.clone();
        for _ in 0..300 {
            random = random.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            let key = (random >> 8) % 3_000;
            // The map grows to three levels, and then shrinks.
            match (random >> 24) % 60 >= round {
                true => assert_eq!(map.insert(key, (key, round)), model.insert(key, (key, round))),
                false => assert_eq!(map.remove(&key), model.remove(&key)),
            }
            assert_eq!(map.last_of(|other| *other <= key), model.range(..=key).next_back());
            assert_eq!(map.after(|other| *other < key).next(), model.range(key..).next());
        }
        assert!(map.iter().eq(&model) && map.len() == model.len() && former.iter().eq(&former_model));
        let expected = (0..3_000).map(|key| (key, former_model.get(&key), model.get(&key)));
        let found = map.unshared(&former).into_iter().map(|(key, old, new)| (*key, old, new));
        assert!(found.filter(|(_, old, new)| old != new).eq(expected.filter(|(_, old, new)| old != new)));
    }
    model.keys().for_each(|key| assert!(map.remove(key).is_some()));
    assert!(map.is_empty() && map.iter().next().is_none());
}

#[test]
fn change_among_100000_entries_clones_and_compares_one_leaf() {
    let value = Rc::new(());
    let former = filled(100_000, |_| value.clone());
    let before = Rc::strong_count(&value);
    let mut map = former.clone();
    map.remove(&54_321);
    assert!(Rc::strong_count(&value) - before < NODE_MAX);
    assert!((1..=NODE_MAX).contains(&map.unshared(&former).len()));
    assert!(former.clone().unshared(&former).is_empty());
}

#[test]
fn search_among_100000_entries_compares_few_keys() {
    let map = filled(100_000, |_| ());
    let compared = Cell::new(0);
    let is_early = |key: &u32| {
        compared.set(compared.get() + 1);
        *key <= 54_321
    };
    assert_eq!(map.last_of(is_early), Some((&54_321, &())));
    assert!(compared.get() <= 24, "{}", compared.get());
}
