//! The sync task's records in the topic of the reports: what it remembers, and what it reports.

use crate::overview::{Reports, Snapshot};
use crate::status::{self, Key, Positions, SyncReport, Trouble, encode};
use ottla_client::{Client, NewRecord, Producer};
use ottla_host::CollectTree;
use ottla_metadata::Image;
use ottla_metadata::mirror::{Mirror, MirrorTopic};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

/// How long a record may take to be written.
const DELIVERY_TIMEOUT_MS: u32 = 15_000;

/// The most names in one list of a report, which has to fit into one record.
const NAMES_MAX: usize = 1_000;

/// The records of one mirror.
pub(super) struct Journal {
    mirror: String,
    producer: Producer,
    /// The values of [`Key::Copied`], with the changes that are not written yet.
    copied: BTreeMap<Key, Vec<u8>>,
    /// The changes that are not written yet. None removes a key.
    pending: BTreeMap<Key, Option<Vec<u8>>>,
    /// The last report.
    pub(super) last: SyncReport,
    /// The groups for the next report. They stay as they are while the source is away.
    pub(super) positions: Positions,
}

impl Journal {
    /// Reads the topic, and removes the records of all mirrors and topics that `image` lacks. The image is taken after the
    /// records are read, so that it is newer than each of them.
    pub(super) async fn open(
        client: &Client,
        mirror: &str,
        image: &(dyn Fn() -> std::sync::Arc<Image> + Send + Sync),
    ) -> Result<Journal, Trouble> {
        let snapshot = Reports::default().snapshot(client).await.map_err(unusable)?;
        let producer = client.producer().set("linger.ms", 0).set("enable.idempotence", false);
        let producer = producer.set("max.in.flight.requests.per.connection", 1).set("request.timeout.ms", 5_000);
        let producer = producer.set("delivery.timeout.ms", DELIVERY_TIMEOUT_MS).start().await.map_err(unusable)?;
        let own = snapshot.rows().iter().filter(|(key, _)| matches!(key, Key::Copied { .. }) && key.mirror() == mirror);
        let last = snapshot.sync(mirror).unwrap_or_default();
        let mut journal = Journal {
            mirror: mirror.to_owned(),
            producer,
            copied: own.map(|(key, value)| (key.clone(), value.clone())).collect_tree(),
            pending: orphans(&snapshot, &image()).into_iter().map(|key| (key, None)).collect_tree(),
            positions: last.positions.clone(),
            last,
        };
        journal.flush().await?;
        Ok(journal)
    }

    /// Returns what is remembered of a kind, by name.
    pub(super) fn all<T: DeserializeOwned>(&self, kind: &str) -> BTreeMap<String, T> {
        let read = |(key, value): (&Key, &Vec<u8>)| match key {
            Key::Copied { what, name, .. } if what == kind => Some((name.clone(), serde_json::from_slice(value).ok()?)),
            Key::Copied { .. } | Key::Partition { .. } | Key::Sync { .. } => None,
        };
        self.copied.iter().filter_map(read).collect_tree()
    }

    /// Remembers a value from the next flush on.
    pub(super) fn remember(&mut self, kind: &str, name: &str, value: &impl Serialize) {
        let key = self.key(kind, name);
        let value = encode(value);
        if self.copied.get(&key) != Some(&value) {
            self.copied.insert(key.clone(), value.clone());
            self.pending.insert(key, Some(value));
        }
    }

    /// Forgets a value from the next flush on.
    pub(super) fn forget(&mut self, kind: &str, name: &str) {
        let key = self.key(kind, name);
        if self.copied.remove(&key).is_some() {
            self.pending.insert(key, None);
        }
    }

    /// Reports groups before their offsets pass the `stuck` topics, so that a failover at any moment names them.
    pub(super) async fn expose(&mut self, groups: Vec<String>, stuck: BTreeSet<String>) -> Result<(), Trouble> {
        self.positions.exposed.extend(groups);
        if stuck.is_empty() {
            self.positions.exposed.clear();
        }
        self.positions.stuck = stuck;
        if self.positions.exposed.is_subset(&self.last.positions.exposed) {
            return Ok(());
        }
        self.report(self.last.clone()).await
    }

    /// Writes the changes, and then a report with the present positions.
    pub(super) async fn report(&mut self, report: SyncReport) -> Result<(), Trouble> {
        self.flush().await?;
        self.last = SyncReport { positions: self.positions.clone(), ..report };
        let Positions { ahead, unplaced, exposed, stuck } = &mut self.last.positions;
        for names in [ahead, unplaced, exposed, stuck].into_iter().filter(|names| names.len() > NAMES_MAX) {
            *names = names.iter().take(NAMES_MAX).cloned().chain(["…".to_owned()]).collect_tree();
        }
        self.pending.insert(Key::Sync { mirror: self.mirror.clone() }, Some(encode(&self.last)));
        self.flush().await
    }

    /// Writes the changes. They stay pending if that fails.
    pub(super) async fn flush(&mut self) -> Result<(), Trouble> {
        let mut records = Vec::new();
        for (key, value) in &self.pending {
            records.push(NewRecord::to(status::TOPIC).partition(0).key(encode(key)).value(value.clone()));
        }
        self.producer.send_all(&records).await.map_err(unusable)?;
        self.pending.clear();
        Ok(())
    }

    fn key(&self, kind: &str, name: &str) -> Key {
        Key::Copied { mirror: self.mirror.clone(), what: kind.to_owned(), name: name.to_owned() }
    }
}

/// Returns the keys of mirrors that are deleted, and of topics that have left their mirror.
fn orphans(snapshot: &Snapshot, image: &Image) -> Vec<Key> {
    let mirrors = Mirror::all(image);
    let is_orphan = |key: &&Key| match key {
        _ if !mirrors.iter().any(|mirror| mirror.name == key.mirror()) => true,
        Key::Partition { mirror, topic, .. } => MirrorTopic::find(image, topic).is_none_or(|own| own.mirror != *mirror),
        Key::Sync { .. } | Key::Copied { .. } => false,
    };
    snapshot.rows().keys().filter(is_orphan).cloned().collect()
}

fn unusable(error: impl Display) -> Trouble {
    let cause = format!("The topic {} cannot be used: {error}.", status::TOPIC);
    Trouble::new(cause, "Check its replicas, and that the brokers' own login may read and write it.")
}
