//! Topics, schemas and stored queries in memory. Each change of a table is written.

use super::views::TestView;
use crate::catalog::{Partitioner, Relation, RelationOptions};
use crate::define::{Definer, Definition, GivenRow, SqlCatalog, TopicCatalog, TopicShape, given_row};
use crate::error::{Checked, SqlError};
use crate::formats::{MemorySchemas, SchemaStore};
use crate::plan::Purpose;
use crate::settings::{DEAD_LETTERS, OFFSET_RESET, QuerySettings, TOLERANCE};
use crate::stored::{QueryChains, SourceOrigin, StoredQuery, TableHistories, group_of};
use crate::syntax::Statement;
use crate::syntax::tree::{Identifier, RelationKind, RowSyntax, StatementTree};
use crate::topology::{RecordReader, RecordWriter, SourceRow, SqlRow, record_failure};
use crate::types::{SqlType, TimeRules, is_same};
use bytes::Bytes;
use ottla_connector::Value;
use ottla_streams::{Decision, Headers, InProcess, MemoryCluster, RawRecord, Record, StreamsError, TestSettings};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// The most records that one input may cause. Queries that feed each other in a circle reach it.
const RECORDS_MAX: usize = 1_000_000;
const ENDLESS: &str = "the queries feed each other without end";

/// Every topic exists. It has one partition, unless it was created with more.
#[derive(Default)]
pub(super) struct TestTopics {
    pub(super) partitions: BTreeMap<String, i32>,
    /// The records of all topics, in the order in which they were written.
    pub(super) log: Vec<RawRecord>,
}

#[derive(Default)]
pub(crate) struct TestBench {
    pub(crate) catalog: SqlCatalog,
    pub(super) settings: QuerySettings,
    pub(super) schemas: Arc<MemorySchemas>,
    pub(super) topics: TestTopics,
    /// Runs the queries by the rules of time. Without it, `running` processes each record at once, as ksqlDB's test runner does.
    cluster: Option<MemoryCluster>,
    /// The time of the next row that names none. Without a clock, that time is 0.
    pub(super) clock_ms: Option<i64>,
    running: BTreeMap<String, InProcess>,
    pub(super) views: BTreeMap<String, TestView>,
    /// The largest timestamp so far.
    pub(super) latest_ms: i64,
    /// For each topic, the position in the log at which the next assertion looks for a record.
    asserted: BTreeMap<String, usize>,
}

impl TopicCatalog for TestTopics {
    fn shape(&self, topic: &str) -> Checked<Option<TopicShape>> {
        Ok(self.partitions.get(topic).map(|partitions| TopicShape { partitions: *partitions, replicas: None }))
    }

    fn has_records(&self, _: &str) -> Checked<bool> {
        Ok(false)
    }

    fn origin(&self, _: &str) -> Checked<SourceOrigin> {
        Ok(SourceOrigin::default())
    }

    fn now_ms(&self) -> i64 {
        0
    }

    fn gapped_histories(&self, _: &str, _: &QueryChains<'_>) -> TableHistories {
        (Vec::new(), true)
    }

    fn undeclared(&self, _: &Identifier, _: Purpose) -> Checked<Option<Relation>> {
        Ok(None)
    }
}

impl TestBench {
    pub(super) fn as_cluster() -> TestBench {
        TestBench { cluster: Some(MemoryCluster::default()), ..TestBench::default() }
    }

    /// Lets the queries process the rows so far, until their inputs are idle.
    pub(super) fn settle(&mut self) -> Checked<()> {
        while self.topics.log.len() < RECORDS_MAX || self.views.is_empty() {
            if let Some(cluster) = &mut self.cluster {
                self.topics.log.extend(cluster.settle().map_err(stop_reason)?.ok_or_else(|| SqlError::new(ENDLESS))?);
            }
            if !self.step_views()? {
                return Ok(());
            }
        }
        Err(SqlError::new(ENDLESS))
    }

    /// Starts all queries anew, because each depends on the writers of its sources.
    fn follow_catalog(&mut self) -> Checked<()> {
        let Some(cluster) = &mut self.cluster else { return Ok(()) };
        let schemas: Arc<dyn SchemaStore> = self.schemas.clone();
        let chains = self.catalog.chains();
        let applications = chains.queries.iter().map(|query| chains.in_memory(query, &schemas));
        cluster.restart(applications.collect::<Checked<_>>()?, &self.topics.partitions).map_err(stop_reason)
    }

    pub(super) fn definer(&self) -> Definer<'_> {
        Definer {
            catalog: &self.catalog,
            settings: &self.settings,
            topics: &self.topics,
            schemas: &*self.schemas,
            has_narrow_sums: false,
            times: TimeRules::Exact,
        }
    }

    pub(super) fn execute(&mut self, statement: &Statement<'_>) -> Checked<()> {
        self.carry_out(statement).map_err(|error| error.or_at(statement.span))
    }

    fn carry_out(&mut self, statement: &Statement<'_>) -> Checked<()> {
        if !matches!(statement.tree, StatementTree::InsertValues(_)) {
            self.settle()?;
        }
        match &statement.tree {
            StatementTree::Create(create) => {
                let option =
                    |name: &str| create.properties.iter().find(|it| it.name.name() == name).map(|it| it.value.clone());
                if create.select.is_none() && option("PARTITIONS").is_none() {
                    self.topics.partitions.entry(option("KAFKA_TOPIC").unwrap_or(create.name.name())).or_insert(1);
                }
                self.define(self.definer().create(statement, create)?)
            }
            StatementTree::Refresh(name, options) => {
                self.define(self.definer().refresh(name, RelationOptions::new(options)?)?)
            }
            StatementTree::InsertSelect { target, select } => {
                self.define(self.definer().insert_select(statement, target, select)?)
            }
            StatementTree::CreateType { name, of, if_exists } => {
                self.define(self.definer().create_type(statement, name, of, *if_exists)?)
            }
            StatementTree::Drop(drop) => {
                if let Some(entry) = self.definer().dropped(drop)?.cloned() {
                    self.catalog.apply(&entry.key(), None);
                    self.views.retain(|name, _| entry.query.as_ref().is_none_or(|query| query.name != *name));
                    entry.query.and_then(|query| self.running.remove(&query.name));
                }
                self.follow_catalog()
            }
            StatementTree::Set { name, value } => self.settings.set(name, value.as_deref()),
            StatementTree::InsertValues(rows) => rows.iter().try_for_each(|row| self.insert(row)),
            StatementTree::AssertRow(row) => self.assert(row, false),
            StatementTree::AssertDeletion(row) => self.assert(row, true),
            StatementTree::AssertNoMore(name) => match self.next_row(&self.catalog.relation(name)?.clone())? {
                Some(_) => Err(SqlError::new(format!("{name} has a further record"))),
                None => Ok(()),
            },
            _ => Err(SqlError::new("a test has only CREATE, REFRESH, DROP, INSERT INTO, SET and ASSERT")),
        }
    }

    pub(super) fn define(&mut self, mut definition: Definition) -> Checked<()> {
        if definition.is_unchanged() {
            return Ok(());
        }
        definition.entry.register_schemas(&*self.schemas)?;
        self.topics.partitions.extend(definition.topic.map(|topic| (topic.name, topic.shape.partitions)));
        // As on a cluster, the query is read back from its stored form.
        let key = definition.entry.key();
        self.catalog.apply(&key, Some(definition.entry.json().as_bytes()));
        self.catalog.unreadable().next().map_or(Ok(()), |error| Err(error.clone()))?;
        let Some(query) = definition.entry.query else { return Ok(()) };
        let query = StoredQuery::of_config(&query.config())?;
        if query.view.is_some() {
            return self.start_view(query);
        }
        let begins_at_end =
            |source: &&Relation| source.kind == RelationKind::Stream && query.settings.is(&OFFSET_RESET, "latest");
        if let Some(cluster) = &mut self.cluster {
            let skipped = query.sources.iter().filter(begins_at_end).filter(|_| definition.replaced.is_none());
            skipped.for_each(|source| cluster.skip(&group_of(&query.name), &source.topic));
            return self.follow_catalog().and_then(|()| self.settle());
        }
        let is_replaced = self.running.insert(query.name.clone(), self.start(&query)?).is_some();
        if is_replaced && query.plan()?.grouping.is_some() {
            return Err(SqlError::new("a test cannot replace a query that has state"));
        }
        let is_read = |record: &&RawRecord| {
            query.sources.iter().filter(|it| !begins_at_end(it)).any(|it| it.topic == *record.topic)
        };
        let earlier: Vec<RawRecord> =
            self.topics.log.iter().filter(|_| !is_replaced).filter(is_read).cloned().collect();
        for record in earlier {
            let results = self.running.get_mut(&query.name).map(|running| process(running, record)).transpose()?;
            results.into_iter().flatten().try_for_each(|result| self.produce(result))?;
        }
        Ok(())
    }

    fn start(&self, query: &StoredQuery) -> Checked<InProcess> {
        let mut settings = TestSettings::default().without_cache();
        settings = match query.settings.text(&DEAD_LETTERS) {
            "" if query.settings.is(&TOLERANCE, "all") => settings.on_error(|_| Decision::Skip),
            "" => settings,
            topic => settings.dead_letters(topic),
        };
        Ok(InProcess::new(&query.topology(self.schemas.clone())?, &settings))
    }

    fn insert(&mut self, row: &RowSyntax) -> Checked<()> {
        let relation = self.definer().source(&row.target, Purpose::Stored)?;
        let mut relation = self.definer().with_latest_schemas(relation)?;
        relation.register_schemas(&*self.schemas)?;
        let given = given_row(row, &relation, &self.catalog.types())?;
        let time = given.time;
        let (key, value) = given.record(&relation).map_err(SqlError::new)?;
        let written = RecordWriter::new(&relation, &*self.schemas)?.write(&key, &value)?;
        let time = time.or(written.timestamp);
        let timestamp = time.or(self.clock_ms).unwrap_or(0);
        // A row of the present comes after all that has happened so far.
        if time.is_none() {
            self.settle()?;
            self.clock_ms = self.clock_ms.map(|ms| ms + 1);
        }
        self.produce(RawRecord {
            topic: relation.topic.into(),
            partition: 0,
            offset: 0,
            timestamp,
            key: written.key.bytes.map(Bytes::from),
            value: written.value.map(Bytes::from),
            headers: Headers::default(),
        })?;
        // A view commits after each row.
        if self.views.is_empty() { Ok(()) } else { self.step_views().map(drop) }
    }

    /// Appends a record to its topic. Without a cluster, every query processes it and all that follows from it.
    pub(super) fn produce(&mut self, record: RawRecord) -> Checked<()> {
        let mut waiting = VecDeque::from([record]);
        for _ in 0..RECORDS_MAX {
            let Some(mut record) = waiting.pop_front() else { return Ok(()) };
            let partitions = self.topics.partitions.get(&*record.topic).copied().unwrap_or(1);
            let partitioner =
                self.catalog.relations().find(|it| it.topic == *record.topic).and_then(|it| it.partitioner);
            let partitioner = partitioner.unwrap_or(Partitioner::Murmur2);
            record.partition =
                record.key.as_deref().and_then(|key| partitioner.partition(key, partitions)).unwrap_or(0);
            let last = self
                .topics
                .log
                .iter()
                .rfind(|other| other.topic == record.topic && other.partition == record.partition);
            record.offset = last.map_or(0, |last| last.offset + 1);
            self.latest_ms = self.latest_ms.max(record.timestamp);
            self.topics.log.push(record.clone());
            self.cluster.iter_mut().for_each(|cluster| cluster.produce(record.clone()));
            for running in self.running.values_mut() {
                waiting.extend(process(running, record.clone())?);
            }
        }
        Err(SqlError::new(ENDLESS))
    }

    /// Returns the first record of a relation that no assertion has looked at.
    pub(super) fn next_record(&mut self, topic: &str) -> Option<RawRecord> {
        let next = self.asserted.entry(topic.to_owned()).or_default();
        let at = *next + self.topics.log[*next..].iter().position(|record| *record.topic == *topic)?;
        *next = at + 1;
        Some(self.topics.log[at].clone())
    }

    fn next_row(&mut self, relation: &Relation) -> Checked<Option<SourceRow>> {
        self.next_record(&relation.topic).map(|record| self.decoded(relation, &record)).transpose()
    }

    pub(super) fn decoded(&self, relation: &Relation, record: &RawRecord) -> Checked<SourceRow> {
        let schemas: Arc<dyn SchemaStore> = self.schemas.clone();
        let [key, value] = [&record.key, &record.value].map(|bytes| bytes.as_deref().map(<[u8]>::to_vec));
        let RawRecord { topic, partition, offset, timestamp, headers, .. } = record;
        let record = Record {
            key: &key,
            value: &value,
            timestamp: *timestamp,
            headers,
            topic,
            partition: *partition,
            offset: *offset,
        };
        Ok(RecordReader::of_all(relation, &schemas).read(record)?)
    }

    /// Compares the columns that the assertion names with those of the next record.
    fn assert(&mut self, row: &RowSyntax, is_deletion: bool) -> Checked<()> {
        let mut relation = self.catalog.relation(&row.target)?.storable();
        relation.value.make_declarable();
        let GivenRow { key, value, bounds, time } = given_row(row, &relation, &self.catalog.types())?;
        let found =
            self.next_row(&relation)?.ok_or_else(|| SqlError::new(format!("{} has no further record", row.target)))?;
        if (found.row == SqlRow::Null) != is_deletion {
            return Err(SqlError::new(if is_deletion {
                "the next record has a value"
            } else {
                "the next record has no value"
            }));
        }
        let key_columns = relation.key.columns.len();
        let pseudo = ["WINDOWSTART", "WINDOWEND", "ROWTIME"].map(|name| (name.to_owned(), SqlType::BigInt));
        let of_key = |at: usize| found.key.values().get(at).cloned().unwrap_or_default();
        let actual = (0..key_columns).map(of_key);
        let actual = actual.chain(
            (key_columns..relation.columns().count()).map(|at| found.row.values().get(at).cloned().unwrap_or_default()),
        );
        let actual = actual.chain([of_key(key_columns), of_key(key_columns + 1), Value::Int64(found.timestamp)]);
        let expected = key.into_iter().chain(value).chain(bounds).chain([time.map(Value::Int64)]);
        for (((name, of), expected), actual) in relation.columns().chain(&pseudo).zip(expected).zip(actual) {
            if let Some(expected) = expected.filter(|expected| !is_same(expected, &actual)) {
                return Err(SqlError::new(format!("{name} is {} instead of {}", of.json(&actual), of.json(&expected))));
            }
        }
        Ok(())
    }
}

fn stop_reason(error: StreamsError) -> SqlError {
    if let StreamsError::Process(error) = &error { SqlError::new(record_failure(error)) } else { SqlError::new(error) }
}

fn process(running: &mut InProcess, record: RawRecord) -> Checked<Vec<RawRecord>> {
    running.process(record).map_err(|error| SqlError::new(record_failure(&error)))?;
    Ok(running.take_outputs())
}
