//! The navigation, and the tabs and buttons of topics, groups and brokers, as tables.

use crate::cluster::facts::GroupKind;
use crate::parts::PageAddress;
use crate::visit::Rights;
use maud::{Html, html};
use ottla_client::admin::Operation;

/// A link of the navigation. `g` and then `key` follows it.
pub(crate) struct Section {
    pub(crate) label: &'static str,
    pub(crate) path: &'static str,
    pub(crate) key: char,
}

/// A tab or a button. Its path is appended to that of its topic, group or broker.
#[derive(Clone, Copy)]
pub(crate) struct Item {
    pub(crate) label: &'static str,
    pub(crate) path: &'static str,
    /// The right without which it is left out: on the topic, on the group, or else on the cluster. None shows it always.
    pub(crate) needs: Option<Operation>,
}

pub(crate) const SECTIONS: &[Section] = &[
    Section { label: "Now", path: "/", key: 'n' },
    Section { label: "Topics", path: "/topics", key: 't' },
    Section { label: "Groups", path: "/groups", key: 'g' },
    Section { label: "Clients", path: "/~clients", key: 'l' },
    Section { label: "SQL", path: "/~sql", key: 'q' },
    Section { label: "Streams", path: "/streams", key: 's' },
    Section { label: "Connectors", path: "/connectors", key: 'c' },
    Section { label: "Tables", path: "/~tables", key: 'i' },
    Section { label: "Schemas", path: "/schemas", key: 'm' },
    Section { label: "Brokers", path: "/brokers", key: 'b' },
    Section { label: "Access", path: "/access", key: 'a' },
    Section { label: "Transactions", path: "/transactions", key: 'x' },
    Section { label: "Backups", path: "/~backups", key: 'u' },
];

/// A link to a topic leads to the first of these.
pub(crate) const TOPIC_TABS: &[Item] = &[
    Item { label: "Records", path: "/records", needs: Some(Operation::Read) },
    Item { label: "Query with SQL", path: "/sql", needs: Some(Operation::Read) },
    Item { label: "Partitions", path: "/partitions", needs: None },
    Item { label: "Flow", path: "/flow", needs: None },
    Item { label: "Groups", path: "/groups", needs: None },
    Item { label: "Settings", path: "/settings", needs: Some(Operation::DescribeConfigs) },
    Item { label: "Schemas", path: "/schemas", needs: None },
    Item { label: "History", path: "/history", needs: None },
];

pub(crate) const GROUP_TABS: &[Item] = &[
    // The page of the group itself.
    Item { label: "Lag and members", path: "", needs: None },
    Item { label: "Dead letters", path: "/dead-letters", needs: Some(Operation::DescribeConfigs) },
    Item { label: "Settings", path: "/settings", needs: Some(Operation::DescribeConfigs) },
    Item { label: "History", path: "/history", needs: None },
];

pub(crate) const BROKER_TABS: &[Item] = &[
    // The page of the broker itself.
    Item { label: "Disks and partitions", path: "", needs: None },
    Item { label: "Settings", path: "/settings", needs: Some(Operation::DescribeConfigs) },
];

pub(crate) const TOPIC_BUTTONS: &[Item] = &[
    Item { label: "Write a record…", path: "/write", needs: Some(Operation::Write) },
    Item { label: "Add partitions…", path: "/grow", needs: Some(Operation::Alter) },
    Item { label: "Replication…", path: "/replication", needs: Some(Operation::Alter) },
    Item { label: "Empty…", path: "/empty", needs: Some(Operation::Delete) },
    Item { label: "Delete…", path: "/delete", needs: Some(Operation::Delete) },
];

pub(crate) const GROUP_BUTTONS: &[Item] = &[
    Item { label: "Move offsets…", path: "/offsets", needs: Some(Operation::Read) },
    Item { label: "Delete offsets…", path: "/delete-offsets", needs: Some(Operation::Delete) },
    Item { label: "Remove members…", path: "/members", needs: Some(Operation::Read) },
    Item { label: "Delete…", path: "/delete", needs: Some(Operation::Delete) },
];

pub(crate) const BROKER_BUTTONS: &[Item] = &[];

/// The buttons above the list of topics, with whole paths.
pub(crate) const TOPICS_BUTTONS: &[Item] = &[Item { label: "New topic…", path: "/new-topic", needs: None }];

/// The buttons above the brokers, with whole paths.
pub(crate) const BROKERS_BUTTONS: &[Item] = &[
    Item { label: "Elect leaders…", path: "/leaders", needs: Some(Operation::Alter) },
    Item { label: "Move replicas…", path: "/replicas", needs: Some(Operation::Alter) },
];

/// Returns those tabs or buttons of a group that its kind has.
pub(crate) fn of_kind(items: &[Item], kind: GroupKind) -> Vec<Item> {
    let fits = |item: &&Item| match item.path {
        "/dead-letters" => kind == GroupKind::Share,
        "/members" => matches!(kind, GroupKind::Classic | GroupKind::Consumer),
        _ => true,
    };
    items.iter().filter(fits).copied().collect()
}

/// Returns the items whose path `is_offered` accepts.
pub(crate) fn offered(items: &[Item], is_offered: impl Fn(&str) -> bool) -> Vec<Item> {
    items.iter().filter(|item| is_offered(item.path)).copied().collect()
}

fn allowed(items: &[Item], rights: Rights) -> impl Iterator<Item = &Item> {
    items.iter().filter(move |item| item.needs.is_none_or(|operation| rights.allows(operation)))
}

/// Renders the tabs below `base`.
pub(crate) fn tabs(place: &PageAddress, base: &str, items: &[Item], rights: Rights) -> Html {
    let is_here = |item: &Item| match item.path {
        "" => place.here() == base,
        path => place.is_within(&format!("{base}{path}")),
    };
    html! {
        nav.tabs aria-label="Tabs" {
            @for item in allowed(items, rights) { a href={ (base) (item.path) } aria-current=[is_here(item).then_some("page")] { (item.label) } }
        }
    }
}

/// Renders the buttons for changes below `base`.
pub(crate) fn buttons(place: &PageAddress, base: &str, items: &[Item], rights: Rights) -> Html {
    html! {
        div.buttons { @if place.may_change { @for item in allowed(items, rights) { a.button href={ (base) (item.path) } { (item.label) } } } }
    }
}
