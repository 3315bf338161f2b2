//! The form of a new record. It begins with a sample of the topic's schemas, and keeps what was typed after a mistake.

use super::subject;
use crate::pages::heads::TopicHead;
use crate::pages::records::source::{self, passing};
use crate::pages::schemas::{format_label, subject_link};
use crate::parts::PageAddress;
use crate::parts::form::{Field, Submit, post};
use crate::parts::text::{lines, plain, visible};
use crate::visit::{Outcome, Page, PageContext, Problem};
use maud::{Html, html};
use ottla_client::admin::Operation;
use ottla_client::data::Part;
use ottla_net::http::{Query as Fields, StatusCode};
use ottla_schema::client::SubjectVersion;
use ottla_search::display::{Hit, Shown};
use ottla_search::{Limits, Query};
use std::time::Duration;

/// The format that demands the schema of the subject.
pub(super) const SCHEMA: &str = "schema";
/// The same, although its data contract has rules.
pub(super) const NO_RULES: &str = "no-rules";
pub(super) const NULL: &str = "null";
const FORMATS: [(&str, &str); 8] = [
    ("text", "text"),
    ("json", "JSON without a schema"),
    ("msgpack", "MessagePack, typed as JSON"),
    ("int", "32-bit integer"),
    ("long", "64-bit integer"),
    ("double", "64-bit float"),
    ("bytes", "bytes in hexadecimal"),
    (NULL, "null"),
];
const NEWEST: Limits = Limits { hits: 1, time: Duration::from_millis(400) };

/// What is known about the schema of the keys or of the values.
#[derive(Default)]
pub(crate) enum Schema {
    #[default]
    Absent,
    Found {
        subject: String,
        /// Its language and version.
        label: String,
        sample: String,
        has_rules: bool,
    },
    /// The newest record has a schema, but the subject does not exist. The sentence tells so.
    Elsewhere(String),
    /// Why the registry has not told.
    Unknown(String),
}

#[derive(Default)]
pub(crate) struct Data {
    pub(crate) key: Schema,
    pub(crate) value: Schema,
    pub(crate) has_registry: bool,
    /// The fields that were sent, and why they were not written.
    pub(crate) refused: Option<(Fields, Problem)>,
}

pub(crate) async fn show(cx: &PageContext) -> Outcome {
    let head = TopicHead::load(cx, cx.name()).await?;
    Ok(render(&cx.place, &head, &Box::pin(load(cx, &head)).await).into())
}

pub(super) async fn show_again(cx: &PageContext, topic: &str, problem: Problem) -> Outcome {
    let head = TopicHead::load(cx, topic).await?;
    let data = Data { refused: Some((cx.form.clone(), problem)), ..Box::pin(load(cx, &head)).await };
    Ok(render(&cx.place, &head, &data).into())
}

async fn load(cx: &PageContext, head: &TopicHead) -> Data {
    if !cx.place.may_change || !head.rights.allows(Operation::Write) {
        return Data::default();
    }
    let schema = async |part, newest: Option<&Shown>| match Box::pin(subject::latest(cx, &head.name, part)).await {
        Ok(Some(version)) => found(cx, &version),
        Ok(None) if newest.is_some_and(|shown| shown.has_schema) => elsewhere(cx, &head.name, part),
        Ok(None) => Schema::Absent,
        Err(problem) => Schema::Unknown(problem.text),
    };
    let newest = Box::pin(newest(cx, head)).await;
    let (key, value) = tokio::join!(
        schema(Part::Key, newest.as_ref().map(|hit| &hit.key)),
        schema(Part::Value, newest.as_ref().map(|hit| &hit.value))
    );
    Data { key, value, has_registry: cx.cluster.config.services.registry.is_some(), refused: None }
}

/// The form shows nothing of this record, and works without it.
async fn newest(cx: &PageContext, head: &TopicHead) -> Option<Hit> {
    let client = cx.client().await.ok().filter(|_| head.rights.allows(Operation::Read))?;
    let query = Query { topic: head.name.clone(), ..Query::default() };
    let searches = source::searches(cx).ok()?;
    cx.host.within(2 * NEWEST.time, Box::pin(searches.find(&client, &query, NEWEST))).await?.ok()?.hits.pop()
}

fn found(cx: &PageContext, version: &SubjectVersion) -> Schema {
    let name = version.codec.record_name().map(|name| format!(" {}", plain(&name))).unwrap_or_default();
    Schema::Found {
        subject: version.subject.clone(),
        label: format!("{}{name:.80}, version {}", format_label(version.codec.format()), version.version),
        sample: ottla_search::sample(&version.codec, cx.place.now.0),
        has_rules: version.contract.check_rules().is_err(),
    }
}

fn elsewhere(cx: &PageContext, topic: &str, part: Part) -> Schema {
    let remedy = match cx.cluster.config.services.registry {
        Some(_) => format!("the registry has no subject {topic}-{part}. Name the subject below"),
        None => "no schema registry is configured. Set ottla.console.schema.registry.url".to_owned(),
    };
    Schema::Elsewhere(format!("The {part} of the newest record was written with a schema, but {remedy}."))
}

pub(crate) fn render(place: &PageAddress, head: &TopicHead, data: &Data) -> Page {
    let sent = |name: &str| data.refused.as_ref().map(|(fields, _)| fields.get(name).unwrap_or_default());
    let given = |name| sent(name).unwrap_or_default();
    let has_more = !given("headers").is_empty() || !given("partition").is_empty();
    let fields = html! {
        (part(place, Part::Key, &data.key, &sent))
        (part(place, Part::Value, &data.value, &sent))
        details open[has_more] {
            summary { "Headers and partition" }
            div.fields {
                (Field::new("headers", "Headers").value(given("headers")).placeholder("name: value").hint("One header on each line.").area())
                (Field::new("partition", "Partition").value(given("partition")).placeholder("chosen by the key").number())
            }
        }
    };
    let address = place.topic(&head.name) + "/write";
    let subjects = [Part::Key, Part::Value].map(subject::parameter);
    let body = html! {
        h2 { "Write a record" }
        @if let Some((_, problem)) = &data.refused { p.problem.bad role="alert" { "Nothing was written. " (lines(&problem.text)) } }
        (post(passing(place, address.clone(), &subjects), fields, Submit::Go("Write")))
        @if data.has_registry { (other_subjects(place, &address, data)) }
    };
    head.page(place, body).still().status(data.refused.as_ref().map_or(StatusCode::OK, |(_, problem)| problem.status))
}

/// Renders the field of the key or the value, with the choice of its format.
fn part<'a>(place: &PageAddress, part: Part, schema: &'a Schema, sent: &dyn Fn(&str) -> Option<&'a str>) -> Html {
    let name = part.to_string();
    let format_name = format!("{part}_format");
    let (first, sample) = match schema {
        Schema::Found { label, sample, .. } => ((SCHEMA, label.as_str()), sample.as_str()),
        Schema::Absent => (("", "text"), ""),
        Schema::Elsewhere(_) => ((SCHEMA, "the schema of the subject"), ""),
        Schema::Unknown(_) => (("", "the topic's schema, if it has one"), ""),
    };
    let no_rules =
        matches!(schema, Schema::Found { has_rules: true, .. }).then_some((NO_RULES, "the schema without its rules"));
    let formats: Vec<_> =
        [first].into_iter().chain(no_rules).chain(FORMATS.into_iter().filter(|(_, label)| *label != first.1)).collect();
    let text = sent(&name).unwrap_or(sample);
    let field = match part {
        Part::Key => Field::new(&name, "Key")
            .hint("Records with the same key go to the same partition. Leave it empty for no key."),
        Part::Value => Field::new(&name, "Value"),
    };
    html! {
        div.typed.tall[text.lines().count() > 6] {
            @if part == Part::Key && !text.contains('\n') { (field.value(text).text()) } @else { (field.value(text).area()) }
            (Field::new(&format_name, &format!("Format of the {part}")).value(sent(&format_name).unwrap_or_default()).select(&formats))
            @match schema {
                Schema::Found { subject, .. } => p.quiet {
                    "Edit the sample as JSON. It is written with the schema of " a.link href=(subject_link(place, subject)) { (visible(subject)) } "."
                },
                Schema::Absent => {},
                Schema::Elsewhere(why) | Schema::Unknown(why) => p.warn { (visible(why)) " To write without a schema, choose a format." },
            }
        }
    }
}

fn other_subjects(place: &PageAddress, address: &str, data: &Data) -> Html {
    let field = |part: Part, label| {
        let name = subject::parameter(part);
        Field::new(name, label).value(place.parameter(name)).placeholder("named after the topic").text()
    };
    let is_needed = [&data.key, &data.value].iter().any(|schema| matches!(schema, Schema::Elsewhere(_)));
    let is_used = [Part::Key, Part::Value].iter().any(|part| !place.parameter(subject::parameter(*part)).is_empty());
    html! {
        form.fields action=(address) {
            details open[is_needed || is_used] {
                summary { "Use the schema of another subject" }
                div.fields { (field(Part::Key, "Subject of the key")) (field(Part::Value, "Subject of the value")) div { button { "Load the schema" } } }
            }
        }
    }
}
