//! How many partitions the topics of an application have, and so how many tasks there are.

use crate::plan::{Kind, Plan, Target, Topic};
use crate::stores::{StoreSpec, changelog_of};
use ottla_host::CollectTree;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::OnceLock;

/// A task: a sub-topology for one partition number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct TaskId {
    /// Number of the sub-topology in `describe()`.
    pub(crate) group: usize,
    pub(crate) partition: i32,
}

impl fmt::Display for TaskId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}_{}", self.group, self.partition)
    }
}

/// The tasks of a sub-topology.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(crate) struct Group {
    /// Topics that it reads, with their partitions.
    pub(crate) inputs: BTreeMap<String, i32>,
    /// One for each partition of its largest topic; 0 for a global table, which has no tasks.
    pub(crate) tasks: i32,
}

/// A topic that the application makes for itself.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct InternalTopic {
    pub(crate) name: String,
    pub(crate) partitions: i32,
    /// The store of a changelog topic; None for a repartition topic.
    pub(crate) store: Option<StoreSpec>,
}

/// All tasks and internal topics.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(crate) struct Shape {
    pub(crate) groups: Vec<Group>,
    pub(crate) internal: Vec<InternalTopic>,
    /// Topics of global tables.
    pub(crate) global: BTreeMap<String, i32>,
    /// Topics that sinks write to, as far as they exist.
    pub(crate) outputs: BTreeMap<String, i32>,
    /// The shape after topics have come that match a pattern. Tasks that run go on with their own inputs until they begin again.
    later: OnceLock<Box<Shape>>,
}

/// Why an application cannot run on the topics that exist.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ShapeError {
    /// A topic is missing.
    #[error("topic {topic} does not exist: create it before the application starts")]
    Missing {
        /// The topic.
        topic: String,
    },
    /// Topics that are joined have different numbers of partitions, so equal keys do not meet.
    #[error(
        "{one} has {one_count} partitions and {other} has {other_count}, but they are joined: give them equal numbers, or put .repartition() before the join"
    )]
    Unlike {
        /// One topic.
        one: String,
        /// Its partitions.
        one_count: i32,
        /// The other topic.
        other: String,
        /// Its partitions.
        other_count: i32,
    },
    /// Two sources have patterns that match one topic.
    #[error("topic {topic} matches the patterns of two sources: each topic can have one")]
    Twice {
        /// The topic.
        topic: String,
    },
    /// The partitions of a repartition topic are not known, because no topic matches yet.
    #[error("no topic matches {pattern}, so that repartition topics cannot be made: create one, or set .partitions()")]
    Unmatched {
        /// The pattern.
        pattern: String,
    },
    /// The number of partitions of a repartition topic depends on itself.
    #[error("the partitions of {topic} cannot be counted, because it is written from nothing but itself")]
    Circular {
        /// The topic.
        topic: String,
    },
}

impl Shape {
    /// Works out the shape from the partitions of the user's topics.
    pub(crate) fn new(
        plan: &Plan,
        application: &str,
        partitions: &dyn Fn(&str) -> Option<i32>,
    ) -> Result<Shape, ShapeError> {
        let chosen = plan.partitions.iter().map(|(topic, count)| (topic.as_str(), *count));
        let mut counting = Counting { plan, counts: chosen.collect_tree() };
        counting.outer(partitions)?;
        counting.inner()?;
        counting.together()?;
        let count = |topic: &Topic| counting.counts[topic.name.as_str()];
        let mut shape = Shape::default();
        for group in &plan.groups {
            let topics = group.iter().flat_map(|id| plan.topics(*id));
            let inputs: BTreeMap<String, i32> =
                topics.map(|topic| (topic.full_name(application), count(topic))).collect_tree();
            if plan.is_global(group) {
                shape.global.extend(inputs);
                shape.groups.push(Group::default());
                continue;
            }
            let tasks = inputs.values().copied().max().unwrap_or_default();
            if tasks == 0 {
                // No topic matches yet. The changelogs are made when one does.
                shape.groups.push(Group { inputs, tasks });
                continue;
            }
            let stores: BTreeSet<&String> = group.iter().flat_map(|id| &plan.processors[*id].stores).collect_tree();
            for store in plan.stores.iter().filter(|store| stores.contains(&store.name) && store.logged) {
                let name = changelog_of(application, &store.name);
                shape.internal.push(InternalTopic { name, partitions: tasks, store: Some(store.clone()) });
            }
            shape.groups.push(Group { inputs, tasks });
        }
        for topic in plan.outputs() {
            let known = counting.counts.get(topic.name.as_str()).copied();
            if let Some(count) = known.or_else(|| partitions(&topic.name).filter(|_| !topic.internal)) {
                shape.outputs.insert(topic.full_name(application), count);
            }
        }
        let repartitions = plan.processors.iter().flat_map(|processor| match &processor.kind {
            Kind::Source(topics) => topics.as_slice(),
            Kind::Pattern(_) | Kind::GlobalSource(_) | Kind::Inner | Kind::Sink(_) => &[],
        });
        for topic in repartitions.filter(|topic| topic.internal) {
            let name = topic.full_name(application);
            shape.internal.push(InternalTopic { name, partitions: count(topic), store: None });
        }
        Ok(shape)
    }

    /// Returns the newest shape.
    pub(crate) fn newest(&self) -> &Shape {
        let mut shape = self;
        while let Some(later) = shape.later.get() {
            shape = later;
        }
        shape
    }

    /// Returns how often the shape was replaced.
    pub(crate) fn changes(&self) -> usize {
        std::iter::successors(self.later.get(), |shape| shape.later.get()).count()
    }

    /// Replaces the newest shape if it has other inputs. Returns whether it has.
    pub(crate) fn replace(&self, shape: Shape) -> bool {
        let newest = self.newest();
        newest.groups != shape.groups && newest.later.set(Box::new(shape)).is_ok()
    }

    /// Returns all tasks.
    pub(crate) fn tasks(&self) -> impl Iterator<Item = TaskId> + '_ {
        let groups = self.newest().groups.iter().enumerate();
        groups.flat_map(|(group, known)| (0..known.tasks).map(move |partition| TaskId { group, partition }))
    }

    /// Returns the partitions that a task reads.
    pub(crate) fn inputs(&self, task: TaskId) -> impl Iterator<Item = (&str, i32)> + '_ {
        let topics = self.newest().groups[task.group].inputs.iter().filter(move |(_, count)| task.partition < **count);
        topics.map(move |(topic, _)| (topic.as_str(), task.partition))
    }

    /// Returns the task that reads a partition.
    pub(crate) fn task_of(&self, topic: &str, partition: i32) -> Option<TaskId> {
        let group = self.newest().groups.iter().position(|group| group.inputs.contains_key(topic))?;
        Some(TaskId { group, partition })
    }
}

struct Counting<'a> {
    plan: &'a Plan,
    /// Partitions by the topic's name in the topology.
    counts: BTreeMap<&'a str, i32>,
}

impl<'a> Counting<'a> {
    fn sources(&self) -> impl Iterator<Item = &'a Topic> + use<'a> {
        let plan = self.plan;
        (0..plan.processors.len()).flat_map(move |id| plan.topics(id))
    }

    fn outer(&mut self, partitions: &dyn Fn(&str) -> Option<i32>) -> Result<(), ShapeError> {
        for topic in self.sources().filter(|topic| !topic.internal) {
            let count = partitions(&topic.name).ok_or_else(|| ShapeError::Missing { topic: topic.name.clone() })?;
            if self.counts.insert(&topic.name, count).is_some() {
                return Err(ShapeError::Twice { topic: topic.name.clone() });
            }
        }
        Ok(())
    }

    /// A repartition topic has as many partitions as the largest topic of the sub-topologies that write to it.
    fn inner(&mut self) -> Result<(), ShapeError> {
        loop {
            let open: Vec<&Topic> =
                self.sources().filter(|topic| !self.counts.contains_key(topic.name.as_str())).collect();
            let Some(first) = open.first() else { return Ok(()) };
            let found: Vec<(&'a str, i32)> =
                open.iter().filter_map(|topic| Some((topic.name.as_str(), self.writers_of(topic)?))).collect();
            let mut patterns = self.plan.patterns().filter(|pattern| pattern.topics().is_empty());
            if let (true, Some(pattern)) = (found.is_empty(), patterns.next()) {
                return Err(ShapeError::Unmatched { pattern: pattern.text.name.clone() });
            }
            if found.is_empty() {
                return Err(ShapeError::Circular { topic: first.name.clone() });
            }
            self.counts.extend(found);
        }
    }

    fn writers_of(&self, topic: &Topic) -> Option<i32> {
        let writes = |id: &usize| matches!(&self.plan.processors[*id].kind, Kind::Sink(Target::Topic(target)) if target == topic);
        let groups = self.plan.groups.iter().filter(|group| group.iter().any(writes));
        let inputs = groups.flatten().flat_map(|id| self.plan.topics(*id));
        inputs.filter_map(|input| self.counts.get(input.name.as_str()).copied()).max()
    }

    /// Topics that are joined need equal numbers. Those of the application follow those of the user, unless he has chosen theirs.
    fn together(&mut self) -> Result<(), ShapeError> {
        for names in &self.plan.together {
            let sources = self.plan.processors.iter().enumerate();
            let sources = sources.filter(|(_, processor)| names.contains(&*processor.name));
            let topics: Vec<&'a Topic> = sources.flat_map(|(id, _)| self.plan.topics(id)).collect();
            let is_given = |topic: &&&Topic| !topic.internal || self.plan.partitions.contains_key(&topic.name);
            let outer: Vec<&str> = topics.iter().filter(is_given).map(|topic| topic.name.as_str()).collect();
            if let [one, rest @ ..] = outer.as_slice()
                && let Some(other) = rest.iter().find(|other| self.counts[**other] != self.counts[one])
            {
                return Err(ShapeError::Unlike {
                    one: (*one).to_owned(),
                    one_count: self.counts[one],
                    other: (*other).to_owned(),
                    other_count: self.counts[other],
                });
            }
            let largest = topics.iter().map(|topic| self.counts[topic.name.as_str()]).max();
            let Some(count) = outer.first().map(|topic| self.counts[topic]).or(largest) else { continue };
            self.counts.extend(topics.iter().map(|topic| (topic.name.as_str(), count)));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::{Shape, ShapeError, TaskId};
    use crate::{StreamsBuilder, Topology};

    fn shape(topology: &Topology) -> Result<Shape, ShapeError> {
        Shape::new(&topology.0, "app", &|topic| match topic {
            "four" | "also-four" => Some(4),
            "six" => Some(6),
            _ => None,
        })
    }

    #[test]
    fn internal_topics_have_the_partitions_of_the_topics_that_fill_them() {
        let builder = StreamsBuilder::new();
        builder.stream::<(), String>("six").group_by(|_, word| word.clone()).count().named("counts").to("out");
        let shape = shape(&builder.build().unwrap()).unwrap();
        let internal: Vec<_> = shape.internal.iter().map(|topic| (topic.name.as_str(), topic.partitions)).collect();
        assert_eq!(internal, [("app-counts-changelog", 6), ("app-counts-repartition", 6)]);
        assert_eq!(shape.tasks().count(), 12);
        assert_eq!(shape.task_of("app-counts-repartition", 5), Some(TaskId { group: 1, partition: 5 }));
        assert_eq!(shape.inputs(TaskId { group: 0, partition: 5 }).collect::<Vec<_>>(), [("six", 5)]);
    }

    #[test]
    fn a_repartition_topic_follows_the_table_that_it_is_joined_with() {
        let builder = StreamsBuilder::new();
        let table = builder.table::<String, String>("four");
        builder
            .stream::<String, String>("six")
            .select_key(|_, value| value.clone())
            .join_table(&table, |_, value, row| format!("{value}{row}"))
            .to("out");
        let shape = shape(&builder.build().unwrap()).unwrap();
        let repartition = shape.internal.iter().find(|topic| topic.name.ends_with("-repartition")).unwrap();
        assert_eq!(repartition.partitions, 4);
    }

    #[test]
    fn a_repartition_topic_has_the_partitions_that_the_user_wants_unless_a_join_needs_others() {
        let joined = |partitions: u16| {
            let builder = StreamsBuilder::new();
            let table = builder.table::<String, String>("four");
            let wide = builder.stream::<String, String>("six").repartition().partitions(partitions).named("wide");
            wide.join_table(&table, |_, value, _| value.clone()).to("out");
            shape(&builder.build().unwrap())
        };
        let fits = joined(4).unwrap().internal;
        assert!(fits.iter().any(|topic| topic.name == "app-wide-repartition" && topic.partitions == 4));
        let refused = joined(12).unwrap_err().to_string();
        assert!(refused.contains("wide-repartition has 12"), "{refused}");
    }

    #[test]
    fn joined_topics_with_unlike_partitions_and_missing_topics_are_refused_by_name() {
        let joined = |other: &str| {
            let builder = StreamsBuilder::new();
            let table = builder.table::<String, String>(other);
            builder.stream::<String, String>("six").join_table(&table, |_, value, _| value.clone()).to("out");
            shape(&builder.build().unwrap()).unwrap_err().to_string()
        };
        assert!(joined("four").contains("six has 6"), "{}", joined("four"));
        assert!(joined("four").contains("four has 4"), "{}", joined("four"));
        assert!(joined("lost").starts_with("topic lost does not exist"));
    }
}
