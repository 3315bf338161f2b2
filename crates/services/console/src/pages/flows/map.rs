//! Finds what writes to some topics and what reads them. It uses only a user's view, so it can show no other name.

use crate::cluster::facts::{GroupFacts, GroupKind, Subject, TopicFacts};
use crate::cluster::{Total, View};
use crate::pages::sections::cells;
use crate::pages::sql::query_link;
use crate::parts::{PageAddress, segment};
use ottla_balance::tables::GROUP_PREFIX;
use ottla_health::findings::{Finding, Kind, Object};
use ottla_health::jobs::JobKind;
use ottla_net::http::escape;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

pub(super) const TOPICS_MAX: usize = 8;
/// Boxes on each side of the topics.
const NEIGHBOURS_MAX: usize = 9;

pub(super) struct FlowMap<'v> {
    pub(super) writers: Side<'v>,
    pub(super) topics: Vec<Station<'v>>,
    pub(super) readers: Side<'v>,
}

/// The writers or the readers.
pub(super) struct Side<'v> {
    pub(super) stations: Vec<Station<'v>>,
    /// How many quieter ones are left out.
    pub(super) others: usize,
}

/// A box of the map.
pub(super) struct Station<'v> {
    pub(super) name: &'v str,
    pub(super) kind: &'static str,
    pub(super) link: String,
    /// The worst finding about it.
    pub(super) finding: Option<&'v Finding>,
    pub(super) flows: Flows,
}

/// Records per second, by the position of the topic in the map.
type Flows = BTreeMap<usize, Total<f64>>;

/// What writes or reads, by its name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Party<'v> {
    Client(&'v str),
    Connector(&'v str),
    Group(&'v str),
    Mirror(&'v str),
    /// By its topic.
    Table(&'v str),
}

#[derive(Default)]
struct Parties<'v>(BTreeMap<Party<'v>, Flows>);

/// Returns the topics of users: first those that a finding affects, then the busiest.
pub(super) fn by_importance(view: &View) -> Vec<&TopicFacts> {
    let affected: BTreeSet<&str> =
        view.findings().iter().flat_map(|finding| &finding.affected).map(|it| &*it.topic).collect();
    let mut topics: Vec<&TopicFacts> = view.user_topics().collect();
    topics.sort_by_cached_key(|topic| Reverse((affected.contains(&*topic.name), cells::rate_key(topic.rate()))));
    topics
}

impl<'v> FlowMap<'v> {
    pub(super) fn of(place: &PageAddress, view: &'v View, topics: &[&'v TopicFacts]) -> FlowMap<'v> {
        // The topics of one writer stand together, so that fewer lines cross. Boxes would jump if rates decided their order.
        let mut topics = topics.to_vec();
        topics.sort_by_cached_key(|topic| {
            let mut writers = Parties::default();
            writers.add_writers(view, topic, 0);
            (writers.0.is_empty(), writers.0.into_keys().next(), topic.name.clone())
        });
        let mut writers = Parties::default();
        let mut readers = Parties::default();
        for (at, topic) in topics.iter().enumerate() {
            writers.add_writers(view, topic, at);
            readers.add_readers(view, topic, at);
        }
        let topics = topics.iter().enumerate().map(|(at, topic)| Station {
            name: &topic.name,
            kind: "topic",
            link: place.topic(&topic.name),
            finding: view.findings().iter().find(|finding| is_about_topic(finding, &topic.name)),
            flows: Flows::from([(at, topic.rate())]),
        });
        FlowMap { writers: writers.side(place, view), topics: topics.collect(), readers: readers.side(place, view) }
    }
}

impl Station<'_> {
    pub(super) fn rate(&self) -> Total<f64> {
        self.flows.values().copied().reduce(sum).unwrap_or(Total::Unknown)
    }
}

impl<'v> Parties<'v> {
    fn add(&mut self, party: Party<'v>, topic: usize, rate: Total<f64>) {
        self.0.entry(party).or_default().entry(topic).and_modify(|known| *known = sum(*known, rate)).or_insert(rate);
    }

    fn add_writers(&mut self, view: &'v View, topic: &TopicFacts, at: usize) {
        for mirror in &view.mirrors {
            if mirror.topics.iter().any(|own| own.name == *topic.name && own.settings.state.is_copy()) {
                self.add(Party::Mirror(&mirror.mirror.name), at, topic.rate());
            }
        }
        let Some(clients) = view.clients() else { return };
        for client in &clients.all {
            if let Some(rate) = client.topics.get(&*topic.name).and_then(|rates| rates.records_written) {
                let rate = Total::Exactly(rate).partial_if(!clients.unlisted.is_empty());
                self.add(Party::of_writer(view, &client.name.id), at, rate);
            }
        }
    }

    fn add_readers(&mut self, view: &'v View, topic: &'v TopicFacts, at: usize) {
        for (group, progress) in view.readers(&topic.name) {
            self.add(Party::of_group(view, group), at, progress.rate());
        }
        if view.tables.contains_key(&topic.name) {
            self.0.entry(Party::Table(&topic.name)).or_default().entry(at).or_insert(Total::Unknown);
        }
        // A fetch names no group, so a client is drawn only where it cannot be the member of one that is drawn already.
        let has_groups = view.readers(&topic.name).len() > 0;
        for client in view.clients().iter().flat_map(|clients| &clients.all) {
            let id = client.name.id.as_str();
            let is_copier = id.starts_with("ottla-mirror-") || id == "ottla-backup";
            let reads = client.topics.get(&*topic.name).is_some_and(|rates| rates.bytes_read.is_some());
            if reads && (is_copier || !(has_groups || id.starts_with("ottla-"))) {
                self.add(Party::Client(id), at, Total::Unknown);
            }
        }
    }

    /// Keeps the most important ones, each near its topics.
    fn side(self, place: &PageAddress, view: &'v View) -> Side<'v> {
        let mut stations: Vec<_> = self.0.into_iter().map(|(party, flows)| party.station(place, view, flows)).collect();
        stations.sort_by_cached_key(|station| Reverse((station.finding.is_some(), cells::rate_key(station.rate()))));
        let others = stations.len().saturating_sub(NEIGHBOURS_MAX);
        stations.truncate(NEIGHBOURS_MAX);
        stations.sort_by_key(|station| {
            (100 * station.flows.keys().sum::<usize>() / station.flows.len(), station.name, station.kind)
        });
        Side { stations, others }
    }
}

impl<'v> Party<'v> {
    /// Connect names a producer `connector-producer-NAME-TASK`, and Streams `APPLICATION-UUID-StreamThread-1-producer`.
    /// That of a stored query begins with `connector-NAME-TASK`.
    fn of_writer(view: &View, id: &'v str) -> Party<'v> {
        const UUID_PARTS: usize = 5;
        let process = id.split_once("-StreamThread-").map(|(process, _)| process);
        let of_query = process.unwrap_or(id).strip_prefix("connector-");
        let connector = id.strip_prefix("connector-producer-").or(of_query).and_then(|task| task.rsplit_once('-'));
        if let Some((name, _)) = connector.filter(|(name, _)| has_connector(view, name)) {
            return Party::Connector(name);
        }
        let application = process.and_then(|process| process.rsplitn(UUID_PARTS + 1, '-').nth(UUID_PARTS));
        let name = application.unwrap_or(id);
        if view.group(name).is_some() { Party::Group(name) } else { Party::Client(id) }
    }

    fn of_group(view: &'v View, group: &'v GroupFacts) -> Party<'v> {
        let table = group.name.strip_prefix(GROUP_PREFIX).filter(|topic| view.tables.contains_key(*topic));
        let connector = view.connector_of(&group.name).map(|connector| &*connector.name);
        table.map(Party::Table).or(connector.map(Party::Connector)).unwrap_or(Party::Group(&group.name))
    }

    fn station(self, place: &PageAddress, view: &'v View, flows: Flows) -> Station<'v> {
        let finding = view.findings().iter().find(|finding| Party::of_finding(view, finding) == Some(self));
        let station = |name, kind, link| Station { name, kind, link, finding, flows };
        match self {
            Party::Client("") => station("no client id", "client", place.link("/~clients?sort=id")),
            Party::Client(id) => station(id, "client", place.link(&format!("/~clients?find={}", escape(id)))),
            Party::Connector(name) => match view.query(name) {
                Some(query) => station(&query.title, "query", query_link(place, name)),
                None => station(name, "connector", place.link(&format!("/connectors/{}", segment(name)))),
            },
            Party::Group(name) => {
                station(name, view.group(name).map_or("group", |group| noun(group)), place.group(name))
            }
            Party::Mirror(name) => station(name, "mirror", place.link("/#mirrors")),
            Party::Table(topic) => {
                let name = view.tables.get(topic).and_then(|state| state.table.as_deref()).unwrap_or(topic);
                station(name, "Iceberg table", place.link(&format!("/~tables?find={}", escape(topic))))
            }
        }
    }

    fn of_finding(view: &'v View, finding: &'v Finding) -> Option<Party<'v>> {
        match (&finding.object, finding.kind) {
            (Object::Part(Subject::Group(name)), _) => Some(Party::of_group(view, view.group(name)?)),
            (Object::Job(name), Kind::Job(JobKind::Connector, _)) => Some(Party::Connector(name)),
            (Object::Job(name), Kind::Job(JobKind::Mirror | JobKind::Restore, _)) => Some(Party::Mirror(name)),
            (Object::Job(topic), Kind::Job(JobKind::Table, _)) => Some(Party::Table(topic)),
            (Object::Cluster | Object::Part(_) | Object::Job(_), _) => None,
        }
    }
}

fn noun(group: &GroupFacts) -> &'static str {
    match group.kind {
        GroupKind::Share => "queue",
        GroupKind::Streams => "Streams",
        GroupKind::Classic | GroupKind::Consumer => "group",
    }
}

fn has_connector(view: &View, name: &str) -> bool {
    view.connect.connectors.iter().any(|connector| connector.name == name)
}

/// The findings of its neighbours colour their own boxes.
fn is_about_topic(finding: &Finding, topic: &str) -> bool {
    let is_of_neighbour = matches!(finding.object, Object::Part(Subject::Group(_)))
        || matches!(finding.kind, Kind::Job(JobKind::Connector | JobKind::Mirror | JobKind::Table, _));
    !is_of_neighbour && finding.affected.iter().any(|affected| *affected.topic == *topic)
}

fn sum(one: Total<f64>, other: Total<f64>) -> Total<f64> {
    Total::sum([one.bound(), other.bound()]).partial_if(one.exact().is_none() || other.exact().is_none())
}

#[cfg(test)]
mod tests {
    use super::{FlowMap, NEIGHBOURS_MAX, PageAddress, Party, by_importance};
    use crate::cluster::sample::{facts, view_of};

    #[test]
    fn crowded_side_keeps_the_busiest_and_those_with_a_finding() {
        let groups: Vec<_> = (10..30).map(|rate| format!("group g{rate}\nat t 0 next=9 rate={rate}")).collect();
        let lost = "group lost members=1\nat t 0 next=1 rate=0";
        let view = view_of(facts(&format!("broker 1\ntopic t\npartition log=5..9\n{}\n{lost}", groups.join("\n"))));
        let map = FlowMap::of(&PageAddress::sample("/"), &view, &by_importance(&view));
        let names: Vec<_> = map.readers.stations.iter().map(|station| station.name).collect();
        assert_eq!(names.join(" "), "g22 g23 g24 g25 g26 g27 g28 g29 lost");
        assert_eq!(map.readers.others, 21 - NEIGHBOURS_MAX);
    }

    #[test]
    fn query_is_drawn_under_its_own_name_and_without_its_state() {
        let view = view_of(facts(
            "topic connect-sql-sums-0000000a-groups-changelog\ntopic t\npartition log=0..9
            group connect-sql-sums-0000000a\nat t 0 next=9\nconnector sql-sums-0000000a\nquery sql-sums-0000000a SUMS",
        ));
        let map = FlowMap::of(&PageAddress::sample("/"), &view, &by_importance(&view));
        let drawn = Vec::from_iter(map.topics.iter().chain(&map.readers.stations).map(|it| (it.name, it.kind)));
        assert_eq!(drawn, [("t", "topic"), ("SUMS", "query")]);
    }

    #[test]
    fn producer_is_drawn_as_its_connector_or_application_only_if_the_user_sees_that() {
        let view = view_of(facts("connector my-db\ngroup my-app"));
        assert!(Party::of_writer(&view, "connector-producer-my-db-0") == Party::Connector("my-db"));
        assert!(Party::of_writer(&view, "my-app-1-2-3-4-5-StreamThread-1-producer") == Party::Group("my-app"));
        assert!(matches!(Party::of_writer(&view, "connector-producer-other-0"), Party::Client(_)));
    }
}
