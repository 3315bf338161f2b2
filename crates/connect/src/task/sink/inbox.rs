//! Turns consumed records into batches for writers, and bad ones into dead letters.

use super::dead_letters::DeadLetters;
use crate::config::rows::SinkSettings;
use crate::convert::Origin;
use crate::data::utf8_lossy;
use crate::task::attempt::Attempt;
use crate::task::java::Carried;
use crate::task::pipeline::{Obstacle, Part, Pipeline};
use crate::task::reports::Refusal;
use crate::transform::Fate;
use crate::{Batch, Done, Fault, Record};
use ottla_client::{Batch as Consumed, Record as Raw};
use std::collections::BTreeMap;
use std::sync::Arc;

pub(super) struct Inbox<'a> {
    attempt: &'a Attempt<'a>,
    pipeline: Pipeline<'a>,
    dead_letters: Option<DeadLetters<'a>>,
    /// By topic and partition, the offset behind the furthest batch.
    ends: BTreeMap<(Arc<str>, i32), i64>,
}

impl<'a> Inbox<'a> {
    pub(super) async fn new(attempt: &'a Attempt<'a>, id: u32, settings: &SinkSettings) -> Done<Inbox<'a>> {
        let pipeline = Pipeline::new(attempt).await?;
        Ok(Inbox {
            attempt,
            pipeline,
            ends: BTreeMap::new(),
            dead_letters: DeadLetters::start(attempt.job, id, settings).await?,
        })
    }

    /// The dead letters are acknowledged when it returns, because the target may store the end of the batch.
    pub(super) async fn convert(&mut self, consumed: &Consumed) -> Done<Batch> {
        let topic: Arc<str> = consumed.topic().into();
        self.attempt.status.reports.topic(&topic);
        self.attempt.counts().read.add(consumed.len() as u64);
        let end = self.ends.entry((topic.clone(), consumed.partition())).or_default();
        self.attempt.counts().repeated.add(consumed.records().take_while(|raw| raw.offset < *end).count() as u64);
        *end = consumed.end().offset.max(*end);
        let (mut records, mut bad) = (Vec::with_capacity(consumed.len()), Vec::new());
        for raw in consumed.records() {
            let mut add = |pipeline: &mut Pipeline<'_>| add(pipeline, &topic, &raw, &mut records);
            if let Err(obstacle) = add(&mut self.pipeline)
                && let Err(refusal) = self.pipeline.overcome(obstacle, add).await?
            {
                bad.push((raw, refusal));
            }
        }
        if let Some(java) = &mut self.pipeline.java {
            let (offsets, decoded): (Vec<i64>, Vec<Record>) = records.drain(..).unzip();
            let carried = Box::pin(java.inbound(decoded, consumed)).await?;
            sort_out(offsets.into_iter().zip(carried), consumed, &mut records, &mut bad);
        }
        self.skip(&bad).await?;
        self.attempt.counts().written.add(records.len() as u64);
        Ok(Batch { may_reject: self.is_tolerant(), ..Batch::new(records, consumed.end().offset) })
    }

    pub(super) fn is_tolerant(&self) -> bool {
        self.pipeline.is_tolerant()
    }

    /// Handles the records that a writer has rejected.
    pub(super) async fn reject(&mut self, batches: &[&Consumed], mut reasons: BTreeMap<i64, String>) -> Done {
        if reasons.is_empty() {
            return Ok(());
        }
        let class = self.attempt.job.built_in()?.about.class();
        let bad: Vec<_> = (batches.iter().copied().flat_map(Consumed::records))
            .filter_map(|raw| Some((raw, Refusal { stage: "TASK_PUT", class, why: reasons.remove(&raw.offset)? })))
            .collect();
        if let Some((offset, why)) = reasons.first_key_value() {
            return Err(Fault::Stuck(format!(
                "the connector rejects offset {offset}, which is not in its batch: {why}"
            )));
        }
        self.attempt.counts().rejected.add(bad.len() as u64);
        self.skip(&bad).await
    }

    async fn skip(&mut self, bad: &[(Raw<'_>, Refusal)]) -> Done {
        for (raw, refusal) in bad {
            self.pipeline.tolerate(
                refusal,
                format_args!("offset {} of {}-{}", raw.offset, raw.topic, raw.partition),
                None,
            )?;
        }
        let Some(dead_letters) = self.dead_letters.as_ref().filter(|_| !bad.is_empty()) else { return Ok(()) };
        self.attempt.counts().dead_letters.add(bad.len() as u64);
        Box::pin(dead_letters.write(bad))
            .await
            .map_err(|error| Fault::Retry(format!("cannot write a dead letter: {error}")))
    }
}

/// Adds the records that have passed Java steps to the good or the bad ones. Both stay in the order of their offsets.
fn sort_out<'a>(
    carried: impl Iterator<Item = (i64, Carried)>,
    consumed: &'a Consumed,
    records: &mut Vec<(i64, Record)>,
    bad: &mut Vec<(Raw<'a>, Refusal)>,
) {
    let mut raws = consumed.records();
    for (offset, Carried { record, fate, .. }) in carried {
        let raw = raws.find(|raw| raw.offset == offset).expect("the offsets are those of the batch, in its order");
        match fate {
            Ok(Fate::Keep) => records.push((raw.offset, record)),
            Ok(Fate::Drop) => {}
            Err(refusal) => bad.push((raw, refusal)),
        }
    }
    bad.sort_by_key(|(raw, _)| raw.offset);
}

/// Converts and transforms a record, and appends it unless a transform drops it.
fn add(
    pipeline: &mut Pipeline<'_>,
    topic: &Arc<str>,
    raw: &Raw<'_>,
    records: &mut Vec<(i64, Record)>,
) -> Result<(), Obstacle> {
    let from = Origin { topic, headers: Some(raw.headers) };
    let mut record = Record {
        topic: topic.clone(),
        partition: Some(raw.partition),
        key: pipeline.decode(Part::Key, &from, raw.key)?,
        value: pipeline.decode(Part::Value, &from, raw.value)?,
        timestamp: Some(raw.timestamp).filter(|ms| *ms >= 0),
        headers: Vec::new(),
        offset: Some(raw.offset),
    };
    for header in raw.headers.iter() {
        record.headers.push((utf8_lossy(header.key), pipeline.decode(Part::Header, &from, header.value)?));
    }
    if pipeline.transform(&mut record).map_err(Obstacle::Refused)? == Fate::Keep {
        records.push((raw.offset, record));
    }
    Ok(())
}
