//! The context available to request handlers.

pub(crate) mod create;
pub(crate) mod end_offsets;
pub(crate) mod groups;
mod internal;
pub(crate) mod log_dirs;
mod markers;
mod meters;
pub(crate) mod quotas;
pub(crate) mod rights;
pub(crate) mod sessions;
mod share_groups;
pub(crate) mod share_states;
pub(crate) mod shares;
pub(crate) mod transactions;

use crate::cluster::{ActiveController, Control, ProducerIds};
use crate::coordinators::Coordinators;
pub(crate) use crate::coordinators::partition_of;
pub(crate) use crate::partitions::{Hosted, count};
use crate::partitions::{Registry, read_ahead};
use crate::shares::{Services, Shares};
pub(crate) use crate::storage::Storage;
use crate::timings::Timings;
use arc_swap::ArcSwap;
use internal::Creating;
pub(crate) use markers::{TransactionEnd, Unmarked};
use meters::Meters;
use ottla_host::disk::read_exact_at;
use ottla_host::{BoxFuture, Disk, File, Host, Loggers, Monotonic, WallClock};
use ottla_log::LogDir;
pub(crate) use ottla_log::{FirstBatch, Guard, Origin, ReadError, Refusal, Rest, Slice, TimestampOffset};
use ottla_metadata::{BrokerConfig, Image};
pub(crate) use ottla_replica::{
    AppendError, FetchError, Partition, ReadLimit, ReadOptions, RequiredAcks, Ticket, Unavailable, Written,
};
use ottla_wire::ids::{BrokerId, LeaderEpoch, PartitionIndex, ProducerId};
use ottla_wire::{ErrorCode, Uuid};
use parking_lot::Mutex;
use quotas::Quotas;
use rights::Rights;
use sessions::Sessions;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

/// Why a written batch was not committed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Uncommitted {
    /// The partition does not serve any more.
    Unavailable(Unavailable),
    /// The timeout expired.
    TimedOut,
}

/// The broker as handlers see it.
pub(crate) struct Cx {
    host: Host,
    config: Arc<BrokerConfig>,
    image: Arc<ArcSwap<Image>>,
    control: Arc<Control>,
    controller: ActiveController,
    forwarding: ActiveController,
    producer_ids: ProducerIds,
    storage: Arc<Storage>,
    coordinators: Arc<Coordinators>,
    creating: Creating,
    sessions: Sessions,
    shares: Shares,
    rights: Rights,
    quotas: Quotas,
    meters: Meters,
    timings: Arc<Timings>,
    stopping: AtomicBool,
    /// Connections accepted so far.
    connections: AtomicU64,
}

impl Cx {
    /// Creates the context of a broker with the partitions in `storage`.
    pub(crate) fn new(host: Host, config: Arc<BrokerConfig>, storage: Arc<Storage>) -> Cx {
        let control = Arc::new(Control::new(host.clone(), &config));
        let controller = ActiveController::new(host.clone(), &config, control.clone(), "changes");
        let coordinators = Arc::new(Coordinators::new(&host, &config, control.outgoing(), storage.registry()));
        let image = Arc::default();
        let for_letters = (&control, controller.another("dead letters"));
        let services = Services::new((&host, &config), &image, &storage, coordinators.share_states(), for_letters);
        Cx {
            shares: Shares::new(services),
            control,
            forwarding: controller.another("forwarding"),
            controller,
            producer_ids: ProducerIds::default(),
            coordinators,
            creating: Creating::default(),
            meters: Meters::default(),
            timings: Arc::new(Timings::new(host.clock.wall())),
            host,
            sessions: Sessions::new(config.network.fetch_sessions_max),
            config,
            image,
            storage,
            rights: Rights::default(),
            quotas: Quotas::default(),
            stopping: AtomicBool::new(false),
            connections: AtomicU64::new(0),
        }
    }

    /// Returns the latest committed metadata image.
    pub(crate) fn image(&self) -> arc_swap::Guard<Arc<Image>> {
        self.image.load()
    }

    /// Returns the cell in which new images are published.
    pub(crate) fn image_cell(&self) -> &Arc<ArcSwap<Image>> {
        &self.image
    }

    /// Returns the controller of this node.
    pub(crate) fn control(&self) -> &Arc<Control> {
        &self.control
    }

    /// Returns the controller channel for this node's own requests.
    pub(crate) fn controller(&self) -> &ActiveController {
        &self.controller
    }

    /// Returns the controller channel for forwarded client requests.
    pub(crate) fn forwarding(&self) -> &ActiveController {
        &self.forwarding
    }

    /// Returns an unused producer id.
    ///
    /// # Errors
    /// No producer id is currently available.
    pub(crate) async fn producer_id(&self) -> Result<ProducerId, ErrorCode> {
        let broker = (self.config.node_id, self.control.broker_epoch());
        self.producer_ids.next(&self.host, &self.controller, broker).await
    }

    /// Returns the configuration.
    pub(crate) fn config(&self) -> &Arc<BrokerConfig> {
        &self.config
    }

    /// Returns the partitions of this broker.
    pub(crate) fn registry(&self) -> &Registry {
        self.storage.registry()
    }

    /// Returns the log directories of this broker.
    pub(crate) fn storage(&self) -> &Arc<Storage> {
        &self.storage
    }

    /// Returns the coordinators of this broker.
    pub(crate) fn coordinators(&self) -> &Arc<Coordinators> {
        &self.coordinators
    }

    /// Returns a topic of which this broker has partitions.
    pub(crate) fn topic(&self, name: &str) -> Option<Arc<Hosted>> {
        self.registry().by_name(name)
    }

    /// Returns a topic of which this broker has partitions.
    pub(crate) fn topic_by_id(&self, id: Uuid) -> Option<Arc<Hosted>> {
        self.registry().by_id(id)
    }

    /// Returns a partition's leader and leader epoch from the image.
    pub(crate) fn leader_of(&self, name: &str, id: Uuid, index: i32) -> Option<(BrokerId, LeaderEpoch)> {
        let image = self.image();
        let topic = if id.is_zero() { image.topic(name) } else { image.topic_by_id(&id) }?;
        let partition = topic.partitions.get(&PartitionIndex(index))?;
        Some((partition.leader, partition.leader_epoch))
    }

    /// Returns the disk, for reading files named in settings.
    pub(crate) fn disk(&self) -> &dyn Disk {
        &*self.host.disk
    }

    /// Returns the log level controls.
    pub(crate) fn loggers(&self) -> &dyn Loggers {
        &*self.host.loggers
    }

    /// Returns the wall clock time, for records.
    pub(crate) fn wall(&self) -> WallClock {
        self.host.clock.wall()
    }

    /// Returns the monotonic time, for deadlines.
    pub(crate) fn monotonic(&self) -> Monotonic {
        self.host.clock.monotonic()
    }

    /// Sleeps until `deadline`.
    pub(crate) fn sleep_until(&self, deadline: Monotonic) -> BoxFuture<'static, ()> {
        self.host.tasks.sleep_until(deadline)
    }

    /// Returns the number of a connection that is accepted now: higher than that of any before, and never 0.
    pub(crate) fn number_connection(&self) -> u64 {
        self.connections.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Returns whether the broker is stopping, so that waiting requests must complete with the available data.
    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::SeqCst)
    }

    /// Wakes waiting requests, so that they complete with the available data.
    pub(crate) fn begin_stop(&self) {
        self.stopping.store(true, Ordering::SeqCst);
        self.registry().each(|_, partition| partition.ring());
    }

    /// Returns the counters that belong to no topic.
    pub(crate) fn meters(&self) -> &Meters {
        &self.meters
    }

    /// Returns where the time of requests goes.
    pub(crate) fn timings(&self) -> &Arc<Timings> {
        &self.timings
    }

    /// Returns the fetch sessions.
    pub(crate) fn sessions(&self) -> &Sessions {
        &self.sessions
    }

    /// Returns a random id for a new fetch session.
    pub(crate) fn fresh_session_id(&self) -> i32 {
        let id = self.host.chance.below("fetch session", i32::MAX as u64 - 1);
        i32::try_from(id + 1).unwrap_or(1)
    }

    /// Returns a random UUID in Java's format, for member ids.
    pub(crate) fn fresh_uuid_text(&self) -> String {
        let mut bytes = [0; 16];
        self.host.chance.fill("member id", &mut bytes);
        let bits = u128::from_be_bytes(Uuid::from_chance(bytes).0);
        let part = |shift: u32, digits: u32| (bits >> shift) & ((1 << (4 * digits)) - 1);
        let (time, node) = ((part(96, 8), part(80, 4), part(64, 4)), (part(48, 4), part(0, 12)));
        format!("{:08x}-{:04x}-{:04x}-{:04x}-{:012x}", time.0, time.1, time.2, node.0, node.1)
    }

    /// `fetch.max.bytes`.
    pub(crate) fn fetch_bytes_max(&self) -> i32 {
        self.config.network.fetch_bytes_max
    }

    /// Waits until a batch is committed, at most `timeout` from the first call with the same `deadline`.
    pub(crate) async fn committed(
        &self,
        partition: &Arc<Partition>,
        written: &Written,
        deadline: &mut Option<Monotonic>,
        timeout: Duration,
    ) -> Result<(), Uncommitted> {
        if is_committed(partition, written)? {
            return Ok(());
        }
        let deadline = *deadline.get_or_insert_with(|| self.monotonic() + timeout);
        Box::pin(self.committed_until(partition, written, deadline)).await
    }

    async fn committed_until(
        &self,
        partition: &Arc<Partition>,
        written: &Written,
        deadline: Monotonic,
    ) -> Result<(), Uncommitted> {
        tokio::select! {
            biased;
            committed = partition.committed(written) => committed.map_err(Uncommitted::Unavailable),
            () = self.sleep_until(deadline) => Err(Uncommitted::TimedOut),
        }
    }

    /// Does long work on the thread of a log directory.
    pub(crate) async fn on_lane<R: Send + 'static>(
        &self,
        dir: &LogDir,
        work: impl FnOnce() -> R + Send + 'static,
    ) -> R {
        on_lane(&self.host, dir.lane(), work).await
    }

    /// Runs slow work unrelated to any log on a dedicated thread, one job at a time.
    pub(crate) async fn aside<R: Send + 'static>(&self, work: impl FnOnce() -> R + Send + 'static) -> R {
        on_lane(&self.host, "aside", work).await
    }

    /// Loads an uncached slice into the page cache on the log directory's thread.
    pub(crate) async fn read_ahead(&self, partition: &Partition, slice: &Slice) {
        read_ahead(&self.host, partition, slice).await;
    }
}

fn is_committed(partition: &Partition, written: &Written) -> Result<bool, Uncommitted> {
    partition.is_committed(written.next_offset, written.leader_epoch).map_err(Uncommitted::Unavailable)
}

/// Record data up to this size is copied into the response, which is cheaper than separate system calls.
const COPIED_BYTES_MAX: u32 = 8 << 10;

/// Record data that a response names.
pub(crate) enum Region {
    /// A copy.
    Bytes(Vec<u8>),
    /// In a file, sent from there.
    File(FileRegion),
}

/// Record data in a file.
pub(crate) struct FileRegion {
    slice: Slice,
    file: Arc<dyn File>,
}

impl Region {
    /// Returns the slice as a region; None when it is empty.
    pub(crate) fn of(slice: &Slice) -> Option<Region> {
        let file = slice.file.clone().filter(|_| slice.length > 0)?;
        if slice.length <= COPIED_BYTES_MAX {
            let mut bytes = vec![0; slice.length as usize];
            // A read error or a concurrent truncation is detected when the region is sent from the file.
            if read_exact_at(&*file, &mut bytes, slice.position).is_ok() && slice.is_valid() {
                return Some(Region::Bytes(bytes));
            }
        }
        Some(Region::File(FileRegion { slice: slice.clone(), file }))
    }

    /// Returns the pieces as one region; None if they cannot be read. Several pieces are copied, so that what lies
    /// between them is not sent.
    pub(crate) fn of_pieces(pieces: &[Slice]) -> Option<Region> {
        if let [only] = pieces {
            return Region::of(only);
        }
        let mut bytes = vec![0; pieces.iter().map(|piece| piece.length as usize).sum()];
        let mut rest = &mut bytes[..];
        for piece in pieces {
            let place = rest.split_off_mut(..piece.length as usize)?;
            read_exact_at(&**piece.file.as_ref()?, place, piece.position).ok().filter(|()| piece.is_valid())?;
        }
        Some(Region::Bytes(bytes))
    }
}

impl FileRegion {
    pub(crate) fn file(&self) -> &dyn File {
        &*self.file
    }

    pub(crate) fn position(&self) -> u64 {
        self.slice.position
    }

    /// Returns whether the file still holds the data of the slice. Checked after sending.
    pub(crate) fn is_current(&self) -> bool {
        self.slice.is_valid()
    }
}

/// Does long work on the thread `lane`.
pub(crate) async fn on_lane<R: Send + 'static>(
    host: &Host,
    lane: &str,
    work: impl FnOnce() -> R + Send + 'static,
) -> R {
    let done = Arc::new(Mutex::new(None));
    let put = done.clone();
    host.tasks.offload(lane, Box::new(move || *put.lock() = Some(work()))).await;
    let result = done.lock().take();
    result.expect("offloaded work has run when its future ends")
}
