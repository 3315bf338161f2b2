//! The lake inside a broker. It has no threads until a topic has a table.

mod apart;
mod arguments;
mod metrics;
mod topics;

pub(crate) use apart::run;
pub(crate) use arguments::Arguments;

use super::banner::Line;
use super::beside::Node;
use super::registry;
use super::service::{Embedded, Settings, hidden};
use crate::configuration;
use crate::failure::Failure;
use ottla_host::Host;
use ottla_host::properties::providers::Resolved;
use ottla_lake::{Board, CatalogServer, Lake, LakeConfig, Member};
use ottla_metadata::Image;
use ottla_metadata::settings::broker::lake::is_true;
use ottla_net::http::Origin;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use topics::TableTopics;

/// The location that a quick start gives unless the user names one. Its directory is made with the first table.
const QUICK_LOCATION: &str = "ottla.lake.quick.location";
const QUICK_REGISTRY: &str = "http://127.0.0.1:8081";
/// The name of the catalog's line in the banner.
const CATALOG: &str = "Iceberg";
/// How often the broker's metadata is looked at.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// The pause after the lake's threads could not be started.
const START_PAUSE: Duration = Duration::from_secs(10);
/// The settings of the lake's bucket, with those of tiered storage that give their defaults.
const OF_TIERS: [(&str, &str); 7] = [
    ("proxy.url", "s3.proxy.url"),
    ("region", "s3.region"),
    ("endpoint.url", "s3.endpoint.url"),
    ("path.style.access.enabled", "s3.path.style.access.enabled"),
    ("access.key.id", "aws.access.key.id"),
    ("secret.access.key", "aws.secret.access.key"),
    ("session.token", "aws.session.token"),
];

/// The lake's part of a node's settings.
pub(super) struct Taken {
    settings: Settings,
    makes_directory: bool,
    source: Resolved,
}

pub(super) struct Running {
    host: Host,
    config: LakeConfig,
    member: Member,
    board: Board,
    /// Returns the broker's latest metadata.
    metadata: Box<dyn Fn() -> Arc<Image>>,
    topics: TableTopics,
    _catalog: Option<CatalogServer>,
}

/// Puts the lake of a quick start beside its data: `./ottla-lake`, or `DATA-lake`.
pub(super) fn add_quick_location(settings: &mut Settings, data: &Path) {
    let data = std::path::absolute(data).unwrap_or_else(|_| data.to_owned());
    let name = data.file_name().unwrap_or_default().to_string_lossy();
    let location = data
        .with_file_name(format!("{}-lake", name.strip_suffix("-data").filter(|it| *it == "ottla").unwrap_or(&name)));
    settings.insert(QUICK_LOCATION.to_owned(), location.display().to_string());
}

/// Sets up a further node of `--nodes`: the first one serves the catalog and the registry.
pub(super) fn leave_ports_to_first_node(settings: &mut Settings) {
    settings.insert(LakeConfig::LISTENERS.to_owned(), String::new());
    let named = settings.get(registry::LISTENERS).map(|urls| urls.split(',').next().and_then(Origin::parse));
    let url = named.map_or(Some(QUICK_REGISTRY.to_owned()), |origin| Some(registry::reachable(origin?).to_string()));
    settings.entry(LakeConfig::REGISTRY_URL.to_owned()).or_insert_with(|| url.unwrap_or_default());
}

/// Takes the lake's settings out of those of a node, and checks them.
pub(super) fn take(all: &mut Settings, registry: Option<&Embedded>) -> Result<Taken, Failure> {
    let source = configuration::resolved(all)?;
    all.retain(|name, _| !configuration::is_of_lake(name));
    let mut settings = source.values.clone();
    settings.retain(|name, _| configuration::is_of_lake(name));
    registry::introduce(registry, "ottla.lake.schema.registry.", &mut settings);
    let quick = settings.remove(QUICK_LOCATION);
    add_bucket_of_tiers(&source.values, &mut settings);
    let quick = quick
        .filter(|_| !settings.contains_key(LakeConfig::LOCATION) && !settings.contains_key("ottla.lake.catalog.uri"));
    let makes_directory = quick.is_some();
    settings.extend(quick.map(|location| (LakeConfig::LOCATION.to_owned(), location)));
    LakeConfig::parse(&settings).map_err(|fault| hidden(&source, &fault))?;
    Ok(Taken { settings, makes_directory, source })
}

/// Gives the lake the server and the keys of tiered storage, unless it names a server of its own.
fn add_bucket_of_tiers(all: &Settings, settings: &mut Settings) {
    let prefix = all.get("remote.log.storage.manager.impl.prefix").map_or("rsm.config.", |prefix| prefix.trim());
    let tiers = |name: &str| all.get(&format!("{prefix}storage.{name}")).map(|value| value.trim().to_owned());
    let is_tiered = all.get("remote.log.storage.system.enable").is_some_and(|text| is_true(text));
    let buckets = [("s3", "s3.bucket.name"), ("gs", "gcs.bucket.name"), ("az", "azure.container.name")];
    let bucket = buckets.iter().find_map(|(scheme, name)| Some(format!("{scheme}://{}", tiers(name)?)));
    let own_servers = ["ottla.lake.s3.endpoint.url", "ottla.lake.gcs.", "ottla.lake.azure."];
    let has_server = settings.keys().any(|name| own_servers.iter().any(|start| name.starts_with(start)));
    let Some(bucket) = bucket.filter(|_| is_tiered && !has_server) else { return };
    // Both spell the settings of Google and Azure alike.
    for row in LakeConfig::rows().filter(|row| own_servers[1..].iter().any(|start| row.name.starts_with(start))) {
        settings.extend(row.name.strip_prefix("ottla.lake.").and_then(tiers).map(|value| (row.name.to_owned(), value)));
    }
    let has_keys = settings.contains_key("ottla.lake.s3.access.key.id");
    for (own, theirs) in OF_TIERS.into_iter().filter(|(_, theirs)| !(has_keys && theirs.starts_with("aws."))) {
        if let Some(value) = tiers(theirs) {
            settings.entry(format!("ottla.lake.s3.{own}")).or_insert(value);
        }
    }
    let key_prefix = all.get(&format!("{prefix}key.prefix")).map_or("", |text| text.trim());
    if !settings.contains_key("ottla.lake.catalog.uri") {
        settings.entry(LakeConfig::LOCATION.to_owned()).or_insert_with(|| format!("{bucket}/{key_prefix}lake"));
    }
}

/// Opens the port of the catalog, which is `usual_port` unless the settings name one. Returns None if the node is no broker.
pub(super) async fn open(
    node: Node<'_>,
    taken: &Taken,
    registry_url: Option<String>,
    usual_port: Option<u16>,
    lines: &mut Vec<Line>,
) -> Result<Option<Running>, Failure> {
    let Node { config: own, broker, host } = node;
    let Some(client) = broker.own_client_settings() else { return Ok(None) };
    let mut settings = taken.settings.clone();
    settings.entry(LakeConfig::REGISTRY_URL.to_owned()).or_insert_with(|| registry_url.unwrap_or_default());
    super::service::admit_advertised(&mut settings, LakeConfig::ALLOWED_HOSTS, own);
    // The catalog shows the columns of all tables, so it runs unasked only beside a broker that demands no login.
    let is_open = own.authorizer.is_none() && registry::plain_listener(own).is_some();
    let is_unasked = usual_port.is_some()
        && is_open
        && !settings.contains_key(LakeConfig::LISTENERS)
        && !settings.contains_key("ottla.lake.catalog.uri");
    if let Some(port) = usual_port.filter(|_| is_unasked) {
        settings.insert(LakeConfig::LISTENERS.to_owned(), format!("http://127.0.0.1:{port}"));
    }
    let config = LakeConfig::parse(&settings).map_err(|fault| hidden(&taken.source, &fault))?;
    let config = if taken.makes_directory { config.making_directory() } else { config };
    if config.location().is_none() && !config.has_foreign_catalog() {
        broker.ignore_tables();
    }
    let catalog =
        match Box::pin(CatalogServer::open(&*host.tasks, &ottla_web::threads_on_first_use(host, 1), &config)).await {
            Ok(catalog) => catalog,
            Err(fault) if is_unasked => {
                lines.push(Line::left_out(
                    CATALOG,
                    &format!("{fault}; --override {}=http://localhost:PORT names another", LakeConfig::LISTENERS),
                ));
                None
            }
            Err(fault) => return Err(hidden(&taken.source, &fault)),
        };
    lines.extend(catalog.as_ref().map(|catalog| Line::at(CATALOG, catalog.url())));
    let name = format!("broker-{}", own.node_id);
    let directory = format!("ottla-index-{}-{}", broker.cluster_id(), own.node_id);
    let board = Board::new(host);
    broker.add_metrics(Box::new(board.clone()));
    let member =
        Member { name, group: "ottla-lake".to_owned(), directory, client, place: ottla_broker::place_of(host, own) };
    let cell = broker.metadata();
    let metadata = Box::new(move || cell.load_full());
    let topics = TableTopics::new(own.node_id, own.given.clone());
    Ok(Some(Running { host: host.clone(), config, member, board, metadata, topics, _catalog: catalog }))
}

/// Writes the tables until `end` ends.
pub(super) async fn serve<T>(running: Option<Running>, end: impl Future<Output = T>) -> T {
    let Some(mut running) = running else { return end.await };
    let mut lake = None;
    let ended = tokio::select! {
        biased;
        ended = end => ended,
        never = running.follow(&mut lake) => match never {},
    };
    if let Some(lake) = lake {
        lake.stop().await;
    }
    ended
}

impl Running {
    async fn follow(&mut self, lake: &mut Option<Lake>) -> std::convert::Infallible {
        loop {
            if self.topics.follow((self.metadata)()) {
                if lake.is_none() && !self.topics.is_empty() {
                    *lake = Some(self.start().await);
                    // The start may have taken long.
                    self.topics.follow((self.metadata)());
                }
                if let Some(lake) = lake {
                    lake.set(self.topics.wanted());
                }
            }
            self.host.sleep(LOOK_EVERY).await;
        }
    }

    /// Starts the lake's threads, and repeats that until it succeeds.
    async fn start(&self) -> Lake {
        loop {
            match Lake::start(self.config.clone(), self.member.clone(), self.board.clone(), self.host.loggers.clone()) {
                Ok(lake) => return lake,
                Err(error) => tracing::error!(%error, "no table is written, because the lake has no thread"),
            }
            self.host.sleep(START_PAUSE).await;
        }
    }
}
