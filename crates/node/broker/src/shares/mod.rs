//! The partition leader's side of share groups (KIP-932): sessions, and the share partitions that they read.
//!
//! A share partition is loaded by its first fetch. It is dropped when this broker no longer leads the partition, when
//! its stored state is replaced or deleted, or when the group's last session here has ended and it is idle.

mod download;
mod error;
mod fetch;
mod groups;
mod led;
mod letters;
mod load;
mod member;
pub(crate) mod meters;
pub(crate) mod metrics;
mod reader;
mod services;
mod waiting;

pub(crate) use error::ShareError;
pub(crate) use fetch::{Fetched, Wait};
pub(crate) use led::Confirmation;
pub(crate) use member::Member;

use crate::cluster::Cluster;
use crate::coordinators::Coordinators;
use crate::storage::Storage;
use crate::tier::fetch::RemoteReader;
use futures_util::future::join_all;
use led::{LedShare, Owner};
use ottla_coordinator::share::ShareKey;
use ottla_metadata::settings::config::shares::ShareSettings;
use ottla_replica::Partition;
use ottla_share::session::{Ended, PartitionId, SessionId, SessionRequest, Sessions, Wanted};
use ottla_share::{Acknowledgement, Departure, FetchLimits, Holder, Progress};
use ottla_wire::ids::LeaderEpoch;
use ottla_wire::{ErrorCode, Uuid};
use parking_lot::Mutex;
use services::Services;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

/// Maximum share partitions without sessions that are remembered for the lag metrics.
const RESTING_MAX: usize = 10_000;

/// The share sessions and share partitions of this broker.
#[derive(Clone)]
pub(crate) struct Shares {
    services: Arc<Services>,
    /// Lock order: before the lock of a share partition.
    table: Arc<Mutex<Table>>,
}

struct Table {
    sessions: Sessions<Arc<Member>>,
    /// By group. No group is empty.
    loaded: BTreeMap<Arc<str>, BTreeMap<PartitionId, Arc<LedShare>>>,
    /// Share partitions that were dropped, with their leader epochs. Their lag still matters.
    resting: BTreeMap<ShareKey, LeaderEpoch>,
    /// The number of the latest member.
    last_holder: u32,
}

/// What metrics show of the share partitions.
pub(crate) struct Survey {
    pub(crate) sessions: usize,
    /// Partitions in all sessions.
    pub(crate) session_partitions: usize,
    pub(crate) loaded: Vec<(ShareKey, Progress)>,
    /// Share partitions whose state only the share coordinator has now, with the leader epochs of their last loads.
    pub(crate) resting: Vec<(ShareKey, LeaderEpoch)>,
}

/// A partition that a fetch reads.
pub(crate) struct Readable {
    pub(crate) partition: Arc<Partition>,
    /// It is new in the session, or had an error.
    pub(crate) is_new: bool,
}

impl Shares {
    pub(crate) fn new(
        cluster: &Arc<Cluster>,
        storage: &Arc<Storage>,
        coordinators: &Arc<Coordinators>,
        remote: Option<Arc<RemoteReader>>,
    ) -> Shares {
        let services = Services::new(cluster, storage, coordinators, remote);
        let sessions = Sessions::new(services.config.shares.sessions_max);
        let table = Table { sessions, loaded: BTreeMap::new(), resting: BTreeMap::new(), last_holder: 0 };
        Shares { services: Arc::new(services), table: Arc::new(Mutex::new(table)) }
    }

    /// Returns the effective settings of a group.
    pub(crate) fn settings(&self, group: &str) -> ShareSettings {
        self.services.settings(group)
    }

    /// Returns the finalized `share.version`: 1 enables share groups, and 2 adds dead letters.
    pub(crate) fn version(&self) -> i16 {
        self.services.cluster.image().feature("share.version")
    }

    pub(crate) fn meters(&self) -> &meters::ShareMeters {
        &self.services.meters
    }

    /// Opens or continues the session of a ShareFetch request. Returns the member and the partitions to read.
    pub(crate) fn begin_fetch(&self, request: &SessionRequest<'_>) -> Result<(Arc<Member>, Vec<Wanted>), ErrorCode> {
        let Table { sessions, last_holder, .. } = &mut *self.table.lock();
        sessions.fetch(request, || {
            *last_holder = last_holder.wrapping_add(1);
            Arc::new(Member::new(request.id.group.into(), Holder(*last_holder)))
        })
    }

    /// Continues the session of a ShareAcknowledge request.
    pub(crate) fn begin_acknowledge(&self, id: SessionId<'_>, epoch: i32) -> Result<Arc<Member>, ErrorCode> {
        self.table.lock().sessions.acknowledge(id, epoch)
    }

    /// Notes that a response has an error for a partition of the session.
    pub(crate) fn note_error(&self, id: SessionId<'_>, partition: PartitionId) {
        self.table.lock().sessions.note_error(id, partition);
    }

    /// Acquires records of partitions that this broker leads, and waits if there are none. The results are in the order
    /// of `partitions`.
    pub(crate) async fn fetch(
        &self,
        (member, settings): (&Member, &ShareSettings),
        partitions: &[Readable],
        limits: FetchLimits,
        wait: Wait,
    ) -> Vec<Result<Fetched, ShareError>> {
        let mut shares: Vec<_> = partitions.iter().map(|one| self.load(member, &one.partition)).collect();
        let mut rechecks = Vec::new();
        for (share, Readable { partition, is_new }) in shares.iter_mut().zip(partitions) {
            let Some(loaded) = share.as_ref().ok().filter(|share| *is_new || share.is_due_for_recheck()).cloned()
            else {
                continue;
            };
            rechecks.push(async move {
                if loaded.recheck().await {
                    *share = self.load(member, partition);
                }
            });
        }
        join_all(rechecks).await;
        fetch::Fetch { services: &self.services, member, settings, shares, limits }.run(wait).await
    }

    /// Applies acknowledgements. They are stored when the confirmation says so.
    pub(crate) fn acknowledge(
        &self,
        (member, settings): (&Member, &ShareSettings),
        partition: PartitionId,
        acknowledgements: &[Acknowledgement],
    ) -> Confirmation {
        let share = self.table.lock().find(&member.group, partition).cloned();
        match share {
            Some(share) => share.acknowledge(settings, member.holder, acknowledgements),
            // Kafka has this code, too, if the leader has changed.
            None => Confirmation::refused(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.into()),
        }
    }

    /// Ends a session at its member's request, and releases the member's records.
    pub(crate) fn close(&self, id: SessionId<'_>) {
        let ended = self.table.lock().sessions.close(id);
        if let Some(ended) = ended {
            self.release(&ended, Departure::Closed);
        }
    }

    /// Ends the sessions of a closed connection, and releases their records.
    pub(crate) fn disconnect(&self, connection: u64) {
        let ended = self.table.lock().sessions.disconnect(connection);
        for ended in ended {
            self.services.meters.evictions.add(1);
            self.release(&ended, Departure::Lost);
        }
    }

    /// Drops a share partition whose stored state is replaced or deleted. The next fetch loads the new state.
    pub(crate) fn discard(&self, key: &ShareKey) {
        let share = self.table.lock().find(&key.group, (key.topic, key.partition)).cloned();
        if let Some(share) = share {
            share.discard();
        }
    }

    /// Returns the current facts for metrics. Idle sessions send no fetch that would find a replaced state, so this does.
    pub(crate) async fn survey(&self) -> Survey {
        let loaded = |table: &Table| table.loaded.values().flat_map(BTreeMap::values).cloned().collect::<Vec<_>>();
        let shares = loaded(&self.table.lock());
        join_all(shares.iter().filter(|share| share.is_due_for_recheck()).map(|share| share.recheck())).await;
        let table = self.table.lock();
        let shares = loaded(&table);
        let (sessions, session_partitions) = (table.sessions.count(), table.sessions.partition_count());
        let resting = table.resting.iter().map(|(key, epoch)| (key.clone(), *epoch)).collect();
        drop(table);
        let loaded = shares.iter().filter_map(|share| Some((share.key.clone(), share.progress()?))).collect();
        Survey { sessions, session_partitions, loaded, resting }
    }

    /// Stops showing the lag of a share partition without sessions, because it is deleted or led elsewhere.
    pub(crate) fn forget(&self, key: &ShareKey) {
        self.table.lock().resting.remove(key);
    }

    /// Drops the counters of the groups of which this broker has no share partition any more.
    pub(crate) fn forget_counters(&self) {
        let table = self.table.lock();
        self.services.meters.letters.lock().retain(|group, _| table.knows(group));
        self.services.meters.skips.lock().retain(|group, _| table.knows(group));
    }

    /// The member is marked first, and a fetch checks the mark under the share partition's lock. So a fetch that runs
    /// meanwhile either acquires nothing, or has acquired before the release.
    fn release(&self, ended: &Ended<Arc<Member>>, departure: Departure) {
        ended.member.close();
        let table = self.table.lock();
        let is_last = !table.sessions.has_group(&ended.group);
        let shares: Vec<_> = table.loaded.get(&ended.group).into_iter().flat_map(BTreeMap::values).cloned().collect();
        drop(table);
        for share in shares {
            share.release(ended.member.holder, departure);
            if is_last {
                share.retire();
            }
        }
    }

    /// Returns the member's share partition, and starts to load it if necessary.
    fn load(&self, member: &Member, partition: &Arc<Partition>) -> Result<Arc<LedShare>, ShareError> {
        let id = (partition.topic_id(), partition.index().0);
        let mut table = self.table.lock();
        if let Some(share) = table.find(&member.group, id).filter(|share| share.is_of(partition)) {
            return Ok(share.clone());
        } else if !table.sessions.has_group(&member.group) {
            // No session would be left to drop the share partition.
            return Err(ErrorCode::NOT_LEADER_OR_FOLLOWER.into());
        }
        let key = ShareKey { group: member.group.clone(), topic: id.0, partition: id.1 };
        let rested_in = table.resting.remove(&key);
        let owner: Weak<Mutex<Table>> = Arc::downgrade(&self.table);
        let share = LedShare::start(&self.services, owner, key, partition, rested_in);
        let former = table.loaded.entry(member.group.clone()).or_default().insert(id, share.clone());
        drop(table);
        if let Some(former) = former {
            former.end(&ErrorCode::NOT_LEADER_OR_FOLLOWER.into());
        }
        Ok(share)
    }
}

impl Table {
    fn find(&self, group: &str, partition: PartitionId) -> Option<&Arc<LedShare>> {
        self.loaded.get(group)?.get(&partition)
    }

    /// Returns whether a share partition of the group is loaded or resting.
    fn knows(&self, group: &Arc<str>) -> bool {
        let first = ShareKey { group: group.clone(), topic: Uuid::ZERO, partition: 0 };
        self.loaded.contains_key(group)
            || self.resting.range(first..).next().is_some_and(|(key, _)| key.group == *group)
    }

    fn put_to_rest(&mut self, share: &LedShare) {
        if self.remove(share) {
            if self.resting.len() >= RESTING_MAX {
                self.resting.pop_first();
            }
            self.resting.insert(share.key.clone(), share.epoch());
        }
    }

    /// Returns whether the share partition was listed. A newer one for the same key stays.
    fn remove(&mut self, share: &LedShare) -> bool {
        let (group, id) = (&share.key.group, (share.key.topic, share.key.partition));
        let Some(shares) = self.loaded.get_mut(group) else { return false };
        let is_listed = shares.get(&id).is_some_and(|listed| std::ptr::eq(&**listed, share));
        if is_listed {
            shares.remove(&id);
        }
        if shares.is_empty() {
            self.loaded.remove(group);
        }
        is_listed
    }
}

impl Owner for Mutex<Table> {
    fn remove(&self, share: &LedShare) {
        self.lock().remove(share);
    }

    fn put_to_rest(&self, share: &LedShare) {
        self.lock().put_to_rest(share);
    }

    fn remove_if_unused(&self, share: &LedShare) {
        let mut table = self.lock();
        let is_wanted = table.sessions.has_group(&share.key.group);
        if is_wanted {
            share.stay();
        } else if share.end_if_idle() {
            table.put_to_rest(share);
        }
    }
}
