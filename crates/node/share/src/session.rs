//! Share sessions. A session belongs to a broker, a group and a member. It lists the partitions that the member
//! fetches, and it ends with its connection.

use ottla_host::CollectTree;
use ottla_wire::{ErrorCode, Uuid};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The epoch that opens a session.
pub const INITIAL_EPOCH: i32 = 0;
/// The epoch that closes a session.
pub const FINAL_EPOCH: i32 = -1;
/// Partitions that a session may always have, whatever other sessions have and whether they exist or not.
const PARTITIONS_GRANTED: usize = 500;
/// Partitions in all sessions together, from which on no session grows beyond what it is granted. Clients choose them,
/// and must not be able to exhaust memory.
const PARTITIONS_MAX: usize = 1_000_000;
/// Sessions that one connection may open. A client has one for each consumer.
const CONNECTION_SESSIONS_MAX: usize = 200;

/// A partition, by the id of its topic and its index.
pub type PartitionId = (Uuid, i32);

/// Names a session.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SessionId<'a> {
    /// The group.
    pub group: &'a str,
    /// The member id.
    pub member: &'a str,
}

/// What a ShareFetch request says of its session.
#[derive(Clone, Copy, Debug)]
pub struct SessionRequest<'a> {
    /// The session.
    pub id: SessionId<'a>,
    /// `ShareSessionEpoch`.
    pub epoch: i32,
    /// The number of the request's connection.
    pub connection: u64,
    /// The partitions that it names.
    pub added: &'a [PartitionId],
    /// `ForgottenTopicsData`.
    pub forgotten: &'a [PartitionId],
    /// Whether it has acknowledgements.
    pub acknowledges: bool,
    /// The number of partitions in the cluster. A session needs no more, apart from a few that are new or deleted.
    pub existing: usize,
}

/// A partition that a fetch reads.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Wanted {
    /// The partition.
    pub partition: PartitionId,
    /// The response names it even without records, because it is new in the session or had an error.
    pub is_owed: bool,
}

/// A session that has ended.
#[derive(Debug)]
pub struct Ended<M> {
    /// Its group.
    pub group: Arc<str>,
    /// The driver's value for the member.
    pub member: M,
}

#[derive(Debug)]
struct Session<M> {
    member: M,
    /// The epoch of the next request.
    epoch: i32,
    /// The connection that has opened it.
    connection: u64,
    /// The value is [`Wanted::is_owed`].
    partitions: BTreeMap<PartitionId, bool>,
}

type Names = (Arc<str>, Arc<str>);

/// The share sessions of a broker. `M` is the driver's value for a member.
#[derive(Debug)]
pub struct Sessions<M> {
    /// By group and member id. No group is empty.
    groups: BTreeMap<Arc<str>, BTreeMap<Arc<str>, Session<M>>>,
    /// Group and member id of the sessions that each connection has opened.
    connections: BTreeMap<u64, BTreeSet<Names>>,
    sessions_max: usize,
    sessions: usize,
    partitions: usize,
}

impl<M: Clone> Sessions<M> {
    /// Returns an empty set with room for `sessions_max` (`group.share.max.share.sessions`).
    #[must_use]
    pub fn new(sessions_max: usize) -> Sessions<M> {
        Sessions { groups: BTreeMap::new(), connections: BTreeMap::new(), sessions_max, sessions: 0, partitions: 0 }
    }

    /// Opens or continues the session of a ShareFetch request. Returns the member and the partitions to read, rotated
    /// by the epoch so that each is the first in its turn. After the final epoch, the caller closes the session.
    ///
    /// # Errors
    /// Kafka's code for the whole request.
    pub fn fetch(
        &mut self,
        request: &SessionRequest<'_>,
        new_member: impl FnOnce() -> M,
    ) -> Result<(M, Vec<Wanted>), ErrorCode> {
        if request.epoch == FINAL_EPOCH {
            return Ok((self.acknowledge(request.id, FINAL_EPOCH)?, Vec::new()));
        } else if !self.has_room_for(request) {
            return Err(ErrorCode::SHARE_SESSION_LIMIT_REACHED);
        }
        let member = match request.epoch {
            INITIAL_EPOCH => self.open(request, new_member)?,
            epoch => self.acknowledge(request.id, epoch)?,
        };
        let session = self.find(request.id).ok_or(ErrorCode::SHARE_SESSION_NOT_FOUND)?;
        let before = session.partitions.len();
        let mut wanted = session.update(request);
        self.partitions = self.partitions - before + wanted.len();
        let turn = usize::try_from(request.epoch).unwrap_or(0).checked_rem(wanted.len());
        wanted.rotate_left(turn.unwrap_or(0));
        Ok((member, wanted))
    }

    /// Continues the session of a ShareAcknowledge request, which cannot open one. Returns the member.
    ///
    /// # Errors
    /// Kafka's code for the whole request.
    pub fn acknowledge(&mut self, id: SessionId<'_>, epoch: i32) -> Result<M, ErrorCode> {
        if epoch == INITIAL_EPOCH {
            return Err(ErrorCode::INVALID_SHARE_SESSION_EPOCH);
        }
        let session = self.find(id).ok_or(ErrorCode::SHARE_SESSION_NOT_FOUND)?;
        if epoch != FINAL_EPOCH {
            if epoch != session.epoch {
                return Err(ErrorCode::INVALID_SHARE_SESSION_EPOCH);
            }
            session.epoch = epoch.checked_add(1).unwrap_or(1);
        }
        Ok(session.member.clone())
    }

    /// Notes that a response had an error for a partition, so that the next one reports its recovery.
    pub fn note_error(&mut self, id: SessionId<'_>, partition: PartitionId) {
        if let Some(is_owed) = self.find(id).and_then(|session| session.partitions.get_mut(&partition)) {
            *is_owed = true;
        }
    }

    /// Removes a session, if it exists.
    pub fn close(&mut self, id: SessionId<'_>) -> Option<Ended<M>> {
        let members = self.groups.get_mut(id.group)?;
        let (member_id, session) = members.remove_entry(id.member)?;
        if members.is_empty() {
            self.groups.remove(id.group);
        }
        let names: Names = (id.group.into(), member_id);
        if let Some(opened) = self.connections.get_mut(&session.connection) {
            opened.remove(&names);
            if opened.is_empty() {
                self.connections.remove(&session.connection);
            }
        }
        self.sessions -= 1;
        self.partitions -= session.partitions.len();
        Some(Ended { group: names.0, member: session.member })
    }

    /// Removes the sessions that a connection has opened.
    pub fn disconnect(&mut self, connection: u64) -> Vec<Ended<M>> {
        let opened = self.connections.remove(&connection).unwrap_or_default();
        opened.iter().filter_map(|(group, member)| self.close(SessionId { group, member })).collect()
    }

    /// Returns whether a group has a session.
    #[must_use]
    pub fn has_group(&self, group: &str) -> bool {
        self.groups.contains_key(group)
    }

    /// Returns the number of sessions.
    #[must_use]
    pub fn count(&self) -> usize {
        self.sessions
    }

    /// Returns the number of partitions in all sessions.
    #[must_use]
    pub fn partition_count(&self) -> usize {
        self.partitions
    }

    /// A request that adds nothing always has room, so no session suffers from the partitions of another.
    fn has_room_for(&self, request: &SessionRequest<'_>) -> bool {
        let session = self.groups.get(request.id.group).and_then(|members| members.get(request.id.member));
        let before = session.map_or(0, |session| session.partitions.len());
        let continued = session.filter(|_| request.epoch != INITIAL_EPOCH);
        let after = continued.map_or(request.added.len(), |session| session.size_after(request));
        after <= before.max(PARTITIONS_GRANTED)
            || (after <= request.existing + PARTITIONS_GRANTED && self.partitions - before + after <= PARTITIONS_MAX)
    }

    /// A member that opens a session again keeps its records, as in Kafka.
    fn open(&mut self, request: &SessionRequest<'_>, new_member: impl FnOnce() -> M) -> Result<M, ErrorCode> {
        if request.acknowledges {
            return Err(ErrorCode::INVALID_REQUEST);
        }
        let of_connection = self.connections.get(&request.connection).map_or(0, BTreeSet::len);
        let is_full = self.sessions >= self.sessions_max || of_connection >= CONNECTION_SESSIONS_MAX;
        let member = match self.close(request.id) {
            Some(replaced) => replaced.member,
            None if is_full => return Err(ErrorCode::SHARE_SESSION_LIMIT_REACHED),
            None => new_member(),
        };
        let (names, connection): (Names, _) = ((request.id.group.into(), request.id.member.into()), request.connection);
        self.connections.entry(connection).or_default().insert(names.clone());
        let session = Session { member: member.clone(), epoch: 1, connection, partitions: BTreeMap::new() };
        self.groups.entry(names.0).or_default().insert(names.1, session);
        self.sessions += 1;
        Ok(member)
    }

    fn find(&mut self, id: SessionId<'_>) -> Option<&mut Session<M>> {
        self.groups.get_mut(id.group)?.get_mut(id.member)
    }
}

impl<M> Session<M> {
    /// Returns an upper bound of its partitions after a request.
    fn size_after(&self, request: &SessionRequest<'_>) -> usize {
        let is_listed = |partition: &&PartitionId| self.partitions.contains_key(*partition);
        let forgotten: BTreeSet<_> = request.forgotten.iter().filter(is_listed).collect_tree();
        self.partitions.len() - forgotten.len() + request.added.iter().filter(|one| !is_listed(one)).count()
    }

    /// Applies the changes of a request, and returns all partitions.
    fn update(&mut self, request: &SessionRequest<'_>) -> Vec<Wanted> {
        for partition in request.added {
            self.partitions.entry(*partition).or_insert(true);
        }
        for partition in request.forgotten {
            self.partitions.remove(partition);
        }
        let wanted = |(partition, is_owed): (&PartitionId, &mut bool)| Wanted {
            partition: *partition,
            is_owed: std::mem::take(is_owed),
        };
        self.partitions.iter_mut().map(wanted).collect()
    }
}
