//! The page on which a person acts on a finding.

use crate::cluster::facts::{Facts, Subject};
use crate::parts::segment;
use ottla_health::findings::{Finding, Kind, Object};
use ottla_health::jobs::JobKind;

/// A link within a cluster.
pub(crate) struct Step {
    pub(crate) label: &'static str,
    pub(crate) path: String,
}

impl Step {
    pub(crate) fn of(facts: &Facts, finding: &Finding) -> Step {
        let to = |label, path: &str| Step { label, path: path.to_owned() };
        let own = |label| Step { label, path: own_page(&finding.object) };
        let first = finding.affected.first().map_or("", |affected| &*affected.topic);
        let topic = |label, rest: &str| Step { label, path: format!("/topics/{}{rest}", segment(first)) };
        let is_served = || facts.topic(first).is_some_and(|it| it.partitions.iter().all(|own| own.log.is_some()));
        let has_many = finding.affected.len() > 1;
        match finding.kind {
            Kind::ClusterUnreachable | Kind::NoActiveController | Kind::EligibleLeadersOff => {
                to("See the brokers", "/brokers")
            }
            Kind::ConnectionsFull
            | Kind::RecordsRemoved
            | Kind::CompactionStopped
            | Kind::DeletionHeld
            | Kind::SegmentDamaged
            | Kind::CertificateRefused
            | Kind::GroupsFileRefused
            | Kind::AuditStuck
            | Kind::AuditDropped
            | Kind::AuditMismatch
            | Kind::MemoryFull
            | Kind::SchemaCheckStopped
            | Kind::TelemetryLost
            | Kind::ServerDown
            | Kind::StrayLogs
            | Kind::MountUnused
            | Kind::IdsFilling
            | Kind::IdsFull
            | Kind::ClockWrong
            | Kind::BrokerBehindMetadata
            | Kind::DiskMoveFailed => own("See the broker"),
            Kind::QuorumIncomplete | Kind::ControllerWithoutVote => to("See the quorum", "/brokers"),
            Kind::BrokerSlow | Kind::BrokerSaturated | Kind::CertificateExpiring => to("Compare brokers", "/brokers"),
            Kind::BrokerDown if finding.affected.is_empty() => own("See the broker"),
            Kind::BrokerDown | Kind::BrokerSilent | Kind::BrokerOutOfSync => own("See its partitions"),
            Kind::DiskFailed | Kind::DiskHung | Kind::DiskFull | Kind::DiskFilling => own("See its topics"),
            Kind::WritesStopped | Kind::NoLeader | Kind::BelowMinIsr if has_many => {
                to("See the topics", "/topics?sort=-state")
            }
            Kind::SingleReplica if has_many => to("See the topics", "/topics?sort=replicas"),
            Kind::SingleReplica if is_served() => topic("Change the replication factor", "/replication"),
            Kind::WritesStopped
            | Kind::NoLeader
            | Kind::BelowMinIsr
            | Kind::SingleReplica
            | Kind::GroupOnePartition
            | Kind::Job(JobKind::Tier | JobKind::Table, _) => topic("See the partitions", "/partitions"),
            Kind::TransactionBlocking => to("See the transactions", "/transactions"),
            Kind::GroupLostRecords | Kind::GroupNearRetentionTime => {
                topic("Keep records longer", "/settings?name=retention.ms")
            }
            Kind::GroupNearRetentionSize => topic("Keep records longer", "/settings?name=retention.bytes"),
            Kind::QueryResultExpires => topic("Keep records longer", "/settings?name=retention.ms"),
            Kind::QueryMissing | Kind::QueryCatalogLost | Kind::QueryWaiting => to("See the connectors", "/connectors"),
            Kind::StateTopicExpires => own("See the topic"),
            Kind::GroupBeyondEnd
            | Kind::GroupLosesLetters
            | Kind::GroupSkips
            | Kind::GroupLate
            | Kind::GroupWithoutMembers => own("See the group"),
            Kind::GroupBehind => own("See the member"),
            Kind::GroupIdleMembers => own("See the members"),
            Kind::Job(JobKind::Backup | JobKind::Restore, _) => to("See the backups", "/~backups"),
            Kind::Job(JobKind::Mirror, _) => to("See the mirrors", "/#mirrors"),
            Kind::Job(JobKind::Connector, _) if facts.connect.stopped.is_empty() => own("Read its trace"),
            Kind::Job(JobKind::Connector, _) | Kind::ConnectUnknown | Kind::ConnectWithoutLogin => {
                to("See the connectors", "/connectors")
            }
            Kind::RegistrySilent | Kind::RegistryWithoutLogin => to("See the schemas", "/schemas"),
            Kind::NotChecked => own("See the cluster"),
        }
    }
}

/// Of the jobs, only a connector has a page of its own.
fn own_page(object: &Object) -> String {
    match object {
        Object::Cluster => "/".to_owned(),
        Object::Part(Subject::Broker(id)) => format!("/brokers/{id}"),
        Object::Part(Subject::Topic(name)) => format!("/topics/{}", segment(name)),
        Object::Part(Subject::Group(name)) => format!("/groups/{}", segment(name)),
        Object::Job(name) => format!("/connectors/{}", segment(name)),
    }
}
