//! Features: the one table of names, levels and what each level means for the records that are written (KIP-584, KIP-1022).

use ottla_host::CollectTree;
use std::collections::BTreeMap;

use ottla_messages::records::metadata::MetadataRecord;
use ottla_wire::ApiVersion;

/// Name of the feature that versions the metadata records themselves.
pub const METADATA_VERSION: &str = "metadata.version";
/// Name of the feature that says how the quorum keeps its voters; it lives in the quorum's own control records.
pub const KRAFT_VERSION: &str = "kraft.version";

/// Name of the feature that lets replicas lead which left the in-sync ones below the minimum (KIP-966).
pub const ELR_VERSION: &str = "eligible.leader.replicas.version";

/// One feature.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Feature {
    /// Kafka's name.
    pub name: &'static str,
    /// Lowest level this program works with.
    pub min: i16,
    /// Highest level this program implements; with 0 the feature is not advertised.
    pub max: i16,
    /// Lowest `metadata.version` it needs.
    pub needs: MetadataVersion,
}

impl Feature {
    /// Returns the default level in a new directory of `release`, which is Apache Kafka's.
    #[must_use]
    pub fn initial(&self, release: MetadataVersion) -> i16 {
        /// 4.4-IV0. Earlier releases of Apache Kafka cannot open a directory with dead letters enabled.
        const DEAD_LETTERS: MetadataVersion = MetadataVersion(31);
        /// 4.1-IV0. In a cluster of Apache Kafka 4.0 the operator has to ask for them.
        const ELIGIBLE_LEADERS: MetadataVersion = MetadataVersion(26);
        match self.name {
            _ if release < self.needs => 0,
            ELR_VERSION if release < ELIGIBLE_LEADERS => 0,
            "share.version" if release < DEAD_LETTERS => 1,
            _ => self.max,
        }
    }

    /// Lowest `metadata.version` beside which the feature may be finalized above level 0, where Kafka demands one.
    #[must_use]
    pub fn depends_on(&self) -> Option<MetadataVersion> {
        (self.name == ELR_VERSION).then_some(MetadataVersion(23))
    }
}

/// Every feature of Kafka 4.4.
pub const FEATURES: &[Feature] = &[
    Feature { name: METADATA_VERSION, min: 7, max: 33, needs: MetadataVersion::MIN },
    Feature { name: KRAFT_VERSION, min: 0, max: 1, needs: MetadataVersion(21) },
    Feature { name: "transaction.version", min: 0, max: 2, needs: MetadataVersion(24) },
    Feature { name: "group.version", min: 0, max: 1, needs: MetadataVersion(22) },
    Feature { name: ELR_VERSION, min: 0, max: 1, needs: MetadataVersion(23) },
    Feature { name: "share.version", min: 0, max: 2, needs: MetadataVersion(28) },
    Feature { name: "streams.version", min: 0, max: 1, needs: MetadataVersion(29) },
];

/// The feature of this name.
#[must_use]
pub fn find(name: &str) -> Option<&'static Feature> {
    FEATURES.iter().find(|feature| feature.name == name)
}

/// The features that this program implements and so advertises.
pub fn advertised() -> impl Iterator<Item = &'static Feature> {
    FEATURES.iter().filter(|feature| feature.max > 0)
}

/// Levels of a feature that a node works with.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SupportedLevels {
    /// Lowest.
    pub min: i16,
    /// Highest.
    pub max: i16,
}

/// The levels that this program says it works with when it registers.
#[must_use]
pub fn supported() -> BTreeMap<String, SupportedLevels> {
    let levels = |feature: &Feature| SupportedLevels { min: feature.min, max: feature.max };
    let mirrors = (crate::mirror_names::FEATURE.to_owned(), SupportedLevels { min: 0, max: 1 });
    FEATURES.iter().map(|feature| (feature.name.to_owned(), levels(feature))).chain([mirrors]).collect_tree()
}

/// A level of `metadata.version`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Hash)]
pub struct MetadataVersion(pub i16);

/// Names of the levels from 7 on, by release and step.
const LEVELS: [&str; 27] = [
    "3.3-IV3", "3.4-IV0", "3.5-IV0", "3.5-IV1", "3.5-IV2", "3.6-IV0", "3.6-IV1", "3.6-IV2", "3.7-IV0", "3.7-IV1",
    "3.7-IV2", "3.7-IV3", "3.7-IV4", "3.8-IV0", "3.9-IV0", "4.0-IV0", "4.0-IV1", "4.0-IV2", "4.0-IV3", "4.1-IV0",
    "4.1-IV1", "4.2-IV0", "4.2-IV1", "4.3-IV0", "4.4-IV0", "4.4-IV1", "4.4-IV2",
];

impl MetadataVersion {
    /// 3.3-IV3, the lowest that Kafka 4 works with.
    pub const MIN: MetadataVersion = MetadataVersion(7);
    /// 4.4-IV2, the newest.
    pub const LATEST: MetadataVersion = MetadataVersion(33);

    /// The level of a release (`4.4`, `4.4.0`) or of a step of it (`4.4-IV1`).
    #[must_use]
    pub fn of_release(text: &str) -> Option<MetadataVersion> {
        let text = text.trim();
        if let Some(at) = LEVELS.iter().position(|level| *level == text) {
            return Some(MetadataVersion(MetadataVersion::MIN.0 + at as i16));
        }
        let mut parts = text.split('.');
        let release = format!("{}.{}-", parts.next()?, parts.next()?);
        let at = LEVELS.iter().rposition(|level| level.starts_with(&release))?;
        Some(MetadataVersion(MetadataVersion::MIN.0 + at as i16))
    }

    /// The level's name, such as `4.4-IV2`; None outside of the known levels.
    #[must_use]
    pub fn name(self) -> Option<&'static str> {
        LEVELS.get(usize::try_from(self.0.checked_sub(MetadataVersion::MIN.0)?).ok()?).copied()
    }

    /// Whether metadata may hold what `lower` does not know.
    #[must_use]
    pub fn changes_since(self, lower: MetadataVersion) -> bool {
        /// Levels that brought records or fields.
        const CHANGES: [i16; 11] = [7, 8, 11, 13, 14, 15, 17, 23, 30, 32, 33];
        CHANGES.iter().any(|level| (lower.0 + 1..=self.0).contains(level))
    }

    /// A smaller ISR begins a new leader epoch (KAFKA-15021, up to 3.5).
    #[must_use]
    pub fn begins_epoch_on_isr_shrink(self) -> bool {
        self.0 < 12
    }

    /// Replicas name the log directory they live in (KIP-858, 3.7-IV2).
    #[must_use]
    pub fn has_directories(self) -> bool {
        self.0 >= 17
    }

    /// Brokers may hold directories back from new replicas (KIP-1066, 4.3-IV0).
    #[must_use]
    pub fn has_cordoned_directories(self) -> bool {
        self.0 >= 30
    }

    /// Partitions carry eligible leader replicas (KIP-966, 4.0-IV1).
    #[must_use]
    pub fn has_eligible_leaders(self) -> bool {
        self.0 >= 23
    }

    /// ACLs may name networks instead of addresses (KIP-1276, 4.4-IV1).
    #[must_use]
    pub fn has_acl_networks(self) -> bool {
        self.0 >= 32
    }

    /// Controllers register themselves (KIP-919, 3.7-IV0).
    #[must_use]
    pub fn has_controller_registration(self) -> bool {
        self.0 >= 15
    }

    /// The registration of a controller can be removed (4.4-IV2).
    #[must_use]
    pub fn has_controller_unregistration(self) -> bool {
        self.0 >= 33
    }

    /// The metadata log holds SCRAM credentials (KIP-900, 3.5-IV2).
    #[must_use]
    pub fn has_scram(self) -> bool {
        self.0 >= 11
    }

    /// Several batches may form one change (KIP-868, 3.6-IV1).
    #[must_use]
    pub fn has_transactions(self) -> bool {
        self.0 >= 13
    }

    /// The metadata log holds delegation tokens (KIP-900, 3.6-IV2).
    #[must_use]
    pub fn has_tokens(self) -> bool {
        self.0 >= 14
    }

    /// Version of followers' Fetch requests at this level.
    #[must_use]
    pub fn fetch_version(self) -> ApiVersion {
        ApiVersion(match self.0 {
            27.. => 18,
            21.. => 17,
            19.. => 16,
            10.. => 15,
            9 => 14,
            _ => 13,
        })
    }

    /// Version of followers' ListOffsets requests at this level.
    #[must_use]
    pub fn list_offsets_version(self) -> ApiVersion {
        ApiVersion(match self.0 {
            29.. => 11,
            25.. => 10,
            21.. => 9,
            9.. => 8,
            _ => 7,
        })
    }

    /// Version in which a record is written at this level; a newer one would make Kafka refuse the directory.
    #[must_use]
    pub fn record_version(self, record: &MetadataRecord<'_>) -> ApiVersion {
        ApiVersion(match record {
            MetadataRecord::RegisterBroker(_) => match self.0 {
                30.. => 4,
                17.. => 3,
                8.. => 2,
                _ => 1,
            },
            MetadataRecord::BrokerRegistrationChange(_) => match self.0 {
                30.. => 3,
                17.. => 2,
                _ => 1,
            },
            MetadataRecord::Partition(_) | MetadataRecord::PartitionChange(_) => match self.0 {
                23.. => 2,
                17.. => 1,
                _ => 0,
            },
            MetadataRecord::UnregisterBroker(_)
            | MetadataRecord::Topic(_)
            | MetadataRecord::Config(_)
            | MetadataRecord::FenceBroker(_)
            | MetadataRecord::UnfenceBroker(_)
            | MetadataRecord::RemoveTopic(_)
            | MetadataRecord::DelegationToken(_)
            | MetadataRecord::UserScramCredential(_)
            | MetadataRecord::FeatureLevel(_)
            | MetadataRecord::ClientQuota(_)
            | MetadataRecord::ProducerIds(_)
            | MetadataRecord::AccessControlEntry(_)
            | MetadataRecord::RemoveAccessControlEntry(_)
            | MetadataRecord::NoOp(_)
            | MetadataRecord::ZkMigrationState(_)
            | MetadataRecord::RemoveUserScramCredential(_)
            | MetadataRecord::BeginTransaction(_)
            | MetadataRecord::EndTransaction(_)
            | MetadataRecord::AbortTransaction(_)
            | MetadataRecord::RemoveDelegationToken(_)
            | MetadataRecord::RegisterController(_)
            | MetadataRecord::ClearElr(_)
            | MetadataRecord::UnregisterController(_) => 0,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::{LEVELS, MetadataVersion};

    #[test]
    fn share_version_begins_at_the_level_of_the_release() {
        let feature = super::find("share.version").unwrap();
        let initial = |release| feature.initial(MetadataVersion::of_release(release).unwrap());
        assert_eq!(["4.1", "4.2", "4.3", "4.4"].map(initial), [0, 1, 1, 2]);
    }

    #[test]
    fn releases_name_their_last_step() {
        assert_eq!(MetadataVersion::of_release("4.4"), Some(MetadataVersion::LATEST));
        assert_eq!(MetadataVersion::of_release("4.4.0"), Some(MetadataVersion::LATEST));
        assert_eq!(MetadataVersion::of_release("4.0-IV1"), Some(MetadataVersion(23)));
        assert_eq!(MetadataVersion::of_release("3.7"), Some(MetadataVersion(19)));
        assert_eq!(MetadataVersion::of_release("3.2"), None);
        assert_eq!(MetadataVersion(33).name(), Some("4.4-IV2"));
        assert_eq!(MetadataVersion(34).name(), None);
        assert_eq!(LEVELS.len(), 27);
    }

    #[test]
    fn followers_fetch_in_the_versions_of_their_release() {
        // Kafka's `MetadataVersion` names these levels.
        for (release, fetch, list_offsets) in [
            ("3.3-IV3", 13, 7),
            ("3.5-IV0", 14, 8),
            ("3.5-IV1", 15, 8),
            ("3.7-IV4", 16, 8),
            ("3.9-IV0", 17, 9),
            ("4.0-IV3", 17, 10),
            ("4.1-IV0", 17, 10),
            ("4.1-IV1", 18, 10),
            ("4.2-IV1", 18, 11),
        ] {
            let level = MetadataVersion::of_release(release).expect("a level");
            assert_eq!((level.fetch_version().0, level.list_offsets_version().0), (fetch, list_offsets), "{release}");
        }
    }
}
