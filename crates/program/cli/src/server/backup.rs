//! The writers of backups inside a broker: one for `ottla.backup.location`, and one for the platform's topics beside the tier.

use super::banner::Line;
use super::service::{Settings, hidden};
use crate::configuration;
use crate::failure::{Failure, While};
use crate::tools::storage::platform_backups;
use ottla_backup::settings::{BackupConfig, PREFIX, Schedule};
use ottla_backup::writer::{Board, Writer, broker_name};
use ottla_backup::{Backups, platform};
use ottla_broker::Broker;
use ottla_host::Host;
use ottla_host::real::Runtime;
use ottla_metadata::Image;
use ottla_metadata::settings::BrokerConfig;
use ottla_mirror::settings::Patterns;
use std::sync::Arc;
use std::time::Duration;

/// How often the metadata is searched for a topic of the platform.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// The thread of the writers. It is apart from the broker's, so that compression and encryption delay no request.
pub(super) struct Running(Option<Runtime>);

/// Takes the backup's settings out of those of a node, and checks them.
pub(super) fn take(all: &mut Settings) -> Result<Option<BackupConfig>, Failure> {
    let source = configuration::resolved(all)?;
    all.retain(|name, _| !name.starts_with(PREFIX));
    BackupConfig::read(&source.values).map_err(|fault| hidden(&source, &fault))
}

/// Starts the writers. `registry_topic` is that of this node's schema registry.
pub(super) fn start(
    node: super::beside::Node<'_>,
    config: Option<&BackupConfig>,
    registry_topic: Option<&str>,
    lines: &mut Vec<Line>,
) -> Result<Option<Running>, Failure> {
    if node.broker.own_client_settings().is_none() || (config.is_none() && node.config.tiering.is_none()) {
        return Ok(None);
    }
    let runtime = Runtime::start(1).during(|| "start the thread of the backup".to_owned())?;
    let host = Host { loggers: node.host.loggers.clone(), ..runtime.host() };
    let running = Running(Some(runtime));
    if let Some(config) = config {
        // The writer reports a directory that is missing, and the broker serves without it.
        drop(config.make_directory(&*host.disk));
        let backups = Backups::open(&host, config).map_err(Failure::of)?;
        lines.push(Line::at("backup", backups.location()));
        let writer = writer(&host, node.config, node.broker, backups, config.schedule.clone());
        node.broker.add_metrics(Box::new(writer.board.clone()));
        host.tasks.spawn("backup", Box::pin(async move { match writer.run().await {} }));
    }
    start_beside_tier(&host, node.config, node.broker, registry_topic)?;
    Ok(Some(running))
}

fn writer(host: &Host, own: &BrokerConfig, broker: &Broker, backups: Backups, schedule: Schedule) -> Writer {
    Writer {
        backups,
        name: broker_name(own.node_id.0) + if schedule.is_of_tier { "-tier" } else { "" },
        schedule,
        client: broker.own_client_settings().unwrap_or_default(),
        place: ottla_broker::place_of(host, own),
        is_in_broker: true,
        board: Board::new(host),
    }
}

/// This writer does nothing until the cluster has a topic for it.
fn start_beside_tier(
    host: &Host,
    own: &BrokerConfig,
    broker: &Broker,
    registry_topic: Option<&str>,
) -> Result<(), Failure> {
    let Some(backups) = platform_backups(host, own)? else { return Ok(()) };
    let mut selection = platform::USUAL_TOPICS.to_owned();
    let read = |selection: &str| Patterns::parse("kafkastore.topic", selection).map_err(Failure::of);
    let usual = read(&selection)?;
    selection.extend(registry_topic.filter(|topic| !usual.matches(topic)).map(|topic| format!(",{topic}")));
    let patterns = read(&selection)?;
    let writer = writer(host, own, broker, backups, platform::schedule(selection));
    let metadata = broker.metadata();
    let timers = host.clone();
    let work = async move {
        let mut seen = Arc::<Image>::default();
        loop {
            let former = std::mem::replace(&mut seen, metadata.load_full());
            if seen.topic_changes(&former).iter().any(|change| patterns.matches(change.name())) {
                break;
            }
            timers.sleep(LOOK_EVERY).await;
        }
        drop(seen);
        match writer.run().await {}
    };
    host.tasks.spawn("backup beside the tier", Box::pin(work));
    Ok(())
}

/// A writer may end at any moment, because only a whole state counts.
impl Drop for Running {
    fn drop(&mut self) {
        self.0.take().into_iter().for_each(Runtime::abandon);
    }
}
