//! What all tabs of a topic, a group or a broker have at their top: the name, a summary, buttons and tabs.

use super::menus::{self, Item};
use super::sections::{cells, obstacles, own_topics};
use crate::cluster::facts::{BrokerFacts, Facts, GroupFacts, GroupKind, TopicFacts, TopicSettings};
use crate::parts::PageAddress;
use crate::parts::number::{bytes, count, counted, span_ms};
use crate::parts::text::visible;
use crate::visit::{Page, PageContext, Problem, Resource, Rights};
use maud::{Html, html};
use ottla_wire::ids::BrokerId;

/// The top of the pages of a topic.
pub(crate) struct TopicHead {
    pub(crate) name: String,
    pub(crate) rights: Rights,
    summary: String,
    /// The path of each action that cannot work now, with the reason.
    obstacles: Vec<(&'static str, String)>,
}

/// The top of the pages of a group.
pub(crate) struct GroupHead {
    pub(crate) name: String,
    pub(crate) kind: GroupKind,
    pub(crate) rights: Rights,
    summary: String,
    buttons: Vec<Item>,
}

/// The top of the pages of a broker.
pub(crate) struct BrokerHead {
    pub(crate) id: BrokerId,
    pub(crate) name: String,
    /// The rights on the cluster.
    pub(crate) rights: Rights,
    summary: String,
    /// Only a broker that responds can show its settings.
    responds: bool,
}

/// What the three have in common.
struct Head<'a> {
    name: &'a str,
    summary: &'a str,
    base: String,
    rights: Rights,
    tabs: &'a [Item],
    buttons: &'a [Item],
}

impl TopicHead {
    /// Fails if the topic does not exist, or if the user may not describe it.
    pub(crate) async fn load(cx: &PageContext, name: &str) -> Result<TopicHead, Problem> {
        let rights = cx.rights(Resource::Topic(name)).await?;
        let view = cx.view().await?;
        let mut head = match view.topic(name) {
            Some(topic) => TopicHead::of(&view, topic, rights),
            None => TopicHead { name: name.to_owned(), rights, summary: String::new(), obstacles: Vec::new() },
        };
        if let Some(content) = view.state_in(name) {
            head.summary = format!("Holds {content}. {}", head.summary);
        }
        if let Some(reason) = own_topics::protection(cx.options(), name) {
            head.obstacles.extend(["/write", "/grow", "/empty", "/delete"].map(|path| (path, reason.clone())));
        }
        Ok(head)
    }

    pub(crate) fn of(facts: &Facts, topic: &TopicFacts, rights: Rights) -> TopicHead {
        let obstacle = |item: &Item| Some((item.path, obstacles::of_topic(facts, topic, item.path)?));
        let obstacles = menus::TOPIC_BUTTONS.iter().filter_map(obstacle).collect();
        TopicHead { name: topic.name.to_string(), rights, summary: topic_summary(topic), obstacles }
    }

    #[cfg(test)]
    pub(crate) fn sample() -> TopicHead {
        let summary = "12 partitions, 8.7 M records, 3.6 GB, kept for 24 h".to_owned();
        TopicHead { name: "orders".to_owned(), rights: Rights::ALL, summary, obstacles: Vec::new() }
    }

    /// Returns why the action at `path` below the topic cannot work now.
    pub(crate) fn obstacle(&self, path: &str) -> Option<&str> {
        self.obstacles.iter().find(|(barred, _)| *barred == path).map(|(_, reason)| reason.as_str())
    }

    pub(crate) fn page(&self, place: &PageAddress, body: Html) -> Page {
        let TopicHead { name, rights, summary, .. } = self;
        let buttons = &menus::offered(menus::TOPIC_BUTTONS, |path| self.obstacle(path).is_none());
        Head { name, summary, base: place.topic(name), rights: *rights, tabs: menus::TOPIC_TABS, buttons }
            .page(place, body)
    }
}

impl GroupHead {
    /// Fails if the group does not exist, or if the user may not describe it.
    pub(crate) async fn load(cx: &PageContext, name: &str) -> Result<GroupHead, Problem> {
        let view = cx.view().await?;
        // Only the coordinator reports the rights, and a request to one that is down would wait for it.
        let rights = match view.group(name) {
            Some(group) if !group.has_coordinator() => Rights::NONE,
            Some(_) | None => cx.rights(Resource::Group(name)).await?,
        };
        let group = view.group(name).ok_or_else(|| Problem::missing(format!("The cluster has no group {name}.")))?;
        Ok(GroupHead::of(group, rights))
    }

    pub(crate) fn of(group: &GroupFacts, rights: Rights) -> GroupHead {
        let members = group.members.map(|members| format!("{}, ", counted(members, "member"))).unwrap_or_default();
        let state = if group.has_coordinator() { &group.state } else { "state unknown" };
        let summary = match &group.query_title {
            Some(title) => format!("group of the query {title}, {members}{state}"),
            None => format!("{} group, {members}{state}", group.kind_name()),
        };
        let buttons = menus::offered(menus::GROUP_BUTTONS, |path| obstacles::is_open_to(group, path));
        GroupHead { name: group.name.to_string(), kind: group.kind, rights, summary, buttons }
    }

    #[cfg(test)]
    pub(crate) fn sample() -> GroupHead {
        let summary = "consumer group, 6 members, stable".to_owned();
        let buttons = menus::offered(menus::GROUP_BUTTONS, |path| !path.starts_with("/delete"));
        GroupHead { name: "billing".to_owned(), kind: GroupKind::Consumer, rights: Rights::ALL, summary, buttons }
    }

    pub(crate) fn page(&self, place: &PageAddress, body: Html) -> Page {
        let (GroupHead { name, rights, summary, .. }, base) = (self, place.group(&self.name));
        let [tabs, buttons] = &[menus::GROUP_TABS, &self.buttons].map(|items| menus::of_kind(items, self.kind));
        Head { name, summary, base, rights: *rights, tabs, buttons }.page(place, body)
    }
}

impl BrokerHead {
    /// Fails if `id` is not that of a broker.
    pub(crate) async fn load(cx: &PageContext, id: &str) -> Result<BrokerHead, Problem> {
        let view = cx.view().await?;
        let broker = id.parse().ok().and_then(|id| view.broker(id));
        let broker = broker.ok_or_else(|| Problem::missing(format!("The cluster has no broker {id}.")))?;
        Ok(BrokerHead::of(broker, cx.rights(Resource::Cluster).await?))
    }

    pub(crate) fn of(broker: &BrokerFacts, rights: Rights) -> BrokerHead {
        let rack = broker.rack.as_ref().map(|rack| format!("rack {rack}"));
        let responds = broker.response_ms.is_some();
        let state = (!responds).then(|| if broker.is_down { "down" } else { "no response" }.to_owned());
        let parts = [Some(broker.address.clone()), rack, state];
        let summary = parts.into_iter().flatten().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(", ");
        BrokerHead { id: BrokerId(broker.id), name: format!("Broker {}", broker.id), rights, summary, responds }
    }

    #[cfg(test)]
    pub(crate) fn sample() -> BrokerHead {
        BrokerHead::of(
            &BrokerFacts {
                id: 1,
                address: "kafka-1:9092".to_owned(),
                response_ms: Some(1.0),
                ..BrokerFacts::default()
            },
            Rights::ALL,
        )
    }

    pub(crate) fn page(&self, place: &PageAddress, body: Html) -> Page {
        let (BrokerHead { name, rights, summary, .. }, base) = (self, place.broker(self.id));
        let tabs = &menus::offered(menus::BROKER_TABS, |path| self.responds || path.is_empty());
        Head { name, summary, base, rights: *rights, tabs, buttons: menus::BROKER_BUTTONS }.page(place, body)
    }
}

impl Head<'_> {
    #[expect(clippy::needless_pass_by_value, reason = "callers pass the result of html!")]
    fn page(&self, place: &PageAddress, body: Html) -> Page {
        let page = html! {
            div.title {
                h1 { (visible(self.name)) " " small { (visible(self.summary)) } }
                (menus::buttons(place, &self.base, self.buttons, self.rights))
            }
            (menus::tabs(place, &self.base, self.tabs, self.rights))
            (body)
        };
        Page::new(self.name, page)
    }
}

fn topic_summary(topic: &TopicFacts) -> String {
    let records = |records| format!("{} record{}", count(records), if records == 1 { "" } else { "s" });
    let mut parts = vec![counted(topic.partitions.len(), "partition")];
    parts.push(cells::in_words(topic.records(), records).unwrap_or_else(|| "number of records unknown".to_owned()));
    parts.extend(cells::in_words(topic.bytes(), |size| bytes(size).to_string()));
    parts.extend(topic.settings.map(|settings| match retention(settings) {
        kept if settings.is_compacted || kept == "forever" => kept.replace("forever", "kept forever"),
        kept if settings.retention_ms.is_some() => format!("kept for {kept}"),
        kept => format!("keeps {kept}"),
    }));
    parts.join(", ")
}

/// Returns how long a topic keeps records: `7 d`, `7 d or 1.0 GB per partition`, `compacted`, `forever`.
pub(crate) fn retention(settings: TopicSettings) -> String {
    let time = settings.retention_ms.map(|ms| span_ms(ms).to_string());
    let size = settings.retention_bytes.map(|size| format!("{} per partition", bytes(size)));
    let limits = time.into_iter().chain(size).collect::<Vec<_>>().join(" or ");
    match (settings.is_compacted, limits.is_empty()) {
        (true, true) => "compacted".to_owned(),
        (true, false) => format!("compacted, {limits}"),
        (false, true) => "forever".to_owned(),
        (false, false) => limits,
    }
}
