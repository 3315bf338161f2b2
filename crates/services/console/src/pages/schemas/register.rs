//! A new version of a subject: the registry checks it, the page shows what changes, and then it is registered.

use super::difference::in_lines;
use super::subject::{format_label, link, text};
use crate::pages::sections::guard;
use crate::parts::PageAddress;
use crate::parts::form::{self, Field, Submit};
use crate::parts::text::{lines, visible};
use crate::services::registry::registration;
use crate::visit::{Answer, Outcome, Page, PageContext, Problem};
use maud::{Html, html};
use ottla_net::http::StatusCode;
use ottla_schema::Format;
use ottla_schema::client::stored::{Reference, Schema, Version};

pub(super) struct Data {
    pub(super) subject: String,
    pub(super) schema: Schema,
    /// None before the check.
    pub(super) check: Option<Check>,
}

pub(super) struct Check {
    pub(super) latest: Option<Version>,
    pub(super) conflicts: Vec<String>,
    pub(super) command: String,
}

/// The form begins with the latest version of the subject that the parameter `subject` names.
pub(super) async fn ask(cx: &PageContext) -> Outcome {
    let (subject, registry) = (cx.query("subject"), guard::registry(cx).await?.writable()?);
    let latest = if subject.is_empty() { None } else { registry.latest(subject).await? };
    let schema = latest.unwrap_or_default().schema;
    let schema = Schema { text: in_lines(&schema.text), ..schema };
    Ok(render(&cx.place, &Data { subject: subject.to_owned(), schema, check: None }).into())
}

fn read(cx: &PageContext) -> Result<(&str, Schema), Problem> {
    let mut references = Vec::new();
    for line in cx.field("imports").lines().filter(|line| !line.trim().is_empty()) {
        let malformed = || Problem::bad(format!("The reference \"{line}\" must have the form name=subject:version."));
        references.push(reference(line).ok_or_else(malformed)?);
    }
    let subject = cx.field("subject").trim();
    if subject.is_empty() {
        return Err(Problem::bad("A schema needs a subject, such as orders-value."));
    }
    cx.audit(subject);
    let format = Format::named(cx.field("format")).ok_or_else(|| Problem::bad("Choose the format of the schema."))?;
    // Browsers send a line break as CR LF.
    Ok((subject, Schema { format, text: cx.field("schema").replace("\r\n", "\n"), references }))
}

fn reference(line: &str) -> Option<Reference> {
    let (name, rest) = line.split_once('=')?;
    let (subject, version) = rest.rsplit_once(':')?;
    Some(Reference { name: name.trim().into(), subject: subject.trim().into(), version: version.trim().parse().ok()? })
}

pub(super) async fn check(cx: &PageContext) -> Outcome {
    let registry = guard::registry(cx).await?.writable()?;
    let (subject, schema) = read(cx)?;
    let (latest, conflicts) = (registry.latest(subject).await?, registry.conflicts(subject, &schema).await?);
    let status = if conflicts.is_empty() { StatusCode::OK } else { StatusCode::BAD_REQUEST };
    let check =
        Some(Check { latest, conflicts, command: guard::curl(registry.service, &registration(subject, &schema)) });
    Ok(render(&cx.place, &Data { subject: subject.to_owned(), schema, check }).status(status).into())
}

pub(super) async fn register(cx: &PageContext) -> Outcome {
    let registry = guard::registry(cx).await?.writable()?;
    let (subject, schema) = read(cx)?;
    let call = registration(subject, &schema);
    let id = registry.service.send(&cx.host, &call).await?["id"].to_string();
    let sentence = format!("The schema is registered under {subject}, with the id {id}.");
    Ok(Answer::done(link(&cx.place, subject), sentence, guard::curl(registry.service, &call)))
}

pub(super) fn render(place: &PageAddress, data: &Data) -> Page {
    let import = |Reference { name, subject, version }: &Reference| format!("{name}={subject}:{version}\n");
    let imports: String = data.schema.references.iter().map(import).collect();
    let formats = [Format::Avro, Format::Json, Format::Protobuf].map(|format| (format.name(), format_label(format)));
    let fields = html! {
        (Field::new("subject", "Subject").value(&data.subject).required().hint("For the values of the topic orders: orders-value.").text())
        (Field::new("format", "Format").value(data.schema.format.name()).select(&formats))
        div.tall { (Field::new("schema", "Schema").value(&data.schema.text).required().area()) }
        (Field::new("imports", "References").value(&imports).hint("The schemas that this one imports, one on each line, as name=subject:version.").area())
    };
    let body = html! {
        h1 { "Register a schema" }
        @if let Some(check) = &data.check { section.action { (verdict(place, data, check, &imports)) } h2 { "Edit the schema" } }
        section.action {
            @if place.may_change {
                (form::post(place.link("/new-schema"), fields, Submit::Go("Check")))
            } @else {
                p.empty { "You can only read in this console." }
            }
        }
    };
    Page::new("Register a schema", body).section("/schemas").still()
}

fn verdict(place: &PageAddress, Data { subject, schema, .. }: &Data, check: &Check, imports: &str) -> Html {
    let fields = [
        ("subject", subject.as_str()),
        ("format", schema.format.name()),
        ("schema", &schema.text),
        ("imports", imports),
    ];
    let fields = html! { @for (name, value) in fields { (form::hidden(name, value)) } };
    html! {
        @if check.conflicts.is_empty() {
            p role="status" { (visible(subject)) " accepts this schema. It is not registered yet." }
        } @else {
            p.bad role="alert" { (visible(subject)) " does not accept this schema:" }
            ul { @for conflict in &check.conflicts { li.reason { (lines(conflict)) } } }
        }
        @if let Some(latest) = &check.latest {
            h2 { "Changes from version " (latest.number) }
            (text(&latest.schema.text, &schema.text))
        }
        @if check.conflicts.is_empty() {
            (form::post(place.link("/new-schema/register"), fields, Submit::Go("Register")))
            (form::shell(&check.command))
        }
    }
}
