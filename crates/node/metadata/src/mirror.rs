//! Mirrors and mirror topics as settings, and the admin requests that change them.
//!
//! A mirror is a set of cluster-wide broker settings, `ottla.mirror.NAME.KEY`. A mirror topic has topic settings whose names
//! begin with `ottla.mirror.`. Changing either needs ALTER_CONFIGS on the cluster. "Alter" means IncrementalAlterConfigs.
//!
//! | to | send |
//! |---|---|
//! | create a mirror | alter the broker resource `""`: set [`key`]`(NAME, …)` for [`BOOTSTRAP_SERVERS`] and any others |
//! | list mirrors | DescribeConfigs of the broker resource `""`, then [`Mirror::all_of`]; secrets have no value |
//! | delete a mirror | alter `""`: delete all its keys; refused while one of its topics is not `stopped` |
//! | start a new topic | CreateTopics with the settings of [`MirrorTopic::start`] |
//! | adopt a topic | alter the topic, which is ordinary or `stopped`: set the settings of [`MirrorTopic::start`] |
//! | pause, resume, drain | alter the topic: set [`STATE`] to `paused`, `mirroring` or `draining` |
//! | stop | alter the topic: set [`STATE`] to `stopping`, then describe it until the brokers have made that `stopped` |
//! | recover | alter the topic, which is `mirroring` or `draining`: set [`RECOVER`] to `true` |
//! | follow the source's epochs | alter the topic: set [`SOURCE_EPOCH`]; needed when [`needs_raise`] says so |
//! | add partitions | alter the topic: set [`SOURCE_PARTITIONS`]; then CreatePartitions, which is refused above that count |
//!
//! Setting the present state again changes nothing, and neither does `stopping` on a stopped topic. Each partition whose epoch
//! rises is one record, and a request may make 10,000 records. A stopped topic keeps its settings until they are deleted.
//!
//! A mirror topic has a topic id of its own, because the source's id may belong to a topic that was deleted here.
//! Two topics share their history if the [`SOURCE_TOPIC_ID`] of one is the id of the other.

use ottla_host::CollectTree;
use std::collections::BTreeMap;
use std::fmt;

use ottla_wire::Uuid;
use ottla_wire::ids::{LeaderEpoch, Offset};

use crate::image::{ConfigResource, Image};
pub use crate::mirror_names::{
    BOOTSTRAP_SERVERS, FEATURE, FETCH_BYTES, MEMBER_ID, NAME, PARTITION_FETCH_BYTES, PREFIX, RECOVER, RECOVER_EPOCH,
    SEALED, SOURCE_CLUSTER_ID, SOURCE_EPOCH, SOURCE_PARTITIONS, SOURCE_TOPIC_ID, STATE, STATE_EPOCH, THROTTLED_RATE,
    TOPIC_PROPERTIES_EXCLUDE, UNCLEAN, split_key,
};
use crate::settings::describe::Configs;

/// Distance between the source's leader epochs and ours. A log forgets its producers where its epoch rises by this much.
pub const EPOCH_JUMP: i32 = 100_000;

/// A cluster with a mirror gives out producer ids from a multiple of this number on.
pub const PRODUCER_ID_RANGE: i64 = 1 << 32;

/// Key of a restore's mirror, in place of [`BOOTSTRAP_SERVERS`]: the location of the backup. Its leaders fetch nothing.
pub const BACKUP: &str = "backup";
/// How the name of such a mirror begins.
pub const RESTORE_PREFIX: &str = "ottla-restore-";
/// The `acks` of a produce request whose records are [`RestoredBatches`].
pub const RESTORE_ACKS: i16 = -2;

/// What precedes the batches that a restore sends to a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RestoredBatches {
    /// The batches are appended only if the log ends here.
    pub from: Offset,
    /// The log start of the restored partition.
    pub start: Offset,
}

impl RestoredBatches {
    /// Returns the bytes before the batches.
    #[must_use]
    pub fn prefix(self) -> Vec<u8> {
        [self.from.0.to_be_bytes(), self.start.0.to_be_bytes()].concat()
    }

    /// Reads the prefix, and returns the batches with it. The start must leave room for further offsets.
    #[must_use]
    pub fn split(bytes: &[u8]) -> Option<(RestoredBatches, &[u8])> {
        let (from, rest) = bytes.split_first_chunk()?;
        let (start, batches) = rest.split_first_chunk()?;
        let start = Some(i64::from_be_bytes(*start)).filter(|start| (0..i64::MAX / 2).contains(start))?;
        Some((RestoredBatches { from: Offset(i64::from_be_bytes(*from)), start: Offset(start) }, batches))
    }
}

/// Returns whether a partition's leader epoch is so near to the source's that it has to be raised.
#[must_use]
pub fn needs_raise(ours: LeaderEpoch, source: LeaderEpoch) -> bool {
    ours.0.saturating_sub(source.0) < EPOCH_JUMP / 2
}

/// Returns the name of the broker setting that holds `key` of a mirror.
#[must_use]
pub fn key(mirror: &str, key: &str) -> String {
    format!("{PREFIX}{mirror}.{key}")
}

/// Returns whether a mirror may have this name: 1 to 100 ASCII letters, digits, `_` and `-`.
#[must_use]
pub fn is_valid_name(name: &str) -> bool {
    (1..=100).contains(&name.len()) && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte))
}

/// A source cluster, and how to copy from it.
#[derive(Clone, PartialEq, Eq)]
pub struct Mirror {
    /// Its name.
    pub name: String,
    /// Client settings and filters, without the prefix. They include secrets.
    pub settings: Configs,
}

impl Mirror {
    /// Returns the mirrors among cluster-wide broker settings, by name.
    #[must_use]
    pub fn all_of(cluster: &Configs) -> Vec<Mirror> {
        let mut all: BTreeMap<&str, Configs> = BTreeMap::new();
        for (setting, value) in cluster {
            if let Some((name, key)) = split_key(setting) {
                all.entry(name).or_default().insert(key.to_owned(), value.clone());
            }
        }
        all.into_iter().map(|(name, settings)| Mirror { name: name.to_owned(), settings }).collect()
    }

    /// Returns the mirrors of a cluster, by name.
    #[must_use]
    pub fn all(image: &Image) -> Vec<Mirror> {
        image.configs(&ConfigResource::all_brokers()).map(|configs| Mirror::all_of(configs)).unwrap_or_default()
    }

    /// Returns whether its source is a backup.
    #[must_use]
    pub fn is_restore(&self) -> bool {
        self.settings.contains_key(BACKUP) && !self.settings.contains_key(BOOTSTRAP_SERVERS)
    }

    /// Returns the value of a key.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&str> {
        self.settings.get(key).map(|value| value.trim())
    }
}

impl fmt::Debug for Mirror {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Mirror").field("name", &self.name).finish_non_exhaustive()
    }
}

/// What the leaders of a mirror topic do.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum State {
    /// They fetch, and refuse producers.
    Mirroring,
    /// They rest, and refuse producers.
    Paused,
    /// They fetch, and let producers wait.
    Draining,
    /// They abort open transactions, and let producers wait.
    Stopping,
    /// They accept producers, as in any topic.
    Stopped,
}

impl State {
    /// Returns the state with this name.
    #[must_use]
    pub fn parse(text: &str) -> Option<State> {
        let all = [State::Mirroring, State::Paused, State::Draining, State::Stopping, State::Stopped];
        all.into_iter().find(|state| state.name() == text.trim())
    }

    /// Returns the value of [`STATE`].
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            State::Mirroring => "mirroring",
            State::Paused => "paused",
            State::Draining => "draining",
            State::Stopping => "stopping",
            State::Stopped => "stopped",
        }
    }

    /// Returns whether leaders fetch from the source.
    #[must_use]
    pub fn fetches(self) -> bool {
        matches!(self, State::Mirroring | State::Draining)
    }

    /// Returns whether the log holds nothing but the source's batches, so that more of them may follow.
    #[must_use]
    pub fn is_copy(self) -> bool {
        matches!(self, State::Mirroring | State::Paused | State::Draining)
    }
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The mirror settings of a topic.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MirrorTopic {
    /// [`NAME`].
    pub mirror: String,
    /// [`STATE`].
    pub state: State,
    /// [`SOURCE_EPOCH`].
    pub source_epoch: LeaderEpoch,
    /// [`SOURCE_TOPIC_ID`].
    pub source_topic_id: Option<Uuid>,
    /// [`SOURCE_PARTITIONS`].
    pub source_partitions: Option<i32>,
    /// [`STATE_EPOCH`].
    pub state_epoch: LeaderEpoch,
    /// [`RECOVER_EPOCH`].
    pub recover_epoch: Option<LeaderEpoch>,
}

impl MirrorTopic {
    /// Returns the settings that make a topic a mirror topic. An unknown epoch counts as 0, and an unknown id is empty.
    #[must_use]
    pub fn start(mirror: &str, source_epoch: LeaderEpoch, source_topic_id: Option<Uuid>) -> Configs {
        let id = source_topic_id.filter(|id| !id.is_zero()).map(|id| id.to_string());
        let settings = [
            (NAME, mirror.to_owned()),
            (STATE, State::Mirroring.name().to_owned()),
            (SOURCE_EPOCH, source_epoch.0.max(0).to_string()),
            (SOURCE_TOPIC_ID, id.unwrap_or_default()),
        ];
        settings.into_iter().map(|(name, value)| (name.to_owned(), value)).collect_tree()
    }

    /// Reads a topic's overrides. Returns None for a topic that has never been a mirror topic.
    #[must_use]
    pub fn of(overrides: &Configs) -> Option<MirrorTopic> {
        let mirror = overrides.get(NAME)?.trim().to_owned();
        let number = |name| overrides.get(name).and_then(|text| text.trim().parse::<i32>().ok());
        Some(MirrorTopic {
            mirror,
            state: State::parse(overrides.get(STATE)?)?,
            source_epoch: LeaderEpoch(number(SOURCE_EPOCH).unwrap_or(0)),
            source_topic_id: overrides.get(SOURCE_TOPIC_ID).and_then(|text| Uuid::parse(text.trim())),
            source_partitions: number(SOURCE_PARTITIONS),
            state_epoch: LeaderEpoch(number(STATE_EPOCH).unwrap_or(0)),
            recover_epoch: number(RECOVER_EPOCH).map(LeaderEpoch),
        })
    }

    /// Returns the mirror settings of a topic in the image.
    #[must_use]
    pub fn find(image: &Image, topic: &str) -> Option<MirrorTopic> {
        MirrorTopic::of(image.topic_configs(topic)?)
    }

    /// Returns the state of a topic in the image. An ordinary topic counts as stopped.
    #[must_use]
    pub fn state_of(image: &Image, topic: &str) -> State {
        MirrorTopic::find(image, topic).map_or(State::Stopped, |topic| topic.state)
    }

    /// Returns every topic of the image that has mirror settings, stopped ones included.
    pub fn all(image: &Image) -> impl Iterator<Item = (&str, MirrorTopic)> {
        let topics = image.all_configs().filter(|(resource, _)| resource.kind == ConfigResource::TOPIC);
        topics.filter_map(|(resource, configs)| Some((&*resource.name, MirrorTopic::of(configs)?)))
    }

    /// Returns the state of a partition with this leader epoch. Partitions stop one by one, so that one without a leader
    /// keeps no other from taking writes. The epoch of a stopped partition has jumped once more.
    #[must_use]
    pub fn state_at(&self, epoch: LeaderEpoch) -> State {
        let has_jumped = epoch.0.saturating_sub(self.state_epoch.0) >= EPOCH_JUMP;
        if self.state == State::Stopping && has_jumped { State::Stopped } else { self.state }
    }
}
