//! One subject: a version, and how it differs from another.

use super::difference::{self, Line};
use crate::cluster::facts::Facts;
use crate::pages::sections::guard;
use crate::parts::number::counted;
use crate::parts::text::{lines, visible};
use crate::parts::{PageAddress, copy, segment};
use crate::visit::{Outcome, Page, PageContext, Problem};
use maud::{Html, html};
use ottla_net::http::escape;
use ottla_schema::Format;
use ottla_schema::client::stored::Version;

/// Versions that the page links to, around the one that it shows.
const LINKS_MAX: usize = 30;
/// Each compatibility with its rule.
pub(super) const LEVELS: [(&str, &str); 7] = [
    ("BACKWARD", "A new version must be able to read data written with the previous version."),
    ("BACKWARD_TRANSITIVE", "A new version must be able to read data written with any earlier version."),
    ("FORWARD", "The previous version must be able to read data written with a new version."),
    ("FORWARD_TRANSITIVE", "Every earlier version must be able to read data written with a new version."),
    ("FULL", "A new version and the previous version must be able to read each other's data."),
    ("FULL_TRANSITIVE", "A new version and every earlier version must be able to read each other's data."),
    ("NONE", "New versions are not checked for compatibility."),
];

pub(super) struct Data {
    pub(super) numbers: Vec<i32>,
    pub(super) version: Version,
    /// The one that it is compared with.
    pub(super) earlier: Option<Version>,
    pub(super) compatibility: String,
    pub(super) topic: Option<String>,
    pub(super) may_write: bool,
}

pub(crate) fn link(place: &PageAddress, subject: &str) -> String {
    place.link(&format!("/schemas/{}", segment(subject)))
}

pub(crate) fn format_label(format: Format) -> &'static str {
    match format {
        Format::Avro => "Avro",
        Format::Json => "JSON Schema",
        Format::Protobuf => "Protobuf",
    }
}

/// Returns the topic that a subject is named after: `TOPIC-key`, `TOPIC-value` or `TOPIC-full.record.Name`.
pub(super) fn topic_of(facts: &Facts, subject: &str) -> Option<String> {
    let (topic, part) = subject.rsplit_once('-')?;
    let is_named_after =
        matches!(part, "key" | "value") || part.contains(|letter: char| letter == '.' || letter.is_uppercase());
    facts.topic(topic).filter(|_| is_named_after).map(|_| topic.to_owned())
}

pub(super) async fn show(cx: &PageContext) -> Outcome {
    let (name, guarded) = (cx.name(), guard::registry(cx).await?);
    let (registry, view) = (guarded.service, cx.view().await?);
    let numbers = registry.numbers(name).await?;
    let chosen = |parameter| cx.query(parameter).parse::<i32>().ok();
    let none = || Problem::missing(format!("The subject {name} has no version."));
    let number = chosen("version").or(numbers.last().copied()).ok_or_else(none)?;
    let earlier = match chosen("against").or(numbers.iter().copied().rfind(|earlier| *earlier < number)) {
        Some(earlier) => Some(registry.version(name, earlier).await?),
        None => None,
    };
    let (version, compatibility) = (registry.version(name, number).await?, registry.compatibility(name).await?);
    let data =
        Data { numbers, version, earlier, compatibility, topic: topic_of(&view, name), may_write: guarded.may_write };
    Ok(render(&cx.place, &data).into())
}

pub(super) fn render(place: &PageAddress, data: &Data) -> Page {
    let Version { subject, number, id, schema, .. } = &data.version;
    let body = html! {
        div.title { h1 { (visible(subject)) " " small { (format_label(schema.format)) ", " (counted(data.numbers.len(), "version")) } }
        @if place.may_change && data.may_write {
            div.buttons {
                a.button href={ (place.link("/new-schema")) "?subject=" (escape(subject)) } { "New version…" }
                a.button href={ (link(place, subject)) "/compatibility" } { "Compatibility…" }
                a.button href={ (link(place, subject)) "/versions/" (number) "/delete" } { "Delete version " (number) "…" }
                a.button href={ (link(place, subject)) "/delete" } { "Delete the subject…" }
            }
        } }
        dl.facts {
            dt { "Topic" }
            dd { @if let Some(topic) = &data.topic { a href=(place.topic(topic)) { (visible(topic)) } } @else { i { "no topic matches the name of this subject" } } }
            dt { "Compatibility" } dd { (visible(&data.compatibility)) " " i { (rule(&data.compatibility)) } }
            dt { "Version" } dd.versions { (versions(place, data, "version", *number)) }
            @if data.numbers.len() > 1 {
                dt { "Compared with" }
                dd.versions { (versions(place, data, "against", data.earlier.as_ref().unwrap_or(&data.version).number)) }
            }
            @for reference in &schema.references {
                dt { "Reference" }
                dd {
                    (visible(&reference.name)) " from "
                    a href={ (link(place, &reference.subject)) "?version=" (reference.version) } {
                        (visible(&reference.subject)) ", version " (reference.version)
                    }
                }
            }
        }
        h2 {
            "Version " (number) " "
            small { "id " (id) @if let Some(earlier) = &data.earlier { ", with the changes from version " (earlier.number) } }
            " " (copy::text("the schema", &difference::in_lines(&schema.text)))
        }
        (text(&data.earlier.as_ref().unwrap_or(&data.version).schema.text, &schema.text))
    };
    Page::new(subject, body).still()
}

fn rule(compatibility: &str) -> &'static str {
    LEVELS.iter().find(|(level, _)| *level == compatibility).map_or("", |(_, rule)| rule)
}

fn versions(place: &PageAddress, data: &Data, parameter: &str, chosen: i32) -> Html {
    let first = data.numbers.partition_point(|number| *number < chosen).saturating_sub(LINKS_MAX / 2);
    let shown = data.version.number.to_string();
    html! {
        @for number in data.numbers.iter().skip(first).take(LINKS_MAX) {
            @let text = number.to_string();
            @let query = if parameter == "version" { [("version", &*text), ("against", "")] } else { [("version", &*shown), ("against", &*text)] };
            a.link href=(place.with(&query)) aria-current=[(*number == chosen).then_some("true")] { (text) } " "
        }
    }
}

/// Returns the text of a schema, with the lines marked in which it differs from `before`.
pub(super) fn text(before: &str, after: &str) -> Html {
    let (before, after) = (difference::in_lines(before), difference::in_lines(after));
    html! {
        pre.text.difference {
            @for line in difference::between(&before, &after) {
                @match line {
                    Line::Same(line) => { "  " (lines(line)) "\n" },
                    Line::Removed(line) => del { "- " (lines(line)) "\n" },
                    Line::Added(line) => ins { "+ " (lines(line)) "\n" },
                }
            }
        }
    }
}
