//! Finds where the source of a mirror has its partitions, and hands each to the link of its leader there.

use super::link::{Around, Held, Link};
use super::settings;
use crate::partitions::copies::{Copied, Owned};
use crate::replication::inbox::Inbox;
use crate::storage::Storage;
use ottla_host::{Backoff, Monotonic};
use ottla_metadata::mirror::{FETCH_BYTES, Mirror, PARTITION_FETCH_BYTES, SOURCE_CLUSTER_ID};
use ottla_mirror::partition::{Route, Sighting};
use ottla_mirror::source::{self, Source, trouble_asking, trouble_connecting};
use ottla_mirror::status::Trouble;
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;

/// Time between two surveys while a partition waits for one. The longest is also that while none does.
const PAUSE: Backoff = Backoff::up_to(Duration::from_millis(20), Duration::from_secs(5));

/// The task of one mirror.
pub(super) struct Survey {
    storage: Arc<Storage>,
    mirror: Mirror,
    /// Is notified when a partition is new or released.
    wake: Arc<Notify>,
    /// None until the source has responded.
    around: Option<Arc<Around>>,
    /// By broker of the source. An idle link has no connection.
    links: BTreeMap<BrokerId, (Arc<Inbox<Held>>, Owned)>,
}

impl Survey {
    pub(super) fn new(storage: &Arc<Storage>, mirror: Mirror, wake: Arc<Notify>) -> Survey {
        Survey { storage: storage.clone(), mirror, wake, around: None, links: BTreeMap::new() }
    }

    /// Surveys until the task is aborted.
    pub(super) async fn run(mut self) {
        // Partitions may still have routes to the links of former settings.
        for copy in self.copies() {
            copy.follower.lock().release(None);
        }
        loop {
            self.survey().await;
            self.storage.copies.changed.notify_one();
            self.rest(self.storage.host().clock.monotonic()).await;
        }
    }

    fn copies(&self) -> Vec<Arc<Copied>> {
        let mut copies = self.storage.copies.all();
        copies.retain(|copy| copy.state.fetches() && *copy.mirror == self.mirror.name);
        copies
    }

    /// Waits for as long as the most impatient partition allows.
    async fn rest(&self, since: Monotonic) {
        loop {
            let attempts = self.copies().iter().filter_map(|copy| copy.follower.lock().attempts()).min();
            tokio::select! {
                biased;
                () = self.storage.host().tasks.sleep_until(since + attempts.map_or(PAUSE.longest, |count| PAUSE.after(count))) => return,
                () = self.wake.notified() => {}
            }
        }
    }

    async fn survey(&mut self) {
        let copies = self.copies();
        let mut topics: Vec<&str> = copies.iter().map(|copy| &**copy.partition.topic()).collect();
        topics.dedup();
        let found = match self.connect().await {
            Ok(around) => {
                around.source.survey(&topics).await.map(|found| (around, found)).map_err(|error| trouble_asking(&error))
            }
            Err(trouble) => Err(trouble),
        };
        for copy in &copies {
            let sighting = match &found {
                Ok((around, found)) => sighting(found, &around.cluster_id, copy),
                Err(trouble) => Sighting::Unknown(trouble.clone()),
            };
            let mut follower = copy.follower.lock();
            let routed = follower.surveyed(sighting).zip(follower.turn());
            drop(follower);
            if let (Some((route, turn)), Ok((around, _))) = (routed, &found) {
                self.inbox(around, route.leader).put(Held::new(around, copy, route, turn));
            }
        }
        // A new client begins at the bootstrap servers again, and reads the mirror's files and secrets anew.
        let is_lost = found.is_err() || found.is_ok_and(|(around, found)| found.cluster_id != around.cluster_id);
        if is_lost && copies.iter().all(|copy| copy.follower.lock().turn().is_none()) {
            self.around = None;
            self.links.clear();
        }
    }

    async fn connect(&mut self) -> Result<Arc<Around>, Trouble> {
        if let Some(around) = &self.around {
            return Ok(around.clone());
        }
        let cluster_id = self.mirror.get(SOURCE_CLUSTER_ID).ok_or_else(|| {
            Trouble::new(
                "The id of the source is not known yet.",
                "It is noted when the source responds for the first time.",
            )
        })?;
        let mirror = settings::resolved(&self.mirror)?;
        let host = self.storage.host();
        let given: Vec<_> = mirror.settings.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect();
        let source = Source::connect(host, &mirror.name, given).await.map_err(|error| trouble_connecting(&error))?;
        let around = Around {
            host: host.clone(),
            copies: self.storage.copies.clone(),
            throttles: self.storage.throttles().clone(),
            mirror: mirror.name.as_str().into(),
            source,
            cluster_id: cluster_id.to_owned(),
            bytes_max: settings::bytes(&mirror, FETCH_BYTES),
            partition_bytes_max: settings::bytes(&mirror, PARTITION_FETCH_BYTES),
            released: self.wake.clone(),
        };
        Ok(self.around.insert(Arc::new(around)).clone())
    }

    fn inbox(&mut self, around: &Arc<Around>, leader: BrokerId) -> &Inbox<Held> {
        let link = self.links.entry(leader).or_insert_with(|| {
            let inbox = Arc::new(Inbox::default());
            let run = Link::new(around.clone(), leader, inbox.clone()).run();
            // Like a replica fetcher, it is often ready together with the connections of its followers.
            (inbox, Owned(around.host.tasks.spawn_brief("mirror fetcher", Box::pin(run))))
        });
        &link.0
    }
}

fn sighting(found: &source::Survey, cluster_id: &str, copy: &Copied) -> Sighting {
    if found.cluster_id != cluster_id {
        return Sighting::OtherCluster(found.cluster_id.clone());
    }
    let topic = match found.topics.get(&**copy.partition.topic()) {
        Some(Ok(topic)) => topic,
        Some(Err(error)) if error.code() != Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => {
            return Sighting::Unknown(trouble_asking(error));
        }
        Some(Err(_)) | None => return Sighting::Missing,
    };
    let Ok(at) = topic.partitions.binary_search_by_key(&copy.partition.index().0, |one| one.partition) else {
        return Sighting::Missing;
    };
    let partition = &topic.partitions[at];
    match partition.leader {
        Some(leader) => Sighting::Led(Route { leader, epoch: partition.leader_epoch, topic_id: topic.id }),
        None => Sighting::Unknown(Trouble::new(
            "The partition has no leader on the source.",
            "Check the brokers of the source.",
        )),
    }
}
