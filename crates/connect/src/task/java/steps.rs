//! The converters and transforms of a built-in connector that has Java steps. A whole batch passes one step after another.
//!
//! If a converter runs in Java, the task's own converter for that part and for the headers only passes bytes on. Headers are
//! converted here then, because Java's converters read and add headers as bytes.

use crate::catalogue::PluginType;
use crate::convert::{ConvertError, Converter, Encoded, Origin};
use crate::data::BadRecord;
use crate::plugin::java::Stage;
use crate::plugin::java::batch::{Malformed, Reader, Writer};
use crate::task::job::{Job, PARTS};
use crate::task::reports::Refusal;
use crate::transform::{self, Fate, PREDICATES, Predicate, TRANSFORMS, Transform};
use crate::{Data, Done, Fault, Record, Value};
use ottla_client::Batch;
use ottla_host::CollectTree;
use ottla_wire::batch::TimestampType;
use std::collections::BTreeMap;
use std::sync::Arc;

const TRANSFORMATION: &str = "TRANSFORMATION";
const HEADER_CONVERTER: &str = "HEADER_CONVERTER";
/// Kafka's name of the stage, and the part that it converts.
const BODIES: [(&str, Body); 2] =
    [("KEY_CONVERTER", |record| &mut record.key), ("VALUE_CONVERTER", |record| &mut record.value)];

type Body = fn(&mut Record) -> &mut Data;

pub(in crate::task) struct Steps<'a> {
    job: &'a Job,
    /// The Java converters for key and value.
    bodies: [Option<Stage>; 2],
    /// None if no converter runs in Java.
    headers: Option<Side<Box<dyn Converter>>>,
    links: Vec<Link>,
}

enum Side<T> {
    BuiltIn(&'static str, T),
    Java(Stage),
}

struct Link {
    transform: Side<Transform>,
    predicate: Option<Side<Predicate>>,
    is_negated: bool,
}

/// A record on its way through the steps.
pub(in crate::task) struct Carried {
    pub(in crate::task) record: Record,
    pub(in crate::task) fate: Result<Fate, Refusal>,
    /// The topic and the partition that it had before the transforms.
    original_topic: Arc<str>,
    original_partition: Option<i32>,
    /// Whether a broker has set its time.
    has_append_time: bool,
    /// Whether the next step applies to it.
    is_selected: bool,
}

/// Makes a step of a batch from the writing of an item and the reading of its result.
struct Call<W, R> {
    verb: &'static str,
    /// Kafka's name of the stage.
    stage: &'static str,
    write: W,
    read: R,
}

impl<'a> Steps<'a> {
    /// Returns None if the connector has no Java step.
    pub(in crate::task) async fn open(job: &'a Job) -> Done<Option<Steps<'a>>> {
        let config = job.config();
        let wanted: BTreeMap<_, _> =
            job.shared.java_steps(config).into_iter().map(|it| (it.prefix.clone(), it)).collect_tree();
        if wanted.is_empty() {
            return Ok(None);
        }
        let open = async |prefix: String| -> Done<Option<Stage>> {
            let Some(step) = wanted.get(&prefix) else { return Ok(None) };
            let class = job.shared.java_class(step).map_err(Fault::stuck)?;
            let lease = job.shared.java().lease().await?;
            lease.conceal(&job.context.secrets);
            let opened = job.call("configure", Stage::open(lease, class, step.arguments(class))).await;
            opened.map(Some).map_err(|fault| fault.map(|why| format!("{}: {why}", class.name)))
        };
        let mut steps = Steps { job, bodies: [None, None], headers: None, links: Vec::new() };
        for (body, part) in steps.bodies.iter_mut().zip(PARTS) {
            *body = open(format!("{part}.converter.")).await?;
        }
        if wanted.values().any(|step| matches!(step.kind, PluginType::Converter | PluginType::HeaderConverter)) {
            let stage = open("header.converter.".to_owned()).await?;
            steps.headers = Some(Side::new(stage, || job.shared.converter("header", config))?);
        }
        for link in transform::links(config).map_err(Fault::stuck)? {
            let mut predicate = None;
            if let Some(prefix) = link.predicate {
                let stage = open(prefix.clone()).await?;
                predicate = Some(Side::new(stage, || transform::configure(PREDICATES, &prefix, config))?);
            }
            let stage = open(link.prefix.clone()).await?;
            let transform = Side::new(stage, || transform::configure(TRANSFORMS, &link.prefix, config))?;
            steps.links.push(Link { transform, predicate, is_negated: link.is_negated });
        }
        Ok(Some(steps))
    }

    /// Returns whether the part with this index in [`PARTS`] is converted here.
    pub(in crate::task) fn converts(&self, part: usize) -> bool {
        self.bodies.get(part).map_or(self.headers.is_some(), Option::is_some)
    }

    /// Transforms the records of a source, and turns the parts that are converted here into bytes.
    pub(in crate::task) async fn outbound(&mut self, records: Vec<Record>) -> Done<Vec<Carried>> {
        let mut batch = carry(records);
        self.transform(&mut batch).await?;
        match &mut self.headers {
            Some(Side::BuiltIn(class, converter)) => each(&mut batch, HEADER_CONVERTER, class, |it| {
                convert_headers(&mut it.record, |topic, data| encode(&mut **converter, topic, data))
            }),
            Some(Side::Java(stage)) => {
                let write =
                    |Carried { record, .. }: &mut Carried, out: &mut Writer| write_headers(record, out, Writer::data);
                let read = |it: &mut Carried, from: &mut Reader<'_>| read_raw_headers(&mut it.record, from);
                Call { verb: "encode_headers", stage: HEADER_CONVERTER, write, read }
                    .run(self.job, stage, &mut batch)
                    .await?;
            }
            None => {}
        }
        for (stage, (name, part)) in self.bodies.iter_mut().zip(BODIES) {
            let Some(stage) = stage else { continue };
            let write = |Carried { record, .. }: &mut Carried, out: &mut Writer| {
                write_headers(record, out, write_raw);
                out.data(part(record));
            };
            let read = |it: &mut Carried, from: &mut Reader<'_>| {
                *part(&mut it.record) = from.value()?.into();
                read_raw_headers(&mut it.record, from)
            };
            Call { verb: "encode", stage: name, write, read }.run(self.job, stage, &mut batch).await?;
        }
        Ok(batch)
    }

    /// Turns the parts that are converted here from bytes into data, and transforms the records for a sink.
    pub(in crate::task) async fn inbound(&mut self, records: Vec<Record>, consumed: &Batch) -> Done<Vec<Carried>> {
        let mut batch = carry(records);
        let stamped = consumed.records().filter(|raw| raw.timestamp_type == TimestampType::LogAppendTime);
        let stamped: Vec<i64> = stamped.map(|raw| raw.offset).collect();
        for it in &mut batch {
            it.has_append_time = it.record.offset.is_some_and(|offset| stamped.binary_search(&offset).is_ok());
        }
        for (stage, (name, part)) in self.bodies.iter_mut().zip(BODIES) {
            let Some(stage) = stage else { continue };
            let write = |Carried { record, .. }: &mut Carried, out: &mut Writer| {
                write_headers(record, out, write_raw);
                write_raw(out, part(record));
            };
            let read = |it: &mut Carried, from: &mut Reader<'_>| from.data().map(|data| *part(&mut it.record) = data);
            Call { verb: "decode", stage: name, write, read }.run(self.job, stage, &mut batch).await?;
        }
        match &mut self.headers {
            Some(Side::BuiltIn(class, converter)) => each(&mut batch, HEADER_CONVERTER, class, |it| {
                convert_headers(&mut it.record, |topic, data| {
                    let bytes = if let Value::Bytes(bytes) = &data.value { Some(&bytes[..]) } else { None };
                    converter.decode(&Origin { topic, headers: None }, bytes)
                })
            }),
            Some(Side::Java(stage)) => {
                let write =
                    |Carried { record, .. }: &mut Carried, out: &mut Writer| write_headers(record, out, write_raw);
                let read = |it: &mut Carried, from: &mut Reader<'_>| read_headers(&mut it.record, from);
                Call { verb: "decode_headers", stage: HEADER_CONVERTER, write, read }
                    .run(self.job, stage, &mut batch)
                    .await?;
            }
            None => {}
        }
        self.transform(&mut batch).await?;
        Ok(batch)
    }

    async fn transform(&mut self, batch: &mut [Carried]) -> Done {
        for link in &mut self.links {
            let is_negated = link.is_negated;
            match &mut link.predicate {
                Some(Side::BuiltIn(class, predicate)) => each(batch, TRANSFORMATION, class, |it| {
                    predicate(&it.record).map(|holds| it.is_selected = holds != is_negated)
                }),
                Some(Side::Java(stage)) => {
                    let read = |it: &mut Carried, from: &mut Reader<'_>| {
                        from.flag().map(|holds| it.is_selected = holds != is_negated)
                    };
                    Call { verb: "test", stage: TRANSFORMATION, write: write_record, read }
                        .run(self.job, stage, batch)
                        .await?;
                }
                None => {}
            }
            match &mut link.transform {
                Side::BuiltIn(class, transform) => {
                    each(batch, TRANSFORMATION, class, |it| transform(&mut it.record).map(|fate| it.fate = Ok(fate)));
                }
                Side::Java(stage) => {
                    let call =
                        Call { verb: "transform", stage: TRANSFORMATION, write: write_record, read: read_record };
                    call.run(self.job, stage, batch).await?;
                }
            }
            batch.iter_mut().for_each(|it| it.is_selected = true);
        }
        Ok(())
    }
}

impl<T> Side<T> {
    fn new<E: std::fmt::Display>(
        stage: Option<Stage>,
        built_in: impl FnOnce() -> Result<(&'static str, T), E>,
    ) -> Done<Side<T>> {
        match stage {
            Some(stage) => Ok(Side::Java(stage)),
            None => built_in().map(|(class, plugin)| Side::BuiltIn(class, plugin)).map_err(Fault::stuck),
        }
    }
}

impl<W, R> Call<W, R>
where
    W: Fn(&mut Carried, &mut Writer),
    R: Fn(&mut Carried, &mut Reader<'_>) -> Result<(), Malformed>,
{
    async fn run(self, job: &Job, stage: &mut Stage, batch: &mut [Carried]) -> Done {
        if selected(batch).next().is_none() {
            return Ok(());
        }
        let mut items = Writer::default();
        selected(batch).for_each(|it| items.item(|out| (self.write)(it, out)));
        let class = stage.class;
        let applied = job.call("a Java step", stage.apply(self.verb, items)).await;
        let mut results = applied.map_err(|fault| fault.map(|why| format!("{class}: {why}")))?;
        for it in selected(batch) {
            let mut result = results.next_item()?;
            if result.flag()? {
                (self.read)(it, &mut result)?;
            } else {
                it.fate = Err(Refusal { stage: self.stage, class, why: result.text()?.to_owned() });
            }
        }
        Ok(())
    }
}

fn carry(records: Vec<Record>) -> Vec<Carried> {
    let carried = |record: Record| Carried {
        original_topic: record.topic.clone(),
        original_partition: record.partition,
        record,
        fate: Ok(Fate::Keep),
        has_append_time: false,
        is_selected: true,
    };
    records.into_iter().map(carried).collect()
}

fn selected(batch: &mut [Carried]) -> impl Iterator<Item = &mut Carried> {
    batch.iter_mut().filter(|it| it.is_selected && matches!(it.fate, Ok(Fate::Keep)))
}

/// Runs a built-in step.
fn each(
    batch: &mut [Carried],
    stage: &'static str,
    class: &'static str,
    mut step: impl FnMut(&mut Carried) -> Result<(), BadRecord>,
) {
    for it in selected(batch) {
        if let Err(BadRecord(why)) = step(it) {
            it.fate = Err(Refusal { stage, class, why });
        }
    }
}

fn convert_headers(
    record: &mut Record,
    mut convert: impl FnMut(&str, &Data) -> Result<Data, ConvertError>,
) -> Result<(), BadRecord> {
    for (_, data) in &mut record.headers {
        *data = convert(&record.topic, data).map_err(|error| match error {
            ConvertError::Bad(bad) => bad,
            ConvertError::Lookup => {
                BadRecord("beside a Java converter, a header converter cannot look up schemas".into())
            }
        })?;
    }
    Ok(())
}

fn encode(converter: &mut dyn Converter, topic: &str, data: &Data) -> Result<Data, ConvertError> {
    let mut bytes = Vec::new();
    let is_null = converter.encode(topic, data, &mut bytes)? != Encoded::Bytes;
    Ok(if is_null { Value::Null } else { Value::Bytes(bytes) }.into())
}

fn write_raw(out: &mut Writer, data: &Data) {
    out.value(&data.value);
}

/// Writes the topic and the headers.
fn write_headers(record: &Record, out: &mut Writer, write: fn(&mut Writer, &Data)) {
    out.text(&record.topic);
    write_list(record, out, write);
}

fn write_list(record: &Record, out: &mut Writer, write: fn(&mut Writer, &Data)) {
    out.count(record.headers.len());
    for (name, data) in &record.headers {
        out.text(name);
        write(out, data);
    }
}

fn read_raw_headers(record: &mut Record, from: &mut Reader<'_>) -> Result<(), Malformed> {
    record.headers = from.list(|header| Ok((header.text()?.to_owned(), header.value()?.into())))?;
    Ok(())
}

fn read_headers(record: &mut Record, from: &mut Reader<'_>) -> Result<(), Malformed> {
    record.headers = from.list(|header| Ok((header.text()?.to_owned(), header.data()?)))?;
    Ok(())
}

fn write_record(it: &mut Carried, out: &mut Writer) {
    let record = &it.record;
    out.text(&record.topic);
    out.value(&record.partition.map_or(Value::Null, Value::Int32));
    out.value(&record.timestamp.map_or(Value::Null, Value::Int64));
    out.value(&record.offset.map_or(Value::Null, Value::Int64));
    out.data(&record.key);
    out.data(&record.value);
    write_list(record, out, Writer::data);
    if record.offset.is_some() {
        out.text(&it.original_topic);
        out.value(&it.original_partition.map_or(Value::Null, Value::Int32));
        out.value(&Value::Boolean(it.has_append_time));
    }
}

fn read_record(it: &mut Carried, from: &mut Reader<'_>) -> Result<(), Malformed> {
    if !from.flag()? {
        it.fate = Ok(Fate::Drop);
        return Ok(());
    }
    let record = &mut it.record;
    let topic = from.text()?;
    if *record.topic != *topic {
        record.topic = topic.into();
    }
    record.partition = from.value()?.as_i64().map(|partition| partition as i32);
    record.timestamp = from.value()?.as_i64();
    record.key = from.data()?;
    record.value = from.data()?;
    read_headers(record, from)
}
