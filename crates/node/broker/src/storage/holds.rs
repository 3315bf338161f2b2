//! Retention and compaction wait for the Iceberg table of a topic, up to `ottla.lake.hold.ms`.
//!
//! The lake commits its offsets to the group `ottla-lake-TOPIC` after the table has the records. Each replica reads them as
//! a client. An offset that is not known counts as 0, so a failure holds more records and never fewer.

use arc_swap::ArcSwap;
use ottla_client::{Client, Offsets};
use ottla_host::tasks::TaskHandle;
use ottla_host::{Host, Monotonic, WallClock};
use ottla_log::log::plan_retention;
use ottla_log::{LogConfig, View};
use ottla_metadata::settings::Layers;
use ottla_metadata::settings::broker::lake;
use ottla_metadata::{BrokerConfig, Image};
use ottla_wire::Uuid;
use ottla_wire::ids::Offset;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

const READ_INTERVAL: Duration = Duration::from_secs(5);
/// Records are held for this long after their arrival and after a start, however old their timestamps are.
const GRACE: Duration = Duration::from_secs(3600);

/// What this broker knows of the tables of its partitions.
pub(crate) struct Holds {
    host: Host,
    config: Arc<BrokerConfig>,
    image: Arc<ArcSwap<Image>>,
    /// Empty until the broker serves clients.
    client_settings: OnceLock<BTreeMap<String, String>>,
    /// By topic and partition. Lock order: a leaf.
    known: Mutex<BTreeMap<Uuid, BTreeMap<i32, Known>>>,
    lacks_lake: AtomicBool,
    /// It starts with the first table.
    reader: OnceLock<Arc<dyn TaskHandle>>,
}

struct Known {
    hold: Hold,
    /// The end of the log at `marked_at`.
    mark: Offset,
    marked_at: Monotonic,
}

/// The claim of a table on one partition.
#[derive(Clone, Copy)]
pub(crate) struct Hold {
    /// The first offset that the table lacks.
    needed: Offset,
    /// The records below it have had their [`GRACE`].
    settled: Offset,
    limit_ms: i64,
}

/// The limits of retention. None stands for no limit.
#[derive(Clone, Copy)]
pub(crate) struct Retention {
    pub(crate) ms: Option<i64>,
    pub(crate) bytes: Option<u64>,
}

impl Hold {
    /// Returns the offset from which records stay. `start_under` returns the log start that a retention calls for.
    pub(crate) fn first_kept(self, retention: Retention, start_under: impl Fn(Retention) -> Offset) -> Offset {
        let longer = Retention { ms: retention.ms.map(|ms| ms.saturating_add(self.limit_ms)), bytes: None };
        let larger = Retention { ms: None, bytes: retention.bytes.map(|bytes| bytes.saturating_mul(2)) };
        self.needed.max(start_under(longer).min(self.settled)).max(start_under(larger))
    }

    /// Returns the same for the segments on this broker's disk. A full disk holds nothing.
    pub(crate) fn first_local(self, view: &View, retention: Retention, now: WallClock) -> io::Result<Offset> {
        if view.log_dir().needs_room() {
            return Ok(view.end());
        }
        let segments = view.segment_facts()?;
        Ok(self.first_kept(retention, |Retention { ms, bytes }| {
            let retention_bytes = bytes.and_then(|bytes| bytes.try_into().ok()).unwrap_or(-1);
            let config =
                LogConfig { delete: true, retention_ms: ms.unwrap_or(-1), retention_bytes, ..LogConfig::default() };
            let count =
                plan_retention(&segments, &config, view.start(), view.end(), view.log_dir().host().expiry_time_at(now))
                    .count;
            segments[..count].last().map_or(view.start(), |last| last.end.max(view.start()))
        }))
    }
}

impl Holds {
    pub(crate) fn new(host: &Host, config: &Arc<BrokerConfig>, image: &Arc<ArcSwap<Image>>) -> Holds {
        Holds {
            host: host.clone(),
            config: config.clone(),
            image: image.clone(),
            client_settings: OnceLock::new(),
            known: Mutex::default(),
            lacks_lake: false.into(),
            reader: OnceLock::new(),
        }
    }

    /// Sets the settings with which a client reaches this broker.
    pub(crate) fn connect_with(&self, settings: BTreeMap<String, String>) {
        self.client_settings.get_or_init(|| settings);
    }

    /// Ends all holds, because tables have no place.
    pub(crate) fn release(&self) {
        self.lacks_lake.store(true, Ordering::Relaxed);
    }

    pub(crate) fn stop(&self) {
        self.reader.get().into_iter().for_each(|task| task.abort());
    }

    /// Returns the hold on a partition, or None if its topic waits for no table.
    pub(super) fn on(self: &Arc<Self>, view: &View) -> Option<Hold> {
        let image = self.image.load();
        let name = view.name();
        let limit_ms = self.limit_ms(&image, &name.topic)?;
        self.reader.get_or_init(|| self.host.tasks.spawn("table offsets", Box::pin(self.clone().follow())));
        let now = self.host.clock.monotonic();
        let marked = |hold| Known { hold, mark: view.end(), marked_at: now };
        let mut topics = self.known.lock();
        let known = topics.entry(image.topic(&name.topic)?.id).or_default().entry(name.partition.0);
        let known = known.or_insert_with(|| marked(Hold { needed: Offset(0), settled: Offset(0), limit_ms }));
        if now - known.marked_at >= GRACE.min(Duration::from_millis(limit_ms.unsigned_abs())) {
            *known = marked(Hold { settled: known.mark, ..known.hold });
        }
        Some(Hold { limit_ms, ..known.hold })
    }

    fn limit_ms(&self, image: &Image, topic: &str) -> Option<i64> {
        let own = image.topic_configs(topic).map(|configs| &**configs);
        let layers = Layers { topic: own, file: Some(&self.config.given), ..Layers::default() };
        let settings = lake::has_table(topic, &layers).then(|| lake::effective(&layers))?;
        settings
            .get(lake::HOLD)?
            .trim()
            .parse()
            .ok()
            .filter(|limit| *limit > 0 && !self.lacks_lake.load(Ordering::Relaxed))
    }

    async fn follow(self: Arc<Self>) {
        let client = loop {
            match Box::pin(self.connect()).await {
                Some(client) => break client,
                None => self.host.sleep(READ_INTERVAL).await,
            }
        };
        loop {
            let topics: Vec<Uuid> = self.known.lock().keys().copied().collect();
            for id in topics {
                Box::pin(self.read(&client, id)).await;
            }
            self.host.sleep(READ_INTERVAL).await;
        }
    }

    async fn connect(&self) -> Option<Client> {
        let settings = self.client_settings.get()?.iter();
        let config = Client::config().set_all(settings);
        let connected = config.host(self.host.clone()).set("client.id", "ottla-retention").connect().await;
        connected
            .inspect_err(|error| tracing::warn!(%error, "retention waits for tables whose offsets cannot be read"))
            .ok()
    }

    async fn read(&self, client: &Client, id: Uuid) {
        let image = self.image.load_full();
        let Some(topic) = image.topic_by_id(&id).filter(|topic| self.limit_ms(&image, &topic.name).is_some()) else {
            self.known.lock().remove(&id);
            return;
        };
        // `ottla health` reports a group that cannot be read.
        let Ok(offsets) = client.admin().describe(Offsets::of(format!("ottla-lake-{}", topic.name))).await else {
            return;
        };
        let mut topics = self.known.lock();
        for (place, committed) in offsets.iter().filter(|(place, _)| *place.topic == *topic.name) {
            if let Some(known) = topics.get_mut(&id).and_then(|partitions| partitions.get_mut(&place.partition)) {
                known.hold.needed = Offset(committed.offset);
            }
        }
    }
}
