//! Writes a record that a person has typed, and the first record of a new topic.

use super::source;
use crate::pages::heads::TopicHead;
use crate::parts::PageAddress;
use crate::parts::form::{Field, Submit, post};
use crate::visit::{Answer, Outcome, Page, PageContext, Problem, Resource};
use maud::{Markup, html};
use ottla_client::admin::Operation;
use ottla_client::{NewRecord, Topic};
use ottla_search::display::Format;
use ottla_wire::ErrorCode;

const FORMATS: [(&str, &str); 7] = [
    ("", "text"),
    ("json", "JSON, checked"),
    ("int", "32-bit integer"),
    ("long", "64-bit integer"),
    ("double", "64-bit float"),
    ("bytes", "bytes in hexadecimal"),
    (NULL, "null"),
];
const NULL: &str = "null";

/// Renders the form for a cluster without topics.
pub(crate) fn first_record(place: &PageAddress) -> Markup {
    let fields = html! {
        (Field::new("topic", "Topic").value("hello").hint("It is created if it does not exist.").required().text())
        (Field::new("value", "First record").placeholder("Any text, or JSON").required().text())
    };
    post(place.link("/first-record"), fields, Submit::Go("Write"))
}

pub(super) async fn show(cx: &PageContext) -> Outcome {
    Ok(render(&cx.place, &TopicHead::load(cx, cx.name()).await?).into())
}

pub(super) fn render(place: &PageAddress, head: &TopicHead) -> Page {
    let fields = html! {
        (Field::new("key", "Key").hint("Records with the same key keep their order. An empty field writes no key.").text())
        (Field::new("value", "Value").area())
        details {
            summary { "Headers, partition, formats" }
            div.fields {
                (Field::new("headers", "Headers").placeholder("name: value").hint("One in each line.").area())
                (Field::new("partition", "Partition").placeholder("by the key").number())
                (Field::new("key_format", "Format of the key").select(&FORMATS))
                (Field::new("value_format", "Format of the value").hint("In a compacted topic, null deletes the key.").select(&FORMATS))
            }
        }
    };
    head.page(place, html! { h2 { "Write a record" } (post(place.here(), fields, Submit::Go("Write"))) }).still()
}

pub(super) async fn write(cx: &PageContext) -> Outcome {
    // This fails for a topic that does not exist, which a producer would wait for or create.
    cx.rights(Resource::Topic(cx.name())).await?;
    write_to(cx, cx.name()).await
}

pub(super) async fn write_first(cx: &PageContext) -> Outcome {
    let topic = cx.field("topic").trim();
    cx.audit(topic);
    match Box::pin(cx.admin().await?.create(Topic::named(topic))).await {
        Err(error) if error.code() != Some(ErrorCode::TOPIC_ALREADY_EXISTS) => Err(error.into()),
        Ok(_) | Err(_) => write_to(cx, topic).await,
    }
}

async fn write_to(cx: &PageContext, topic: &str) -> Outcome {
    let key = if cx.field("key").is_empty() { None } else { typed(cx, "key")? };
    let mut record = NewRecord::to(topic).key(key).value(typed(cx, "value")?);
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
    Ok(Answer::done(cx.place.topic(topic) + &next, format!("Wrote the record to {receipt}."), ""))
}

/// Returns the bytes of the key or the value. A browser sends each line break as CR LF.
fn typed(cx: &PageContext, name: &str) -> Result<Option<Vec<u8>>, Problem> {
    match cx.field(&format!("{name}_format")) {
        NULL => Ok(None),
        format => Format::named(format)
            .and_then(|format| format.encode(&cx.field(name).replace("\r\n", "\n")))
            .map(Some)
            .map_err(|why| Problem::bad(format!("The {name} was not written. {why}"))),
    }
}
