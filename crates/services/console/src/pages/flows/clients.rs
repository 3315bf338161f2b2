//! Who is connected, with which library, and how much each client writes and reads.

use crate::cluster::clients::{ClientFacts, ClientName, Rates};
use crate::cluster::{Total, View};
use crate::pages::sections::cells;
use crate::parts::PageAddress;
use crate::parts::number::{counted, exact};
use crate::parts::picture::Scale;
use crate::parts::table::{self, Column, Key, Row};
use crate::parts::text::visible;
use crate::visit::{Outcome, Page, PageContext};
use maud::{Html, html};

const SORT: &str = "-written";
const COLUMNS: [Column; 9] = [
    Column::text("Client id").sorted("id"),
    Column::text("Principal").sorted("principal").wide(),
    Column::text("Software").sorted("software").wide(),
    Column::text("Version").sorted("version").wide(),
    Column::text("Address").wide(),
    Column::text("Topics").wide(),
    Column::number("Connections").sorted("connections").wide(),
    Column::number("Produced").sorted("written"),
    Column::number("Fetched").sorted("read"),
];

struct ClientRow<'a> {
    /// All parts of its name.
    name: String,
    client: &'a ClientFacts,
    rates: Rates,
}

pub(super) async fn show(cx: &PageContext) -> Outcome {
    Ok(render(&cx.place, &cx.view().await?).into())
}

pub(super) fn render(place: &PageAddress, view: &View) -> Page {
    let body = html! {
        h1 { "Clients " @if let Some(clients) = view.clients() { small { (counted(clients.all.len(), "client")) " in the last 5 min" } } }
        @if view.clients().is_some_and(|clients| !clients.zones.is_empty()) {
            p { a href=(place.link("/~zones")) { "Traffic between zones" } }
        }
        (list(place, view, None))
    };
    Page::new("Clients", body)
}

/// Renders all clients, or those of a topic with their traffic there.
pub(super) fn list(place: &PageAddress, view: &View, topic: Option<&str>) -> Html {
    let Some(clients) = view.clients() else { return gaps(view) };
    let rows = clients.all.iter().filter_map(|client| {
        let rates = *topic.map_or(Some(&client.rates), |topic| client.topics.get(topic))?;
        let ClientName { id, principal, software, version } = &client.name;
        Some(ClientRow { name: format!("{id} {principal} {software} {version}"), client, rates })
    });
    let cut = table::cut(place, rows.collect(), SORT);
    html! {
        (gaps(view))
        @if cut.range.total == 0 { p.empty { "No client is known to have written or read it in the last 5 min." } } @else {
            (table::bar(place, &cut.range, "Find a client, principal, version or topic", html! {}))
            (table::table(place, &COLUMNS, SORT, html! { @for row in &cut.rows { (row.render(place, !clients.unlisted.is_empty())) } }))
        }
    }
}

/// Renders which clients are missing, if any are.
pub(super) fn gaps(view: &View) -> Html {
    html! {
        @match view.clients() {
            None => p.empty { "Clients are unknown. Only Ottla's brokers list them, to users with the right DescribeConfigs on the cluster." },
            Some(clients) => @for broker in &clients.unlisted { p.warn { "Broker " (broker) " has not listed its clients." } },
        }
    }
}

impl ClientRow<'_> {
    fn render(&self, place: &PageAddress, is_partial: bool) -> Html {
        let ClientFacts { name, connections, address, topics, .. } = self.client;
        let topics: Vec<&str> = topics.keys().map(String::as_str).collect();
        html! {
            tr {
                td.name { @if name.id.is_empty() { small { "no client id" } } @else { (visible(&name.id)) } }
                td.names.wide { (visible(&name.principal)) }
                td.names.wide { (visible(&name.software)) }
                td.names.wide { (visible(&name.version)) }
                td.wide { (visible(address)) }
                td.names.wide { (cells::names(&topics, &|topic| html! { a href={ (place.topic(topic)) "/flow" } { (visible(topic)) } })) }
                td.n.wide.quiet[*connections == 0] { (cells::total(Total::Exactly(i64::from(*connections)).partial_if(is_partial), exact)) }
                @for rate in [self.rates.bytes_written, self.rates.bytes_read].map(Option::unwrap_or_default) {
                    td.n.quiet[rate < 1.0] { (cells::total(Total::Exactly(rate).partial_if(is_partial), |rate| Scale::BytesPerSecond.figure(rate))) }
                }
            }
        }
    }
}

impl Row for ClientRow<'_> {
    fn name(&self) -> &str {
        &self.name
    }

    fn key(&self, sort: &str) -> Key<'_> {
        let name = &self.client.name;
        match sort {
            "principal" => Key::Text(&name.principal),
            "software" => Key::Text(&name.software),
            "version" => Key::Text(&name.version),
            "connections" => Key::Number(self.client.connections.into()),
            "written" => Key::Number(cells::rate_key(self.rates.bytes_written.into())),
            "read" => Key::Number(cells::rate_key(self.rates.bytes_read.into())),
            _ => Key::Text(&name.id),
        }
    }

    fn matches(&self, find: &str) -> bool {
        [&self.name, &self.client.address]
            .into_iter()
            .chain(self.client.topics.keys())
            .any(|text| table::has(text, find))
    }
}
