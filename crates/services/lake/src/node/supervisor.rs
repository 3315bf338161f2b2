//! Starts and stops the owners of this process as topics, settings and members change.

use super::group::{self, Membership, Roster};
use super::owner::Owner;
use super::report::report;
use super::{LakeTopic, Member, Wanted};
use crate::LakeConfig;
use crate::catalog::Catalog;
use crate::catalog::path::PathCatalog;
use crate::catalog::rest::RestCatalog;
use crate::error::TableError;
use crate::format::progress::Cluster;
use crate::settings::TableSettings;
use crate::store::{Folder, LOCATION};
use crate::table::status::{Board, Slot, Status};
use crate::table::{Context, Indexes, Job};
use ottla_balance::table_report::{WriterReport, WriterState};
use ottla_client::Client;
use ottla_client::admin::ClusterId;
use ottla_host::reserves::MemoryUse;
use ottla_host::tasks::TaskHandle;
use ottla_host::{CollectTree, Host};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::sync::{oneshot, watch};

const RETRY_PAUSE: Duration = Duration::from_secs(2);
/// The time that owners have for their last commit. What they do not commit is read again.
const STOP_WITHIN: Duration = Duration::from_secs(5);
/// The part of `ottla.lake.memory.bytes` for one key that an index has in memory.
const MEMORY_PER_KEY: usize = 600;

/// What one writer of this process does.
#[derive(Clone, PartialEq)]
struct Duty {
    topic: LakeTopic,
    /// Or why it cannot run.
    job: Result<Job, Obstacle>,
}

#[derive(Clone, PartialEq)]
struct Obstacle {
    state: WriterState,
    why: String,
}

struct Running {
    duty: Duty,
    stop: watch::Sender<()>,
    ended: oneshot::Receiver<()>,
    tasks: [Arc<dyn TaskHandle>; 2],
}

/// The store and the catalog, once they have been probed.
struct Ready {
    context: Arc<Context>,
    marker: String,
}

struct Supervisor {
    host: Host,
    member: Member,
    namespace: String,
    client: Client,
    board: Board,
    running: BTreeMap<Slot, Running>,
}

/// Runs until the sender of `wanted` is dropped.
pub(super) async fn run(
    host: Host,
    config: LakeConfig,
    member: Member,
    board: Board,
    mut wanted: watch::Receiver<Wanted>,
) {
    let mut ended = wanted.clone();
    let mut until_end = Box::pin(async move { while ended.changed().await.is_ok() {} });
    let client = tokio::select! {
        biased;
        () = &mut until_end => return,
        client = Box::pin(connect(&host, &member)) => client,
    };
    let namespace = config.rows.namespace.clone();
    let mut supervisor = Supervisor { host: host.clone(), member, namespace, client, board, running: BTreeMap::new() };
    tokio::select! {
        biased;
        () = until_end => {}
        () = Box::pin(supervisor.follow(&config, &mut wanted)) => {}
    }
    supervisor.apply(BTreeMap::new(), None).await;
    host.within(Duration::from_secs(1), supervisor.client.close()).await;
}

async fn connect(host: &Host, member: &Member) -> Client {
    loop {
        let config = Client::config().set_all(&member.client);
        match config.set("client.id", "ottla-lake").host(host.clone()).connect().await {
            Ok(client) => return client,
            Err(error) => tracing::warn!(%error, "no table is written until the lake can connect to the brokers"),
        }
        host.sleep(RETRY_PAUSE).await;
    }
}

async fn prepare(host: &Host, config: &LakeConfig, member: &Member, client: &Client) -> Result<Ready, TableError> {
    let refused = |fault: ottla_host::setting::Fault| TableError::Refused(fault.0);
    if let Some(path) = config.location().filter(|_| config.makes_directory) {
        host.disk
            .create_dir_durably(path.as_ref())
            .map_err(|error| TableError::Refused(format!("create {path}: {error}; set {LOCATION}")))?;
    }
    let lake =
        config.location().map(|location| Folder::open(host, location, &config.store)).transpose().map_err(refused)?;
    let mut catalog = match lake {
        _ if config.has_foreign_catalog() => {
            Catalog::Rest(RestCatalog::new(host, config, lake).map_err(refused)?.into())
        }
        Some(lake) => Catalog::Path(PathCatalog { host: host.clone(), lake }),
        None => {
            return Err(TableError::Refused(format!(
                "the tables have no place; set {LOCATION} in the file of each broker"
            )));
        }
    };
    let marker = match &catalog {
        Catalog::Path(catalog) => format!("{} {}", catalog.lake.location(), catalog.marker().await?),
        Catalog::Rest(_) => "a foreign catalog".to_owned(),
    };
    let state_dir = config.rows.state_dir.clone().unwrap_or_else(std::env::temp_dir);
    let mut memory_bytes = config.rows.memory_bytes;
    if !config.given.contains_key("ottla.lake.memory.bytes") {
        memory_bytes = memory_bytes.min(host.reserves.memory_for(MemoryUse::Lake));
    }
    let indexes = Indexes::new(state_dir.join(&member.directory), memory_bytes / MEMORY_PER_KEY);
    let id = client.admin().describe(ClusterId).await;
    let id = id.map_err(|error| TableError::Unavailable(format!("the brokers do not respond: {error}")))?;
    let guard = Some(super::guard::start(host, config, member, client, &mut catalog, &id)?);
    let cluster = Cluster { id, former_id: config.rows.former_cluster.clone() };
    Ok(Ready {
        context: Arc::new(Context {
            guard,
            ..Context::new(host, catalog, cluster, config.registry.clone(), memory_bytes, indexes)
        }),
        marker,
    })
}

impl Supervisor {
    async fn follow(&mut self, config: &LakeConfig, wanted: &mut watch::Receiver<Wanted>) {
        let ready = loop {
            match Box::pin(prepare(&self.host, config, &self.member, &self.client)).await {
                Ok(ready) => break ready,
                Err(error) => {
                    let present = wanted.borrow().clone();
                    self.wait_with(&present, &error).await;
                }
            }
        };
        let (sender, mut membership) = watch::channel(Membership::default());
        let mut sender = Some(sender);
        loop {
            let present = wanted.borrow_and_update().clone();
            if let Some(sender) = sender.take_if(|_| !present.is_alone) {
                let attending = group::attend(
                    self.host.clone(),
                    self.client.clone(),
                    self.member.clone(),
                    ready.marker.clone(),
                    sender,
                );
                self.host.tasks.spawn("lake group", Box::pin(attending));
            }
            let known = membership.borrow_and_update().clone();
            let duties = self.duties(&present, &known, &ready.marker);
            self.apply(duties, Some(&ready.context)).await;
            tokio::select! {
                biased;
                changed = wanted.changed() => if changed.is_err() { return },
                _ = membership.changed() => {}
            }
        }
    }

    /// Waits for the next probe of the store. The node is no member meanwhile, so others write the tables if they can.
    async fn wait_with(&mut self, wanted: &Wanted, error: &TableError) {
        let state = if error.needs_person() { WriterState::Stopped } else { WriterState::Waiting };
        let obstacle = Obstacle { state, why: error.to_string() };
        let duty =
            |topic: &LakeTopic| ((topic.name.clone(), 0), Duty { topic: topic.clone(), job: Err(obstacle.clone()) });
        self.apply(wanted.topics.iter().map(duty).collect_tree(), None).await;
        self.host.sleep(RETRY_PAUSE).await;
    }

    fn duties(&self, wanted: &Wanted, membership: &Membership, marker: &str) -> BTreeMap<Slot, Duty> {
        let name = &self.member.name;
        let alone: Roster = [(name.clone(), marker.to_owned())].into();
        let (roster, obstacle) = match membership {
            _ if wanted.is_alone => (&alone, None),
            Membership::Joining => return BTreeMap::new(),
            Membership::Refused(why) => (&alone, Some(Obstacle { state: WriterState::Waiting, why: why.clone() })),
            Membership::Joined(roster) => {
                let stranger = roster.iter().find(|(other, theirs)| *other != name && *theirs != marker);
                let why = stranger.map(|(other, _)| {
                    format!(
                        "{name} and {other} do not see the same lake; give all nodes one {LOCATION} that they share"
                    )
                });
                (roster, why.map(|why| Obstacle { state: WriterState::Stopped, why }))
            }
        };
        let mut duties = BTreeMap::new();
        for topic in &wanted.topics {
            let settings = TableSettings::read(&self.namespace, &topic.name, &topic.settings)
                .map_err(|fault| Obstacle { state: WriterState::Stopped, why: fault.0 });
            let settings = obstacle.clone().map_or(settings, Err);
            let writers = settings.as_ref().map_or(1, |settings| settings.writers.min(topic.partitions));
            for writer in (0..writers).filter(|writer| group::owner(roster, &topic.name, *writer) == Some(name)) {
                let LakeTopic { partitions, is_named, is_copy, is_restored, tombstone_ms, .. } = *topic;
                let job = |settings| Job {
                    topic: topic.name.clone(),
                    topic_id: topic.id.to_string(),
                    partitions,
                    is_named,
                    is_copy,
                    is_restored,
                    tombstone_ms,
                    settings,
                    writer,
                };
                duties.insert(
                    (topic.name.clone(), writer),
                    Duty { topic: topic.clone(), job: settings.clone().map(job) },
                );
            }
        }
        duties
    }

    /// Stops the writers whose duty has changed, and starts those that are missing.
    async fn apply(&mut self, duties: BTreeMap<Slot, Duty>, context: Option<&Arc<Context>>) {
        let outdated = self.running.extract_if(.., |slot, running| duties.get(slot) != Some(&running.duty));
        let mut ending = Vec::new();
        for (slot, Running { stop, ended, tasks, .. }) in outdated {
            self.board.writers.lock().remove(&slot);
            drop(stop);
            ending.push((ended, tasks));
        }
        let deadline = self.host.clock.monotonic() + STOP_WITHIN;
        for (ended, tasks) in ending {
            self.host.within(deadline - self.host.clock.monotonic(), ended).await;
            tasks.iter().for_each(|task| task.abort());
        }
        context.into_iter().for_each(|context| context.tables.store(duties.len(), Relaxed));
        for (slot, duty) in duties {
            if !self.running.contains_key(&slot) {
                let running = self.start(&slot, duty, context);
                self.running.insert(slot, running);
            }
        }
    }

    fn start(&self, slot: &Slot, duty: Duty, context: Option<&Arc<Context>>) -> Running {
        let table = TableSettings::read(&self.namespace, &duty.topic.name, &duty.topic.settings)
            .map(|settings| settings.name.to_string());
        let obstacle = duty.job.as_ref().err();
        let partitions: Vec<i32> = duty.job.as_ref().map_or_else(|_| vec![0], |job| job.share().collect());
        let first = WriterReport {
            table: table.unwrap_or_default(),
            node: self.member.name.clone(),
            state: obstacle.map_or(WriterState::Starting, |obstacle| obstacle.state),
            problem: obstacle.map(|obstacle| obstacle.why.clone()),
            behind_since_ms: obstacle.map(|_| self.host.clock.wall().0),
            ..WriterReport::default()
        };
        let positions = partitions.into_iter().map(|partition| (partition, None)).collect_tree();
        let (status, watched) = watch::channel(Status { report: first, positions });
        obstacle
            .into_iter()
            .for_each(|obstacle| tracing::error!("the table of {} does not start: {}", slot.0, obstacle.why));
        self.board.writers.lock().insert(slot.clone(), watched.clone());
        let (stop, mut stopped) = watch::channel(());
        let (ends, ended) = oneshot::channel::<()>();
        let parts = duty.job.clone().ok().zip(context.cloned());
        let client = self.client.clone();
        let work = async move {
            match parts {
                Some((job, context)) => {
                    Box::pin(Owner { context, client, job, status, has_logged_failure: false.into() }.run(stopped))
                        .await
                }
                None => drop(stopped.changed().await),
            }
            drop(ends);
        };
        let reporting = report(self.host.clone(), self.client.clone(), duty.topic.clone(), watched);
        let tasks = [
            self.host.tasks.spawn("lake table", Box::pin(work)),
            self.host.tasks.spawn("lake report", Box::pin(reporting)),
        ];
        Running { duty, stop, ended, tasks }
    }
}
