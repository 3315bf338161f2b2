//! Validates the ownership of the log directories, and opens the metadata log and the quorum.

use super::MetadataError;
use super::control::Control;
use super::peers::{Edge, Network};
use super::previous::Previous;
use crate::peers::outgoing::Toward;
use ottla_host::Host;
use ottla_log::LogDir;
use ottla_log::dir::meta::{META_PROPERTIES, MetaProperties};
use ottla_metadata::BrokerConfig;
use ottla_metadata::image::NodeEndpoint;
use ottla_raft::cleaning::Retention;
use ottla_raft::state::ids::{Endpoint, ReplicaKey, Voter, VoterSet};
use ottla_raft::state::peers::Timing;
use ottla_raft::{DiskLog, Feed, Quorum, QuorumConfig, SegmentLimits, metadata_dir};
use ottla_wire::Uuid;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// Directory ids below this value are reserved (KIP-858).
const RESERVED_IDS: u8 = 100;

/// Why the directories are not those of this node.
#[derive(Debug, thiserror::Error)]
pub enum HomeError {
    /// No `meta.properties`.
    #[error(
        "{0} is not formatted: there is no meta.properties in it. If the disk is mounted where it should be, run `ottla \
         storage format`"
    )]
    NotFormatted(PathBuf),
    /// The directory belongs to another node.
    #[error("{path} belongs to node {found}, node.id is {node}: correct node.id or log.dirs")]
    OtherNode {
        /// The directory.
        path: PathBuf,
        /// Node in its `meta.properties`.
        found: i32,
        /// `node.id`.
        node: i32,
    },
    /// The directory belongs to another cluster.
    #[error("{path} belongs to the cluster {found}, the other log directories to {cluster}: correct log.dirs")]
    OtherCluster {
        /// The directory.
        path: PathBuf,
        /// Cluster in its `meta.properties`.
        found: String,
        /// Cluster of the others.
        cluster: String,
    },
    /// The same directory id twice.
    #[error("{0} has the directory.id of another log directory: it is a copy")]
    Copy(PathBuf),
    /// A new directory id cannot be written.
    #[error("{path} cannot be written: {error}")]
    Io {
        /// The file.
        path: PathBuf,
        /// The operating system's error.
        error: io::Error,
    },
}

/// Identity of the log directories.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Home {
    pub(crate) cluster_id: String,
    /// Ids of the log directories, in the order of `log.dirs`.
    pub(crate) directories: Vec<Uuid>,
    /// Id of the directory with the metadata log.
    pub(crate) metadata_directory: Uuid,
    /// How the former process of the broker ended.
    pub(crate) previous: Previous,
}

impl Home {
    /// Reads and compares the directories' `meta.properties`. A directory without an id gets one (KIP-858).
    pub(crate) fn of(
        host: &Host,
        config: &BrokerConfig,
        dirs: &[Arc<LogDir>],
        metadata: &Arc<LogDir>,
    ) -> Result<Home, HomeError> {
        let mut home = Home {
            cluster_id: meta_of(metadata, config)?.cluster_id.clone(),
            directories: Vec::with_capacity(dirs.len()),
            metadata_directory: id_of(host, metadata, config)?,
            previous: Previous::Incomplete,
        };
        for dir in dirs {
            let found = &meta_of(dir, config)?.cluster_id;
            if *found != home.cluster_id {
                let (path, found) = (dir.path().to_owned(), found.clone());
                return Err(HomeError::OtherCluster { path, found, cluster: home.cluster_id });
            }
            let id = if Arc::ptr_eq(dir, metadata) { home.metadata_directory } else { id_of(host, dir, config)? };
            if home.directories.contains(&id) {
                return Err(HomeError::Copy(dir.path().to_owned()));
            }
            home.directories.push(id);
        }
        if config.roles.broker {
            home.previous = Previous::examine(dirs, &home.directories, config.log_dirs.len());
        }
        Ok(home)
    }
}

fn meta_of<'a>(dir: &'a LogDir, config: &BrokerConfig) -> Result<&'a MetaProperties, HomeError> {
    let meta = dir.meta().ok_or_else(|| HomeError::NotFormatted(dir.path().to_owned()))?;
    if meta.node_id != config.node_id.0 {
        let path = dir.path().to_owned();
        return Err(HomeError::OtherNode { path, found: meta.node_id, node: config.node_id.0 });
    }
    Ok(meta)
}

fn id_of(host: &Host, dir: &LogDir, config: &BrokerConfig) -> Result<Uuid, HomeError> {
    let meta = meta_of(dir, config)?;
    if let Some(id) = meta.directory_id {
        return Ok(id);
    }
    let id = fresh_directory_id(host);
    let text = MetaProperties { directory_id: Some(id), ..meta.clone() }.write();
    let path = dir.path().join(META_PROPERTIES);
    match host.disk.replace(&path, text.as_bytes(), true) {
        Ok(()) => Ok(id),
        Err(error) => Err(HomeError::Io { path, error }),
    }
}

fn fresh_directory_id(host: &Host) -> Uuid {
    loop {
        let mut bytes = [0; 16];
        host.chance.fill("directory id", &mut bytes);
        let id = Uuid::from_chance(bytes);
        let is_reserved = bytes[..15] == [0; 15] && bytes[15] < RESERVED_IDS;
        if !is_reserved && !id.to_string().starts_with('-') {
            return id;
        }
    }
}

/// Opens the metadata log and starts the quorum. It may not have a leader when this returns.
pub(crate) async fn open(
    host: &Host,
    (config, control): (&BrokerConfig, &Arc<Control>),
    (home, dir): (&Home, &Arc<LogDir>),
    controllers: Vec<NodeEndpoint>,
) -> Result<(Quorum, Feed), MetadataError> {
    let (sender, opened) = tokio::sync::oneshot::channel();
    let (own, limits) = (dir.clone(), segment_limits(config));
    let job = move || drop(sender.send(DiskLog::open(&own, limits)));
    host.tasks.offload(dir.lane(), Box::new(job)).await;
    let log = match opened.await {
        Ok(opened) => opened?,
        Err(_) => return Err(MetadataError::Quorum("its log was not opened".into())),
    };
    let controllers = controllers.into_iter();
    let controllers = controllers.map(|one| Endpoint { listener: one.listener, host: one.host, port: one.port });
    let settings = settings(config, home, controllers.collect());
    let edge = Edge { cluster_id: home.cluster_id.clone(), listener: config.quorum.listener.clone() };
    let identity = control.outgoing().identity(Toward::Controllers, "raft");
    let peers = Network::new(host, (edge, identity), settings.timing.request, control);
    // With the host of the directory, votes draw on its ballast and its spare descriptors.
    Ok(Quorum::start(dir.host(), &metadata_dir(dir), Box::new(log), (settings, Arc::new(peers))).await?)
}

fn segment_limits(config: &BrokerConfig) -> SegmentLimits {
    SegmentLimits {
        bytes: u32::try_from(config.quorum.segment_bytes).unwrap_or(u32::MAX),
        ms: config.quorum.segment_ms,
    }
}

fn settings(config: &BrokerConfig, home: &Home, controllers: Vec<Endpoint>) -> QuorumConfig {
    let quorum = &config.quorum;
    let base = QuorumConfig::new(config.node_id, home.metadata_directory);
    let on_listener = |host: &str, port| Endpoint { listener: quorum.listener.clone(), host: host.to_owned(), port };
    let voters = quorum.voters.iter().map(|(id, address)| Voter {
        key: ReplicaKey { id: *id, directory: None },
        endpoints: vec![on_listener(&address.host, address.port)],
        kraft_versions: (0, 1),
    });
    let bootstrap_servers = quorum.bootstrap_servers.iter().map(|address| on_listener(&address.host, address.port));
    QuorumConfig {
        static_voters: VoterSet::new(voters),
        bootstrap_servers: bootstrap_servers.collect(),
        endpoints: controllers,
        listeners_without_host: config
            .listeners
            .iter()
            .filter(|own| own.advertised.is_none())
            .map(|own| own.name.clone())
            .collect(),
        timing: Timing {
            election: Duration::from_millis(quorum.election_timeout_ms),
            fetch: Duration::from_millis(quorum.fetch_timeout_ms),
            election_backoff_max: Duration::from_millis(quorum.election_backoff_max_ms),
            request: Duration::from_millis(quorum.request_timeout_ms),
            retry_backoff: Duration::from_millis(quorum.retry_backoff_ms),
            ..base.timing
        },
        snapshot_bytes: quorum.snapshot_bytes,
        snapshot_interval: Duration::from_millis(quorum.snapshot_interval_ms),
        // The active controller writes no-op records itself, because it tracks the offsets of its appends.
        idle_interval: Duration::ZERO,
        retention: Retention { bytes: quorum.retention_bytes, ms: quorum.retention_ms },
        ..base
    }
}

/// Returns the directory at `path` among those that are open.
pub(crate) fn find<'a>(dirs: &'a [Arc<LogDir>], path: &Path) -> Option<&'a Arc<LogDir>> {
    dirs.iter().find(|dir| dir.path() == path)
}
