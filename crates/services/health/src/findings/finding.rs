//! A finding: its name and severity, its object, the consequence, and the next command.

use super::Kind;
use crate::facts::{Facts, PartitionFacts, Subject, TopicFacts};
use std::sync::Arc;

/// Something that needs the operator, or that could not be read.
#[derive(Clone, Debug)]
pub struct Finding {
    /// The rule that has found it.
    pub kind: Kind,
    /// How urgent it is.
    pub severity: Severity,
    /// What it is about.
    pub object: Object,
    /// The topics whose users notice it. Those of users come before the internal ones.
    pub affected: Vec<Affected>,
    /// What holds, without a full stop.
    pub sentence: String,
    /// The figures behind it, the consequence for users, and the remedy.
    pub evidence: String,
    /// The command that shows more, without the options of its connection. It changes nothing.
    pub command: String,
}

/// The severities, the worst first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Severity {
    /// Records are lost or cannot be written, or soon will be.
    Critical,
    /// Clients are served, but something is at risk or late.
    Warning,
    /// A fact could not be read.
    Unknown,
    /// It may be intended, and the cluster counts as healthy. Only [`notices`](super::notices) returns it.
    Notice,
}

/// What a finding is about.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Object {
    /// The cluster, or several of its topics.
    Cluster,
    /// A broker, a topic or a group.
    Part(Subject),
    /// A job by its name. The kind of the finding has the kind of the job.
    Job(String),
}

/// A topic that a finding affects.
#[derive(Clone, Debug)]
pub struct Affected {
    /// Its name.
    pub topic: Arc<str>,
    /// Empty for the topic as a whole.
    pub partitions: Vec<i32>,
}

impl Severity {
    /// Returns its name in JSON and in the metric.
    pub fn name(self) -> &'static str {
        match self {
            Severity::Critical => "critical",
            Severity::Warning => "warning",
            Severity::Unknown => "unknown",
            Severity::Notice => "notice",
        }
    }
}

impl Object {
    /// Returns its name in the metric and in `--ignore`. That of the cluster is empty.
    pub fn name(&self) -> String {
        match self {
            Object::Cluster => String::new(),
            Object::Part(Subject::Broker(id)) => id.to_string(),
            Object::Part(Subject::Topic(name) | Subject::Group(name)) => name.to_string(),
            Object::Job(name) => name.clone(),
        }
    }
}

impl Finding {
    /// Returns a finding about the cluster.
    pub(super) fn new(kind: Kind, severity: Severity, sentence: &str, evidence: &str, command: &str) -> Finding {
        Finding {
            kind,
            severity,
            object: Object::Cluster,
            affected: Vec::new(),
            sentence: sentence.to_owned(),
            evidence: evidence.to_owned(),
            command: command.to_owned(),
        }
    }

    pub(super) fn about(self, subject: Subject) -> Finding {
        Finding { object: Object::Part(subject), ..self }
    }

    pub(super) fn affecting(self, affected: Vec<Affected>) -> Finding {
        Finding { affected, ..self }
    }

    /// Returns the broker, topic or group whose page shows it.
    pub fn subject(&self) -> Option<Subject> {
        match (&self.object, self.affected.as_slice()) {
            (Object::Part(subject), _) => Some(subject.clone()),
            (Object::Job(_), [only]) => Some(Subject::Topic(only.topic.clone())),
            (Object::Job(_) | Object::Cluster, _) => None,
        }
    }

    /// Returns whether it affects a topic, or one of its partitions.
    pub fn affects(&self, topic: &str, partition: Option<i32>) -> bool {
        let mut own = self.affected.iter().filter(|it| *it.topic == *topic);
        matches!(self.kind, Kind::ClusterUnreachable | Kind::NoActiveController | Kind::NotChecked)
            || own.any(|it| it.partitions.is_empty() || partition.is_none_or(|number| it.partitions.contains(&number)))
    }
}

impl Affected {
    pub(super) fn whole(topic: &Arc<str>) -> Affected {
        Affected { topic: topic.clone(), partitions: Vec::new() }
    }

    /// Returns the partitions for which `is_hit` holds.
    pub(super) fn among(facts: &Facts, is_hit: &dyn Fn(&TopicFacts, &PartitionFacts) -> bool) -> Vec<Affected> {
        let ordered = [false, true].map(|internal| facts.topics.iter().filter(move |it| it.is_internal == internal));
        let all = ordered.into_iter().flatten().map(|topic| {
            let hit = (0..).zip(&topic.partitions).filter(|(_, partition)| is_hit(topic, partition));
            Affected { topic: topic.name.clone(), partitions: hit.map(|(number, _)| number).collect() }
        });
        all.filter(|it| !it.partitions.is_empty()).collect()
    }

    pub(super) fn count(affected: &[Affected]) -> usize {
        affected.iter().map(|it| it.partitions.len()).sum()
    }

    pub(super) fn names(affected: &[Affected]) -> Vec<String> {
        affected.iter().map(|it| it.topic.to_string()).collect()
    }
}
