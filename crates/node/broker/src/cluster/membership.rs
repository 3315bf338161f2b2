//! This node as a member of its cluster: the registration of its broker, and how far that broker has applied the metadata.

use ottla_host::{Monotonic, Watched};
use ottla_metadata::controller::Refusal;
use ottla_wire::ids::Offset;
use ottla_wire::{ErrorCode, Uuid};
use parking_lot::Mutex;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;
use tokio::sync::Notify;

/// Sentinel above every offset, set when the broker stops applying metadata.
const ENDED: Offset = Offset(i64::MAX);

/// The state that a node has whether or not it is the active controller.
pub(crate) struct Membership {
    /// The last controller to respond belongs to another cluster.
    is_astray: AtomicBool,
    /// The broker of this process has begun its controlled shutdown.
    is_leaving: AtomicBool,
    /// When the first heartbeat after the last successful one was sent. Lock order: a leaf.
    unanswered_since: Mutex<Option<Monotonic>>,
    /// Incarnation id of the broker in this process.
    incarnation: OnceLock<Uuid>,
    /// Epoch of this broker's registration; -1 before it has one.
    broker_epoch: AtomicI64,
    /// Last metadata offset that this broker has applied.
    followed: Watched<Offset>,
    /// When this broker began to apply the change that it is applying. Lock order: a leaf.
    applying_since: Mutex<Option<Monotonic>>,
    /// When the oldest unfinished creation or removal of logs began.
    disk_work_since: Watched<Option<Monotonic>>,
    /// Triggers a heartbeat. A stopping broker waits until this broker has reported that it saw the shutdown.
    report: Notify,
}

impl Membership {
    pub(super) fn new() -> Membership {
        Membership {
            is_astray: AtomicBool::new(false),
            is_leaving: AtomicBool::new(false),
            unanswered_since: Mutex::default(),
            incarnation: OnceLock::new(),
            broker_epoch: AtomicI64::new(-1),
            followed: Watched::new(Offset(-1)),
            applying_since: Mutex::default(),
            disk_work_since: Watched::new(None),
            report: Notify::new(),
        }
    }

    /// Returns whether the contacted controllers belong to another cluster. If so, the mismatch has been logged.
    pub(crate) fn is_astray(&self) -> bool {
        self.is_astray.load(Ordering::Relaxed)
    }

    pub(super) fn is_leaving(&self) -> bool {
        self.is_leaving.load(Ordering::Relaxed)
    }

    pub(super) fn begin_leaving(&self) {
        self.is_leaving.store(true, Ordering::Relaxed);
    }

    /// Returns how long this broker has been waiting for a successful heartbeat.
    pub(super) fn controller_silence(&self, now: Monotonic) -> Duration {
        self.unanswered_since.lock().map_or(Duration::ZERO, |since| now.since(since))
    }

    pub(super) fn heartbeat_sent(&self, now: Monotonic) {
        self.unanswered_since.lock().get_or_insert(now);
    }

    pub(super) fn heartbeat_succeeded(&self) {
        *self.unanswered_since.lock() = None;
    }

    pub(super) fn set_astray(&self, is_astray: bool) {
        self.is_astray.store(is_astray, Ordering::Relaxed);
    }

    /// Returns the last metadata offset that this broker has applied, or -1.
    pub(crate) fn followed(&self) -> Offset {
        self.followed.get()
    }

    /// Waits until `is_shown` is true for this broker's published image, or until metadata updates end.
    pub(crate) async fn until_shown(&self, is_shown: impl Fn() -> bool) {
        self.followed.until(|now| now == ENDED || is_shown()).await;
    }

    /// Waits until this broker has applied the record at `offset`.
    ///
    /// # Errors
    /// The broker has stopped applying metadata.
    pub(crate) async fn until_followed(&self, offset: Offset) -> Result<(), Refusal> {
        if self.followed.until(|reached| reached >= offset).await == ENDED {
            let text = "committed, but this broker cannot follow the metadata any more";
            return Err(Refusal::new(ErrorCode::UNKNOWN_SERVER_ERROR, text));
        }
        Ok(())
    }

    /// Waits until the logs of the applied metadata are created and removed, or until metadata updates end.
    pub(super) async fn until_stored(&self) {
        self.disk_work_since.until(|since| since.is_none()).await;
    }

    /// Returns for how long this broker has had metadata that is not completely in effect.
    pub(crate) fn metadata_lag(&self, now: Monotonic) -> Duration {
        let applying_since = *self.applying_since.lock();
        self.disk_work_since.get().or(applying_since).map_or(Duration::ZERO, |since| now.since(since))
    }

    pub(super) fn begin_applying(&self, now: Monotonic) {
        *self.applying_since.lock() = Some(now);
    }

    /// Records that a change is applied, and since when disk work is unfinished.
    pub(super) fn end_applying(&self, disk_work_since: Option<Monotonic>) {
        *self.applying_since.lock() = None;
        self.disk_work_since.change(|_| disk_work_since);
    }

    /// Returns the epoch of this broker's registration; None before it has one.
    pub(crate) fn broker_epoch(&self) -> Option<i64> {
        Some(self.broker_epoch.load(Ordering::SeqCst)).filter(|epoch| *epoch >= 0)
    }

    /// Returns whether the broker in this process has this incarnation id.
    pub(crate) fn is_own(&self, incarnation: Uuid) -> bool {
        self.incarnation.get() == Some(&incarnation)
    }

    /// Stores the incarnation id of the broker in this process. Call it only once.
    pub(super) fn set_incarnation(&self, incarnation: Uuid) {
        let is_first = self.incarnation.set(incarnation).is_ok();
        debug_assert!(is_first, "a process has one broker");
    }

    /// Waits until the controller needs a heartbeat with this broker's metadata offset.
    pub(super) async fn report_wanted(&self) {
        self.report.notified().await;
    }

    /// Triggers an immediate heartbeat.
    pub(super) fn want_report(&self) {
        self.report.notify_one();
    }

    /// Stores the broker epoch of this broker's registration.
    pub(super) fn take_seat(&self, epoch: i64) {
        self.broker_epoch.store(epoch, Ordering::SeqCst);
    }

    /// Records that this broker has applied all records up to `last`.
    pub(super) fn has_followed(&self, last: Offset) {
        self.followed.change(|reached| reached.max(last));
    }

    /// Returns whether this broker has stopped applying metadata.
    pub(crate) fn has_ended(&self) -> bool {
        self.followed.get() == ENDED
    }

    /// Records that this broker has stopped applying metadata.
    pub(super) fn end_following(&self) {
        self.followed.change(|_| ENDED);
        self.end_applying(None);
    }
}
