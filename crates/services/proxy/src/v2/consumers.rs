//! The routes of consumer instances.

use crate::error::{BAD_CONSUMER, RestError, UNPROCESSABLE, WRONG_FORMAT};
use crate::format::Format;
use crate::request::{Answer, Call, Fields, IsoInstant, Outcome, offset_at};
use crate::state::{Instance, Reading, Source};
use ottla_client::{At, Committed, Partitions, Topic, TopicPartition};
use ottla_host::CollectTree;
use ottla_net::http::{StatusCode, disconnected, escape, response};
use ottla_web::login::random_text;
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::DerefMut;
use std::time::Duration;

/// Longest wait of a read. It ends well before an old connection is closed.
const WAIT_MAX: Duration = Duration::from_secs(60);

pub(super) async fn create(call: &Call) -> Outcome {
    let (service, nothing) = (&call.service, Map::new());
    let fields = if call.body.is_null() { Fields(&nothing) } else { call.fields()? };
    let mut settings = service.config.consumer.clone();
    settings.extend(fields.get("auto.offset.reset")?.map(|value| ("auto.offset.reset".to_owned(), value)));
    if let Some(text) = fields.get::<String>("auto.commit.enable")?.or(fields.get("enable.auto.commit")?) {
        let is_on: bool =
            text.to_ascii_lowercase().parse().map_err(|_| invalid("auto.commit.enable must be true or false"))?;
        settings.insert("enable.auto.commit".to_owned(), is_on.to_string());
    }
    let id = &service.config.options.id;
    let generated =
        || format!("rest-consumer-{id}{}{}", if id.is_empty() { "" } else { "-" }, random_text(&service.host));
    let name: String = fields.get("id")?.or(fields.get("name")?).unwrap_or_else(generated);
    if name.is_empty() || name.len() > 255 {
        return Err(invalid("name must have 1 to 255 bytes"));
    }
    let group = call.name("group");
    let instance =
        Box::pin(Instance::start(&service.host, &call.user, group, settings, reading(call, fields)?)).await?;
    service.instances.insert(key(call, &name), instance)?;
    let url = format!("{}/consumers/{}/instances/{}", call.base, escape(group), escape(&name));
    Ok(Answer::Json(json!({"instance_id": name, "base_uri": url})))
}

pub(super) async fn delete(call: &Call) -> Outcome {
    call.service.instances.delete(&key(call, call.name("instance"))).await?;
    Ok(Answer::Empty)
}

pub(super) async fn subscribe(call: &Call) -> Outcome {
    let fields = call.fields()?;
    let source = match (fields.scalars::<String>("topics")?, fields.get("topic_pattern")?) {
        (Some(topics), _) if topics.is_empty() => Source::Nothing,
        (Some(topics), _) => Source::Topics(topics),
        (None, Some(pattern)) => Source::Pattern(pattern),
        (None, None) => return Err(RestError::new(UNPROCESSABLE, "topics or topic_pattern is needed.")),
    };
    switch(call, source).await
}

pub(super) async fn subscription(call: &Call) -> Outcome {
    let instance = instance(call).await?;
    let topics: BTreeSet<String> = match &instance.source {
        Source::Topics(topics) => topics.iter().cloned().collect_tree(),
        Source::Pattern(_) => instance.consumer.assignment().into_iter().map(|place| place.topic).collect_tree(),
        Source::Nothing | Source::Assigned(_) => BTreeSet::new(),
    };
    Ok(Answer::Json(json!({"topics": topics})))
}

pub(super) async fn unsubscribe(call: &Call) -> Outcome {
    switch(call, Source::Nothing).await
}

pub(super) async fn assign(call: &Call) -> Outcome {
    let partitions = partitions(call)?;
    switch(call, if partitions.is_empty() { Source::Nothing } else { Source::Assigned(partitions) }).await
}

pub(super) async fn assignment(call: &Call) -> Outcome {
    let assigned = instance(call).await?.consumer.assignment();
    let partitions: Value =
        assigned.iter().map(|place| json!({"topic": place.topic, "partition": place.partition})).collect();
    Ok(Answer::Json(json!({"partitions": partitions})))
}

pub(super) async fn records(call: &Call) -> Outcome {
    let positive = |name| {
        call.query_number(name).map(|number| {
            number.and_then(|number| u32::try_from(number.min(u32::MAX.into())).ok()).filter(|number| *number > 0)
        })
    };
    let (timeout, bytes_max) = (positive("timeout")?, positive("max_bytes")?);
    let mut instance = instance(call).await?;
    let mut reading = instance.reading;
    let accepted: Vec<Format> = call.accepted().filter_map(Format::of_media_type).collect();
    // The formats with a schema are one kind, because each record names its own schema.
    let fits = |format: &Format| std::mem::discriminant(format) == std::mem::discriminant(&reading.format);
    let Some(format) = accepted.iter().copied().chain(accepted.is_empty().then_some(Format::Binary)).find(fits) else {
        let text = "The requested embedded data format does not match the deserializer for this consumer instance";
        return Err(RestError::new(WRONG_FORMAT, text));
    };
    if let Some(timeout) = timeout.map(|ms| Duration::from_millis(ms.into()).min(WAIT_MAX)) {
        (reading.wait, reading.first_wait) = (reading.wait.min(timeout), timeout);
    }
    reading.bytes_max = bytes_max.map_or(reading.bytes_max, |bytes| reading.bytes_max.min(bytes as usize));
    // Records must not count as returned to a client that has given up. The next read gets those that this one has taken.
    let json = tokio::select! {
        biased;
        () = disconnected(&call.request) => return Err(RestError::bad("The client has closed the connection.")),
        json = Box::pin(instance.read(&call.service, reading)) => json?,
    };
    Ok(Answer::Raw(response(StatusCode::OK, format.media_type(), json)))
}

/// Commits the given offsets, each of which names the last record that was processed, or else all that was returned.
pub(super) async fn commit(call: &Call) -> Outcome {
    let mut instance = instance(call).await?;
    if call.body.is_null() || call.fields()?.raw("offsets").is_null() {
        if !call.body.is_null() {
            call.fields()?.only(&["offsets"])?;
        }
        Box::pin(instance.commit()).await?;
    } else {
        let mut offsets = BTreeMap::new();
        for entry in call.fields()?.objects("offsets")? {
            let next = entry.need::<i64>("offset")?.checked_add(1).filter(|next| *next >= 0);
            let offset = next.ok_or_else(|| RestError::bad("offset is out of range."))?;
            offsets.insert(
                place(entry)?,
                Committed { offset, leader_epoch: None, metadata: entry.get("metadata")?.unwrap_or_default() },
            );
        }
        // The client would wait a minute for a partition that does not exist.
        let assigned = instance.consumer.assignment();
        let others: Vec<_> = offsets.keys().filter(|place| !assigned.contains(place)).collect();
        for places in others.chunk_by(|one, next| one.topic == next.topic) {
            let topic = call.admin().describe(Topic::named(&places[0].topic)).await?;
            if places.iter().any(|place| topic.partitions.iter().all(|known| known.partition != place.partition)) {
                return Err(RestError::no_partition());
            }
        }
        Box::pin(instance.consumer.commit_offsets(&offsets)).await?;
    }
    Ok(Answer::Json(Value::Array(Vec::new())))
}

pub(super) async fn committed(call: &Call) -> Outcome {
    let instance = instance(call).await?;
    if call.body.is_null() {
        return Err(RestError::no_partition());
    }
    let committed = Box::pin(instance.consumer.committed(&partitions(call)?)).await?;
    let offsets = committed.iter().map(|(place, committed)| {
        json!({"topic": place.topic, "partition": place.partition, "offset": committed.offset, "metadata": committed.metadata})
    });
    Ok(Answer::Json(json!({"offsets": offsets.collect::<Value>()})))
}

pub(super) async fn seek(call: &Call) -> Outcome {
    let (fields, mut targets) = (call.fields()?, Vec::new());
    for entry in fields.objects("offsets")? {
        let offset = Some(entry.need::<i64>("offset")?).filter(|offset| *offset >= 0);
        targets.push((place(entry)?, At::Offset(offset.ok_or_else(|| RestError::bad("offset cannot be negative."))?)));
    }
    for entry in fields.objects("timestamps")? {
        targets.push((place(entry)?, At::Time(entry.need::<IsoInstant>("timestamp")?.0)));
    }
    seek_to(call, targets).await
}

pub(super) async fn seek_beginning(call: &Call) -> Outcome {
    seek_all(call, At::Earliest).await
}

pub(super) async fn seek_end(call: &Call) -> Outcome {
    seek_all(call, At::Latest).await
}

/// Moves the partitions of the body. An empty list means all that are assigned.
async fn seek_all(call: &Call, at: At) -> Outcome {
    let mut partitions = partitions(call)?;
    if partitions.is_empty() {
        partitions = instance(call).await?.consumer.assignment();
    }
    seek_to(call, partitions.into_iter().map(|place| (place, at)).collect()).await
}

/// Finds the offsets before the response, so that a record that is written after it is not skipped.
async fn seek_to(call: &Call, targets: Vec<(TopicPartition, At)>) -> Outcome {
    let (mut instance, mut offsets) = (instance(call).await?, Vec::new());
    let assigned = instance.consumer.assignment();
    for (place, at) in targets {
        let offset = if assigned.contains(&place) {
            offset_at(call, &place, at).await?
        } else {
            return Err(Instance::not_assigned(&place));
        };
        offsets.push((place, offset));
    }
    offsets.into_iter().for_each(|(place, offset)| instance.seek(place, offset));
    Ok(Answer::Empty)
}

async fn switch(call: &Call, source: Source) -> Outcome {
    Box::pin(instance(call).await?.switch(source)).await?;
    Ok(Answer::Empty)
}

async fn instance(call: &Call) -> Result<impl DerefMut<Target = Instance>, RestError> {
    call.service.instances.get(&key(call, call.name("instance"))).await
}

fn key(call: &Call, instance: &str) -> [String; 3] {
    [&call.user.name, call.name("group"), instance].map(str::to_owned)
}

/// Returns how a new instance reads unless a request asks for less.
fn reading(call: &Call, fields: Fields<'_>) -> Result<Reading, RestError> {
    let options = &call.service.config.options;
    let format = fields.get::<String>("format")?.map_or(Some(Format::Binary), |name| Format::named(&name));
    let format = format
        .filter(|format| *format != Format::Text)
        .ok_or_else(|| RestError::new(UNPROCESSABLE, "Invalid format type."))?;
    let wait =
        fields.get("consumer.request.timeout.ms")?.map_or(options.read_wait, Duration::from_millis).min(WAIT_MAX);
    let bytes_min =
        usize::try_from(fields.get("fetch.min.bytes")?.unwrap_or(options.read_bytes_min)).unwrap_or(usize::MAX);
    Ok(Reading { format, wait, first_wait: wait, bytes_min, bytes_max: options.read_bytes_max })
}

fn partitions(call: &Call) -> Result<Partitions, RestError> {
    call.fields()?.need_objects("partitions")?.into_iter().map(place).collect()
}

fn place(fields: Fields<'_>) -> Result<TopicPartition, RestError> {
    let place = TopicPartition::new(fields.need::<String>("topic")?, fields.need("partition")?);
    if place.partition < 0 { Err(RestError::no_partition()) } else { Ok(place) }
}

fn invalid(text: &str) -> RestError {
    RestError::new(BAD_CONSUMER, format_args!("Invalid consumer configuration: {text}"))
}
