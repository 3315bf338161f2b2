//! Writes the records of one partition in bulk requests, one at a time.

use super::action::{self, Action, Actions, Verb};
use super::alias::Alias;
use super::cluster::{CHECK_LOGIN, Cluster};
use super::collision::{Collisions, Sent};
use super::document::{Documents, contains_decimals};
use super::index;
use super::options::{Ids, Options};
use super::outcome::{self, Item, Outcome};
use crate::client::CallError;
use crate::delivery::{Bad, Courier, Limit, Pending, Setback, describe, effect};
use ottla_connector::refusals::Effect;
use ottla_connector::{Metric, Record, Schema, Unit};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The most indexes that a writer remembers as prepared.
const PREPARED_MAX: usize = 4096;
const CONFLICTS: Metric = Metric::counter(
    "kafka_connect_search_version_conflicts_total",
    Unit::Records,
    "Records that were not written, because their document exists or has a higher version",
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
    /// The prepared names that are known to be no alias.
    plain: BTreeSet<String>,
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
    Send(Vec<Step>),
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
            plain: BTreeSet::new(),
            collisions,
        }
    }

    fn plan(&mut self, pending: &Pending<'_>) -> Plan {
        let options = &*self.options;
        let mut actions = Actions { options, documents: &mut self.documents, bytes: 0 };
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
                    actions.make(verb, index, *offset, record).map_or_else(Step::Skip, Step::Send)
                }
                Ok(None) => Step::Pass,
                Err(bad) => Step::Skip(options.invalid.of(bad)),
            };
            let is_fatal = matches!(&step, Step::Skip(bad) if pending.is_fatal(bad));
            steps.push(step);
            if is_fatal || actions.bytes >= options.bytes_max {
                break;
            }
        }
        Plan::Send(steps)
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
        self.plain.retain(|name| self.prepared.contains_key(name));
        self.prepared.insert(index, is_mapped);
        Ok(())
    }

    /// An alias is read before each request, because it may roll over at any time.
    async fn direct(&mut self, steps: &mut [Step]) -> Result<(), Setback> {
        let mut by_name: BTreeMap<String, Vec<&mut Action>> = BTreeMap::new();
        for step in steps {
            if let Step::Send(action) = step
                && action.may_meet_document()
                && !self.plain.contains(&action.index)
            {
                by_name.entry(action.index.clone()).or_default().push(action);
            }
        }
        for (name, mut actions) in by_name {
            match Alias::read(&mut self.cluster, &self.options, &name).await? {
                Some(alias) => alias.direct(&mut self.cluster, &mut actions).await?,
                None => drop(self.plain.insert(name)),
            }
        }
        Ok(())
    }

    async fn write(&mut self, mut steps: Vec<Step>, pending: &mut Pending<'_>) -> Result<(), Setback> {
        Box::pin(self.direct(&mut steps)).await?;
        let mut lines = Vec::new();
        steps.iter().filter_map(Step::action).for_each(|action| action.write(&self.options, &mut lines));
        let count = steps.iter().filter_map(Step::action).map(Action::item_count).sum();
        if count == 0 {
            return self.settle(steps, Vec::new(), pending);
        }
        self.collisions.note_request(pending.records[steps.len() - 1].0 + 1);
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
                let bad = self.options.malformed.bad(described);
                pending.note_refused(pending.records[0].0, effect(&pending.records[0].1), &bad)?;
                self.settle(vec![Step::Skip(bad)], Vec::new(), pending)
            }
            _ => Err(self.cluster.setback(&reply)),
        }
    }

    /// Removes the records that are done.
    fn settle(&mut self, steps: Vec<Step>, items: Vec<Item>, pending: &mut Pending<'_>) -> Result<(), Setback> {
        let mut tally = Tally::default();
        let mut items = one_for_each_action(&steps, items, pending).into_iter();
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
        let outcome = sent.item.outcome(sent.action.verb);
        if outcome == Outcome::Stored && sent.action.verb != Verb::Delete {
            self.collisions.note_stored();
        }
        if outcome == Outcome::Conflict {
            self.collisions.refused(&self.options, sent);
        } else if sent.action.ids == Ids::Place && sent.item.has_replaced() {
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
        let effect = if verb == Verb::Delete { Effect::Delete } else { Effect::Write };
        if outcome == Outcome::Stored && effect == Effect::Delete && tally.setback.is_none() {
            pending.note_accepted(offset, effect);
        }
        let settled = match (outcome, self.options.conflicts) {
            (Outcome::Stored, _) | (Outcome::Conflict, None) => Ok(()),
            (Outcome::Conflict, Some(policy)) => pending.skip(offset, &policy.bad(reason())),
            (Outcome::Refused, _) => pending.skip_refused(offset, effect, &self.options.malformed.bad(reason())),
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
            Plan::Send(steps) => self.write(steps, pending).await,
        }
    }

    fn rest(&mut self) {
        if !self.prepared.is_empty() {
            self.rested = std::mem::take(&mut self.prepared);
        }
    }
}

impl Step {
    fn action(&self) -> Option<&Action> {
        if let Step::Send(action) = self { Some(action) } else { None }
    }
}

impl Tally {
    /// The first setback counts, so that the records before a fault are stored first.
    fn keep(&mut self, record: (i64, Record), setback: Option<Setback>) {
        self.kept.push(record);
        self.setback = self.setback.take().or(setback);
    }
}

/// Returns the worst item of each action. It notes the accepted writes, so that the refused ones before them count as bad.
fn one_for_each_action(steps: &[Step], items: Vec<Item>, pending: &mut Pending<'_>) -> Vec<Item> {
    let mut items = items.into_iter();
    let mut chosen = Vec::new();
    for (at, action) in steps.iter().enumerate().filter_map(|(at, step)| Some((at, step.action()?))) {
        let worst = items.by_ref().take(action.item_count()).max_by_key(|item| item.outcome(action.verb));
        if action.verb != Verb::Delete
            && worst.as_ref().is_some_and(|item| item.outcome(action.verb) == Outcome::Stored)
        {
            pending.note_accepted(pending.records[at].0, Effect::Write);
        }
        chosen.extend(worst);
    }
    chosen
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
