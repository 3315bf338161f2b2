//! What the cluster knows of one Streams application.

use super::owners;
use crate::cluster::Total;
use crate::cluster::facts::GroupKind;
use crate::visit::{PageContext, Problem};
use ottla_client::admin::{Group, StreamsGroup, StreamsGroupDescription, Tasks};
use ottla_client::{Committed, Offsets, TopicPartition};
use ottla_host::CollectTree;
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct Application {
    pub(super) name: String,
    pub(super) state: String,
    /// Whether it is a streams group (KIP-1071). Brokers do not know the topology of a classic one.
    pub(super) has_topology: bool,
    /// One for the whole of a classic application.
    pub(super) steps: Vec<Step>,
    pub(super) members: Vec<Member>,
    pub(super) restores: Vec<Restore>,
    /// Records that are not processed yet, in each partition with an offset. None while its end is unknown.
    pub(super) lag: BTreeMap<TopicPartition, Option<i64>>,
    /// The topics with a partition that has records but no offset.
    pub(super) uncommitted: Vec<String>,
    /// The internal topics that it uses.
    pub(super) internal: Vec<String>,
    /// Topics with the names of its internal topics that its topology does not use.
    pub(super) orphans: Vec<String>,
    /// The sizes of internal topics and orphans, as far as they are known.
    pub(super) bytes: BTreeMap<String, i64>,
}

/// A sub-topology.
#[derive(Default)]
pub(super) struct Step {
    pub(super) id: String,
    pub(super) reads: Vec<String>,
    /// Repartition topics. Brokers do not know the other topics that it writes.
    pub(super) writes: Vec<String>,
    pub(super) changelogs: Vec<String>,
    /// Its active tasks.
    pub(super) tasks: usize,
}

pub(super) struct Member {
    pub(super) client: String,
    pub(super) host: String,
    /// Tasks as `0_3`, or the partitions of a classic member.
    pub(super) active: Vec<String>,
    pub(super) standby: Vec<String>,
    pub(super) warmup: Vec<String>,
}

/// A task whose stores are behind their changelogs.
pub(super) struct Restore {
    pub(super) task: String,
    pub(super) client: String,
    pub(super) is_active: bool,
    pub(super) offset: i64,
    pub(super) end: i64,
}

impl Application {
    pub(super) async fn load(cx: &PageContext) -> Result<Application, Problem> {
        let (name, admin, view) = (cx.name(), cx.admin().await?, cx.view().await?);
        let group = view.group(name).ok_or_else(|| Problem::missing(format!("There is no application {name}.")))?;
        if !group.has_coordinator() {
            let text = format!(
                "The group coordinator of {name} is not available. The page Brokers shows which brokers are down."
            );
            return Err(Problem::unavailable(text));
        }
        let lag = |(place, committed): (TopicPartition, Committed)| {
            let log = view.partition(&place.topic, place.partition).and_then(|partition| partition.log);
            // The survey knows whether only transaction markers follow an offset.
            let surveyed = group.position(&place.topic, place.partition).filter(|it| it.next == committed.offset);
            let unread = log.map(|log| log.end.saturating_sub(committed.offset.max(log.start)).max(0));
            (place, surveyed.and_then(|position| position.lag).or(unread))
        };
        let named = owners::internal_topics(&view).filter(|(_, owner)| *owner == Some(name));
        let mut application = Application {
            name: name.to_owned(),
            state: String::new(),
            has_topology: group.kind == GroupKind::Streams,
            steps: Vec::new(),
            members: Vec::new(),
            restores: Vec::new(),
            lag: admin.describe(Offsets::of(name)).await?.into_iter().map(lag).collect_tree(),
            uncommitted: group.uncommitted.iter().map(|(topic, _)| topic.to_string()).collect(),
            internal: named.map(|(topic, _)| topic.name.to_string()).collect(),
            orphans: Vec::new(),
            bytes: BTreeMap::new(),
        };
        if application.has_topology {
            application.fill(&admin.describe(StreamsGroup::named(name)).await?);
        } else {
            let group = admin.describe(Group::named(name)).await?;
            application.state = group.state;
            let member = |member: ottla_client::admin::MemberDescription| Member {
                active: member.assigned.iter().map(ToString::to_string).collect(),
                client: shown_name(&member.client, &member.id),
                host: member.host,
                standby: Vec::new(),
                warmup: Vec::new(),
            };
            application.members = group.members.into_iter().map(member).collect();
            application.steps.push(application.whole());
        }
        let topics = application.internal.iter().chain(&application.orphans);
        application.bytes =
            topics.filter_map(|topic| Some((topic.clone(), view.topic(topic)?.bytes().exact()?))).collect_tree();
        Ok(application)
    }

    /// Returns the user's topics that it has offsets of.
    pub(super) fn inputs(&self) -> Vec<&str> {
        let read: BTreeSet<&String> = self.lag.keys().map(|place| &place.topic).collect_tree();
        let is_input = |topic: &&String| {
            !self.internal.contains(topic) && self.steps.iter().any(|step| step.reads.contains(topic))
        };
        read.into_iter().filter(is_input).map(String::as_str).collect()
    }

    /// Returns the lag in a topic; None without an offset.
    pub(super) fn behind(&self, topic: &str) -> Option<Total<i64>> {
        let mut lags = self.lag.iter().filter(|(place, _)| place.topic == topic).map(|(_, lag)| *lag).peekable();
        lags.peek()?;
        Some(Total::sum(lags).partial_if(self.uncommitted.iter().any(|name| name == topic)))
    }

    fn whole(&self) -> Step {
        let reads: BTreeSet<String> = self.lag.keys().map(|place| place.topic.clone()).collect_tree();
        let changelogs = self.internal.iter().filter(|topic| topic.ends_with("-changelog")).cloned().collect();
        Step { reads: reads.into_iter().collect(), changelogs, ..Step::default() }
    }

    fn fill(&mut self, group: &StreamsGroupDescription) {
        self.state.clone_from(&group.state);
        let used = group.internal_topics();
        let named = std::mem::replace(&mut self.internal, used.iter().map(|topic| (*topic).clone()).collect());
        self.orphans = named.into_iter().filter(|topic| !used.contains(topic) && !group.is_input(topic)).collect();
        for (id, topics) in &group.subtopologies {
            self.steps.push(Step {
                id: id.clone(),
                reads: topics.sources.iter().chain(&topics.repartition_sources).cloned().collect(),
                writes: topics.repartition_sinks.clone(),
                changelogs: topics.changelogs.clone(),
                tasks: group.members.iter().filter_map(|member| member.assigned.active.get(id)).map(Vec::len).sum(),
            });
        }
        for member in &group.members {
            let Tasks { active, standby, warmup } = &member.assigned;
            let client = shown_name(&member.client, &member.id);
            let active = ids(active);
            for task in &member.progress {
                let Some(end) = task.end.filter(|end| (0..*end).contains(&task.offset) && *end < i64::MAX) else {
                    continue;
                };
                let (offset, task) = (task.offset, format!("{}_{}", task.subtopology, task.partition));
                self.restores.push(Restore {
                    is_active: active.contains(&task),
                    task,
                    client: client.clone(),
                    offset,
                    end,
                });
            }
            self.members.push(Member {
                client,
                host: member.host.clone(),
                active,
                standby: ids(standby),
                warmup: ids(warmup),
            });
        }
    }
}

fn ids(tasks: &BTreeMap<String, Vec<i32>>) -> Vec<String> {
    tasks
        .iter()
        .flat_map(|(id, partitions)| partitions.iter().map(move |partition| format!("{id}_{partition}")))
        .collect()
}

/// Returns a member's `client.id`, or its id if it has none.
fn shown_name(client: &str, id: &str) -> String {
    if client.is_empty() { id } else { client }.to_owned()
}

#[cfg(test)]
pub(super) fn sample() -> Application {
    let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
    let (by_customer, totals, seen) =
        ("fraud-by-customer-repartition", "fraud-totals-changelog", "fraud-seen-changelog");
    let old = "fraud-KSTREAM-AGGREGATE-STATE-STORE-0000000003-changelog";
    let step = |id: &str, reads, writes, changelogs| Step {
        id: id.to_owned(),
        reads: names(reads),
        writes: names(writes),
        changelogs: names(changelogs),
        tasks: 2,
    };
    let member = |number: usize| Member {
        client: format!("fraud-{number}-StreamThread-1"),
        host: format!("/10.0.4.2{number}"),
        active: vec![format!("0_{number}"), format!("1_{number}")],
        standby: vec![format!("1_{}", 1 - number)],
        warmup: Vec::new(),
    };
    let lag = [("orders", 0), ("customers", 0), (by_customer, 48_200)];
    Application {
        name: "fraud".to_owned(),
        state: "Stable".to_owned(),
        has_topology: true,
        steps: vec![
            step("0", &["orders"], &[by_customer], &[seen]),
            step("1", &[by_customer, "customers"], &[], &[totals]),
        ],
        members: vec![member(0), member(1)],
        restores: vec![Restore {
            task: "1_1".into(),
            client: member(1).client,
            is_active: true,
            offset: 610_000,
            end: 940_000,
        }],
        lag: lag.into_iter().map(|(topic, records)| (TopicPartition::new(topic, 0), Some(records))).collect(),
        uncommitted: Vec::new(),
        internal: names(&[by_customer, seen, totals]),
        orphans: names(&[old]),
        bytes: [(totals, 412_000_000), (seen, 9_100_000), (old, 88_000_000)]
            .map(|(name, size)| (name.to_owned(), size))
            .into(),
    }
}
