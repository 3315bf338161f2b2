//! A topic, a store with faults, and owners, all in virtual time.

use crate::catalog::Catalog;
use crate::catalog::path::PathCatalog;
use crate::error::TableError;
use crate::format::progress::Cluster;
use crate::records::Input;
use crate::settings::TableSettings;
use crate::store::Folder;
use crate::table::{Caches, Context, Indexes, Job, Writer};
use ottla_host::Host;
use ottla_objects::Store;
use ottla_objects::testing::{Faults, FaultyStore, MemoryStore};
use ottla_sim::{Node, Sim};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

pub(super) const PARTITIONS: usize = 2;
const DEFAULTS: &str = "commit.interval.ms=10000 errors=table retention.ms=-1 snapshot.retention.ms=60000 maintenance=true writers=1 format=json";

#[derive(Clone)]
pub(super) struct Record {
    pub(super) key: Option<String>,
    pub(super) value: Option<String>,
    pub(super) timestamp: i64,
}

#[derive(Clone)]
pub(super) struct World {
    /// It never crashes, and carries the requests that the store holds back.
    pub(super) host: Host,
    pub(super) store: Arc<MemoryStore>,
    pub(super) faults: Faults,
    pub(super) cluster: Cluster,
    pub(super) job: Job,
    pub(super) topic: Arc<Mutex<[Vec<Record>; PARTITIONS]>>,
    /// The snapshots that owners have taken for committed, as sequence number and id.
    pub(super) confirmed: Arc<Mutex<Vec<(i64, i64)>>>,
    directory: Arc<tempfile::TempDir>,
    /// The keys at which an index spills to the disk.
    pub(super) keys_max: usize,
    pub(super) memory_bytes: usize,
}

impl World {
    /// `settings` are those of the topic, without their prefix.
    pub(super) fn new(sim: &Sim, settings: &str) -> World {
        let pairs = DEFAULTS.split(' ').chain(settings.split(' ')).filter_map(|pair| pair.split_once('='));
        let values: BTreeMap<_, _> =
            pairs.map(|(name, value)| (format!("ottla.lake.{name}"), value.to_owned())).collect();
        let settings = TableSettings::read("kafka", "t", &values).unwrap();
        World {
            host: sim.node("store").host(),
            store: Arc::default(),
            faults: Faults::default(),
            cluster: Cluster { id: "east".into(), former_id: None },
            job: Job {
                topic: "t".into(),
                topic_id: "id".into(),
                partitions: PARTITIONS as i32,
                is_named: false,
                is_copy: false,
                is_restored: false,
                tombstone_ms: None,
                settings,
                writer: 0,
            },
            topic: Arc::default(),
            confirmed: Arc::default(),
            directory: tempfile::tempdir().unwrap().into(),
            keys_max: usize::MAX,
            memory_bytes: 1 << 30,
        }
    }

    fn context_on(&self, host: &Host, store: Arc<dyn Store>) -> Arc<Context> {
        let catalog = Catalog::Path(PathCatalog { host: host.clone(), lake: Folder::new(store, "/lake") });
        let directory = self.directory.path().join(host.chance.below("index", u64::MAX).to_string());
        Context::new(
            host,
            catalog,
            self.cluster.clone(),
            None,
            self.memory_bytes,
            Indexes::new(directory, self.keys_max),
        )
        .into()
    }

    /// Returns the context of a process, whose requests meet the faults.
    pub(super) fn context(&self, host: &Host) -> Arc<Context> {
        self.context_on(host, Arc::new(FaultyStore::new(&self.host, self.store.clone(), self.faults.clone())))
    }

    /// Returns a context without faults and delays.
    pub(super) fn plain_context(&self) -> Arc<Context> {
        self.context_on(&self.host, self.store.clone())
    }

    pub(super) fn send(&self, partition: usize, key: Option<&str>, value: Option<&str>) {
        let timestamp = self.host.clock.wall().0;
        self.topic.lock()[partition].push(Record { key: key.map(Into::into), value: value.map(Into::into), timestamp });
    }

    /// Sends records whose field `n` is their offset. Some are tombstones or bad, and some have new fields or types.
    pub(super) fn produce(&self, count: usize) {
        for _ in 0..count {
            let draw = |bound| self.host.chance.below("records", bound) as usize;
            let key = draw(24);
            let offset = self.topic.lock()[key % PARTITIONS].len();
            let value = match draw(20) {
                0 => Some("{bad".to_owned()),
                1 | 2 => None,
                3 => Some(format!(r#"{{"n":{offset},"p0":1,"more":{{"f{}":[1]}}}}"#, draw(3))),
                _ if offset % 40 == 39 => Some(format!(r#"{{"n":{offset},"p{}":0.5}}"#, offset / 40)),
                _ => Some(format!(r#"{{"n":{offset},"p{}":1}}"#, offset / 40)),
            };
            self.send(key % PARTITIONS, Some(&key.to_string()), value.as_deref());
        }
    }

    /// Gives a writer the records behind its positions.
    pub(super) async fn feed(&self, job: &Job, writer: &mut Writer<'_>) -> Result<(), TableError> {
        for partition in job.share().collect::<Vec<_>>() {
            let start = writer.position(partition).map_or(0, |next| next.offset);
            let records = self.topic.lock()[partition as usize][start as usize..].to_vec();
            let inputs: Vec<Input<'_>> =
                (start..).zip(&records).map(|(offset, record)| record.input(partition, offset)).collect();
            if !inputs.is_empty() {
                writer.take(&inputs).await?;
            }
        }
        Ok(())
    }

    pub(super) async fn commit(&self, writer: &mut Writer<'_>) -> Result<(), TableError> {
        writer.commit().await?;
        let head = writer.rows.table.metadata().current();
        self.confirmed.lock().extend(head.map(|head| (head.sequence_number, head.snapshot_id)));
        Ok(())
    }

    /// Runs an owner on a node until that crashes.
    pub(super) fn start_owner(&self, node: &Node, number: i32) {
        let world = self.clone();
        let context = self.context(&node.host());
        let job = Job { writer: number % self.job.settings.writers, ..self.job.clone() };
        node.spawn("owner", async move {
            let mut caches = Caches::default();
            loop {
                let Err(error) = Box::pin(world.session(&context, &job, &mut caches)).await;
                assert!(!error.needs_person(), "{error}");
                context.host.sleep(Duration::from_secs(1)).await;
            }
        });
    }

    async fn session(
        &self,
        context: &Arc<Context>,
        job: &Job,
        caches: &mut Caches,
    ) -> Result<std::convert::Infallible, TableError> {
        let mut writer = Writer::open(context, job, caches).await?;
        loop {
            self.feed(job, &mut writer).await?;
            if context.host.chance.below("flush", 3) == 0 {
                writer.flush().await?;
                context.host.sleep(Duration::from_secs(2)).await;
                self.feed(job, &mut writer).await?;
            }
            self.commit(&mut writer).await?;
            if writer.tidy().await.is_err() {
                writer.check().await?;
            }
            context.host.sleep(Duration::from_millis(context.host.chance.below("pause", 10_000))).await;
        }
    }

    /// Commits the whole topic without faults, and tidies the table.
    pub(super) async fn catch_up(&self, caches: &mut Caches) {
        let mut job = self.job.clone();
        job.settings.writers = 1;
        let mut writer = Writer::open(&self.plain_context(), &job, caches).await.unwrap();
        self.feed(&job, &mut writer).await.unwrap();
        self.commit(&mut writer).await.unwrap();
        while writer.tidy().await.unwrap() {}
    }
}

impl Record {
    fn input(&self, partition: i32, offset: i64) -> Input<'_> {
        let [key, value] = [&self.key, &self.value].map(|text| text.as_deref().map(str::as_bytes));
        Input { partition, offset, epoch: 0, timestamp: self.timestamp, key, value, headers: None }
    }

    pub(super) fn is_bad(&self) -> bool {
        self.value.as_deref() == Some("{bad")
    }
}
