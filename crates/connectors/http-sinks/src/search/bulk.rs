//! Writes the records of one partition in bulk requests, one at a time.

use super::action::{self, Action, Lines};
use super::cluster::{CHECK_LOGIN, Cluster};
use super::collision::{Collisions, Sent};
use super::document::{Documents, contains_decimals};
use super::index;
use super::options::Options;
use super::outcome::{self, Item, Outcome};
use crate::client::CallError;
use crate::delivery::{Bad, Courier, Limit, Pending, Setback, describe};
use ottla_connector::{Metric, Record, Schema, Unit};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The most indexes that a writer remembers as prepared.
const PREPARED_MAX: usize = 4096;
const CONFLICTS: Metric = Metric::counter(
    "kafka_connect_search_version_conflicts_total",
    Unit::Records,
    "Records that were not written, because their document has the same or a higher version",
)
.with_labels(&["connector", "task"]);
const BASE64_DECIMALS: &str = "decimals are written as Base64, because the schema is ignored. \
    For numbers, set schema.ignore=false, or convert them with the transform Cast";

pub(crate) struct Bulks {
    options: Arc<Options>,
    cluster: Cluster,
    documents: Documents,
    limit: Limit,
    /// The indexes that exist, and whether their mapping was looked at.
    prepared: BTreeMap<String, bool>,
    /// Those that were prepared before a rest. The server would create a deleted one again without its mapping.
    rested: BTreeMap<String, bool>,
    collisions: Collisions,
}

/// What becomes of one of the first pending records.
enum Step {
    Send(Action),
    Pass,
    Skip(Bad),
}

enum Plan {
    /// The index of the first record must be prepared.
    Prepare {
        index: String,
        schema: Option<Arc<Schema>>,
    },
    Send {
        steps: Vec<Step>,
        lines: Vec<u8>,
    },
}

/// What the results of one request add up to.
#[derive(Default)]
struct Tally {
    /// The records that stay pending, in their order.
    kept: Vec<(i64, Record)>,
    /// Index and id of those among them that have no version. Later records of these documents stay too.
    unsettled: BTreeSet<(String, String)>,
    setback: Option<Setback>,
    conflicts: u64,
}

impl Bulks {
    pub(super) fn new(options: Arc<Options>, cluster: Cluster, collisions: Collisions) -> Bulks {
        let limit = Limit::new(options.documents_max);
        Bulks {
            options,
            cluster,
            documents: Documents::new(),
            limit,
            prepared: BTreeMap::new(),
            rested: BTreeMap::new(),
            collisions,
        }
    }

    fn plan(&mut self, pending: &Pending<'_>) -> Plan {
        let options = &*self.options;
        let mut lines = Lines { options, documents: &mut self.documents, bytes: Vec::new() };
        let mut steps = Vec::new();
        for (offset, record) in pending.records.iter().take(self.limit.get()) {
            let named = |verb| index::name(&options.names, &record.topic).map(|index| (verb, index));
            let step = match action::verb(options, record).and_then(|verb| verb.map(named).transpose()) {
                Ok(Some((verb, index))) => {
                    let schema = mapped_schema(options, record);
                    if self.prepared.get(&index).is_none_or(|is_mapped| schema.is_some() && !is_mapped) {
                        if steps.is_empty() {
                            warn_of_decimals(options, record);
                            return Plan::Prepare { index, schema: schema.cloned() };
                        }
                        break;
                    }
                    lines.push(verb, index, *offset, record).map_or_else(Step::Skip, Step::Send)
                }
                Ok(None) => Step::Pass,
                Err(bad) => Step::Skip(options.invalid.of(bad)),
            };
            let is_fatal = matches!(&step, Step::Skip(bad) if pending.is_fatal(bad));
            steps.push(step);
            if is_fatal || lines.bytes.len() >= options.bytes_max {
                break;
            }
        }
        Plan::Send { steps, lines: lines.bytes }
    }

    async fn prepare(&mut self, index: String, schema: Option<&Schema>) -> Result<(), Setback> {
        let is_mapped = match self.rested.remove(&index) {
            Some(is_mapped) if index::remains(&mut self.cluster, &index).await? => is_mapped,
            Some(_) | None => {
                index::prepare(&mut self.cluster, &self.options, &index, schema).await?;
                schema.is_some()
            }
        };
        if self.prepared.len() == PREPARED_MAX {
            self.prepared.clear();
        }
        self.prepared.insert(index, is_mapped);
        Ok(())
    }

    async fn write(&mut self, steps: Vec<Step>, lines: Vec<u8>, pending: &mut Pending<'_>) -> Result<(), Setback> {
        let count = steps.iter().filter(|step| matches!(step, Step::Send(_))).count();
        if count == 0 {
            return self.settle(steps, Vec::new(), pending);
        }
        let replied = self.cluster.bulk(lines).await;
        if matches!(replied, Err(CallError::TimedOut(_) | CallError::Broken(_))) {
            self.limit.halve(steps.len());
        }
        let reply = replied.map_err(|error| self.cluster.unanswered(&error))?;
        if let Some(items) = outcome::items(&reply.body, count).filter(|_| reply.status.is_success()) {
            return self.settle(steps, items, pending);
        }
        self.limit.halve(steps.len());
        let described = describe(self.cluster.server(), &reply, &self.options.secrets);
        let is_of_document = reply.status == 413 || reply.status == 400 && outcome::is_unparsed(&reply.body);
        match reply.status.as_u16() {
            200..300 => Err(Setback::later(format!("the results of {count} documents are missing: {described}"))),
            // The halves of the request find the document.
            400 | 413 if steps.len() > 1 => Ok(()),
            _ if is_of_document => {
                self.settle(vec![Step::Skip(self.options.malformed.bad(described))], Vec::new(), pending)
            }
            _ => Err(self.cluster.setback(&reply)),
        }
    }

    /// Removes the records that are done. There is an item for each step that was sent.
    fn settle(&mut self, steps: Vec<Step>, items: Vec<Item>, pending: &mut Pending<'_>) -> Result<(), Setback> {
        let mut tally = Tally::default();
        let mut items = items.into_iter();
        let count = steps.len();
        for step in steps {
            let (offset, record) = pending.records.pop_front().expect("each step has its record");
            let settled = match step {
                Step::Send(action) => {
                    let item = items.next().expect("each action has its item");
                    self.note_collision(&Sent { offset, record: &record, action: &action, item: &item });
                    self.settle_action(action, &item, offset, pending, &mut tally)
                }
                Step::Pass => Ok(()),
                Step::Skip(bad) => pending.skip(offset, &bad).map_err(Some),
            };
            if let Err(setback) = settled {
                tally.keep((offset, record), setback);
            }
        }
        tally.kept.into_iter().rev().for_each(|kept| pending.records.push_front(kept));
        pending.count(&CONFLICTS, tally.conflicts);
        match tally.setback {
            Some(_) => self.limit.halve(count),
            None => self.limit.double(),
        }
        tally.setback.map_or(Ok(()), Err)
    }

    fn note_collision(&mut self, sent: &Sent<'_>) {
        if sent.item.outcome(sent.action.verb) == Outcome::Conflict {
            self.collisions.refused(&self.options, sent);
        } else if sent.action.has_place_id && sent.item.has_replaced() {
            self.collisions.replaced(&self.options, sent);
        }
    }

    /// Fails if the record must stay: with its setback, or with None if it only follows another that stays.
    fn settle_action(
        &mut self,
        action: Action,
        item: &Item,
        offset: i64,
        pending: &mut Pending<'_>,
        tally: &mut Tally,
    ) -> Result<(), Option<Setback>> {
        let Action { verb, index, id, version, .. } = action;
        let reason = || format!("the index {index} returns {}", self.options.secrets.excerpt(item.reason().as_bytes()));
        let outcome = item.outcome(verb);
        let settled = match (outcome, self.options.conflicts) {
            (Outcome::Stored, _) | (Outcome::Conflict, None) => Ok(()),
            (Outcome::Conflict, Some(policy)) => pending.skip(offset, &policy.bad(reason())),
            (Outcome::Refused, _) => pending.skip(offset, &self.options.malformed.bad(reason())),
            (Outcome::Later, _) => Err(Setback::later(reason())),
            (Outcome::Forbidden, _) => Err(Setback::Stuck(format!("{}. {CHECK_LOGIN}", reason()))),
        };
        tally.conflicts += u64::from(outcome == Outcome::Conflict);
        if item.lacks_index() {
            self.prepared.remove(&index);
        }
        let Some(document) = id.filter(|_| version.is_none()).map(|id| (index, id)) else {
            return settled.map_err(Some);
        };
        match settled {
            Ok(()) if outcome == Outcome::Stored && tally.unsettled.contains(&document) => Err(None),
            Ok(()) => Ok(()),
            Err(setback) => {
                tally.unsettled.insert(document);
                Err(Some(setback))
            }
        }
    }
}

impl Courier for Bulks {
    async fn send(&mut self, pending: &mut Pending<'_>) -> Result<(), Setback> {
        match self.plan(pending) {
            Plan::Prepare { index, schema } => self.prepare(index, schema.as_deref()).await,
            Plan::Send { steps, lines } => self.write(steps, lines, pending).await,
        }
    }

    fn rest(&mut self) {
        if !self.prepared.is_empty() {
            self.rested = std::mem::take(&mut self.prepared);
        }
    }
}

impl Tally {
    /// The first setback counts, so that the records before a fault are stored first.
    fn keep(&mut self, record: (i64, Record), setback: Option<Setback>) {
        self.kept.push(record);
        self.setback = self.setback.take().or(setback);
    }
}

fn warn_of_decimals(options: &Options, record: &Record) {
    if options.ignores_schema.has(&record.topic) && record.value.schema.as_deref().is_some_and(contains_decimals) {
        options.warnings.once(BASE64_DECIMALS);
    }
}

/// Returns the schema from which an index without a mapping gets one.
fn mapped_schema<'a>(options: &Options, record: &'a Record) -> Option<&'a Arc<Schema>> {
    let is_mapped = !record.value.is_null() && !options.ignores_schema.has(&record.topic);
    record.value.schema.as_ref().filter(|schema| is_mapped && !schema.fields().is_empty())
}
