//! The broker as a whole: start and stop.

mod accept;
mod audited;
mod bounds;
mod clients;
mod dirs;
mod observed;
mod progress;

pub use progress::{Stage, StartProgress};

use crate::api::context::RequestContext;
use crate::api::own::Own;
use crate::api::session::ListenerKind;
use crate::api::table::TABLE;
use crate::cluster::voters::Joining;
use crate::cluster::{
    self, Cluster, Followers, Following, Home, HomeError, HostOrder, Introduction, MetadataError, Previous,
    Registration,
};
use crate::net::bind::{BindError, bind_all, told};
use crate::net::http::Shown;
use crate::net::limits::Limits;
use crate::net::server::Server;
use crate::net::sockets::release_producers;
use crate::partitions::hand_over;
use crate::peers::outgoing::{self, OutgoingError};
use crate::replication::Replicator;
use crate::replication::shortened::disqualify;
use crate::security::authentication::{Demand, SecurityError, add_system_properties};
use crate::security::own_client;
use crate::storage::Storage;
use crate::storage::holds::Holds;
use crate::storage::tasks;
use crate::tier::open::open_tier;
use crate::timings::collector::{Collector, TRACES};
use crate::{mirror, tier};
use arc_swap::ArcSwap;
use dirs::Opened;
use ottla_host::Host;
use ottla_host::java::SystemProperties;
use ottla_host::setting::Fault;
use ottla_host::tasks::TaskHandle;
use ottla_log::LogDir;
use ottla_log::dir::DirError;
#[cfg(test)]
use ottla_metadata::Delta;
use ottla_metadata::lifecycle::Phase;
use ottla_metadata::{BrokerConfig, Image};
use ottla_raft::state::ids::ReplicaKey;
use ottla_tier::storage::Store;
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// Maximum time that a clean shutdown waits for responses in flight.
const STOP_MAX: Duration = Duration::from_secs(10);
/// Interval between log messages while startup waits for a quorum leader, and the delay before the first one.
const PATIENCE: Duration = Duration::from_secs(15);

/// Maximum time that startup waits for all partitions before it accepts connections. After a quick startup, clients
/// therefore never see an unopened partition.
pub(crate) const OPENING_MAX: Duration = Duration::from_millis(100);

/// Why a broker did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A listener's address cannot be bound.
    #[error("listener {name} cannot listen on {address}: {error}")]
    Listen {
        /// Name, as `listeners` has it.
        name: String,
        /// The configured address.
        address: String,
        /// The operating system's error.
        error: io::Error,
    },
    /// A listener cannot protect its connections as the settings demand.
    #[error(transparent)]
    Security(#[from] SecurityError),
    /// This node could not log in to others.
    #[error(transparent)]
    Outgoing(#[from] OutgoingError),
    /// A setting of a collector for traces or metrics cannot be used.
    #[error("{0}")]
    Traces(String),
    /// A setting of the schema registry cannot be used.
    #[error("the registry in confluent.schema.registry.url cannot be used: {0}")]
    Registry(Fault),
    /// A setting of the object store cannot be used.
    #[error("{0}")]
    Tier(Fault),
    /// A host with a connection limit override cannot be resolved.
    #[error("max.connections.per.ip.overrides cannot be applied: {0}")]
    Overrides(io::Error),
    /// A log directory cannot be used.
    #[error(transparent)]
    Dir(#[from] DirError),
    /// A log directory is not this node's.
    #[error(transparent)]
    Home(#[from] HomeError),
    /// The cluster's metadata cannot be used.
    #[error(transparent)]
    Metadata(#[from] MetadataError),
    /// A log directory cannot be listed.
    #[error("log directories cannot be read: {0}")]
    Io(#[from] io::Error),
}

impl From<BindError> for StartError {
    fn from(BindError { name, address, error }: BindError) -> StartError {
        StartError::Listen { name, address, error }
    }
}

/// A running broker.
pub struct Broker {
    pub(crate) server: Arc<Server>,
    pub(crate) storage: Arc<Storage>,
    tasks: Vec<Arc<dyn TaskHandle>>,
    pub(crate) shown: Arc<Shown>,
    http_address: Option<SocketAddr>,
    addresses: Vec<(Arc<str>, SocketAddr)>,
    following: Following,
    /// None without the broker role, and before the quorum has a leader.
    registration: OnceLock<Arc<Registration>>,
    /// Directory of the metadata log, if it is not one of `log.dirs`.
    metadata_dir: Option<Arc<LogDir>>,
}

impl Broker {
    /// Opens the log directories and the metadata log, joins the cluster and starts the listeners. Partitions may still
    /// be loading on return. Each partition is served as soon as it is open; until then, clients get a retriable error.
    ///
    /// Listeners of the controller serve from the moment the quorum runs: other nodes may need this one to find a leader.
    /// The other listeners refuse connections until the broker serves, so that clients turn to another broker at once.
    pub async fn start(host: Host, config: BrokerConfig) -> Result<Broker, StartError> {
        Broker::start_watched(host, config, &StartProgress::default()).await
    }

    /// Like [`Broker::start`], and shows in `progress` how far it has come.
    pub async fn start_watched(
        host: Host,
        config: BrokerConfig,
        progress: &StartProgress,
    ) -> Result<Broker, StartError> {
        Box::pin(Broker::start_over(host, config, None, progress)).await
    }

    /// Like [`Broker::start`], but tiered storage uses `store` in place of the configured one.
    pub async fn start_with_store(
        host: Host,
        config: BrokerConfig,
        store: Arc<dyn Store>,
    ) -> Result<Broker, StartError> {
        Box::pin(Broker::start_over(host, config, Some(store), &StartProgress::default())).await
    }

    async fn start_over(
        host: Host,
        mut config: BrokerConfig,
        store: Option<Arc<dyn Store>>,
        progress: &StartProgress,
    ) -> Result<Broker, StartError> {
        add_system_properties(&mut config, &SystemProperties::of_environment()).map_err(SecurityError::Java)?;
        let config = Arc::new(config);
        let host = host.with_watched_clock();
        let Opened { dirs, has_failed, metadata: metadata_dir } = dirs::open(&host, &config)?;
        let home = Home::of(&host, &config, &dirs, &metadata_dir)?;
        outgoing::check(&host, &config)?;
        let collector = Collector::of(&config, TRACES).map_err(StartError::Traces)?;
        let demands = Demand::of_all(&host, &config).await?;
        let sockets = bind_all(&host, &config, demands).await?;
        let addresses: Vec<_> = sockets.iter().map(|bound| (bound.name.clone(), bound.address)).collect();
        let bounds = bounds::at_start(&host, &config).await?;
        let storage = Arc::new(Storage::new(host.clone(), config.clone(), (dirs, has_failed))?);
        let cx = connect_parts(&host, &config, &storage, store).map_err(StartError::Tier)?;
        clients::configure(&cx)?;
        cx.access.groups_file.iter().try_for_each(|file| file.load()).map_err(SecurityError::Groups)?;
        let holds = storage.holds.get_or_init(|| Holds::new(&host, &config, &cx.cluster.image_cell).into()).clone();
        let controllers = told(&config, &addresses, ListenerKind::Controller);
        let opened = cluster::open(&host, (&config, &cx.cluster.control), (&home, &metadata_dir), controllers).await?;
        cx.cluster.control.connect(opened.0.clone(), home.cluster_id.clone());
        let followers = Followers {
            shown: cx.cluster.image_cell.clone(),
            storage: storage.clone(),
            coordinators: cx.coordinators.clone(),
        };
        let (following, hosting) = cluster::follow(&host, (&cx.cluster.control, config.node_id), followers, opened);
        let server = Arc::new(Server::new(host, cx, Limits::new(bounds)));
        bounds::follow(&server.host, &storage, &server.limits);
        let metadata_dir = Some(metadata_dir).filter(|dir| cluster::find(&storage.dirs(), dir.path()).is_none());
        let mut tasks = start_tasks(&server, &config, &storage);
        tasks.extend(metadata_dir.iter().map(tasks::keep_reserves));
        let release = release_producers(server.cx.clone(), server.sockets.clone());
        tasks.push(server.host.tasks.spawn("producers at hung disks", Box::pin(release)));
        let opened = storage.clone();
        let shown = Arc::new(Shown::new(Box::new(move || opened.is_open())));
        let mut broker = Broker {
            server,
            storage,
            tasks,
            shown,
            http_address: None,
            addresses,
            following,
            registration: OnceLock::new(),
            metadata_dir,
        };
        let (controllers, clients) = sockets.into_iter().partition(|bound| bound.kind == ListenerKind::Controller);
        broker.follow_groups_file();
        broker.accept(controllers)?;
        progress.follow(&broker.storage, &broker.shown);
        broker.open_http(&config).await?;
        let joined = tokio::select! {
            biased;
            joined = broker.join(home, hosting) => joined,
            fault = broker.failed() => Err(fault),
        };
        if let Err(error) = joined.map_err(StartError::from).and_then(|()| Ok(broker.accept(clients)?)) {
            broker.server.begin_stop();
            return Err(error);
        }
        broker.own_client_settings().into_iter().for_each(|settings| holds.connect_with(settings));
        broker.start_audit();
        broker.trace_to(collector);
        if config.roles.broker {
            broker.start_mirrors_and_volume_quotas();
        }
        broker.shown.accepting.store(true, Ordering::SeqCst);
        Ok(broker)
    }

    fn start_mirrors_and_volume_quotas(&mut self) {
        let own_client = self.own_client_settings();
        let schemas = self.server.cx.partitions.schemas.clone();
        let schema_trouble = Box::new(move || schemas.trouble());
        self.tasks.extend(mirror::start(&self.server.cx.cluster, &self.storage, own_client, schema_trouble));
        self.tasks.extend(self.server.cx.access.quotas.watch_volumes());
    }

    /// Waits until the quorum has a leader, and periodically logs the reason for the wait.
    async fn until_led(&self) -> Result<(), MetadataError> {
        let host = &self.server.host;
        let mut following = self.following.clone();
        loop {
            tokio::select! {
                biased;
                led = following.until_led() => return led,
                () = host.tasks.sleep_until(host.clock.monotonic() + PATIENCE) => {}
            }
            let control = &self.server.cx.cluster.control;
            if control.membership.is_astray() {
                continue;
            }
            let status = control.quorum().map(|quorum| quorum.status()).unwrap_or_default();
            let voters: Vec<String> = status.voters.ids().map(|id| id.to_string()).collect();
            tracing::warn!(
                "the metadata quorum has no leader that this node knows: more than half of its controllers ({}) have to run \
                 and reach each other. The warnings about each controller, here and in its own log, name the cause",
                if voters.is_empty() {
                    "see controller.quorum.bootstrap.servers".to_owned()
                } else {
                    voters.join(", ")
                }
            );
        }
    }

    /// Joins the cluster in the configured roles. Afterwards the node is ready for clients.
    async fn join(&self, home: Home, hosting: HostOrder) -> Result<(), MetadataError> {
        let (host, cx) = (&self.server.host, &self.server.cx);
        let config = &cx.config;
        self.until_led().await?;
        if let Some(quorum) = cx.cluster.control.quorum().filter(|_| config.roles.controller) {
            let endpoints = told(config, &self.addresses, ListenerKind::Controller);
            let introduced = cluster::introduce(
                host.clone(),
                config.node_id,
                cx.cluster.controller.another("controller"),
                endpoints,
            );
            // A sole controller has no other controller to register with, until one joins.
            let has_others = quorum.until_others(config.node_id);
            let registration = async move {
                if has_others.await {
                    introduced.await;
                }
            };
            host.tasks.spawn_control("controller registration", Box::pin(registration));
        }
        if config.quorum.joins_by_itself {
            self.join_quorum(&home);
        }
        if !config.roles.broker {
            self.storage.host_nothing();
            return Ok(());
        }
        let registration = self.register(&home).await?;
        if self.storage.lacks_restored_log(&cx.cluster.image()) {
            let text = "the cluster is restored from tiered storage: empty this node's log directories, and format them \
                        with --from-tier";
            return Err(MetadataError::Unusable(text.to_owned()));
        }
        if cx.cluster.is_alone() {
            // No other broker leads the partitions meanwhile.
            self.serve(&registration).await;
            hosting.give().await?;
            self.until_open_or_late().await;
        } else {
            hosting.give().await?;
            // Shutdown cannot have begun yet.
            let _ = self.storage.until_open().await;
            self.serve(&registration).await;
        }
        Ok(())
    }

    /// Registers the broker. Afterwards its image shows the registration, and no shortened log can win a clean election.
    async fn register(&self, home: &Home) -> Result<Arc<Registration>, MetadataError> {
        let host = &self.server.host;
        let cx = &self.server.cx;
        let config = &cx.config;
        // A sole broker has no other replicas to protect and gets new leader epochs, so it need not read its logs first.
        let shortened =
            if cx.cluster.control.leads_one_broker() { Ok(Vec::new()) } else { self.storage.find_shortened().await };
        let shortened =
            shortened.map_err(|error| MetadataError::Unusable(format!("a log directory cannot be listed: {error}")))?;
        let storage = self.storage.clone();
        let (cordoning, image) = (storage.clone(), cx.cluster.image_cell.clone());
        let own = Introduction {
            endpoints: told(config, &self.addresses, ListenerKind::Broker),
            directories: home.directories.clone(),
            previous_epoch: if shortened.is_empty() { self.previous_epoch(home.previous) } else { -1 },
            failed_directories: Box::new(move || storage.failed_directories()),
            cordoned_directories: Box::new(move || cordoning.cordoned_directories(&image.load())),
        };
        let controller = (&cx.cluster.control, cx.cluster.controller.another("heartbeat"));
        let registration = self.registration.get_or_init(|| Registration::begin(host, config, controller, own)).clone();
        let timeout = config.quorum.registration_timeout_ms;
        let late = host.tasks.sleep_until(host.clock.monotonic() + Duration::from_millis(timeout));
        let epoch = tokio::select! {
            biased;
            epoch = registration.until_registered() => epoch,
            () = late => return Err(MetadataError::Unregistered(timeout)),
        };
        self.note_epoch(epoch, home).await;
        let is_shown = |image: &Image| image.broker(config.node_id).is_some_and(|own| own.epoch == epoch);
        cx.cluster.control.membership.until_shown(|| is_shown(&cx.cluster.image())).await;
        let disqualified = host.within(Duration::from_millis(timeout), disqualify(&cx.cluster, epoch, &shortened));
        Box::pin(disqualified).await.ok_or(MetadataError::Unregistered(timeout))?;
        Ok(registration)
    }

    /// Returns the epoch of the former process that the registration presents.
    fn previous_epoch(&self, previous: Previous) -> i64 {
        match previous {
            Previous::Stopped(epoch) => epoch,
            // A sole broker has not looked for shortened logs.
            Previous::Killed(epoch) if !self.server.cx.cluster.control.leads_one_broker() => {
                tracing::info!("this broker was killed but has lost no records, so it stays eligible to lead");
                epoch
            }
            Previous::Killed(_) | Previous::Incomplete => -1,
        }
    }

    /// Records the broker epoch in each log directory, for the next process.
    async fn note_epoch(&self, epoch: i64, home: &Home) {
        for dir in self.storage.dirs() {
            let lane = dir.lane().to_owned();
            let directories = home.directories.clone();
            self.server.host.tasks.offload(&lane, Box::new(move || dir.note_broker_epoch(epoch, &directories))).await;
        }
    }

    /// Starts the task that keeps this node's controller in the voter set.
    fn join_quorum(&self, home: &Home) {
        let (host, cx) = (&self.server.host, &self.server.cx);
        let config = &cx.config;
        let joining = Joining {
            host: host.clone(),
            control: cx.cluster.control.clone(),
            controller: cx.cluster.controller.another("vote"),
            key: ReplicaKey::new(config.node_id, home.metadata_directory),
            endpoints: told(config, &self.addresses, ListenerKind::Controller),
            interval: Duration::from_millis(2 * config.quorum.fetch_timeout_ms),
        };
        host.tasks.spawn_control("vote of this controller", Box::pin(joining.run()));
    }

    /// Requests unfencing, and waits until this broker's image reflects it.
    async fn serve(&self, registration: &Registration) {
        let cx = &self.server.cx;
        registration.set_ready();
        registration.until(Phase::Running).await;
        let is_unfenced = |image: &Image| image.broker(cx.config.node_id).is_some_and(|own| !own.fenced);
        cx.cluster.control.membership.until_shown(|| is_unfenced(&cx.cluster.image())).await;
    }

    /// Waits until every partition is open or has failed to open.
    pub async fn until_open(&self) {
        // Shutdown takes the broker, so it cannot have begun.
        let _ = self.storage.until_open().await;
    }

    /// Waits briefly for the partitions to open. Any remaining partitions are served as they open.
    async fn until_open_or_late(&self) {
        let host = &self.server.host;
        let late = host.tasks.sleep_until(host.clock.monotonic() + OPENING_MAX);
        tokio::select! {
            biased;
            () = self.until_open() => {}
            () = late => tracing::info!("partitions are still being opened: each is served as soon as it is open"),
        }
    }

    /// Waits for a fatal error and returns it. The process must then exit.
    pub async fn failed(&self) -> MetadataError {
        let following = self.following.clone();
        let Some(quorum) = self.server.cx.cluster.control.quorum() else { return following.failed().await };
        let cut_off = async {
            match self.registration.get() {
                Some(registration) => registration.cut_off().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            reason = quorum.failed() => MetadataError::Quorum(reason),
            error = following.failed() => error,
            timeout = cut_off => MetadataError::CutOff(timeout),
        }
    }

    /// Returns the id of the cluster.
    #[must_use]
    pub fn cluster_id(&self) -> &str {
        self.server.cx.cluster.control.cluster_id()
    }

    /// Returns the cluster's metadata as clients of this broker see it. It is replaced whenever it changes.
    #[must_use]
    pub fn metadata(&self) -> Arc<ArcSwap<Image>> {
        self.server.cx.cluster.image_cell.clone()
    }

    /// Applies a newer image to the partitions, then publishes it to clients.
    #[cfg(test)]
    pub(crate) async fn apply(&self, image: Image, delta: &Delta) {
        let mut backlog = crate::storage::DiskBacklog::default();
        self.storage.apply(&image, delta, &mut backlog).await.expect("a test applies while the broker runs");
        if backlog.since().is_some() {
            backlog.next_finished().await;
        }
        let image = Arc::new(image);
        self.server.cx.coordinators.apply(&image);
        self.server.cx.cluster.image_cell.store(image);
    }

    /// Returns the address of the HTTP port, if it is open.
    #[must_use]
    pub fn http_address(&self) -> Option<SocketAddr> {
        self.http_address
    }

    /// Returns whether this node is the whole cluster.
    #[must_use]
    pub fn is_alone(&self) -> bool {
        self.server.cx.cluster.is_alone()
    }

    /// Returns the names and addresses of the listeners.
    #[must_use]
    pub fn addresses(&self) -> &[(Arc<str>, SocketAddr)] {
        &self.addresses
    }

    /// Returns [`own_client::client_settings`] with the port that the listener really has, for clients in this process.
    #[must_use]
    pub fn own_client_settings(&self) -> Option<BTreeMap<String, String>> {
        let config = &self.server.cx.config;
        let endpoints = told(config, &self.addresses, ListenerKind::Broker);
        let own = endpoints.iter().find(|endpoint| endpoint.listener == config.inter_broker_listener)?;
        let is_named = config.listeners.iter().any(|it| it.name == own.listener && it.advertised.is_some());
        let host = if is_named { &own.host } else { "localhost" };
        Some(own_client::settings_toward(config, host, own.port))
    }

    /// Lets retention and compaction wait for no table, because this node has no lake.
    pub fn ignore_tables(&self) {
        self.storage.holds.get().into_iter().for_each(|holds| holds.release());
    }

    /// Hands over this broker's leaderships, if there are other brokers and a controller.
    async fn leave(&self) {
        let Some(registration) = self.registration.get() else { return };
        if !self.server.cx.cluster.is_alone() {
            let mut led = Vec::new();
            self.storage.registry().each(|_, partition| led.extend(partition.leads().map(|()| partition.clone())));
            let paused = hand_over::prepare(&self.server.host, led, registration.leave_max() + STOP_MAX).await;
            registration.leave().await;
            // Batches still wait where this broker has not learnt of a successor.
            paused.iter().filter(|partition| partition.leads().is_ok()).for_each(|partition| partition.move_away());
        }
        registration.end();
    }

    /// Hands over leaderships, stops accepting requests, completes those in flight, and returns within a bounded time.
    pub async fn stop(self) {
        self.flush_audit().await;
        self.leave().await;
        let server = self.server;
        self.shown.accepting.store(false, Ordering::SeqCst);
        self.storage.abandon_opening();
        self.storage.holds.get().into_iter().for_each(|holds| holds.stop());
        server.begin_stop();
        server.cx.partitions.storage.registry().begin_stop();
        server.cx.coordinators.finish().await;
        let deadline = server.host.tasks.sleep_until(server.host.clock.monotonic() + STOP_MAX);
        tokio::select! {
            biased;
            () = server.connections_ended() => {}
            () = deadline => server.abort_connections(),
        }
        for task in &self.tasks {
            task.abort();
        }
        audited::close(&server.cx).await;
        let control = &server.cx.cluster.control;
        if let Some(quorum) = control.quorum() {
            quorum.stop().await;
        }
        let epoch = control.membership.broker_epoch().unwrap_or(-1);
        if let Some(dir) = &self.metadata_dir {
            if let Err(error) = dir.mark_clean(epoch) {
                tracing::error!(dir = %dir.path().display(), %error, "cannot mark the log directory clean");
            }
            dir.release();
        }
        tasks::close(&self.storage, epoch).await;
    }
}

/// Starts the background tasks of the log directories, of the tier and of the clients' telemetry.
fn start_tasks(server: &Server, config: &Arc<BrokerConfig>, storage: &Arc<Storage>) -> Vec<Arc<dyn TaskHandle>> {
    let mut tasks = if config.roles.broker { tasks::start(&server.host, config, storage) } else { Vec::new() };
    if let Some(remote) = &server.cx.partitions.remote {
        tasks.extend(tier::tasks::start(&remote.tier, &server.cx.cluster, storage, &server.cx.coordinators));
    }
    tasks.extend(storage.dirs().iter().map(tasks::keep_reserves));
    tasks.extend(storage.dirs().into_iter().filter(|_| config.roles.broker).map(tasks::watch_for_hangs));
    tasks.extend(clients::start_tasks(&server.cx));
    tasks
}

/// Creates the handles around `storage`, and gives it its tier and its replication.
fn connect_parts(
    host: &Host,
    config: &Arc<BrokerConfig>,
    storage: &Arc<Storage>,
    store: Option<Arc<dyn Store>>,
) -> Result<Arc<RequestContext>, Fault> {
    let cluster = Arc::new(Cluster::new(host, config));
    let remote = open_tier(&cluster, storage, store)?;
    let cx = Arc::new(RequestContext::new(cluster.clone(), storage.clone(), remote.clone()));
    let host = host.clone();
    let outgoing = cluster.control.outgoing().clone();
    storage.follow_settings(Box::new(move |config| outgoing.change(&host, config)));
    cluster.controller.serve_here_with(Arc::new(Own::new(&cx, TABLE)));
    let replicator = Replicator::start(&cluster, storage, remote, &cx.timings);
    replicator.report_directories(storage, cluster.controller.another("directories"));
    replicator.watch_followers(storage, cluster.controller.another("followers"));
    replicator.clear_strays(&cluster, storage);
    replicator.repair_damage(&cluster, storage);
    storage.replicate_with(replicator);
    Ok(cx)
}
