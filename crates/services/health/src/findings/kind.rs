//! The stable names of findings. Scripts and alert rules depend on them.

use crate::jobs::{JobKind, JobState};

macro_rules! kinds {
    ($($(#[$doc:meta])+ $kind:ident = $name:literal,)+) => {
        /// What a rule has found.
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum Kind {
            $($(#[$doc])+ $kind,)+
            /// A job does not run as it should.
            Job(JobKind, JobState),
        }

        impl Kind {
            const PLAIN: &[Kind] = &[$(Kind::$kind,)+];

            /// Returns its name, such as `disk-full` or `table-stopped`.
            pub fn name(self) -> String {
                match self {
                    $(Kind::$kind => $name.to_owned(),)+
                    Kind::Job(job, state) => format!("{}-{}", job.name(), state.name()),
                }
            }
        }
    };
}

kinds! {
    /// No broker responds.
    ClusterUnreachable = "cluster-unreachable",
    /// Partitions wait for silent brokers, and no controller can replace those.
    WritesStopped = "writes-stopped",
    /// The quorum has no leader that responds.
    NoActiveController = "no-active-controller",
    /// A voter does not fetch.
    QuorumIncomplete = "quorum-incomplete",
    /// A running controller is no voter.
    ControllerWithoutVote = "controller-without-vote",
    /// Partitions can be neither read nor written.
    NoLeader = "no-leader",
    /// Partitions refuse `acks=all`.
    BelowMinIsr = "below-min-isr",
    /// Partitions have no second replica.
    SingleReplica = "single-replica",
    /// A replica that has lost records may lead again.
    EligibleLeadersOff = "eligible-leaders-off",
    /// A broker is fenced or missing.
    BrokerDown = "broker-down",
    /// A broker is not fenced and does not respond.
    BrokerSilent = "broker-silent",
    /// A running broker is missing from an ISR.
    BrokerOutOfSync = "broker-out-of-sync",
    /// A broker delays requests.
    BrokerSlow = "broker-slow",
    /// The load of a broker uses up its processors or a disk.
    BrokerSaturated = "broker-saturated",
    /// A broker has not put a change of the metadata into effect.
    BrokerBehindMetadata = "broker-behind-metadata",
    /// A broker refuses new clients.
    ConnectionsFull = "connections-full",
    /// Requests wait for the memory of a broker.
    MemoryFull = "memory-full",
    /// A broker has truncated committed records.
    RecordsRemoved = "records-removed",
    /// Producers, transactional ids or groups use half of their memory on a broker.
    IdsFilling = "ids-filling",
    /// A broker refuses new producers, transactional ids or groups.
    IdsFull = "ids-full",
    /// A broker has given up compacting a log.
    CompactionStopped = "compaction-stopped",
    /// Compaction keeps tombstones for a replica that has long been out of sync.
    DeletionHeld = "deletion-held",
    /// A replica has a damaged segment that is not repaired yet.
    SegmentDamaged = "segment-damaged",
    /// A broker deletes nothing by time, because it does not trust its clock.
    ClockWrong = "clock-wrong",
    /// The disk of a log directory completes no writes.
    DiskHung = "disk-hung",
    /// A log directory is offline.
    DiskFailed = "disk-failed",
    /// A log directory refuses records.
    DiskFull = "disk-full",
    /// A log directory will soon refuse records.
    DiskFilling = "disk-filling",
    /// A replica could not be copied to another log directory.
    DiskMoveFailed = "disk-move-failed",
    /// A broker has logs that the cluster does not assign to it.
    StrayLogs = "stray-logs",
    /// The data of a broker ends with its container, although a volume is mounted.
    MountUnused = "mount-unused",
    /// A broker does not use its changed certificate files.
    CertificateRefused = "certificate-refused",
    /// A listener's certificate ends soon, or has ended.
    CertificateExpiring = "certificate-expiring",
    /// A broker does not use its changed file of groups.
    GroupsFileRefused = "groups-file-refused",
    /// A broker cannot write the audit topic.
    AuditStuck = "audit-stuck",
    /// The audit topic lacks events of a broker.
    AuditDropped = "audit-dropped",
    /// A broker's settings and the audit topic disagree.
    AuditMismatch = "audit-mismatch",
    /// An open transaction holds up consumers.
    TransactionBlocking = "transaction-blocking",
    /// Unread records were deleted.
    GroupLostRecords = "group-lost-records",
    /// A committed offset lies beyond the end of its log.
    GroupBeyondEnd = "group-beyond-end",
    /// `retention.ms` will delete unread records.
    GroupNearRetentionTime = "group-near-retention-time",
    /// `retention.bytes` will delete unread records.
    GroupNearRetentionSize = "group-near-retention-size",
    /// A group leaves an offset standing, or is behind.
    GroupBehind = "group-behind",
    /// A group's delay is above its own limit.
    GroupLate = "group-late",
    /// Records wait in a topic that its group has stopped reading.
    GroupWithoutMembers = "group-without-members",
    /// One member does all the work.
    GroupOnePartition = "group-one-partition",
    /// Members have no partition.
    GroupIdleMembers = "group-idle-members",
    /// A share group names a topic for dead letters that gets none.
    GroupLosesLetters = "group-loses-letters",
    /// A share group gives up many of its records.
    GroupSkips = "group-skips",
    /// The connectors could not be listed.
    ConnectUnknown = "connect-unknown",
    /// The catalog of SQL has a query that Connect lacks.
    QueryMissing = "query-missing",
    /// Connect has a query that the catalog of SQL lacks.
    QueryCatalogLost = "query-catalog-lost",
    /// A query writes results that are older than the retention of their topic.
    QueryResultExpires = "query-result-expires",
    /// A query waits for another one.
    QueryWaiting = "query-waiting",
    /// The schema registry does not respond.
    RegistrySilent = "registry-silent",
    /// A server inside a broker has failed, and has not started again.
    ServerDown = "server-down",
    /// Retention deletes the state of the registry or of Connect.
    StateTopicExpires = "state-topic-expires",
    /// A broker cannot check the schemas of records.
    SchemaCheckStopped = "schema-check-stopped",
    /// The subscribed metrics of clients reach no collector.
    TelemetryLost = "telemetry-lost",
    /// Connect bypasses the ACLs.
    ConnectWithoutLogin = "connect-without-login",
    /// The schema registry bypasses the ACLs.
    RegistryWithoutLogin = "registry-without-login",
    /// Some facts could not be read.
    NotChecked = "not-checked",
}

impl Kind {
    /// Returns the kind with this name.
    pub fn named(name: &str) -> Option<Kind> {
        let jobs = JobKind::ALL.into_iter().flat_map(|job| JobState::TROUBLED.map(|state| Kind::Job(job, state)));
        Kind::PLAIN.iter().copied().chain(jobs).find(|kind| kind.name() == name)
    }
}

#[cfg(test)]
mod tests {
    use super::Kind;

    #[test]
    fn manual_has_each_name() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/reference/findings.md");
        let manual = std::fs::read_to_string(path).unwrap();
        for name in Kind::PLAIN.iter().map(|kind| kind.name()) {
            assert!(manual.contains(&format!("`{name}`")), "{name}");
        }
    }
}
