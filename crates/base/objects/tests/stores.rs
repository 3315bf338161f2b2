//! The rules of `Store`, for the directory and the store in memory. `OTTLA_TEST_S3` adds a server on this machine:
//! its URL, a bucket, an access key and a secret key, separated by spaces.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use ottla_host::disk::Open;
use ottla_host::{Host, Runtime};
use ottla_objects::buffers::Buffers;
use ottla_objects::s3::{Credentials, Keys, S3Config, SettingNames};
use ottla_objects::testing::MemoryStore;
use ottla_objects::{Bucket, Directory, Key, Put, Store, StoreError, whole};
use ottla_sim::{Crash, Sim};
use std::path::Path;
use std::time::Duration;

fn key(name: &str) -> Key {
    Key::new(name).unwrap()
}

async fn put(store: &dyn Store, name: &str, text: &'static str, how: Put) -> Result<(), StoreError> {
    store.put(&key(name), whole(text.into()), how).await
}

async fn names(store: &dyn Store, folder: &str, after: Option<&str>) -> Vec<String> {
    let listed = store.list(Some(&key(folder)), after.map(key).as_ref()).await.unwrap();
    listed.iter().map(|one| format!("{} {}", one.key, one.size)).collect()
}

async fn follows_the_rules(store: &dyn Store) {
    let odd = key("r/a b+c=ü%20");
    put(store, odd.as_str(), "0123456789", Put::Create).await.unwrap();
    assert_eq!(put(store, odd.as_str(), "other", Put::Create).await, Err(StoreError::Exists));
    for (range, expected) in
        [(2..4, "23"), (0..99, "0123456789"), (8..99, "89"), (10..99, ""), (50..99, ""), (0..0, "")]
    {
        assert_eq!(store.get(&odd, range).await.unwrap(), expected);
    }
    store.copy(&odd, &key("r/a/1")).await.unwrap();
    put(store, odd.as_str(), "new", Put::Replace).await.unwrap();
    put(store, "r/b", "", Put::Replace).await.unwrap();
    put(store, "rest", "", Put::Replace).await.unwrap();
    assert_eq!(store.get(&key("r/b"), 0..9).await.unwrap(), "");
    let mut all = names(store, "r", None).await;
    assert_eq!(names(store, "r", Some("r/a/1")).await, all.rsplit(|name| name == "r/a/1 10").next().unwrap());
    all.sort();
    assert_eq!(all, ["r/a b+c=ü%20 3", "r/a/1 10", "r/b 0"]);
    for name in [odd.as_str(), "r/a/1", "r/b", "rest", "never/there"] {
        store.delete(&key(name)).await.unwrap();
        assert_eq!(store.head(&key(name)).await, Err(StoreError::Missing), "{name}");
        assert_eq!(store.get(&key(name), 0..1).await, Err(StoreError::Missing), "{name}");
    }
}

async fn takes_many_parts_or_none(store: &dyn Store) {
    let large = key("large");
    let pieces = || stream::iter(0..4).map(|number| Ok(Bytes::from(vec![number; 3 << 20])));
    let broken = StoreError::Failed("the source broke".into());
    let parts = pieces().chain(stream::iter([Err(broken.clone())]));
    assert_eq!(store.put(&large, parts.boxed(), Put::Replace).await, Err(broken));
    assert_eq!(store.head(&large).await, Err(StoreError::Missing));
    store.put(&large, pieces().boxed(), Put::Replace).await.unwrap();
    assert_eq!(store.head(&large).await.unwrap().size, 12 << 20);
    assert_eq!(store.get(&large, (9 << 20) - 1..(9 << 20) + 1).await.unwrap(), [2, 3][..]);
    store.delete(&large).await.unwrap();
}

fn server(host: &Host) -> Option<Bucket> {
    let text = std::env::var("OTTLA_TEST_S3").ok()?;
    let [endpoint, bucket, id, secret] = text.split(' ').map(str::to_owned).collect::<Vec<_>>().try_into().unwrap();
    assert!(endpoint.starts_with("http://127.0.0.1:"), "tests contact only this machine");
    let config = S3Config {
        bucket,
        region: "us-east-1".into(),
        endpoint: Some(endpoint),
        proxy: None,
        path_style: None,
        credentials: Credentials::Keys(Keys { id, secret, token: None }),
        storage_class: None,
        part_bytes: 5 << 20,
        call_timeout: None,
        attempt_timeout: None,
        stall_timeout: Duration::from_secs(60),
        names: SettingNames { bucket: "b", region: "r", endpoint: "e", access_key: "a", secret_key: "s" },
    };
    Some(Bucket::s3(host, config).unwrap())
}

#[test]
fn large_folder_is_listed_whole_in_few_pages() {
    let runtime = Runtime::start(1).unwrap();
    let root = tempfile::tempdir().unwrap();
    let mut paths: Vec<String> = (0..6000).map(|number| format!("r/b/{number:04}")).collect();
    paths.extend(["r/a", "r/c/1", "r/d"].map(str::to_owned));
    paths.sort();
    for path in paths.iter().map(|path| root.path().join(path)) {
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, "").unwrap();
    }
    let store = Directory::new(&runtime.host(), root.path().into());
    let mut listed: Vec<Key> = Vec::new();
    for _ in 0..5 {
        listed.extend(runtime.block_on(store.list(None, listed.last())).unwrap().into_iter().map(|one| one.key));
    }
    assert!(listed.iter().map(Key::as_str).eq(&paths));
}

#[test]
fn every_store_follows_the_rules() {
    let runtime = Runtime::start(1).unwrap();
    let host = runtime.host();
    let root = tempfile::tempdir().unwrap();
    let mut stores: Vec<Box<dyn Store>> =
        vec![Box::new(MemoryStore::default()), Box::new(Directory::new(&host, root.path().into()))];
    stores.extend(server(&host).map(|store| Box::new(store) as _));
    for store in stores {
        println!("{store}");
        runtime.block_on(follows_the_rules(&*store));
        runtime.block_on(takes_many_parts_or_none(&*store));
    }
    assert_eq!(host.disk.list(&root.path().join(".partial")).unwrap(), []);
}

#[test]
fn directory_joins_parts_that_pass_the_page_cache_with_others() {
    let runtime = Runtime::start(1).unwrap();
    let root = tempfile::tempdir().unwrap();
    let store = Directory::new(&runtime.host(), root.path().into());
    let buffers = Buffers::new(&runtime.host());
    let parts = [1 << 20, 4096, 1 << 20, 100, 1 << 20].into_iter().zip(1..).map(|(length, number)| {
        let mut part = buffers.take(length);
        part.fill(number);
        part.freeze()
    });
    let parts: Vec<_> = parts.collect();
    runtime.block_on(async {
        assert_eq!(store.has_folder_of(&key("a/b")).await, Ok(false));
        store.put(&key("a/b"), stream::iter(parts.clone()).map(Ok).boxed(), Put::Replace).await.unwrap();
        assert!(store.get(&key("a/b"), 0..u64::MAX).await.unwrap() == parts.concat());
        store.delete(&key("a/b")).await.unwrap();
        assert_eq!(store.has_folder_of(&key("a/b")).await, Ok(true));
    });
}

#[test]
fn missing_directory_is_refused_and_never_made() {
    Sim::run(1, async |sim: Sim| {
        let host = sim.node("a").host();
        let store = Directory::new(&host, "/mnt/tier".into());
        let refusal = StoreError::Refused("the directory /mnt/tier does not exist; create or mount it".into());
        assert_eq!(put(&store, "a/b", "x", Put::Replace).await, Err(refusal.clone()));
        assert_eq!(store.get(&key("a/b"), 0..1).await, Err(refusal.clone()));
        assert_eq!(store.delete(&key("a/b")).await, Err(refusal));
        assert_eq!(host.disk.stat(Path::new("/mnt")).unwrap(), None);
    });
}

#[test]
fn creation_waits_a_bounded_time_for_the_lock_of_another_process() {
    Sim::run(0, async |sim: Sim| {
        let host = sim.node("a").host();
        host.disk.create_dir_all(Path::new("/lake")).unwrap();
        let store = Directory::new(&host, "/lake".into());
        let lock = host.disk.lock_dir(Path::new("/lake")).unwrap();
        assert_eq!(put(&store, "a", "x", Put::Create).await, Err(StoreError::Busy));
        let mut waiting = std::pin::pin!(put(&store, "a", "x", Put::Create));
        assert_eq!(host.within(Duration::from_secs(1), &mut waiting).await, None);
        drop(lock);
        assert_eq!(waiting.await, Ok(()));
    });
}

#[test]
fn file_of_a_put_that_has_died_is_deleted_after_a_day() {
    Sim::run(0, async |sim: Sim| {
        let host = sim.node("a").host();
        let partial = Path::new("/lake/.partial");
        host.disk.create_dir_all(partial).unwrap();
        host.disk.open(&partial.join("dead"), Open::CreateNew).unwrap();
        let store = Directory::new(&host, "/lake".into());
        put(&store, "a", "x", Put::Replace).await.unwrap();
        assert!(host.disk.stat(&partial.join("dead")).unwrap().is_some());
        host.sleep(Duration::from_secs(25 * 3600)).await;
        put(&store, "b", "x", Put::Replace).await.unwrap();
        assert_eq!(host.disk.list(partial).unwrap(), []);
    });
}

#[test]
fn power_loss_keeps_a_finished_put_and_a_deletion_removes_an_interrupted_one() {
    for operation in 0..30 {
        Sim::run(operation, async |sim: Sim| {
            let node = sim.node("a");
            let disk = node.host().disk;
            disk.create_dir_all(Path::new("/tier")).and_then(|()| disk.sync_dir(Path::new("/"))).unwrap();
            node.disk().crash_at(node.disk().operations() + operation, Crash::Power);
            let outcome = put(&Directory::new(&node.host(), "/tier".into()), "a/b/c", "whole", Put::Replace).await;
            assert!(outcome.is_ok() || operation < 29, "the last round crashes after the put");
            node.crash(Crash::Power);
            node.restart();
            let store = Directory::new(&node.host(), "/tier".into());
            let found = store.get(&key("a/b/c"), 0..99).await;
            assert!(found == Ok("whole".into()) || outcome.is_err() && found == Err(StoreError::Missing), "{found:?}");
            store.delete(&key("a/b/c")).await.unwrap();
            assert_eq!(node.host().disk.list(Path::new("/tier/.partial")).unwrap_or_default(), []);
        });
    }
}
