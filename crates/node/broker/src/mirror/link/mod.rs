//! Fetches the partitions of one mirror that one broker of its source leads, over one connection.
//!
//! A partition is in exactly one place at a time: it waits for an alignment, is in the fetch session, waits for the source's log
//! start, or is being written. Partitions change places only between two requests, so a response always fits their state.
//! After a change of its state, an outdated entry can remain beside the new one. It decides nothing.

mod held;
mod requests;

pub(super) use held::{Around, Held};

use crate::replication::inbox::Inbox;
use crate::replication::works::Works;
use bytes::Bytes;
use futures_util::FutureExt;
use held::Next;
use ottla_client::{Connection, try_pipelined};
use ottla_host::Monotonic;
use ottla_messages::api::ApiKey;
use ottla_messages::fetch::{self, FetchResponse, PartitionData};
use ottla_mirror::partition::{Failure, Fetched, Follower, Parting, Step};
use ottla_mirror::source::trouble_asking;
use ottla_mirror::status::Trouble;
use ottla_replica::fetch::{Event, Fetcher as Session, PartitionId, Position, Request, SessionError, common_end};
use ottla_wire::ids::{BrokerId, PartitionIndex};
use ottla_wire::{ApiVersion, ErrorCode, Records, Uuid};
use requests::{Named, known_end, refused, source_log, unreachable};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Time that the source may wait for records. It responds as soon as it has some.
const WAIT: Duration = Duration::from_millis(500);
/// The same while a partition is outside of the session, because it cannot join a fetch that waits.
const WAIT_SHORT: Duration = Duration::from_millis(10);
/// Shortest time between two passes over the partitions that responses leave out.
const SWEEP_INTERVAL: Duration = Duration::from_millis(100);
/// Time after which a throttled link looks whether its limit has changed.
const THROTTLE_LOOK: Duration = Duration::from_secs(1);

/// Shortest time between two searches for partitions that are behind and get no batch.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// Most partitions that one such search fetches.
const PROBES_MAX: usize = 32;

/// The task for one broker of a source.
pub(super) struct Link {
    around: Arc<Around>,
    leader: BrokerId,
    /// A survey adds each partition at most once.
    inbox: Arc<Inbox<Held>>,
    works: Works<Next>,
    aligning: Vec<Held>,
    out_of_range: Vec<Held>,
    fetching: BTreeMap<PartitionId, Held>,
    /// A follower's fetcher, used only for its session (KIP-227).
    session: Session,
    /// The source's topics by our ids, and our ids by the source's names and ids.
    names: BTreeMap<Uuid, Named>,
    by_name: BTreeMap<Arc<str>, Uuid>,
    by_id: BTreeMap<Uuid, Uuid>,
    /// A partition has joined, and knows nothing of the source's log yet.
    has_newcomers: bool,
    swept_at: Monotonic,
    /// The time of the last probe, or of the last response that was too full to serve every partition.
    probed_at: Monotonic,
}

impl Link {
    pub(super) fn new(around: Arc<Around>, leader: BrokerId, inbox: Arc<Inbox<Held>>) -> Link {
        Link {
            around,
            leader,
            inbox,
            works: Works::new(),
            aligning: Vec::new(),
            out_of_range: Vec::new(),
            fetching: BTreeMap::new(),
            session: Session::new(Duration::ZERO),
            names: BTreeMap::new(),
            by_name: BTreeMap::new(),
            by_id: BTreeMap::new(),
            has_newcomers: false,
            swept_at: Monotonic::default(),
            probed_at: Monotonic::default(),
        }
    }

    /// Fetches until the task is aborted. A new connection begins with nothing, so every partition is aligned on it.
    pub(super) async fn run(mut self) {
        loop {
            self.inbox.arrived().await;
            self.take_in().await;
            if let Err(trouble) = self.serve().await {
                let all = self.aligning.drain(..).chain(self.out_of_range.drain(..));
                all.chain(std::mem::take(&mut self.fetching).into_values()).for_each(|held| held.give_up(&trouble));
            }
            self = Link::new(self.around, self.leader, self.inbox);
        }
    }

    fn now(&self) -> Monotonic {
        self.around.host.clock.monotonic()
    }

    fn is_idle(&self) -> bool {
        self.fetching.is_empty() && self.aligning.is_empty() && self.out_of_range.is_empty() && self.works.is_empty()
    }

    /// Uses one connection until no partition is left, or until its login expires.
    async fn serve(&mut self) -> Result<(), Trouble> {
        if self.is_idle() {
            return Ok(());
        }
        let connection =
            Box::pin(self.around.source.open(self.leader)).await.map_err(|error| trouble_asking(&error))?;
        let cluster_id = requests::cluster_id(&self.around, &connection).await?;
        if cluster_id != self.around.cluster_id {
            return Err(Failure::OtherCluster(cluster_id).trouble());
        }
        while !self.is_idle() && connection.is_open() {
            if !self.aligning.is_empty() {
                self.align(&connection).await?;
            } else if !self.out_of_range.is_empty() {
                self.bound(&connection).await?;
            } else if self.now().since(self.probed_at) >= PROBE_INTERVAL {
                Box::pin(self.probe(&connection)).await?;
            } else if let Some(request) = self.session.request(self.now()) {
                self.fetch(&connection, &request).await?;
            } else {
                tokio::select! {
                    biased;
                    next = self.works.next() => self.place(next),
                    () = self.inbox.arrived() => {}
                }
            }
            self.take_in().await;
        }
        Ok(())
    }

    /// Takes over new partitions, and waits briefly for the work in progress.
    async fn take_in(&mut self) {
        for held in self.inbox.take() {
            self.works.begin(Box::pin(held.prepare()));
        }
        let since = self.now();
        while let Some(next) = self.works.next_in_time(&self.around.host, since).await {
            self.place(next);
        }
        // That wait leaves out work that is late. Fetches are short while there is some, so it goes on from here.
        while let Some(next) = self.works.next().now_or_never() {
            self.place(next);
        }
    }

    fn place(&mut self, next: Next) {
        match next {
            Next::Nothing => {}
            Next::Align(held) => self.aligning.push(held),
            Next::Fetch(held, from) => {
                let Some((start, epoch)) = held.decide(|follower, log| (log.start, follower.fetch_epoch(log))) else {
                    return;
                };
                let at = Position { start, end: from, last_epoch: epoch.filter(|_| held.has_epochs) };
                let id = held.copy.id();
                self.take_out(id);
                self.session.step(self.now(), id, Event::Follow { epoch: held.route.epoch, at, watermark: from });
                self.fetching.insert(id, held);
            }
        }
    }

    fn take_out(&mut self, id: PartitionId) -> Option<Held> {
        let held = self.fetching.remove(&id)?;
        self.session.step(self.now(), id, Event::Leave);
        Some(held)
    }

    fn begin(&mut self, held: Held, step: Option<Step>, batches: Bytes) {
        if let Some(step) = step {
            self.works.begin(Box::pin(held.carry_out(step, batches)));
        }
    }

    /// Asks the source where its log parts from each of ours.
    async fn align(&mut self, connection: &Connection) -> Result<(), Trouble> {
        let ends = requests::epoch_ends(&self.around, connection, &Vec::from_iter(&self.aligning)).await?;
        for mut held in std::mem::take(&mut self.aligning) {
            let partition = &held.copy.partition;
            let end = match known_end(ends.of(&held)) {
                Ok(end) => end,
                Err(code) => {
                    held.give_up(&refused(code));
                    continue;
                }
            };
            let parting = end.map(|end| Parting {
                epoch: end.epoch,
                common_end: common_end(&partition.view().epochs(), held.end, end),
                source_end: end.end,
            });
            self.name(&held);
            held.has_epochs = parting.is_some();
            let step = held.decide(|follower, log| follower.aligned(log, held.last, parting));
            self.begin(held, step, Bytes::new());
        }
        // Only a new session is sure to describe every partition.
        self.session.failed(SessionError::Lost);
        self.has_newcomers = true;
        Ok(())
    }

    fn name(&mut self, held: &Held) {
        let (ours, name) = (held.copy.partition.topic_id(), held.copy.partition.topic());
        self.names.insert(ours, Named { name: name.clone(), id: held.route.topic_id });
        self.by_name.insert(name.clone(), ours);
        self.by_id.insert(held.route.topic_id, ours);
    }

    /// Asks for the log start of the partitions whose fetch offset the source has refused.
    async fn bound(&mut self, connection: &Connection) -> Result<(), Trouble> {
        let starts = requests::starts(&self.around, connection, &self.out_of_range).await?;
        for held in std::mem::take(&mut self.out_of_range) {
            match starts.of(&held).unwrap_or(Err(requests::UNANSWERED)) {
                Ok(start) => {
                    let step = held.decide(|follower, log| follower.out_of_range(log, start));
                    self.begin(held, step, Bytes::new());
                }
                Err(code) => held.give_up(&refused(code)),
            }
        }
        self.has_newcomers = true;
        Ok(())
    }

    /// Fetches each partition alone that is behind and gets no batch. No size limit applies to the first batch of a response
    /// (KIP-74), so an empty one proves that compaction has left none before the high watermark.
    async fn probe(&mut self, connection: &Connection) -> Result<(), Trouble> {
        let version = self.version(connection);
        let silent = self.fetching.iter().filter_map(|(id, held)| Some((*id, held.decide(Follower::silent_at)??)));
        let silent = Vec::from_iter(silent.take(PROBES_MAX));
        let probes = silent
            .iter()
            .map(|(id, from)| requests::probe(&self.around, connection, &self.fetching[id], *from, version));
        let results = try_pipelined(probes).await?;
        let empty = Vec::from_iter(silent.into_iter().zip(results).filter_map(|((id, _), data)| Some((id, data?))));
        let asked = Vec::from_iter(empty.iter().map(|(id, _)| &self.fetching[id]));
        let ends = requests::epoch_ends(&self.around, connection, &asked).await?;
        for (id, source) in empty {
            let held = &self.fetching[&id];
            if let Ok(last) = known_end(ends.of(held)).map(|end| end.map(|it| (it.epoch, it.end)))
                && let Some(filler) = held.decide(|follower, log| follower.filler(log, source.watermark, last))
                && let Some(held) = self.take_out(id)
            {
                let batches = Bytes::from(filler);
                let fetched = Fetched { source, batches: &batches, is_first: true };
                let step = held.decide(|follower, log| follower.fetched(self.now(), log, &fetched));
                self.begin(held, step, batches);
            }
        }
        self.probed_at = self.now();
        Ok(())
    }

    fn version(&self, connection: &Connection) -> ApiVersion {
        let newest = connection.versions(ApiKey::Fetch).map_or(0, |both| both.max);
        let lacks_ids = self.by_id.contains_key(&Uuid::ZERO);
        ApiVersion(if lacks_ids { newest.min(fetch::TOPIC_IDS.since - 1) } else { newest })
    }

    async fn fetch(&mut self, connection: &Connection, wanted: &Request) -> Result<(), Trouble> {
        let version = self.version(connection);
        let is_hurried = std::mem::take(&mut self.has_newcomers) || !self.works.is_empty();
        let request =
            requests::fetch(&self.around, wanted, &self.names, version, if is_hurried { WAIT_SHORT } else { WAIT });
        let reply = requests::call(&self.around, connection, &request, Some(version)).await?;
        let response = reply.body().map_err(|error| unreachable(&error))?;
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::NONE => self.session.answered(response.session_id),
            code if wanted.session_epoch == 0 => return Err(refused(code)),
            code => {
                self.session.failed(SessionError::Refused(code));
                return Ok(());
            }
        }
        let bytes_max = usize::try_from(request.max_bytes).unwrap_or(0);
        let bytes = self.answer(&response, reply.frame(), version);
        if bytes > bytes_max / 2 {
            self.probed_at = self.now();
        }
        // A source that throttles us leaves out all partitions, whatever has changed (KIP-219).
        if response.throttle_time_ms == 0 {
            self.sweep();
        }
        let imposed = Duration::from_millis(u64::try_from(response.throttle_time_ms).unwrap_or(0));
        drop(response);
        drop(reply);
        self.pace(bytes, imposed).await;
        Ok(())
    }

    /// Begins the work that a response asks for. Returns the bytes of its batches.
    fn answer(&mut self, response: &FetchResponse<'_>, frame: &Bytes, version: ApiVersion) -> usize {
        let is_final = response.has_no_result();
        let mut bytes = 0;
        for topic in &response.responses {
            let ours = if version.can(fetch::TOPIC_IDS) {
                self.by_id.get(&topic.topic_id)
            } else {
                self.by_name.get(&*topic.topic)
            };
            let Some(ours) = ours.copied() else { continue };
            for data in &topic.partitions {
                let batches = match data.records {
                    Some(Records::Bytes(bytes)) if !bytes.is_empty() => frame.slice_ref(bytes),
                    Some(Records::Bytes(_) | Records::Elsewhere { .. }) | None => Bytes::new(),
                };
                let is_first = bytes == 0 && (is_final || !batches.is_empty());
                bytes += batches.len();
                if let Some(held) =
                    self.take_out(PartitionId { topic: ours, index: PartitionIndex(data.partition_index) })
                {
                    self.answer_one(held, data, batches, is_first);
                }
            }
        }
        bytes
    }

    fn answer_one(&mut self, held: Held, data: &PartitionData<'_>, batches: Bytes, is_first: bool) {
        let step = match ErrorCode::from_code(data.error_code) {
            // The next alignment finds out where the logs part.
            ErrorCode::NONE if data.diverging_epoch.epoch >= 0 => None,
            ErrorCode::NONE if data.high_watermark < 0 => {
                return held.give_up(&refused(ErrorCode::OFFSET_NOT_AVAILABLE));
            }
            ErrorCode::NONE => {
                let fetched = Fetched { source: source_log(data), batches: &batches, is_first };
                held.decide(|follower, log| follower.fetched(self.now(), log, &fetched))
            }
            ErrorCode::OFFSET_OUT_OF_RANGE => return self.out_of_range.push(held),
            ErrorCode::CORRUPT_MESSAGE => held.decide(|follower, log| follower.damaged(log)),
            code => return held.give_up(&refused(code)),
        };
        self.begin(held, step, batches);
    }

    /// Tells the partitions that the response has left out that they are current, and drops those with another route.
    fn sweep(&mut self) {
        let now = self.now();
        if now.since(self.swept_at) < SWEEP_INTERVAL {
            return;
        }
        self.swept_at = now;
        let is_kept = |held: &Held| held.decide(|follower, log| follower.unchanged(now, log)).is_some();
        let gone: Vec<_> = self.fetching.iter().filter(|(_, held)| !is_kept(held)).map(|(id, _)| *id).collect();
        for id in gone {
            self.take_out(id);
        }
    }

    /// Counts fetched bytes, and waits for as long as our throttle or the source's quota demands.
    async fn pace(&mut self, bytes: usize, imposed: Duration) {
        if bytes > 0 {
            *self.around.copies.fetched.lock().entry(self.around.mirror.clone()).or_default() += bytes as u64;
        }
        let mut rest = self.around.throttles.mirrored(self.now(), bytes).max(imposed);
        while !rest.is_zero() {
            self.take_in().await;
            self.around.host.sleep(rest.min(THROTTLE_LOOK)).await;
            rest = self.around.throttles.mirrored(self.now(), 0);
        }
    }
}
