//! Writes a record that a person has typed, and the first record of a new topic.

pub(super) mod form;
mod subject;

use super::source;
use crate::pages::sections::own_topics;
use crate::parts::PageAddress;
use crate::parts::form::{Field, Submit, post};
use crate::visit::{Answer, Outcome, PageContext, Problem, Resource};
use form::{NO_RULES, NULL, SCHEMA};
use maud::{Html, html};
use ottla_client::admin::Operation;
use ottla_client::data::Part;
use ottla_client::{NewRecord, Topic};
use ottla_net::http::StatusCode;
use ottla_search::display::Format;
use ottla_search::export::OwnedHeader;
use ottla_search::writing::TopicStyle;

/// A key or value that is ready to be written.
#[derive(Default)]
struct Encoded {
    bytes: Option<Vec<u8>>,
    /// The id of its schema, if the topic has those in headers.
    header: Option<OwnedHeader>,
    /// The sentence that names its schema, or empty.
    remark: String,
}

/// Renders the form for a cluster without topics.
pub(crate) fn first_record(place: &PageAddress) -> Html {
    let fields = html! {
        (Field::new("topic", "Topic").value("hello").hint("It is created if it does not exist.").required().text())
        (Field::new("value", "First record").placeholder("Any text, or JSON").required().text())
    };
    post(place.link("/first-record"), fields, Submit::Go("Write"))
}

pub(super) async fn write(cx: &PageContext) -> Outcome {
    // This fails for a topic that does not exist, which a producer would wait for or create.
    may_write(cx, cx.name()).await?;
    Box::pin(write_to(cx, cx.name())).await
}

async fn may_write(cx: &PageContext, topic: &str) -> Result<(), Problem> {
    let refused = || Problem::forbidden(format!("Nothing was written, because you may not write to {topic}."));
    cx.rights(Resource::Topic(topic)).await?.allows(Operation::Write).then_some(()).ok_or_else(refused)
}

pub(super) async fn write_first(cx: &PageContext) -> Outcome {
    let topic = cx.field("topic").trim();
    cx.audit(topic);
    Box::pin(cx.admin().await?.create_if_absent(Topic::named(topic))).await?;
    // A broker may not know the new topic yet. The producer waits for it.
    match may_write(cx, topic).await {
        Err(problem) if problem.status == StatusCode::FORBIDDEN => Err(problem),
        Ok(()) | Err(_) => Box::pin(write_to(cx, topic)).await,
    }
}

async fn write_to(cx: &PageContext, topic: &str) -> Outcome {
    own_topics::guard(cx, topic)?;
    let (key, value) = match tokio::try_join!(encoded(cx, topic, Part::Key), encoded(cx, topic, Part::Value)) {
        Ok(parts) => parts,
        Err(problem) => return Box::pin(form::show_again(cx, topic, problem)).await,
    };
    let mut record = NewRecord::to(topic).key(key.bytes).value(value.bytes);
    for header in key.header.iter().chain(&value.header) {
        record = record.raw_header(&header.name, header.value.as_deref());
    }
    for line in cx.field("headers").lines().filter(|line| !line.trim().is_empty()) {
        let wrong = || Problem::bad(format!("The header {line} has no colon. Write name: value."));
        let (name, value) = line.split_once(':').ok_or_else(wrong)?;
        record = record.header(name.trim(), value.trim());
    }
    if !cx.field("partition").is_empty() {
        record = record.partition(cx.number("partition")?);
    }
    let producer = source::producer(cx).await?;
    let receipt = Box::pin(producer.send(record)).await.map_err(|error| source::write_problem(&error, ""))?;
    cx.audit(&receipt);
    let next = match cx.rights(Resource::Topic(topic)).await {
        Ok(rights) if !rights.allows(Operation::Read) => "/write".to_owned(),
        Ok(_) | Err(_) => format!("/records?written={}-{}", receipt.partition, receipt.offset.unwrap_or(-1)),
    };
    let sentence = format!("Wrote the record to {receipt}.{}{}", key.remark, value.remark);
    Ok(Answer::done(cx.place.topic(topic) + &next, sentence, ""))
}

/// Without a chosen format, the topic's schema is used if there is one, and else text.
async fn encoded(cx: &PageContext, topic: &str, part: Part) -> Result<Encoded, Problem> {
    // A browser sends each line break as CR LF.
    let typed = cx.field(&part.to_string()).replace("\r\n", "\n");
    let format = cx.field(&format!("{part}_format"));
    if format == NULL || part == Part::Key && typed.is_empty() {
        return Ok(Encoded::default());
    }
    let version = match format {
        "" | SCHEMA | NO_RULES => Box::pin(subject::latest(cx, topic, part)).await?,
        _ => None,
    };
    let Some(version) = version else {
        if matches!(format, SCHEMA | NO_RULES) {
            return Err(subject::missing(cx, &subject::name(cx, topic, part)));
        }
        let bytes =
            Format::named(format)?.encode(&typed).map_err(|why| Problem::bad(format!("The {part} is wrong. {why}")))?;
        return Ok(Encoded { bytes: Some(bytes), ..Encoded::default() });
    };
    let schema = format!("{}, version {}", version.subject, version.version);
    let mut contract = version.contract.clone();
    contract.rules.retain(|_| format != NO_RULES);
    let bytes = source::searches(cx)?.compose(version, part, typed).await;
    let mut bytes = bytes.map_err(|why| Problem::bad(format!("The {part} does not fit {schema}: {why}")))?;
    let style = Box::pin(TopicStyle::read(&cx.client().await?, topic)).await;
    let refused = |rules| {
        Problem::bad(format!(
            "For the {part}, {rules}. Choose the format \"the schema without its rules\" to write all the same."
        ))
    };
    let header = style.frame(part, &contract, &mut bytes).map_err(refused)?;
    let doubt = style.doubt.map(|doubt| format!(" {doubt}")).unwrap_or_default();
    Ok(Encoded { bytes: Some(bytes), header, remark: format!(" Its {part} has the schema {schema}.{doubt}") })
}
