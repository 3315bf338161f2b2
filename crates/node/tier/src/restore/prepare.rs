//! Obtains the plan of a restore: reads it, or claims the former cluster's segments and creates it.

use super::bucket::{Bucket, CLAIM, METADATA, OFFSETS, PLAN};
use super::folder::PartitionFolder;
use super::found::{self, Found};
use super::plan::{PRODUCER_ID_MAX, Plan, Source, Target, assume, plan};
use super::report::report;
use super::saved::SavedMetadata;
use crate::layout::Malformed;
use crate::plan::resume_behind;
use crate::remote_log::RemoteLog;
use crate::segment::{RemoteSegment, TierPartition};
use crate::storage::archive::{Archive, FOLDER};
use crate::storage::{RemoteError, RemoteStorage};
use futures_util::{StreamExt, stream};
use ottla_host::CollectTree;
use ottla_messages::records::storage::producer_snapshot::ProducerEntry;
use ottla_metadata::ImageFault;
use ottla_objects::{Conditions, Put, StoreError};
use ottla_wire::ids::Offset;
use ottla_wire::{ApiVersion, Cursor, Uuid};
use std::collections::{BTreeMap, BTreeSet};

/// Requests in flight.
const REQUESTS_MAX: usize = 32;
/// Bytes of the metadata as JSON. A controller appends its first records in one batch of at most 8 MiB, and base64 makes
/// them larger than the batch does.
const METADATA_BYTES_MAX: usize = 7 << 20;

/// What the operator asks for.
pub struct Wish {
    /// The cluster to restore, if the operator has named it.
    pub source: Option<String>,
    /// The id of the new cluster.
    pub cluster_id: String,
    /// The node that is formatted.
    pub node: i32,
    /// The new cluster. None if its brokers are unknown, so that only the plan of another node can be used.
    pub target: Option<Target>,
}

/// Why there is no plan. The same command may always be repeated.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the texts describe the variants")]
pub enum RestoreError {
    #[error("the object store fails: {0}")]
    Store(#[from] StoreError),
    #[error(transparent)]
    Segment(#[from] RemoteError),
    #[error("the saved metadata is inconsistent: {0}")]
    Image(#[from] ImageFault),
    #[error("LocalTieredStorage writes no manifests, so a cluster cannot be restored from it")]
    Layout,
    #[error("the store has no cluster and no segment under this key prefix; compare the settings with the former ones")]
    Empty,
    #[error("the store has several clusters; name one with --from-tier=ID: {}", .0.join(", "))]
    Several(Vec<String>),
    #[error("the store has no cluster {0} under this key prefix")]
    Unknown(String),
    #[error("a cluster with the id {0} has run on this store; a restore needs a new --cluster-id")]
    UsedId(String),
    #[error("cluster {former} was restored as {successor}; restore that one with --from-tier={successor}")]
    Succeeded { former: String, successor: String },
    #[error("another restore of cluster {former} has begun; complete it with --cluster-id={successor}")]
    Begun { former: String, successor: String },
    #[error("the brokers of the new cluster are unknown; name their node ids, such as --brokers 1,2,3")]
    NoBrokers,
    #[error("the store ignores or refuses conditional puts, which keep two restores from owning the same segments")]
    Unconditional,
    #[error("the cluster has too many partitions, settings and ACLs for a restore: {0} bytes of {METADATA_BYTES_MAX}")]
    TooLarge(usize),
}

/// Returns the plan for a node. Once this has succeeded, the former cluster copies and deletes no more.
pub async fn prepare(storage: &RemoteStorage, wish: &Wish) -> Result<Plan, RestoreError> {
    let archive = storage.archive().ok_or(RestoreError::Layout)?;
    let new = Bucket::new(&archive, &wish.cluster_id);
    if let Some(plan) = existing(&new, wish).await? {
        return Ok(plan);
    }
    let target = wish.target.as_ref().ok_or(RestoreError::NoBrokers)?;
    let former = choose(&archive, wish).await?;
    require_conditions(&new, wish.node).await?;
    let mut reader = Reader { storage, archive: &archive, manifests: BTreeMap::new() };
    // The first reading proves that the restore is possible. Only the second one, after the claim, is final.
    let mut plan = reader.plan(former.as_deref(), target).await?;
    if let Some(former) = &former {
        claim(&archive, former, &wish.cluster_id).await?;
        plan = reader.plan(Some(former), target).await?;
    }
    plan.former = former;
    match new.write(PLAN, &plan, Put::Create).await {
        Ok(()) => Ok(plan),
        Err(StoreError::Exists) => Ok(existing(&new, wish).await?.ok_or(StoreError::Missing)?),
        Err(error) => Err(error.into()),
    }
}

/// Returns the plan that another node has made. It is out of date for a node that has already run by it.
async fn existing(new: &Bucket, wish: &Wish) -> Result<Option<Plan>, RestoreError> {
    let saved = new.read::<SavedMetadata>(METADATA).await?;
    let plan = new.read(PLAN).await?;
    let has_run = saved.is_some_and(|saved| plan.is_none() || saved.nodes.contains(&wish.node));
    if has_run || new.archive.text(&new.name(CLAIM)).await?.is_some() {
        return Err(RestoreError::UsedId(wish.cluster_id.clone()));
    }
    Ok(plan)
}

/// Returns the cluster to restore, or None if no cluster has saved its metadata.
async fn choose(archive: &Archive, wish: &Wish) -> Result<Option<String>, RestoreError> {
    let names = archive.list(FOLDER).await?;
    let objects = names.iter().filter_map(|name| name.strip_prefix(FOLDER)?.split_once('/'));
    let all: BTreeSet<_> =
        objects.filter(|(_, object)| [METADATA, PLAN].contains(object)).map(|(id, _)| id).collect_tree();
    let is_wanted = |id: &str| id != wish.cluster_id && wish.source.as_deref().is_none_or(|named| named == id);
    let mut open = Vec::new();
    for id in all.iter().filter(|id| is_wanted(id)) {
        let former = (*id).to_owned();
        let successor = archive.text(&Bucket::new(archive, id).name(CLAIM)).await?;
        match successor.filter(|successor| *successor != wish.cluster_id) {
            None => open.push(former),
            Some(successor) if !all.contains(&*successor) => return Err(RestoreError::Begun { former, successor }),
            Some(successor) if wish.source.is_some() => return Err(RestoreError::Succeeded { former, successor }),
            Some(_) => {}
        }
    }
    match (open.len(), &wish.source) {
        (0, Some(named)) => Err(RestoreError::Unknown(named.clone())),
        (0 | 1, _) => Ok(open.pop()),
        _ => Err(RestoreError::Several(open)),
    }
}

async fn require_conditions(new: &Bucket, node: i32) -> Result<(), RestoreError> {
    match new.archive.probe(&new.name(&format!("probe-{node}"))).await? {
        Conditions::Honoured => Ok(()),
        Conditions::Ignored | Conditions::Refused(_) => Err(RestoreError::Unconditional),
    }
}

async fn claim(archive: &Archive, former: &str, cluster_id: &str) -> Result<(), RestoreError> {
    let name = Bucket::new(archive, former).name(CLAIM);
    match archive.create_text(&name, cluster_id).await {
        Err(StoreError::Exists) => match archive.text(&name).await?.ok_or(StoreError::Missing)? {
            successor if successor == cluster_id => Ok(()),
            successor => Err(RestoreError::Begun { former: former.to_owned(), successor }),
        },
        created => Ok(created?),
    }
}

/// The last segment of a partition, behind which no log can continue.
struct Unreadable {
    segment: Uuid,
    error: RemoteError,
}

struct Reader<'a> {
    storage: &'a RemoteStorage,
    archive: &'a Archive,
    /// The manifests that were read, by name. A manifest never changes.
    manifests: BTreeMap<String, Result<RemoteSegment, Malformed>>,
}

impl Reader<'_> {
    async fn plan(&mut self, former: Option<&str>, target: &Target) -> Result<Plan, RestoreError> {
        let mut losses = Vec::new();
        let mut source = match former {
            Some(id) => saved(&Bucket::new(self.archive, id), &mut losses).await?,
            None => Source::default(),
        };
        let names = self.archive.list("").await?;
        let listed = found::manifests(&names);
        if former.is_none() {
            self.read(listed.iter()).await?;
            source.metadata = assume(&self.newest_topics(&listed).ok_or(RestoreError::Empty)?);
        }
        source.image.apply(&source.metadata.records)?;
        let (own, foreign): (BTreeMap<_, _>, BTreeMap<_, _>) = listed.into_iter().partition(|(partition, _)| {
            let is_known = source.image.topic(&partition.topic).is_some_and(|topic| topic.id == partition.topic_id);
            is_known && source.metadata.retentions.contains_key(&*partition.topic)
        });
        self.read(own.iter()).await?;
        source.found = self.survey_all(&own).await?;
        let mut plan = plan(&source, target);
        plan.report = [vec![heading(former)], report(&source), losses, self.skipped(&own, &foreign)].concat();
        match serde_json::to_vec(&plan.metadata).map_or(usize::MAX, |json| json.len()) {
            bytes if bytes > METADATA_BYTES_MAX => Err(RestoreError::TooLarge(bytes)),
            _ => Ok(plan),
        }
    }

    async fn read<'n>(
        &mut self,
        listed: impl Iterator<Item = (&'n TierPartition, &'n Vec<&'n str>)>,
    ) -> Result<(), StoreError> {
        let all = listed.flat_map(|(partition, names)| names.iter().map(move |name| (partition, *name)));
        let unread: Vec<_> = all.filter(|(_, name)| !self.manifests.contains_key(*name)).collect();
        let archive = self.archive;
        let mut texts = stream::iter(&unread).map(|(_, name)| archive.text(name)).buffered(REQUESTS_MAX);
        let mut refusal = None;
        for (partition, name) in &unread {
            let segment = match texts.next().await.expect("each name is read") {
                Err(error @ StoreError::Refused(_)) => Some(Err(Malformed(refusal.insert(error).to_string()))),
                text => text?.map(|text| found::segment(partition, name, &text)),
            };
            self.manifests.extend(segment.map(|segment| ((*name).to_owned(), segment)));
        }
        refusal.filter(|_| self.manifests.values().all(Result::is_err)).map_or(Ok(()), Err)
    }

    fn segments(&self, names: &[&str]) -> impl Iterator<Item = &RemoteSegment> {
        names.iter().filter_map(|name| self.manifests.get(*name)?.as_ref().ok())
    }

    /// Returns for each name the topic that was copied last. The others with that name were deleted.
    fn newest_topics<'n>(&self, listed: &'n BTreeMap<TierPartition, Vec<&str>>) -> Option<BTreeMap<&'n str, Uuid>> {
        let copied = |names: &[&str]| self.segments(names).map(|segment| segment.event_time.0).max();
        let by_time: BTreeSet<_> = listed.iter().filter_map(|(one, names)| Some((copied(names)?, one))).collect_tree();
        let mut topics = BTreeMap::new();
        for (_, partition) in by_time {
            topics.insert(&*partition.topic, partition.topic_id);
        }
        (!topics.is_empty()).then_some(topics)
    }

    /// Returns the logs of all partitions. One whose last segment cannot be read ends before it.
    async fn survey_all(
        &mut self,
        own: &BTreeMap<TierPartition, Vec<&str>>,
    ) -> Result<BTreeMap<TierPartition, Found>, RemoteError> {
        let surveys = stream::iter(own).map(|(partition, names)| self.survey(partition, names));
        let surveys: Vec<_> = surveys.buffered(REQUESTS_MAX).collect().await;
        let mut all = BTreeMap::new();
        let mut failure = None;
        for ((partition, names), mut survey) in own.iter().zip(surveys) {
            while let Err(Unreadable { segment, error }) = &survey {
                if let RemoteError::Unavailable(_) = error {
                    return Err(error.clone());
                }
                let name = names.iter().find(|name| found::named_by(name).is_some_and(|(_, id)| id == *segment));
                let name = name.expect("a segment has the id in the name of its manifest");
                self.manifests.insert((*name).to_owned(), Err(Malformed(error.to_string())));
                failure = Some(error.clone());
                survey = self.survey(partition, names).await;
            }
            all.extend(survey.ok().flatten().map(|found| (partition.clone(), found)));
        }
        // If nothing can be read, the keys are wrong and not the objects.
        failure.filter(|_| all.is_empty()).map_or(Ok(all), Err)
    }

    /// Returns the log that a leader will continue, by the same rules as that leader.
    async fn survey(&self, partition: &TierPartition, names: &[&str]) -> Result<Option<Found>, Unreadable> {
        let mut log = RemoteLog::default();
        let history = found::last_history(self.segments(names).collect());
        let abandoned = self.segments(names).count() - history.len();
        history.into_iter().for_each(|segment| log.restore(segment.clone()));
        let Some(newest) = resume_behind(&log, Offset(0)).cloned() else { return Ok(None) };
        let folder = PartitionFolder { storage: self.storage, partition: partition.clone() };
        let unreadable = |error| Unreadable { segment: newest.id, error };
        let (tier_end, lineage) = folder.end_behind(&log, &newest, Offset(0)).await.map_err(unreadable)?;
        let start = lineage.start;
        let mut holes = Vec::new();
        let mut end = start;
        for held in log.walk(&lineage, start) {
            holes.extend((held.from > end).then_some(end.0..held.from.0));
            end = held.end;
        }
        let producer_id_max = producer_id_max(&tier_end.producer_snapshot)
            .ok_or_else(|| unreadable(RemoteError::Damaged("its producers are damaged".to_owned())))?;
        Ok(Some(Found {
            log,
            span: start.0..newest.end.0,
            holes,
            abandoned,
            last_time: newest.max_timestamp,
            producer_id_max,
        }))
    }

    /// Returns lines about the objects that the new cluster does not own.
    fn skipped<T>(
        &self,
        own: &BTreeMap<TierPartition, Vec<&str>>,
        foreign: &BTreeMap<TierPartition, T>,
    ) -> Vec<String> {
        let damaged =
            own.values().flatten().filter_map(|name| Some((name, self.manifests.get(*name)?.as_ref().err()?)));
        let mut lines: Vec<_> =
            damaged.map(|(name, why)| format!("Lost: the segment of {name}, because {why}.")).collect();
        let folders: BTreeSet<_> = foreign.keys().map(|one| format!("{}-{}", one.topic, one.topic_id)).collect_tree();
        if !folders.is_empty() {
            let folders = Vec::from_iter(folders).join(", ");
            lines.push(format!("Left alone, because they belong to deleted topics or other clusters: {folders}."));
        }
        lines
    }
}

/// Returns what a cluster has saved. Where a restored cluster has saved nothing yet, its plan counts.
async fn saved(bucket: &Bucket, losses: &mut Vec<String>) -> Result<Source, RestoreError> {
    let mut source = match bucket.read::<Plan>(PLAN).await? {
        Some(plan) => Source { metadata: plan.metadata, offsets: plan.offsets, ..Source::default() },
        None => Source::default(),
    };
    if let Some(metadata) = bucket.read(METADATA).await? {
        source.metadata = metadata;
    }
    let folder = bucket.name(OFFSETS);
    for name in bucket.archive.list(&folder).await? {
        let Some(index) = name.strip_prefix(&folder).and_then(|index| index.parse().ok()) else { continue };
        match bucket.read(&format!("{OFFSETS}{index}")).await {
            Err(StoreError::Refused(why)) => losses.push(format!("Lost: the offsets of some groups, because {why}.")),
            read => source.offsets.extend(read?.map(|offsets| (index, offsets))),
        }
    }
    Ok(source)
}

fn heading(former: Option<&str>) -> String {
    match former {
        Some(id) => format!("Restoring cluster {id}. If it still runs, it copies and deletes no more."),
        None => "Restoring from segments alone, because no Ottla cluster has saved its metadata. The topics keep all \
                 records, and lack last partitions that have no segment. Kafka is not fenced and must not run again."
            .to_owned(),
    }
}

fn producer_id_max(snapshot: &[u8]) -> Option<i64> {
    let mut cursor = Cursor::new(snapshot);
    let version = ApiVersion(cursor.i16().ok()?);
    let _checksum = cursor.u32().ok().filter(|_| version == ApiVersion(1))?;
    // There may be more entries than the decoder allows for one array.
    let mut ids = (0..cursor.i32().ok()?).map(|_| Some(ProducerEntry::decode(&mut cursor, version).ok()?.producer_id));
    ids.try_fold(0, |max, id| id.map(|id| if id < PRODUCER_ID_MAX { id.max(max) } else { max }))
}
