//! Scripts: a line that begins with `>` is a command, the lines below it are what the controller decides.

mod surveyed;
mod walks;

use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ottla_host::{Chance, Monotonic};
use ottla_messages::records::metadata::{
    EntityData, FeatureLevelRecord, MetadataRecord, PartitionChangeRecord, PartitionRecord, TopicRecord,
};
use ottla_wire::Uuid;
use ottla_wire::ids::{BrokerId, LeaderEpoch, PartitionIndex};

use super::{
    Answer, Command, ConfigChange, ConfigOperation, Controller, ElectionKind, FeatureStep, FeatureUpdate, Heartbeat,
    Moment, MorePartitions, NewAcl, NewTopic, PartitionChoice, Patience, Proposal, QuotaChange, Refusal, Registration,
    Sessions, TopicChoice, TopicReassignment,
};
use crate::acl::{Acl, Filter, FilterFault};
use crate::features;
use crate::image::partition::DIRECTORY_LOST;
use crate::image::{ConfigResource, Image, NO_LEADER, NodeEndpoint, Partition};
use crate::settings::BrokerConfig;
use crate::survey::Surveys;

/// Counts up, so that scripts say the same in every run.
struct Counting(Mutex<u8>);

impl Chance for Counting {
    fn fill(&self, concern: &'static str, bytes: &mut [u8]) {
        bytes.fill(0);
        if ["topic id", "acl id"].contains(&concern) {
            let mut next = self.0.lock().unwrap();
            *next += 1;
            bytes[15] = *next;
        }
    }
}

struct World {
    controller: Controller,
    image: Image,
    offset: i64,
    chance: Counting,
    sessions: Sessions,
    now: Monotonic,
    logs: surveyed::Logs,
    surveys: Surveys,
}

impl World {
    fn new() -> World {
        let pairs = [
            ("process.roles", "broker,controller"),
            ("node.id", "1"),
            ("controller.listener.names", "CONTROLLER"),
            ("listeners", "PLAINTEXT://:9092,CONTROLLER://:9093"),
            ("controller.quorum.bootstrap.servers", "localhost:9093"),
        ];
        let texts = pairs.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let config = BrokerConfig::parse(&BTreeMap::from(texts)).unwrap();
        let mut image = Image::default();
        let level = FeatureLevelRecord { name: "metadata.version".into(), feature_level: 33 };
        image.apply(&[MetadataRecord::FeatureLevel(level)]).unwrap();
        World {
            controller: Controller::new(&config),
            image,
            offset: 1,
            chance: Counting(Mutex::new(0)),
            sessions: Sessions::default(),
            now: Monotonic(0),
            logs: surveyed::Logs::default(),
            surveys: Surveys::automatic(),
        }
    }

    fn run(&mut self, line: &str) -> String {
        let words: Vec<&str> = line.split_whitespace().collect();
        match words[..] {
            ["as-kafka-left-it", topic, isr, elr, last] => return self.leave(topic, (isr, elr, last)),
            ["feature", name, level] => return self.set_feature(name, level),
            ["expired", broker, start] => return self.logs.expire(broker, start),
            ["holds", broker, ref log @ ..] => return self.logs.set(broker, log),
            ["survey"] => return self.survey(),
            ["elect", "unclean", ref rest @ ..] => return self.elect_unclean(partition_choice(rest)),
            ["wait", seconds] => {
                self.now = self.now + Duration::from_secs_f64(seconds.parse().unwrap());
                return String::new();
            }
            ["disconnected", broker] => {
                let id = BrokerId(broker.parse().unwrap());
                self.sessions.disconnected(id, self.image.broker(id).unwrap().epoch);
                return String::new();
            }
            ["fetched", broker] => {
                self.sessions.fetched(BrokerId(broker.parse().unwrap()), self.now);
                return String::new();
            }
            ["expire"] => {
                return match self.sessions.expire(self.now) {
                    None => "nobody is silent\n".to_owned(),
                    Some((id, epoch)) => {
                        format!("broker {id} is silent\n{}", self.decide(&Command::FenceBroker { id, epoch }))
                    }
                };
            }
            ["new-controller"] => {
                self.sessions = Sessions::begin(&self.image, self.offset - 1, Patience::default(), self.now);
                return String::new();
            }
            _ => {}
        }
        let command = self.command(&words);
        self.decide(&command)
    }

    fn decide(&mut self, command: &Command) -> String {
        if let Command::Heartbeat(beat) = command {
            self.sessions.heard(beat, self.now);
        }
        let moment = Moment {
            budget: &|_| true,
            next_offset: self.offset,
            chance: &self.chance,
            now: self.now,
            sessions: &self.sessions,
            cluster_id: "cluster",
            kraft_version: 0,
        };
        let decided = self.controller.decide(&self.image, command, moment);
        let mut out = String::new();
        match decided {
            Err(refusal) => writeln!(out, "refused {}", told(&refusal)).unwrap(),
            Ok(decision) => {
                self.image.apply(&decision.records).unwrap();
                self.sessions.follow(&decision.records, self.offset);
                self.offset += decision.records.len() as i64;
                decision.records.iter().for_each(|record| writeln!(out, "record {}", shown(record)).unwrap());
                answered(&mut out, &decision.answer);
            }
        }
        out
    }

    fn set_feature(&mut self, name: &str, level: &str) -> String {
        let level = FeatureLevelRecord { name: name.to_owned().into(), feature_level: level.parse().unwrap() };
        self.image.apply(&[MetadataRecord::FeatureLevel(level)]).unwrap();
        String::new()
    }

    /// Apache Kafka's controller has emptied the in-sync replicas of partition 0 (KIP-966).
    fn leave(&mut self, topic: &str, (isr, elr, last): (&str, &str, &str)) -> String {
        let list = |word: &str| Some(numbers(word.trim_matches('-')));
        let record = MetadataRecord::PartitionChange(PartitionChangeRecord {
            topic_id: self.image.topic(topic).unwrap().id,
            partition_id: 0,
            leader: -1,
            isr: list(isr),
            eligible_leader_replicas: list(elr),
            last_known_elr: list(last),
            ..PartitionChangeRecord::default()
        });
        self.image.apply(&[record]).unwrap();
        String::new()
    }

    fn command(&self, words: &[&str]) -> Command {
        let id = |word: &str| BrokerId(word.parse().unwrap());
        let epoch = |word: &str| self.image.broker(id(word)).map_or(-1, |broker| broker.epoch);
        match words {
            ["register", broker, rest @ ..] => Command::RegisterBroker(registration(id(broker), rest)),
            ["beat", broker, rest @ ..] => Command::Heartbeat(self.heartbeat(id(broker), rest)),
            ["fence", broker] => Command::FenceBroker { id: id(broker), epoch: epoch(broker) },
            ["propose", broker, rest @ ..] => Command::AlterPartitions {
                id: id(broker),
                epoch: epoch(broker),
                proposals: rest.iter().map(|word| self.proposal(word)).collect(),
            },
            ["unregister", broker] => Command::UnregisterBroker(id(broker)),
            ["elect", "preferred", rest @ ..] => {
                Command::ElectLeaders { kind: ElectionKind::Preferred, partitions: partition_choice(rest) }
            }
            ["reassign", rest @ ..] => Command::ReassignPartitions {
                topics: rest.iter().filter(|word| **word != "same-factor").map(|word| reassigned(word)).collect(),
                factor_may_change: !rest.contains(&"same-factor"),
            },
            ["finalize", rest @ ..] => Command::UpdateFeatures {
                updates: rest.iter().filter(|word| **word != "check").map(|word| feature(word)).collect(),
                validate_only: rest.contains(&"check"),
            },
            ["permit", rest @ ..] => Command::CreateAcls(rest.split(|word| *word == "+").map(new_acl).collect()),
            ["forget", rest @ ..] => Command::DeleteAcls(rest.split(|word| *word == "+").map(acl_filter).collect()),
            ["quota", rest @ ..] => Command::AlterQuotas {
                changes: rest.split(|word| *word == "+").map(quota_change).collect(),
                validate_only: false,
            },
            ["ids", broker] => Command::AllocateProducerIds { id: id(broker), epoch: epoch(broker) },
            ["ids-of-stranger", broker] => Command::AllocateProducerIds { id: id(broker), epoch: 999 },
            ["assign", broker, topic, partition, directory] => Command::AssignDirectories {
                id: id(broker),
                epoch: epoch(broker),
                replicas: vec![(
                    self.image.topic(topic).unwrap().id,
                    PartitionIndex(partition.parse().unwrap()),
                    if *directory == "lost" { DIRECTORY_LOST } else { Uuid([directory.parse().unwrap(); 16]) },
                )],
            },
            ["create", rest @ ..] => {
                let topics = rest.split(|word| *word == "+").map(new_topic).collect();
                Command::CreateTopics { topics, validate_only: false }
            }
            ["check", rest @ ..] => Command::CreateTopics { topics: vec![new_topic(rest)], validate_only: true },
            ["delete", names @ ..] => Command::DeleteTopics(names.iter().map(|name| choice(name)).collect()),
            ["grow", name, count, rest @ ..] => {
                let assignments = (!rest.is_empty()).then(|| rest.iter().map(|word| numbers(word)).collect());
                let topics =
                    vec![MorePartitions { name: (*name).to_owned(), count: count.parse().unwrap(), assignments }];
                Command::CreatePartitions { topics, validate_only: false }
            }
            [verb @ ("alter" | "replace"), kind, name, rest @ ..] => {
                let kind = kind_of(kind);
                let name = if *name == "-" { "" } else { name };
                let resource = ConfigResource { kind, name: name.into() };
                let operations = rest.iter().map(|word| operation(word)).collect();
                Command::AlterConfigs {
                    changes: vec![ConfigChange { resource, replaces: *verb == "replace", operations }],
                    validate_only: false,
                }
            }
            other => panic!("no such command: {other:?}"),
        }
    }
}

impl World {
    /// `fence` and `stop` are wishes, `at=offset` says how far the metadata was followed, `offline=` and `cordoned=` name
    /// directories.
    fn heartbeat(&self, id: BrokerId, words: &[&str]) -> Heartbeat {
        let mut beat = Heartbeat {
            id,
            epoch: self.image.broker(id).map_or(-1, |broker| broker.epoch),
            metadata_offset: self.offset - 1,
            wants_fence: words.contains(&"fence"),
            wants_shutdown: words.contains(&"stop"),
            offline: Vec::new(),
            cordoned: None,
        };
        for word in words {
            match word.split_once('=') {
                Some(("at", offset)) => beat.metadata_offset = offset.parse().unwrap(),
                Some(("epoch", epoch)) => beat.epoch = epoch.parse().unwrap(),
                Some(("offline", list)) => beat.offline = directories(list),
                Some(("cordoned", list)) => beat.cordoned = Some(directories(list)),
                None if ["fence", "stop"].contains(word) => {}
                other => panic!("no such part of a heartbeat: {other:?}"),
            }
        }
        beat
    }

    /// `topic:partition=1,2@7/epoch-1/partition+1/recovering`: the in-sync replicas, with broker epochs, and how far the
    /// leader's epochs are from the present ones.
    fn proposal(&self, word: &str) -> Proposal {
        let mut parts = word.split('/');
        let (place, isr) = parts.next().unwrap().split_once('=').unwrap();
        let (topic, index) = place.split_once(':').unwrap();
        let index = PartitionIndex(index.parse().unwrap());
        let present = self.image.partition(topic, index);
        let member = |text: &str| {
            let (id, epoch) = text.split_once('@').unwrap_or((text, ""));
            let id = BrokerId(id.parse().unwrap());
            let present = || self.image.broker(id).map_or(-1, |broker| broker.epoch);
            (id, epoch.parse().unwrap_or_else(|_| present()))
        };
        let mut proposal = Proposal {
            topic: self.image.topic(topic).map_or(Uuid([77; 16]), |topic| topic.id),
            index,
            leader_epoch: present.map_or(LeaderEpoch(0), |partition| partition.leader_epoch),
            partition_epoch: present.map_or(0, |partition| partition.partition_epoch),
            isr: isr.split(',').map(member).collect(),
            recovery: 0,
        };
        for part in parts {
            let step = |text: &str| text.parse::<i32>().unwrap();
            match (part.strip_prefix("epoch"), part.strip_prefix("partition")) {
                (Some(by), _) => proposal.leader_epoch.0 += step(by),
                (_, Some(by)) => proposal.partition_epoch += step(by),
                _ => proposal.recovery = 1,
            }
        }
        proposal
    }
}

/// `type pattern name principal host operation permission` with Kafka's numbers; `~` is an empty text.
fn new_acl(words: &[&str]) -> NewAcl {
    let [resource_type, pattern_type, name, principal, host, operation, permission] = words else {
        panic!("{words:?}")
    };
    let (number, text) = (|word: &str| word.parse().unwrap(), |word: &str| word.replace('~', ""));
    NewAcl {
        resource_type: number(resource_type),
        pattern_type: number(pattern_type),
        name: text(name),
        principal: text(principal),
        host: text(host),
        operation: number(operation),
        permission: number(permission),
    }
}

/// The same words as those of a new ACL; `-` is any text.
fn acl_filter(words: &[&str]) -> Result<Filter, FilterFault> {
    let [resource_type, pattern_type, name, principal, host, operation, permission] = words else {
        panic!("{words:?}")
    };
    let numbers = [resource_type, pattern_type, operation, permission].map(|word| word.parse().unwrap());
    Filter::new(numbers, [name, principal, host].map(|word| Some(*word).filter(|word| *word != "-")))
}

/// `topic:partition,partition`; all partitions without a word.
fn partition_choice(words: &[&str]) -> Option<PartitionChoice> {
    let chosen = words.iter().map(|word| word.split_once(':').unwrap());
    let chosen: Vec<_> = chosen.map(|(topic, list)| (topic.to_owned(), numbers(list))).collect();
    Some(chosen).filter(|chosen| !chosen.is_empty())
}

fn directories(list: &str) -> Vec<Uuid> {
    list.split(',').filter(|one| !one.is_empty()).map(|one| Uuid([one.parse().unwrap(); 16])).collect()
}

/// `topic:partition=brokers`; without brokers the reassignment is cancelled.
fn reassigned(word: &str) -> TopicReassignment {
    let (place, brokers) = word.split_once('=').map_or((word, None), |(place, list)| (place, Some(numbers(list))));
    let (topic, index) = place.split_once(':').unwrap();
    (topic.to_owned(), vec![(index.parse().unwrap(), brokers)])
}

/// `name=level` raises, `name=level:safe` and `name=level:unsafe` lower.
fn feature(word: &str) -> FeatureUpdate {
    let (name, level) = word.split_once('=').unwrap();
    let (level, step) = level.split_once(':').unwrap_or((level, "up"));
    let step = match step {
        "up" => Some(FeatureStep::Upgrade),
        "safe" => Some(FeatureStep::SafeDowngrade),
        "unsafe" => Some(FeatureStep::UnsafeDowngrade),
        _ => None,
    };
    FeatureUpdate { name: name.to_owned(), level: level.parse().unwrap(), step }
}

fn kind_of(word: &str) -> i8 {
    match word {
        "topic" => ConfigResource::TOPIC,
        "broker" => ConfigResource::BROKER,
        "group" => ConfigResource::GROUP,
        number => number.parse().unwrap(),
    }
}

/// `name=value` sets, `name` deletes, `name+=value` appends, `name-=value` subtracts.
fn operation(word: &str) -> (String, ConfigOperation, Option<String>) {
    let Some((name, value)) = word.split_once('=') else {
        return (word.to_owned(), ConfigOperation::Delete, None);
    };
    let (name, operation) = match name.strip_suffix('+') {
        Some(name) => (name, ConfigOperation::Append),
        None => match name.strip_suffix('-') {
            Some(name) => (name, ConfigOperation::Subtract),
            None => (name, ConfigOperation::Set),
        },
    };
    (name.to_owned(), operation, Some(value.to_owned()))
}

fn registration(id: BrokerId, words: &[&str]) -> Registration {
    let mut wanted = Registration {
        id,
        cluster_id: "cluster".to_owned(),
        incarnation: Uuid([id.0 as u8; 16]),
        endpoints: vec![NodeEndpoint {
            listener: "PLAINTEXT".to_owned(),
            host: "localhost".to_owned(),
            port: 9092,
            security_protocol: 0,
        }],
        features: features::supported(),
        rack: None,
        directories: vec![Uuid([100 + id.0 as u8; 16])],
        previous_epoch: -1,
        is_migrating: false,
        is_own_process: words.contains(&"own"),
    };
    for word in words {
        match word.split_once('=') {
            Some(("rack", rack)) => wanted.rack = Some(rack.to_owned()),
            Some(("process", number)) => wanted.incarnation = Uuid([number.parse().unwrap(); 16]),
            Some(("was", epoch)) => wanted.previous_epoch = epoch.parse().unwrap(),
            Some(("dirs", numbers)) => wanted.directories = directories(numbers),
            Some(("cluster", id)) => wanted.cluster_id = id.to_owned(),
            Some(("without", feature)) => drop(wanted.features.remove(feature)),
            None if *word == "own" => {}
            other => panic!("no such part of a registration: {other:?}"),
        }
    }
    wanted
}

fn new_topic(words: &[&str]) -> NewTopic {
    let mut topic = NewTopic { partitions: -1, replication_factor: -1, ..NewTopic::default() };
    for word in words {
        match word.split_once('=') {
            None => topic.name = word.replace('~', ""),
            Some(("partitions", count)) => topic.partitions = count.parse().unwrap(),
            Some(("replicas", count)) => topic.replication_factor = count.parse().unwrap(),
            Some(("on", list)) => {
                let (index, brokers) = list.split_once(':').unwrap();
                topic.assignments.push((index.parse().unwrap(), numbers(brokers)));
            }
            Some((name, value)) => {
                topic.configs.push((name.to_owned(), Some(value.to_owned()).filter(|value| value != "null")));
            }
        }
    }
    topic
}

fn numbers(list: &str) -> Vec<i32> {
    list.split(',').filter(|word| !word.is_empty()).map(|word| word.parse().unwrap()).collect()
}

fn choice(word: &str) -> TopicChoice {
    match word.strip_prefix('#') {
        Some(number) => {
            let mut bytes = [0; 16];
            bytes[15] = number.parse().unwrap();
            TopicChoice { name: None, id: Uuid::from_chance(bytes) }
        }
        None => TopicChoice { name: Some(word.to_owned()), id: Uuid::ZERO },
    }
}

fn told(refusal: &Refusal) -> String {
    format!("{:?} {}", refusal.code, refusal.message.as_deref().unwrap_or("-"))
}

fn short(id: &Uuid) -> String {
    format!("#{}", id.0[15])
}

fn shown(record: &MetadataRecord<'_>) -> String {
    match record {
        MetadataRecord::Topic(one) => format!("topic {} {}", one.name, short(&one.topic_id)),
        MetadataRecord::RemoveTopic(one) => format!("remove {}", short(&one.topic_id)),
        MetadataRecord::Partition(one) => format!(
            "partition {}-{} replicas {:?} isr {:?} leader {} dirs {:?}{}",
            short(&one.topic_id),
            one.partition_id,
            one.replicas,
            one.isr,
            one.leader,
            one.directories.iter().map(|id| id.0[15]).collect::<Vec<_>>(),
            if one.leader_epoch > 0 { format!(" epoch {}", one.leader_epoch) } else { String::new() }
        ),
        MetadataRecord::PartitionChange(one) => format!(
            "change {}-{} leader {} isr {:?} dirs {:?}{}{}",
            short(&one.topic_id),
            one.partition_id,
            one.leader,
            one.isr,
            one.directories.as_ref().map(|ids| ids.iter().map(|id| id.0[15]).collect::<Vec<_>>()),
            [
                ("elr", &one.eligible_leader_replicas),
                ("last", &one.last_known_elr),
                ("replicas", &one.replicas),
                ("adding", &one.adding_replicas),
                ("removing", &one.removing_replicas),
            ]
            .iter()
            .filter_map(|(name, list)| Some(format!(" {name} {:?}", list.as_ref()?)))
            .collect::<String>(),
            match one.leader_recovery_state {
                1 => " recovering",
                0 => " recovered",
                _ => "",
            }
        ),
        MetadataRecord::Config(one) => {
            format!("config {} {:?} {}={:?}", one.resource_type, one.resource_name, one.name, one.value)
        }
        MetadataRecord::RegisterBroker(one) => {
            format!("broker {} epoch {} fenced {} rack {:?}", one.broker_id, one.broker_epoch, one.fenced, one.rack)
        }
        MetadataRecord::BrokerRegistrationChange(one) => {
            let shown =
                |name: &str, ids: &[Uuid]| format!(" {name} {:?}", ids.iter().map(|id| id.0[15]).collect::<Vec<_>>());
            format!(
                "broker {} fenced {} stopping {}{}{}",
                one.broker_id,
                one.fenced,
                one.in_controlled_shutdown,
                if one.log_dirs.is_empty() { String::new() } else { shown("dirs", &one.log_dirs) },
                one.cordoned_log_dirs.as_ref().map(|ids| shown("cordoned", ids)).unwrap_or_default()
            )
        }
        MetadataRecord::ClearElr(one) => format!("clear eligible leaders of {:?}", one.topic_name),
        MetadataRecord::AccessControlEntry(one) => {
            let acl = Acl::of_record(one).unwrap();
            format!("acl {} {}", short(&one.id), acl_text(&acl))
        }
        MetadataRecord::RemoveAccessControlEntry(one) => format!("remove acl {}", short(&one.id)),
        MetadataRecord::ClientQuota(one) => {
            let part = |part: &EntityData<'_>| format!("{}={:?}", part.entity_type, part.entity_name.as_deref());
            let entity: Vec<String> = one.entity.iter().map(part).collect();
            let value = if one.remove { "removed".to_owned() } else { one.value.to_string() };
            format!("quota {} of {} {value}", one.key, entity.join(" "))
        }
        MetadataRecord::ProducerIds(one) => format!("producer ids next {}", one.next_producer_id),
        other => format!("{other:?}"),
    }
}

/// `user=alice client-id=* producer_byte_rate:5`: the default is `*`, no value removes.
fn quota_change(words: &[&str]) -> QuotaChange {
    let part = |(kind, name): (&str, &str)| (kind.to_owned(), (name != "*").then(|| name.to_owned()));
    let quota = |(key, value): (&str, &str)| (key.to_owned(), value.parse().ok());
    QuotaChange {
        entity: words.iter().filter_map(|word| word.split_once('=')).map(part).collect(),
        quotas: words.iter().filter_map(|word| word.split_once(':')).map(quota).collect(),
    }
}

fn acl_text(acl: &Acl) -> String {
    let Acl { resource_type, pattern_type, name, principal, host, operation, permission } = acl;
    format!("{permission} {operation} on {pattern_type} {resource_type} {name} to {principal} from {host}")
}

fn answered(out: &mut String, answer: &Answer) {
    let mut line = |what: &dyn std::fmt::Display, outcome: Result<String, &Refusal>| {
        let text = outcome.unwrap_or_else(|refusal| format!("refused {}", told(refusal)));
        writeln!(out, "answer {what}: {text}").unwrap();
    };
    match answer {
        Answer::Done => line(&"-", Ok("done".to_owned())),
        Answer::Registered { epoch } => line(&"-", Ok(format!("epoch {epoch}"))),
        Answer::Heartbeat(may) => {
            let words =
                [(may.is_caught_up, "caught up"), (may.is_fenced, "fenced"), (may.should_shut_down, "may stop")];
            let words: Vec<&str> = words.iter().filter(|(is_so, _)| *is_so).map(|(_, word)| *word).collect();
            line(&"-", Ok(words.join(", ")));
        }
        Answer::AlteredPartitions(outcomes) => outcomes.iter().for_each(|outcome| {
            let refused = outcome.as_ref().err().map(|code| Refusal::from(*code));
            let state = |one: &super::AcceptedIsr| {
                format!(
                    "leader {} epoch {} isr {:?} partition epoch {}",
                    one.leader, one.leader_epoch, one.isr, one.partition_epoch
                )
            };
            line(&"-", outcome.as_ref().map(state).map_err(|_| refused.as_ref().unwrap()));
        }),
        Answer::AssignedDirectories(outcomes) => outcomes.iter().for_each(|outcome| {
            let refused = outcome.err().map(Refusal::from);
            line(&"-", outcome.map(|()| "done".to_owned()).map_err(|_| refused.as_ref().unwrap()));
        }),
        Answer::Quotas(outcomes) => {
            outcomes.iter().for_each(|outcome| line(&"-", outcome.as_ref().map(|()| "done".to_owned())));
        }
        Answer::Token(token) => line(&"-", Ok(format!("token of {}", token.owner))),
        Answer::TokenEnd(end) => line(&"-", Ok(format!("until {end}"))),
        Answer::CreatedAcls(outcomes) => {
            outcomes.iter().for_each(|outcome| line(&"-", outcome.as_ref().map(|()| "done".to_owned())));
        }
        Answer::DeletedAcls(outcomes) => outcomes.iter().for_each(|outcome| {
            let removed = |acls: &Vec<Arc<Acl>>| acls.iter().map(|acl| acl_text(acl)).collect::<Vec<_>>().join("; ");
            line(&"-", outcome.as_ref().map(removed));
        }),
        Answer::ProducerIds(first) => line(&"-", Ok(format!("from {first}"))),
        Answer::CreatedTopics(outcomes) => outcomes.iter().for_each(|(name, outcome)| {
            let made = |one: &super::CreatedTopic| {
                format!("{} partitions {} replicas {}", short(&one.id), one.partitions, one.replication_factor)
            };
            line(name, outcome.as_ref().map(made));
        }),
        Answer::DeletedTopics(outcomes) => outcomes.iter().for_each(|one| {
            let what = format!("{} {}", one.name.as_deref().unwrap_or("-"), short(&one.id));
            line(&what, one.outcome.as_ref().map(|()| "deleted".to_owned()));
        }),
        Answer::MorePartitions(outcomes) => {
            outcomes.iter().for_each(|(name, outcome)| line(name, outcome.as_ref().map(|()| "done".to_owned())))
        }
        Answer::Partitions(outcomes) => outcomes.iter().for_each(|(topic, partitions)| {
            for (index, outcome) in partitions {
                line(&format_args!("{topic}-{index}"), outcome.as_ref().map(|()| "done".to_owned()));
            }
        }),
        Answer::Configs(outcomes) => outcomes
            .iter()
            .for_each(|(resource, outcome)| line(&resource.name, outcome.as_ref().map(|()| "done".to_owned()))),
        Answer::Users(outcomes) => {
            outcomes.iter().for_each(|(user, outcome)| line(user, outcome.as_ref().map(|()| "done".to_owned())))
        }
    }
}

#[test]
fn scripts_have_the_outcomes_that_they_state() {
    ottla_sim::scripts!("controller/tests", Prompt).check_all(World::new, World::run);
}

#[test]
fn brokers_without_mirrors_and_mirror_topics_exclude_each_other() {
    let mut old = registration(BrokerId(2), &[]);
    old.features.remove(crate::mirror::FEATURE);
    let old = Command::RegisterBroker(old);
    let create = "create t replicas=1 ottla.mirror.name=east ottla.mirror.state=mirroring";
    let mut world = World::new();
    for line in ["register 1", "beat 1", "alter broker - ottla.mirror.east.bootstrap.servers=a:1", create] {
        world.run(line);
    }
    assert!(world.decide(&old).starts_with("refused UNSUPPORTED_VERSION"));
    world.run("delete t");
    assert!(world.decide(&old).starts_with("record broker 2"));
    assert!(world.run(create).contains("Broker 2 does not support mirrors"));
}

#[test]
fn a_command_makes_no_more_records_than_the_limit() {
    let mut world = World::new();
    world.run("register 1");
    world.run("beat 1");
    assert!(world.run("create big partitions=10001").starts_with("refused POLICY_VIOLATION Excessively"));
    assert!(world.run("create big partitions=10000").starts_with("refused POLICY_VIOLATION Unable"));
    assert!(world.run("create big partitions=9999").ends_with("partitions 9999 replicas 1\n"));
    assert!(world.run("grow big 2000000000").starts_with("refused POLICY_VIOLATION"));
}

#[test]
fn many_names_collide_as_few_do() {
    let mut world = World::new();
    world.run("register 1");
    world.run("beat 1");
    world.run("create my.topic");
    let many: Vec<String> = (0..30).map(|at| format!("t{at}")).collect();
    let out = world.run(&format!("create my_topic + {}", many.join(" + ")));
    assert!(out.contains("answer my_topic: refused INVALID_TOPIC_EXCEPTION Topic 'my_topic' collides"), "{out}");
    assert_eq!(world.image.topic_count(), 31);
}

/// 100,000 partitions with three replicas each on five brokers, in topics of a thousand partitions.
fn large() -> World {
    let mut world = World::new();
    for id in 1..=5 {
        world.run(&format!("register {id}"));
        world.run(&format!("beat {id}"));
    }
    for topic in 0..100_u8 {
        let id = Uuid([topic + 100; 16]);
        let name = format!("t{topic}");
        let mut records = vec![MetadataRecord::Topic(TopicRecord { name: name.into(), topic_id: id })];
        records.extend((0..1_000).map(|index| {
            let replicas: Vec<i32> = (0..3).map(|at| (index + at) % 5 + 1).collect();
            let leader = replicas[0];
            let directories = replicas.iter().map(|id| Uuid([100 + *id as u8; 16])).collect();
            let isr = replicas.clone();
            let record = PartitionRecord {
                partition_id: index,
                topic_id: id,
                replicas,
                isr,
                leader,
                directories,
                ..Default::default()
            };
            MetadataRecord::Partition(record)
        }));
        world.image.apply(&records).unwrap();
    }
    world
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the time is printed, nothing depends on it")]
fn the_death_of_a_broker_is_decided_at_once_among_100_000_partitions() {
    let mut world = large();
    let moment = Moment {
        budget: &|_| true,
        next_offset: 100,
        chance: &world.chance,
        now: world.now,
        sessions: &world.sessions,
        cluster_id: "cluster",
        kraft_version: 0,
    };
    let epoch = world.image.broker(BrokerId(1)).unwrap().epoch;
    let begun = std::time::Instant::now();
    let decision =
        world.controller.decide(&world.image, &Command::FenceBroker { id: BrokerId(1), epoch }, moment).unwrap();
    let decided = begun.elapsed();
    world.image.apply(&decision.records).unwrap();
    println!("decided in {decided:?}, applied in {:?}", begun.elapsed() - decided);
    // Three fifths of the partitions, the broker itself, and the transaction around them.
    assert_eq!(decision.records.len(), 60_000 + 1 + 2);
    assert!(matches!(decision.records[0], MetadataRecord::BeginTransaction(_)));
    let leads = |partition: &Partition| partition.leader == BrokerId(1) || partition.leader == NO_LEADER;
    assert!(!world.image.topics().any(|topic| topic.partitions.values().any(leads)));
}
