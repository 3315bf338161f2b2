//! The quotas of users, clients and addresses.

use super::tabs::{self, Listed};
use crate::parts::PageAddress;
use crate::parts::form::{self, Field, Submit};
use crate::parts::number;
use crate::parts::table::{self, Column, Key, Row};
use crate::parts::text::visible;
use crate::visit::{Answer, Outcome, Page, PageContext, Problem};
use maud::{Html, html};
use ottla_client::admin::{Operation, Quota, QuotaEntity, QuotaFilter};
use std::collections::BTreeMap;

const LIST: &str = "/access/quotas";
/// Stands for all who have no quota of their own, as in the output of Kafka's tools.
const DEFAULT: &str = "<default>";
/// The parts of an entity: Kafka's name, the label, and the `--entity-type` of the shell.
const PARTS: [(&str, &str, &str); 3] =
    [("user", "User", "users"), ("client-id", "Client id", "clients"), ("ip", "Address", "ips")];
/// The quotas: Kafka's name, the label, and what the number counts.
const QUOTAS: [(&str, &str, &str); 5] = [
    ("producer_byte_rate", "Write", "Bytes a second at each broker."),
    ("consumer_byte_rate", "Read", "Bytes a second at each broker."),
    ("request_percentage", "Thread time", "Percent of one thread of each broker."),
    ("controller_mutation_rate", "Partition changes", "Partitions created or deleted a second."),
    ("connection_creation_rate", "Connections", "New connections a second. Only addresses have this quota."),
];

type Values = BTreeMap<String, f64>;

struct Line {
    /// "user alice, client id shop".
    name: String,
    entity: QuotaEntity,
    values: Values,
}

impl Row for Line {
    fn name(&self) -> &str {
        &self.name
    }

    fn key(&self, _: &str) -> Key<'_> {
        Key::Text(&self.name)
    }
}

fn name_of(entity: &QuotaEntity) -> String {
    let part = |(kind, label, _): &(&str, &str, &str)| match entity.get(*kind)? {
        Some(name) => Some(format!("{} {name}", label.to_lowercase())),
        None => Some(format!("each other {}", label.to_lowercase())),
    };
    PARTS.iter().filter_map(part).collect::<Vec<_>>().join(", ")
}

fn entity<'a>(field: &dyn Fn(&str) -> &'a str) -> QuotaEntity {
    let mut entity = QuotaEntity::new();
    for (kind, ..) in PARTS.iter().filter(|(kind, ..)| !field(kind).is_empty()) {
        entity.insert((*kind).to_owned(), Some(field(kind).to_owned()).filter(|name| name != DEFAULT));
    }
    entity
}

pub(super) async fn show(cx: &PageContext) -> Outcome {
    let found = cx.admin().await?.list(QuotaFilter::all()).await;
    let quotas = tabs::listed(found, "You may not see the quotas; that takes DescribeConfigs on the cluster.")?;
    Ok(render(&cx.place, quotas, tabs::may(cx, Operation::AlterConfigs).await?).into())
}

fn render(place: &PageAddress, quotas: Listed<Vec<(QuotaEntity, Values)>>, may_alter: bool) -> Page {
    let button = (may_alter && quotas.is_ok()).then_some(("Set a quota…", "/access/quota"));
    let body = match quotas {
        Err(why) => html! { p.empty { (why) } },
        Ok(quotas) if quotas.is_empty() => {
            html! { p.empty { "There are no quotas, so no client is slowed down." } }
        }
        Ok(quotas) => {
            let lines = quotas.into_iter().map(|(entity, values)| Line { name: name_of(&entity), entity, values });
            let cut = table::cut(place, lines.collect(), "name");
            let mut columns = vec![Column::text("For").sorted("name")];
            columns.extend(QUOTAS[..2].iter().map(|(_, label, _)| Column::number(label)));
            columns.extend(QUOTAS[2..].iter().map(|(_, label, _)| Column::number(label).wide()));
            columns.push(Column::number("Actions"));
            let rows = html! { @for line in &cut.rows { (row(place, line, may_alter)) } };
            html! {
                (table::bar(place, &cut.range, "Find a user or a client", html! {}))
                (table::table(place, &columns, "name", rows))
                p.quiet { "Each broker counts for itself, and delays the clients that are above a quota." }
            }
        }
    };
    tabs::page(place, "Quotas", button, &body)
}

fn row(place: &PageAddress, line: &Line, may_alter: bool) -> Html {
    let query: Vec<_> =
        line.entity.iter().map(|(kind, name)| (kind.as_str(), name.as_deref().unwrap_or(DEFAULT))).collect();
    html! { tr {
        td.name { (visible(&line.name)) }
        @for (at, (name, ..)) in QUOTAS.iter().enumerate() {
            td.n.wide[at >= 2] { @match line.values.get(*name) {
                Some(value) if at < 2 => { (number::bytes(*value as i64)) i { "/s" } },
                Some(value) => { (value) i { @if at == 2 { " %" } @else { " /s" } } },
                None => {},
            } }
        }
        td.n { @if may_alter { a.act href=(tabs::link(place, "/access/quota", &query)) { "Change…" } } }
    } }
}

/// Returns the present quotas of exactly this entity.
async fn values_of(cx: &PageContext, entity: &QuotaEntity) -> Result<Values, Problem> {
    let filter =
        entity.iter().fold(QuotaFilter::all().strict(), |filter, (kind, name)| filter.of(kind, name.as_deref()));
    Ok(cx.admin().await?.list(filter).await?.pop().map(|(_, values)| values).unwrap_or_default())
}

pub(super) async fn show_form(cx: &PageContext) -> Outcome {
    let entity = entity(&|name| cx.query(name));
    let values = if entity.is_empty() { Values::new() } else { values_of(cx, &entity).await? };
    let hints =
        ["A name, or <default> for each user without a quota.", "Alone, or together with a user.", "Only alone."];
    let fields = html! {
        @for ((kind, label, _), hint) in PARTS.into_iter().zip(hints) {
            @if entity.is_empty() { (Field::new(kind, label).hint(hint).text()) } @else { (form::hidden(kind, cx.query(kind))) }
        }
        (form::hidden("whole", if entity.is_empty() { "" } else { "true" }))
        @for (name, label, hint) in QUOTAS {
            (Field::new(name, label).value(&values.get(name).map(f64::to_string).unwrap_or_default()).hint(hint).text())
        }
    };
    let body = html! {
        @if !entity.is_empty() { p { "For " b { (visible(&name_of(&entity))) } ". An empty field removes its quota." } }
        (form::post(cx.place.link("/access/quota"), fields, Submit::Go("Set the quotas")))
    };
    Ok(tabs::form_page(&cx.place, "Set quotas", LIST, &body).into())
}

pub(super) async fn set(cx: &PageContext) -> Outcome {
    let entity = entity(&|name| cx.field(name));
    if entity.is_empty() {
        return Err(Problem::bad("Name a user, a client id or an address."));
    }
    let mut values = values_of(cx, &entity).await?;
    let mut quota = entity.iter().fold(Quota::default(), |quota, (kind, name)| quota.and(kind, name.as_deref()));
    let (mut added, mut removed) = (Vec::new(), Vec::new());
    for (name, label, _) in QUOTAS {
        if !cx.field(name).trim().is_empty() {
            let value = cx.field(name).trim().parse().ok().filter(|value: &f64| value.is_finite() && *value > 0.0);
            let value =
                value.ok_or_else(|| Problem::bad(format!("{label} needs a number above 0, without a unit.")))?;
            quota = quota.set(name, value);
            values.insert(name.to_owned(), value);
            added.push(format!("{name}={value}"));
        // Only a form that has shown the present values removes one.
        } else if cx.field("whole") == "true" && values.remove(name).is_some() {
            quota = quota.unset(name);
            removed.push(name);
        }
    }
    let (added, removed) = (added.join(","), removed.join(","));
    if added.is_empty() && removed.is_empty() {
        return Err(Problem::bad("Fill in at least one quota."));
    }
    cx.audit(format_args!("{}: set [{added}], removed [{removed}]", name_of(&entity)));
    cx.admin().await?.alter(quota).await?;
    tabs::settle(cx, &|| Box::pin(async { values_of(cx, &entity).await.map_or(true, |shown| shown == values) })).await;
    let sentence = format!("The quotas of {} are changed.", name_of(&entity));
    Ok(Answer::done(cx.place.link(LIST), sentence, shell(cx, &entity, &added, &removed)))
}

fn shell(cx: &PageContext, entity: &QuotaEntity, added: &str, removed: &str) -> String {
    let mut arguments = vec!["--alter"];
    for (kind, _, word) in PARTS {
        match entity.get(kind) {
            Some(Some(name)) => arguments.extend(["--entity-type", word, "--entity-name", name]),
            Some(None) => arguments.extend(["--entity-type", word, "--entity-default"]),
            None => {}
        }
    }
    for pair in [["--add-config", added], ["--delete-config", removed]] {
        if !pair[1].is_empty() {
            arguments.extend(pair);
        }
    }
    cx.shell("configs", &arguments)
}

#[cfg(test)]
pub(super) fn sample(place: &PageAddress) -> Page {
    let line = |kind: &str, name: &'static str, values: &[(usize, f64)]| {
        let values = values.iter().map(|(at, value)| (QUOTAS[*at].0.to_owned(), *value)).collect();
        (entity(&|asked| if asked == kind { name } else { "" }), values)
    };
    let quotas = vec![
        line("user", DEFAULT, &[(0, 1e7), (1, 2e7)]),
        line("user", "shop", &[(0, 5e7), (2, 200.0)]),
        line("ip", "10.0.4.17", &[(4, 50.0)]),
    ];
    render(place, Ok(quotas), true)
}
