//! All subjects, and the tab Schemas of a topic.

use super::difference::in_lines;
use super::subject::{format_label, link, text, topic_of};
use crate::pages::heads::TopicHead;
use crate::pages::sections::guard;
use crate::parts::number::counted;
use crate::parts::table::{self, Column, Cut, Key, Row};
use crate::parts::text::visible;
use crate::parts::{PageAddress, copy};
use crate::visit::{Outcome, Page, PageContext};
use maud::html;
use ottla_client::pipelined;
use ottla_net::http::escape;
use ottla_schema::client::stored::Version;

const SORT: &str = "name";

pub(super) struct Subject {
    pub(super) name: String,
    /// Only the subjects of one page have these.
    pub(super) latest: Option<Version>,
    pub(super) topic: Option<String>,
}

pub(super) struct Data {
    pub(super) count: usize,
    pub(super) cut: Cut<Subject>,
    pub(super) may_write: bool,
}

impl Row for Subject {
    fn name(&self) -> &str {
        &self.name
    }

    fn key(&self, _: &str) -> Key<'_> {
        Key::Text(&self.name)
    }
}

pub(super) async fn show(cx: &PageContext) -> Outcome {
    if cx.cluster.config.services.registry.is_none() {
        let setting = "ottla.console.schema.registry.url=http://localhost:8081";
        return Ok(guard::unconfigured("Schemas", "schema registry", setting).into());
    }
    let (registry, view) = (guard::registry(cx).await?, cx.view().await?);
    let names = registry.service.subjects().await?;
    let count = names.len();
    let mut cut = table::cut(
        &cx.place,
        names.into_iter().map(|name| Subject { name, latest: None, topic: None }).collect(),
        SORT,
    );
    let latest = pipelined(cut.rows.iter().map(|subject| registry.service.latest(&subject.name))).await;
    for (subject, latest) in cut.rows.iter_mut().zip(latest) {
        // A subject whose name cannot be requested is still listed.
        subject.latest = latest.or_else(|error| error.unless_refused(None))?;
        subject.topic = topic_of(&view, &subject.name);
    }
    Ok(render(&cx.place, &Data { count, cut, may_write: registry.may_write }).into())
}

pub(super) fn render(place: &PageAddress, data: &Data) -> Page {
    let columns = [
        Column::text("Subject").sorted(SORT),
        Column::text("Topic").wide(),
        Column::text("Format"),
        Column::number("Latest version"),
        Column::number("Schema id").wide(),
    ];
    let rows = html! {
        @for Subject { name, latest, topic } in &data.cut.rows {
            tr {
                td.name { a href=(link(place, name)) { (visible(name)) } }
                td.wide { @if let Some(topic) = topic { a href=(place.topic(topic)) { (visible(topic)) } } }
                td { @if let Some(latest) = latest { (format_label(latest.schema.format)) } }
                td.n { @if let Some(latest) = latest { (latest.number) } }
                td.n.wide { @if let Some(latest) = latest { (latest.id) } }
            }
        }
    };
    let new = html! { @if place.may_change && data.may_write { a.button href=(place.link("/new-schema")) { "New schema…" } } };
    let body = html! {
        div.title { h1 { "Schemas " small { (counted(data.count, "subject")) } } (new) }
        (table::bar(place, &data.cut.range, "Find a subject", html! {}))
        @if data.count == 0 { p.empty { "The registry has no schema yet." } } @else { (table::table(place, &columns, SORT, rows)) }
    };
    Page::new("Schemas", body).still()
}

pub(crate) async fn show_of_topic(cx: &PageContext) -> Outcome {
    let (place, head) = (&cx.place, TopicHead::load(cx, cx.name()).await?);
    let registry = match guard::registry(cx).await {
        Ok(registry) => registry,
        Err(problem) => return Ok(head.page(place, html! { p.empty { (problem.text) } }).still().into()),
    };
    let mut parts = Vec::new();
    for (title, end) in [("Values", "value"), ("Keys", "key")] {
        let subject = format!("{}-{end}", head.name);
        parts.push((title, registry.service.latest(&subject).await?, subject));
    }
    let body = html! {
        @for (title, latest, subject) in parts {
            @if let Some(Version { number, schema, .. }) = latest {
                h2 { (title) " " small { a.link href=(link(place, &subject)) { (visible(&subject)) } ", version " (number) } " " (copy::text("the schema", &in_lines(&schema.text))) }
                (text(&schema.text, &schema.text))
            } @else {
                h2 { (title) }
                p.empty {
                    "The registry has no subject " (visible(&subject)) ". "
                    @if place.may_change && registry.may_write {
                        a.link href={ (place.link("/new-schema")) "?subject=" (escape(&subject)) } { "Register a schema" }
                    }
                }
            }
        }
    };
    Ok(head.page(place, body).still().into())
}
