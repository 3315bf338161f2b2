//! What ShareFetch and ShareAcknowledge have in common: the checks of the member, and acknowledgements.

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::partitions::count;
use crate::shares::{Confirmation, Member, ShareError};
use ottla_metadata::acl::Resource;
use ottla_metadata::settings::config::shares::ShareSettings;
use ottla_share::session::{PartitionId, SessionId};
use ottla_share::{AcknowledgeType, Acknowledgement};
use ottla_wire::ErrorCode;
use ottla_wire::ids::{Offset, PartitionIndex};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum length of a member id, in Java's characters.
const MEMBER_ID_MAX: usize = 36;
/// Partitions that one request may name. No broker leads as many.
const NAMED_MAX: usize = 100_000;
/// Stretches of records with one type that a request may acknowledge in a partition. No member holds as many.
const STRETCHES_MAX: usize = 250_000;

/// An `AcknowledgementBatch` of either request: first offset, last offset, and one type for all or for each.
pub(super) type Batch<'r> = (i64, i64, &'r [i8]);

/// The result for each partition.
pub(super) type Outcomes = BTreeMap<PartitionId, Result<(), ShareError>>;

/// Checks the feature, the right to read the group, and the member id, in Kafka's order.
pub(super) fn admit<'r, R>(
    cx: &RequestContext,
    call: &Call<'_, R>,
    group: Option<&'r str>,
    member: Option<&'r str>,
) -> Result<SessionId<'r>, ErrorCode> {
    if cx.shares.version() < 1 {
        return Err(ErrorCode::UNSUPPORTED_VERSION);
    }
    let group = group.ok_or(ErrorCode::INVALID_REQUEST)?;
    if !call.may(cx, Resource::Group(group)) {
        return Err(ErrorCode::GROUP_AUTHORIZATION_FAILED);
    }
    let is_valid = |member: &&str| (1..=MEMBER_ID_MAX).contains(&member.encode_utf16().count());
    Ok(SessionId { group, member: member.filter(is_valid).ok_or(ErrorCode::INVALID_REQUEST)? })
}

/// Checks the number of partitions in a request before any work is done for them.
pub(super) fn check_count(sizes: impl Iterator<Item = usize>) -> Result<(), ErrorCode> {
    if sizes.sum::<usize>() <= NAMED_MAX { Ok(()) } else { Err(ErrorCode::INVALID_REQUEST) }
}

/// Checks that a partition exists, and that the caller may read its topic.
pub(super) fn check_partition<R>(
    cx: &RequestContext,
    call: &Call<'_, R>,
    (topic, index): PartitionId,
) -> Result<(), ErrorCode> {
    let image = cx.cluster.image();
    let topic = image.topic_by_id(&topic).ok_or(ErrorCode::UNKNOWN_TOPIC_ID)?;
    if !call.may(cx, Resource::Topic(&topic.name)) {
        return Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED);
    }
    if topic.partitions.contains_key(&PartitionIndex(index)) {
        Ok(())
    } else {
        Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)
    }
}

/// Returns `AcquisitionLockTimeoutMs`.
pub(super) fn lock_timeout_ms(settings: &ShareSettings) -> i32 {
    i32::try_from(settings.lock_duration.as_millis()).unwrap_or(i32::MAX)
}

/// The acknowledgements of a request that are applied, but maybe not stored yet.
#[derive(Default)]
pub(super) struct Submitted {
    refused: Outcomes,
    /// Partitions without acknowledgements. As in Kafka, the response names them only beside some that have any.
    empty: Vec<PartitionId>,
    waiting: Vec<(PartitionId, Vec<Acknowledgement>, Confirmation)>,
}

impl Submitted {
    /// Applies the acknowledgements of each partition. `renews` is `IsRenewAck`.
    pub(super) fn new<'r, R, B: Iterator<Item = Batch<'r>>>(
        cx: &RequestContext,
        call: &Call<'_, R>,
        member: (&Member, &ShareSettings),
        renews: bool,
        partitions: impl Iterator<Item = (PartitionId, B)>,
    ) -> Submitted {
        let mut submitted = Submitted::default();
        // If a request names a partition twice, its last entry counts, as in Kafka.
        for (partition, batches) in partitions.collect::<BTreeMap<_, _>>() {
            let checked = match (check_partition(cx, call, partition), parse(batches, renews)) {
                (Err(code @ ErrorCode::UNKNOWN_TOPIC_ID), _) | (Err(code), Some(_)) => Err(code),
                (_, parsed) => parsed.ok_or(ErrorCode::INVALID_REQUEST),
            };
            match checked {
                Err(code) => drop(submitted.refused.insert(partition, Err(ShareError::bare(code)))),
                Ok(acknowledgements) if acknowledgements.is_empty() => submitted.empty.push(partition),
                Ok(acknowledgements) => {
                    let confirmation = cx.shares.acknowledge(member, partition, &acknowledgements);
                    submitted.waiting.push((partition, acknowledgements, confirmation));
                }
            }
        }
        submitted
    }

    /// Waits until all acknowledgements are stored or refused.
    pub(super) async fn outcomes(self, cx: &RequestContext) -> Outcomes {
        let mut outcomes = self.refused;
        if !self.waiting.is_empty() {
            outcomes.extend(self.empty.into_iter().map(|partition| (partition, Ok(()))));
        }
        let (mut topics, mut failed) = (BTreeSet::new(), BTreeSet::new());
        for (partition, acknowledgements, confirmation) in self.waiting {
            let result = confirmation.result().await;
            topics.insert(partition.0);
            match result {
                Ok(()) => count_records(cx, &acknowledgements),
                Err(_) => drop(failed.insert(partition.0)),
            }
            outcomes.insert(partition, result);
        }
        for hosted in topics.into_iter().filter_map(|topic| cx.partitions.topic_by_id(topic)) {
            count(&hosted.meters.share_acknowledge_requests, 1);
            count(&hosted.meters.share_acknowledge_failures, u64::from(failed.contains(&hosted.id)));
        }
        outcomes
    }
}

fn count_records(cx: &RequestContext, acknowledgements: &[Acknowledgement]) {
    for Acknowledgement { offsets, kind } in acknowledgements {
        cx.shares.meters().acknowledged[*kind as usize].add(offsets.end.0.abs_diff(offsets.start.0));
    }
}

/// Returns one entry for neighbouring records with the same type, or None if the batches are malformed or have an offset
/// below 0.
fn parse<'r>(batches: impl Iterator<Item = Batch<'r>>, renews: bool) -> Option<Vec<Acknowledgement>> {
    let kind = |id: i8| AcknowledgeType::from_id(id).filter(|kind| renews || *kind != AcknowledgeType::Renew);
    let (mut parsed, mut last_before) = (Vec::new(), 0);
    for (first, last, types) in batches {
        if first > last || first < last_before || last == i64::MAX || parsed.len() >= STRETCHES_MAX {
            return None;
        }
        last_before = last;
        if let [id] = types {
            parsed.push(Acknowledgement { offsets: Offset(first)..Offset(last + 1), kind: kind(*id)? });
            continue;
        } else if last.abs_diff(first) + 1 != types.len() as u64 {
            return None;
        }
        let mut next = Offset(first);
        for same in types.chunk_by(|one, other| one == other) {
            if parsed.len() >= STRETCHES_MAX {
                return None;
            }
            let end = next.plus(i64::try_from(same.len()).ok()?);
            parsed.push(Acknowledgement { offsets: next..end, kind: kind(*same.first()?)? });
            next = end;
        }
    }
    Some(parsed)
}
