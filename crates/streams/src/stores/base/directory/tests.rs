use super::super::error::Trouble;
use super::{DATABASE, Disk, Duration, Monotonic, Place, StateDir, StateError, keyspace, marked};
use crate::stores::base::{Bases, Checkpoint};
use crate::stores::{CacheMemory, Row, Store, StoreKind, StoreSpec};
use ottla_host::Runtime;
use std::io::{Error, ErrorKind};
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use tempfile::TempDir;

const PLACE: Place<'_> = Place { store: "counts", partition: 3 };

fn disk() -> Arc<dyn Disk> {
    Runtime::start(1).unwrap().host().disk
}

fn open(path: &Path) -> Result<StateDir, StateError> {
    StateDir::open(disk(), path)
}

fn store(bases: Bases) -> Store {
    let (name, kind) = (PLACE.store.to_owned(), StoreKind::Rows);
    let spec = StoreSpec {
        name,
        kind,
        logged: true,
        cached: true,
        in_memory: false,
        window_size: None,
        owner: 0,
        source: None,
    };
    Store::new(spec, "changelog".to_owned(), Some(Rc::new(CacheMemory::new(1000))), bases)
}

/// Writes rows, and the offset behind them.
fn write(state: &StateDir, store: &Store, offset: i64) -> Checkpoint {
    let (mut commit, checkpoint) = (state.begin(), store.checkpoint(offset, 0));
    store.settle(&mut commit);
    state.mark(PLACE, &checkpoint, &mut commit);
    state.finish(commit).unwrap();
    checkpoint
}

fn values(store: &Store) -> Vec<Vec<u8>> {
    store.all().into_iter().map(|(_, Row { value, .. })| value).collect()
}

#[test]
fn committed_rows_are_there_at_the_next_start_with_their_offset() {
    let dir = TempDir::new().unwrap();
    let state = open(dir.path()).unwrap();
    let written = {
        let store = store(state.bases(PLACE).unwrap());
        store.restore(Some(b""), Some(b"1"), 10);
        store.restore(Some(b"a"), Some(b"2"), 20);
        let written = write(&state, &store, 7);
        store.restore(Some(b"b"), Some(b"not committed"), 30);
        written
    };
    drop(state);
    let state = open(dir.path()).unwrap();
    assert_eq!(state.checkpoint(PLACE).unwrap(), Some(written));
    assert_eq!(values(&store(state.bases(PLACE).unwrap())), [b"1", b"2"]);
    state.clear(PLACE).unwrap();
    assert_eq!(state.checkpoint(PLACE).unwrap(), None);
    assert!(values(&store(state.bases(PLACE).unwrap())).is_empty());
}

#[test]
fn a_directory_in_use_is_refused_with_a_remedy() {
    let dir = TempDir::new().unwrap();
    let _first = open(dir.path()).unwrap();
    let refusal = open(dir.path()).err().unwrap().to_string();
    assert!(refusal.contains("used by another process") && refusal.contains("state.dir"), "{refusal}");
}

#[test]
fn a_damaged_directory_is_emptied_and_works_again() {
    let dir = TempDir::new().unwrap();
    let state = open(dir.path()).unwrap();
    {
        let store = store(state.bases(PLACE).unwrap());
        store.restore(Some(b"a"), Some(b"1"), 10);
        write(&state, &store, 7);
    }
    drop(state);
    for file in std::fs::read_dir(dir.path().join(DATABASE)).unwrap().map(|file| file.unwrap().path()) {
        if file.is_file() {
            std::fs::write(file, [0xa5; 100]).unwrap();
        }
    }
    let state = open(dir.path()).unwrap();
    assert_eq!(state.checkpoint(PLACE).unwrap(), None);
    assert!(values(&store(state.bases(PLACE).unwrap())).is_empty());
}

#[test]
fn rows_that_cannot_be_read_are_not_trusted_at_the_next_start() {
    let dir = TempDir::new().unwrap();
    let state = open(dir.path()).unwrap();
    let store = store(state.bases(PLACE).unwrap());
    store.restore(Some(b"a"), Some(b"1"), 10);
    store.keep(Some(&state), PLACE, 7, 0).unwrap();
    assert!(state.checkpoint(PLACE).unwrap().is_some());
    keyspace(&state.database, &format!("r{}", PLACE.name())).unwrap().insert(marked(b"b"), "?").unwrap();
    assert_eq!(store.with(b"b", |_| ()), None);
    store.restore(Some(b"c"), Some(b"3"), 30);
    assert!(store.keep(Some(&state), PLACE, 8, 0).unwrap_err().to_string().contains("cannot be used"));
    assert_eq!(state.checkpoint(PLACE).unwrap(), None);
}

#[test]
fn a_full_disk_is_an_error_that_names_the_directory_and_the_remedy() {
    let error = fjall::Error::Io(Error::from(ErrorKind::StorageFull));
    let text = Trouble::of(Path::new("/state/app"), &error).into_error(Path::new("")).to_string();
    assert!(text.contains("/state/app is full") && text.contains("state.dir"), "{text}");
}

#[test]
fn one_worker_at_a_time_has_the_rows_of_a_task() {
    let dir = TempDir::new().unwrap();
    let state = open(dir.path()).unwrap();
    let lease = |partition| state.lease([Place { partition, ..PLACE }].into_iter());
    let held = lease(1);
    assert!(held.is_some() && lease(1).is_none() && lease(2).is_some());
    drop(held);
    assert!(lease(1).is_some());
}

#[test]
fn state_that_no_task_has_used_for_the_delay_is_deleted() {
    let dir = TempDir::new().unwrap();
    let state = open(dir.path()).unwrap();
    state.process("name").unwrap();
    let store = store(state.bases(PLACE).unwrap());
    store.restore(Some(b"a"), Some(b"1"), 10);
    write(&state, &store, 7);
    drop(store);
    let clean = |second: u64| {
        state.clean(Monotonic(second * 1_000_000_000), Duration::from_secs(10)).unwrap();
        state.checkpoint(PLACE).unwrap().is_some()
    };
    assert!(clean(0));
    let lease = state.lease([PLACE].into_iter());
    assert!(clean(20));
    drop(lease);
    assert!(clean(30) && clean(39));
    assert!(!clean(40));
    assert!(values(&self::store(state.bases(PLACE).unwrap())).is_empty());
    assert_eq!(state.process("other").unwrap(), "name");
}
