//! The facts that one user may see. They are a reduced copy, so that no page or finding can reach another name.

use super::clients::Clients;
use super::facts::{BrokerCondition, Change, Facts, Gap, GroupFacts, Progress, Subject};
use super::history::{PRODUCE, Window};
use super::survey::Past;
use ottla_balance::tables::GROUP_PREFIX;
use ottla_health::findings::{self, Finding};
use ottla_host::Monotonic;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::{Arc, OnceLock, Weak};

/// The names in a user's own responses to Metadata and ListGroups, each list sorted.
pub(crate) struct Names {
    pub(crate) topics: Vec<String>,
    pub(crate) groups: Vec<String>,
    /// Whether the user has the right Describe on the cluster, which DescribeLogDirs and DescribeQuorum need.
    pub(crate) describes_cluster: bool,
    /// Whether the console is configured with Connect.
    pub(crate) has_connect: bool,
    /// Whether the user has the right Read on the topic that stores connectors.
    pub(crate) sees_connectors: bool,
    /// Whether the user has the right DescribeConfigs on the cluster, which the timings of brokers need.
    pub(crate) describes_configs: bool,
}

/// What one user sees of one round. Clones are cheap.
#[derive(Clone)]
pub(crate) struct View(Arc<Shared>);

/// The latest view of one login. It ends with its round, so that an idle session keeps no old facts in memory.
#[derive(Default)]
pub(crate) struct Seen(Mutex<(Option<Monotonic>, Weak<Shared>)>);

/// The views of the latest round, which is named by its start.
#[derive(Default)]
pub(super) struct Views(Mutex<(Option<Monotonic>, Vec<View>)>);

struct Shared {
    facts: Arc<Facts>,
    clients: Option<Arc<Clients>>,
    describes_cluster: bool,
    past: Arc<Mutex<Past>>,
    findings: OnceLock<Vec<Finding>>,
    /// For each topic, the indexes of the groups that read it.
    readers: OnceLock<Vec<Vec<u32>>>,
}

impl Seen {
    pub(super) fn get(&self, round: Option<Monotonic>) -> Option<View> {
        let seen = self.0.lock();
        seen.1.upgrade().filter(|_| seen.0 == round).map(View)
    }
}

impl Views {
    /// Drops the views of earlier rounds, and with them their facts.
    pub(super) fn begin(&self, round: Monotonic) {
        *self.0.lock() = (Some(round), Vec::new());
    }

    pub(super) fn keep(&self, round: Option<Monotonic>, view: &View, seen: &Seen) {
        *seen.0.lock() = (round, Arc::downgrade(&view.0));
        let mut views = self.0.lock();
        if views.0 == round {
            views.1.push(view.clone());
        }
    }
}

impl View {
    /// Returns the view of a user with these names. None stands for the login that has made the survey.
    pub(super) fn new(
        facts: &Arc<Facts>,
        clients: Option<Arc<Clients>>,
        names: Option<&Names>,
        past: &Arc<Mutex<Past>>,
    ) -> View {
        View(Arc::new(Shared {
            facts: names.map_or_else(|| facts.clone(), |names| Arc::new(reduce(facts, names))),
            clients: match names {
                None => clients,
                Some(names) => clients
                    .filter(|_| names.describes_configs)
                    .map(|all| Arc::new(all.reduced(|topic| has(&names.topics, topic)))),
            },
            describes_cluster: names.is_none_or(|names| names.describes_cluster),
            past: past.clone(),
            findings: OnceLock::new(),
            readers: OnceLock::new(),
        }))
    }

    #[cfg(test)]
    pub(super) fn sample(facts: Facts, clients: Option<Clients>, own: super::history::History) -> View {
        View::new(
            &Arc::new(facts),
            clients.map(Arc::new),
            None,
            &Arc::new(Mutex::new(Past { own, is_kept: true, ..Past::default() })),
        )
    }

    /// Returns None if no broker lists its clients, or if the user lacks the right DescribeConfigs on the cluster.
    pub(crate) fn clients(&self) -> Option<&Clients> {
        self.0.clients.as_deref()
    }

    /// Returns what needs a person, the worst first.
    pub(crate) fn findings(&self) -> &[Finding] {
        self.0.findings.get_or_init(|| findings::find(self))
    }

    /// Returns the groups that read a topic, each with its progress there.
    pub(crate) fn readers<'a>(
        &'a self,
        topic: &'a str,
    ) -> impl ExactSizeIterator<Item = (&'a GroupFacts, Progress<'a>)> {
        let index = |name: &str| self.topics.binary_search_by(|topic| (*topic.name).cmp(name)).ok();
        let readers = self.0.readers.get_or_init(|| {
            let mut readers = vec![Vec::new(); self.topics.len()];
            for (number, group) in (0..).zip(&self.groups) {
                group.by_topic().filter_map(|it| index(&it[0].topic)).for_each(|topic| readers[topic].push(number));
            }
            readers
        });
        index(topic).map_or(&[][..], |index| &readers[index]).iter().map(move |&number| {
            let group = &*self.groups[number as usize];
            (group, group.progress_in(topic))
        })
    }

    /// Returns the history of a figure, the oldest point first. A subject outside of this view has none.
    pub(crate) fn past(&self, subject: Option<Subject>, figure: &'static str, window: Window) -> Vec<f32> {
        let is_seen = match &subject {
            _ if figure == PRODUCE => self.brokers.iter().any(|broker| broker.timings.is_some()),
            None => self.0.describes_cluster,
            Some(Subject::Broker(_)) => true,
            Some(Subject::Topic(name)) => self.topic(name).is_some(),
            Some(Subject::Group(name)) => self.group(name).is_some(),
        };
        if !is_seen {
            return vec![f32::NAN; window.points as usize];
        }
        self.0.past.lock().points(&(subject, figure), window, self.at)
    }

    /// Returns whether the lag of groups outlives this process.
    pub(crate) fn is_past_kept(&self) -> bool {
        self.0.past.lock().is_kept
    }
}

impl Deref for View {
    type Target = Facts;

    fn deref(&self) -> &Facts {
        &self.0.facts
    }
}

fn has(sorted: &[String], name: &str) -> bool {
    sorted.binary_search_by(|known| known.as_str().cmp(name)).is_ok()
}

fn reduce(facts: &Facts, names: &Names) -> Facts {
    let group = |group: &Arc<GroupFacts>| {
        let read = group.by_topic().map(|positions| &positions[0].topic);
        if read.chain(group.uncommitted.iter().map(|(topic, _)| topic)).all(|topic| has(&names.topics, topic)) {
            return group.clone();
        }
        let mut group = GroupFacts::clone(group);
        group.positions.retain(|position| has(&names.topics, &position.topic));
        group.uncommitted.retain(|(topic, _)| has(&names.topics, topic));
        Arc::new(group)
    };
    let is_seen = |change: &&Change| match &change.subject {
        None => names.describes_cluster,
        Some(Subject::Broker(_)) => true,
        Some(Subject::Topic(name)) => has(&names.topics, name),
        Some(Subject::Group(name)) => has(&names.groups, name),
    };
    let mut brokers = facts.brokers.clone();
    if !names.describes_cluster {
        brokers.iter_mut().for_each(|broker| broker.disks.clear());
    }
    for broker in brokers.iter_mut().filter(|_| !names.describes_configs) {
        (broker.timings, broker.certificates) = (None, Vec::new());
        broker.condition = BrokerCondition::default();
    }
    let mut reduced = Facts {
        at: facts.at,
        cluster_id: facts.cluster_id.clone(),
        brokers,
        quorum: facts.quorum.clone().filter(|_| names.describes_cluster),
        quorum_fault: facts.quorum_fault.clone().filter(|_| names.describes_cluster),
        eligible_leaders: facts.eligible_leaders,
        gaps: facts.gaps.clone(),
        topics: facts.topics.iter().filter(|topic| has(&names.topics, &topic.name)).cloned().collect(),
        groups: facts.groups.iter().filter(|group| has(&names.groups, &group.name)).map(group).collect(),
        without_login: facts.without_login.iter().copied().filter(|_| names.describes_cluster).collect(),
        connect: if names.sees_connectors { facts.connect.clone() } else { Default::default() },
        queries: facts.queries.clone().filter(|_| names.sees_connectors),
        state_topics: facts.state_topics.clone(),
        mirrors: Vec::new(),
        backups: Vec::new(),
        tables: facts.tables.clone(),
        unlisted: BTreeMap::new(),
        is_registry_silent: facts.is_registry_silent,
        changes: facts.changes.iter().filter(is_seen).cloned().collect(),
        has_rates: facts.has_rates,
        fault: facts.fault.clone(),
        is_fault_expiry: facts.is_fault_expiry,
    };
    note_gaps(&mut reduced, facts, names);
    reduce_tables(&mut reduced, names);
    // The troubles of a mirror or a backup may name any topic or group.
    if names.describes_configs
        && reduced.topics.len() == facts.topics.len()
        && reduced.groups.len() == facts.groups.len()
    {
        reduced.mirrors.clone_from(&facts.mirrors);
        reduced.backups.clone_from(&facts.backups);
    }
    reduced.lacks(Gap::Backups, names.describes_configs && reduced.backups.len() < facts.backups.len());
    reduced.lacks(Gap::Mirrors, names.describes_configs && reduced.mirrors.len() < facts.mirrors.len());
    reduced
}

/// The state of a table comes from its group, so a user needs to see both the topic and that group.
fn reduce_tables(reduced: &mut Facts, names: &Names) {
    reduced.tables.retain(|topic, _| has(&names.topics, topic));
    let of_topics = reduced.tables.len();
    reduced.tables.retain(|topic, _| has(&names.groups, &format!("{GROUP_PREFIX}{topic}")));
    reduced.lacks(Gap::Tables, reduced.tables.len() < of_topics);
}

fn note_gaps(reduced: &mut Facts, whole: &Facts, names: &Names) {
    let has_fewer = reduced.topics.len() < whole.topics.len() || reduced.groups.len() < whole.groups.len();
    // The rights alone decide for a user who may not list the cluster, who must not learn whether other names exist.
    reduced.lacks(Gap::Names, !names.describes_cluster || has_fewer);
    reduced.lacks(Gap::Disks, !names.describes_cluster);
    reduced.lacks(Gap::Quorum, !names.describes_cluster);
    reduced.lacks(Gap::Timings, !names.describes_configs);
    let has_connect = names.has_connect || names.describes_cluster && !whole.connect.connectors.is_empty();
    reduced.lacks(Gap::Connectors, has_connect && !names.sees_connectors);
}

#[cfg(test)]
mod tests {
    use super::{Monotonic, Names, Seen, Subject, View, Views, Window};
    use crate::cluster::history::{LAG, PRODUCE, WRITTEN};

    #[test]
    fn next_round_frees_the_facts_of_a_view_although_nobody_looks() {
        let (views, seen, first) = (Views::default(), Seen::default(), Monotonic::default());
        views.begin(first);
        views.keep(Some(first), &crate::cluster::sample::view(), &seen);
        assert!(seen.get(Some(first)).is_some());
        views.begin(first + std::time::Duration::from_secs(5));
        assert!(seen.get(Some(first)).is_none());
        views.keep(Some(first), &crate::cluster::sample::view(), &seen);
        assert!(seen.get(Some(first)).is_none(), "a view that was made too late is not kept");
    }

    #[test]
    fn failed_connector_is_only_for_those_who_see_connectors() {
        let facts = crate::cluster::sample::facts("connector warehouse");
        for sees_connectors in [false, true] {
            let names = Names {
                topics: Vec::new(),
                groups: Vec::new(),
                describes_cluster: true,
                has_connect: true,
                sees_connectors,
                describes_configs: true,
            };
            assert_eq!(super::reduce(&facts, &names).connect.connectors.len(), usize::from(sees_connectors));
        }
    }

    #[test]
    fn reduced_view_has_no_other_name_in_facts_findings_or_history() {
        let whole = crate::cluster::sample::view();
        let names = Names {
            topics: vec!["audit".into()],
            groups: vec!["billing".into()],
            describes_cluster: false,
            has_connect: true,
            sees_connectors: false,
            describes_configs: false,
        };
        let view = View::new(&whole.0.facts, whole.0.clients.clone(), Some(&names), &whole.0.past);
        assert!(view.clients().is_none());
        let operator = Names { describes_configs: true, ..names };
        let clients = format!(
            "{:?}",
            View::new(&whole.0.facts, whole.0.clients.clone(), Some(&operator), &whole.0.past).clients()
        );
        assert!(clients.contains("audit") && !clients.contains("orders"));
        let all = format!("{:?} {:?}", *view, view.findings());
        assert!(all.contains("audit") && all.contains("billing"));
        let unchecked = "you may not describe; disks; the quorum; request times and certificates; connectors.";
        assert!(all.contains(unchecked) && !format!("{:?}", whole.findings()).contains("NotChecked"));
        for other in ["orders", "reporting", "mailer", "/var/lib", "Latency", "CLIENTS"] {
            assert!(format!("{:?}", *whole).contains(other) && !all.contains(other), "{other}");
        }
        let known = |view: &View, subject, figure| {
            !view.past(subject, figure, Window { step_ms: 10_000, points: 1 })[0].is_nan()
        };
        for (subject, figure) in
            [(Some(Subject::Topic("orders".into())), WRITTEN), (None, LAG), (Some(Subject::Broker(1)), PRODUCE)]
        {
            assert!(known(&whole, subject.clone(), figure) && !known(&view, subject, figure));
        }
    }
}
