//! Replicates partitions from one leader over one connection, by executing the effects of
//! [`ottla_replica::fetch::Fetcher`].

use super::behind::{Behind, skips_copied};
use super::inbox::Inbox;
use super::operations::{Done, LeaderResponse, ask_bounds, carry_out, follow};
use super::wait::Wait;
use super::works::Works;
use super::{Around, Lags, request};
use crate::peers::outgoing::Toward;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::OptionFuture;
use ottla_client::{CallError, Connection, OpenError};
use ottla_host::{Backoff, BoxFuture, Host, Monotonic};
use ottla_log::epochs::EpochEnd;
use ottla_messages::api::ApiKey;
use ottla_messages::fetch::{FetchResponse, PartitionData};
use ottla_messages::metadata::MetadataRequest;
use ottla_replica::fetch::{Effect, Event, Fetcher as Core, Found, PartitionId, PartitionMap, SessionError};
use ottla_replica::{FetchedRecords, Partition};
use ottla_wire::batch::StoredBatches;
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex};
use ottla_wire::{ApiVersion, DecodeError, ErrorCode, Records};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// Shortest pause after a failure; `replica.fetch.backoff.ms` is the longest, up to `PAUSE_MAX`.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_millis(20 << 10);

/// Consecutive failures after which a leader that has not stopped counts as unreachable. They take about 4 s, so the
/// warning comes before that leader hands its partitions over, after which this fetcher has nothing to report.
const UNREACHABLE_FAILURES: u32 = 9;

/// Time between two confirmations of the partitions that responses leave out.
const QUIET_INTERVAL: Duration = Duration::from_secs(2);

/// A change to the set of partitions that a fetcher replicates.
pub(super) enum Order {
    Follow(FollowOrder),
    Leave(PartitionId),
    /// The fetcher leaves all partitions, finishes its operations, and ends. No order follows.
    Retire,
}

/// A partition to replicate in a leader epoch.
pub(super) struct FollowOrder {
    pub(super) partition: Arc<Partition>,
    pub(super) epoch: LeaderEpoch,
    /// The fetcher drops it when it has left the partition and all its operations on the log have ended.
    pub(super) tenure: oneshot::Sender<()>,
    /// The other end of the tenure of a former fetcher in the same epoch.
    pub(super) predecessor: Option<oneshot::Receiver<()>>,
}

struct Copied {
    partition: Arc<Partition>,
    epoch: LeaderEpoch,
    tenure: Arc<oneshot::Sender<()>>,
}

impl Copied {
    /// Returns an operation that keeps the tenure until it ends.
    fn in_tenure(&self, operation: impl Future<Output = Done> + Send + 'static) -> BoxFuture<'static, Done> {
        let tenure = self.tenure.clone();
        Box::pin(operation.inspect(move |_| drop(tenure)))
    }
}

/// Why an exchange with the leader failed.
#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error("its address is not known")]
    Unknown,
    #[error("it has ended")]
    Ended,
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error(transparent)]
    Call(#[from] CallError),
    #[error("its answer cannot be read: {0}")]
    Unreadable(#[from] DecodeError),
    #[error("it refuses the fetch: {0}")]
    Refused(ErrorCode),
}

/// The fetcher of one connection.
pub(super) struct Fetcher {
    around: Arc<Around>,
    leader: BrokerId,
    /// Each controller decision adds at most two orders.
    inbox: Arc<Inbox<Order>>,
    lags: Arc<Lags>,
    core: Core,
    copied: PartitionMap<Copied>,
    works: Works<Done>,
    connection: Option<Arc<Connection>>,
    /// Epoch of the leader's registration when the connection was opened.
    registered: Option<i64>,
    /// Failures since the last response.
    failures: u32,
    wait: Wait,
    /// When the quiet partitions were last confirmed.
    confirmed_at: Monotonic,
    is_retired: bool,
}

/// Events that a fetcher handles while it waits for its leader.
enum Next<T> {
    Answered(T),
    Done(Done),
    Ordered,
}

impl Fetcher {
    pub(super) fn new(around: Arc<Around>, leader: BrokerId, inbox: Arc<Inbox<Order>>, lags: Arc<Lags>) -> Fetcher {
        Fetcher {
            core: Core::new(around.settings.backoff),
            wait: Wait::new(around.settings.wait_max),
            around,
            leader,
            inbox,
            lags,
            copied: PartitionMap::default(),
            works: Works::new(),
            connection: None,
            registered: None,
            failures: 0,
            confirmed_at: Monotonic::default(),
            is_retired: false,
        }
    }

    /// Replicates until the broker stops or the fetcher is retired.
    pub(super) async fn run(mut self) {
        loop {
            self.take_orders();
            if self.is_retired {
                break;
            }
            self.finish_works().await;
            match self.core.request(self.now()) {
                Some(request) => {
                    if let Err(failure) = self.exchange(&request).await
                        && !self.is_retired
                    {
                        self.fail(&failure).await;
                    }
                }
                None => {
                    if self.copied.is_empty() {
                        self.connection = None;
                    }
                    let rested_at = self.core.rested_at();
                    self.idle(rested_at).await;
                }
            }
        }
        self.connection = None;
        while !self.works.is_empty() {
            self.works.next().await;
        }
    }

    fn now(&self) -> Monotonic {
        self.around.host.clock.monotonic()
    }

    fn take_orders(&mut self) {
        for order in self.inbox.take() {
            match order {
                Order::Follow(FollowOrder { partition, epoch, tenure, predecessor }) => {
                    let copied = Copied { partition: partition.clone(), epoch, tenure: Arc::new(tenure) };
                    self.wait.partition_added(self.now());
                    self.works.begin(copied.in_tenure(async move {
                        OptionFuture::from(predecessor).await;
                        follow(partition, epoch).await
                    }));
                    self.copied.insert(copied.partition.id(), copied);
                }
                Order::Retire => {
                    self.copied.iter().for_each(|(id, _)| self.lags.forget(*id));
                    self.copied = PartitionMap::default();
                    self.is_retired = true;
                }
                Order::Leave(id) => {
                    self.copied.remove(&id);
                    self.lags.forget(id);
                    self.core.step(self.now(), id, Event::Leave);
                }
            }
        }
    }

    /// Waits briefly for operations in progress.
    async fn finish_works(&mut self) {
        let since = self.now();
        while let Some(done) = self.works.next_in_time(&self.around.host, since).await {
            self.take(since, done);
        }
    }

    /// Waits until there may be something to fetch.
    async fn idle(&mut self, until: Option<Monotonic>) {
        let done = tokio::select! {
            biased;
            done = self.works.next() => Some(done),
            () = self.inbox.arrived() => None,
            () = sleep_until(&self.around.host, until) => None,
        };
        done.into_iter().for_each(|done| self.take(self.now(), done));
    }

    /// Applies an operation's result, unless the partition was removed or its leader epoch has changed.
    fn take(&mut self, now: Monotonic, done: Done) {
        if self.copied.get(&done.id).is_some_and(|copied| copied.epoch == done.epoch)
            && let Some(effect) = self.core.step(now, done.id, done.event)
        {
            self.begin(done.id, effect, None);
        }
    }

    /// Begins to carry out an effect; `data` is the leader's response if there is a new one.
    fn begin(&mut self, id: PartitionId, effect: Effect, data: Option<FetchedRecords>) {
        let Some(copied) = self.copied.get(&id) else { return };
        let partition = copied.partition.clone();
        let effect = match effect {
            Effect::AskBounds { epoch } if skips_copied(&self.around, &partition) => Effect::StartBehindTier { epoch },
            other => other,
        };
        match (effect, &self.connection) {
            (Effect::Stop, _) => {
                tracing::info!(partition = %partition.view().name(), "its leader has a newer epoch; metadata will name it");
            }
            (Effect::AskBounds { epoch }, Some(connection)) => {
                let (around, connection) = (self.around.clone(), connection.clone());
                self.works.begin(Box::pin(ask_bounds(around, connection, partition, epoch)));
            }
            (Effect::StartBehindTier { epoch }, Some(connection)) => {
                let behind = Behind { around: self.around.clone(), connection: connection.clone(), partition, epoch };
                self.works.begin(copied.in_tenure(behind.start()));
            }
            (effect, connection) => {
                let data = connection.clone().map(|connection| LeaderResponse { fetched: data, connection });
                let around = self.around.clone();
                self.works.begin(copied.in_tenure(carry_out(around, partition, copied.epoch, effect, data)));
            }
        }
    }

    async fn exchange(&mut self, request: &ottla_replica::fetch::Request) -> Result<(), Failure> {
        let connection = self.connect().await?;
        let version = self.around.image.load().metadata_version().fetch_version();
        let version = connection.versions(ApiKey::Fetch).map_or(version, |both| version.min(ApiVersion(both.max)));
        let now = self.now();
        let rejoins_at = if self.works.is_empty() { self.core.rested_at() } else { Some(now) };
        let wait = self.wait.begin(now, rejoins_at);
        let message = request::fetch(&self.around, request, version, wait);
        let deadline = now + self.around.settings.timeout;
        let call = connection.call(&message, Some(version), deadline);
        let reply = self.attend(call).await;
        self.wait.end();
        let reply = reply??;
        let response = reply.body()?;
        if response.error_code != 0 {
            return Err(Failure::Refused(ErrorCode::from_code(response.error_code)));
        }
        self.failures = 0;
        self.core.answered(response.session_id);
        self.answer(&response, reply.frame());
        self.confirm_quiet();
        Ok(())
    }

    /// Notes that the partitions which the response has left out are still caught up. Only a broker with a rack needs that.
    fn confirm_quiet(&mut self) {
        if !self.around.has_rack || self.now().since(self.confirmed_at) < QUIET_INTERVAL {
            return;
        }
        self.confirmed_at = self.now();
        // A leader leaves out only a partition whose high watermark it has sent before.
        for (_, copied) in self.copied.iter().filter(|(id, _)| self.core.is_up_to_date(**id) && !self.lags.has(**id)) {
            copied.partition.note_caught_up(self.confirmed_at);
        }
    }

    fn answer(&mut self, response: &FetchResponse<'_>, frame: &Bytes) {
        let now = self.now();
        for topic in &response.responses {
            for data in &topic.partitions {
                let id = PartitionId { topic: topic.topic_id, index: PartitionIndex(data.partition_index) };
                if data.error_code == ErrorCode::TOPIC_AUTHORIZATION_FAILED.code() {
                    self.around.control.outgoing().refusals(Toward::Brokers).warn(now, self.leader, "Fetch");
                }
                let Some(effect) = self.core.step(now, id, Event::Answered(found(data))) else { continue };
                let fetched = match effect {
                    Effect::Append { epoch, from } => Some(FetchedRecords {
                        epoch,
                        from,
                        batches: batches(data, frame),
                        watermark: Offset(data.high_watermark),
                        log_start: Offset(data.log_start_offset),
                    }),
                    _ => None,
                };
                if let Some(fetched) = &fetched {
                    self.note_lag(id, fetched);
                }
                self.begin(id, effect, fetched);
            }
        }
    }

    /// Waits for the leader's response. Meanwhile, slow operations continue and partition changes are applied.
    ///
    /// # Errors
    /// The leader's process has ended, so no response will come. After a power loss the connection stays open, and only
    /// the metadata reveals the failure.
    async fn attend<T>(&mut self, answer: impl Future<Output = T>) -> Result<T, Failure> {
        tokio::pin!(answer);
        loop {
            let next = tokio::select! {
                biased;
                answer = &mut answer => Next::Answered(answer),
                done = self.works.next() => Next::Done(done),
                () = self.inbox.arrived() => Next::Ordered,
            };
            match next {
                Next::Answered(answer) => return Ok(answer),
                Next::Done(done) => {
                    self.take(self.now(), done);
                    self.interrupt();
                }
                Next::Ordered => {
                    self.take_orders();
                    if self.copied.is_empty() || self.registered != self.around.registered(self.leader) {
                        return Err(Failure::Ended);
                    }
                }
            }
        }
    }

    /// Makes the leader end a long wait, so that the next fetch can add a partition to the session. Ottla's leaders do that
    /// when any request follows the fetch. A new connection would need a new session, which costs as much as all partitions.
    fn interrupt(&mut self) {
        if let Some(connection) = &self.connection
            && self.wait.end()
        {
            // The request leaves while the fetch is awaited, and its response is discarded.
            drop(connection.call(&MetadataRequest::default(), None, self.now()));
        }
    }

    async fn connect(&mut self) -> Result<Arc<Connection>, Failure> {
        let registered = self.around.registered(self.leader);
        let is_same = self.registered == registered;
        if let Some(connection) = self.connection.as_ref().filter(|connection| is_same && connection.is_open()) {
            return Ok(connection.clone());
        }
        self.registered = registered;
        // The old fetch session ended with the leader's process, or the next request will close it.
        let endpoint = self.around.address(self.leader).ok_or(Failure::Unknown)?;
        let deadline = self.now() + self.around.settings.timeout;
        let address = (endpoint.0.as_str(), endpoint.1);
        let around = self.around.clone();
        let opening = Connection::open(&around.host, address, &around.identity, deadline);
        let opened = Arc::new(self.attend(opening).await??);
        self.connection = Some(opened.clone());
        Ok(opened)
    }

    /// Starts a new fetch session, after a backoff if the leader is unreachable.
    async fn fail(&mut self, failure: &Failure) {
        let error = match failure {
            Failure::Refused(code) => SessionError::Refused(*code),
            Failure::Unknown | Failure::Ended | Failure::Open(_) | Failure::Call(_) | Failure::Unreadable(_) => {
                SessionError::Lost
            }
        };
        self.core.failed(error);
        if matches!(failure, Failure::Refused(code) if is_of_session(*code)) {
            return;
        }
        self.connection = None;
        if self.failures == 0 {
            tracing::info!(leader = self.leader.0, reason = %failure, "fetching from a leader fails; it is tried again");
        } else if self.failures == UNREACHABLE_FAILURES && matches!(failure, Failure::Open(_)) {
            tracing::warn!(
                leader = self.leader.0,
                listener = self.around.listener,
                reason = %failure,
                "this broker cannot copy from a leader that is alive for the controller. The address is the one that \
                 advertised.listeners of the leader names: look whether this machine reaches it"
            );
        }
        self.failures += 1;
        let backoff = Backoff { first: PAUSE_MIN, longest: self.around.settings.backoff.min(PAUSE_MAX) };
        let until = self.now() + backoff.after(self.failures);
        // Partition changes can wait, because they either need the same leader or only remove partitions.
        self.around.host.tasks.sleep_until(until).await;
    }

    fn note_lag(&self, id: PartitionId, fetched: &FetchedRecords) {
        let last = StoredBatches::new(&fetched.batches).filter_map(Result::ok).last();
        let end = last.map_or(fetched.from, |(batch, _)| batch.last_offset().plus(1));
        self.lags.note(id, fetched.watermark.0 - end.0);
        if self.around.has_rack
            && end >= fetched.watermark
            && let Some(copied) = self.copied.get(&id)
        {
            copied.partition.note_caught_up(self.now());
        }
    }
}

/// Waits until a time, or forever if there is none.
async fn sleep_until(host: &Host, until: Option<Monotonic>) {
    match until {
        Some(until) => host.tasks.sleep_until(until).await,
        None => std::future::pending().await,
    }
}

/// Returns whether the code is a fetch session error, after which the next request starts a new session.
fn is_of_session(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::FETCH_SESSION_ID_NOT_FOUND
            | ErrorCode::INVALID_FETCH_SESSION_EPOCH
            | ErrorCode::FETCH_SESSION_TOPIC_ID_ERROR
    )
}

fn found(data: &PartitionData<'_>) -> Found {
    let diverging = &data.diverging_epoch;
    if data.error_code != 0 {
        Found::Error(ErrorCode::from_code(data.error_code))
    } else if diverging.epoch >= 0 {
        Found::Diverging(EpochEnd { epoch: LeaderEpoch(diverging.epoch), end: Offset(diverging.end_offset) })
    } else {
        Found::Records
    }
}

/// Returns the records of a response, as a part of its frame.
fn batches(data: &PartitionData<'_>, frame: &Bytes) -> Bytes {
    match data.records {
        Some(Records::Bytes(bytes)) if !bytes.is_empty() => frame.slice_ref(bytes),
        Some(Records::Bytes(_) | Records::Elsewhere { .. }) | None => Bytes::new(),
    }
}
