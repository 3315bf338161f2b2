//! Broker lifecycle: registration, heartbeats, unfencing and controlled shutdown. The requests are the same whether the
//! active controller is local or remote.

mod untold;

use super::channel::ActiveController;
use super::control::Control;
use ottla_host::Watched;
use ottla_host::tasks::TaskHandle;
use ottla_host::{Host, Monotonic};
use ottla_messages::broker_heartbeat::BrokerHeartbeatRequest;
use ottla_messages::broker_registration::{BrokerRegistrationRequest, Feature, Listener};
use ottla_metadata::BrokerConfig;
use ottla_metadata::features;
use ottla_metadata::image::NodeEndpoint;
use ottla_metadata::lifecycle::{Beat, Beaten, Lifecycle, Next, Phase};
use ottla_wire::ids::LeaderEpoch;
use ottla_wire::{ErrorCode, Uuid};
use parking_lot::Mutex;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::Notify;
use untold::Untold;

/// Time between two log lines about the same trouble.
const TROUBLE_INTERVAL: Duration = Duration::from_secs(30);
/// Time without a controller response after which a stopping broker checks whether the quorum can still elect one.
const SILENCE: Duration = Duration::from_millis(1_500);
/// Maximum time that shutdown waits for the hand-over, unless the timeouts of the quorum need more.
const LEAVE_MAX: Duration = Duration::from_secs(10);

/// Registration data of this broker.
pub(crate) struct Introduction {
    /// The broker's endpoints.
    pub(crate) endpoints: Vec<NodeEndpoint>,
    /// Its log directories.
    pub(crate) directories: Vec<Uuid>,
    /// Broker epoch of the former process, if the logs have all that it wrote; else -1.
    pub(crate) previous_epoch: i64,
    /// Those of its log directories that have failed by now.
    pub(crate) failed_directories: Box<dyn Fn() -> Vec<Uuid> + Send + Sync>,
    /// Its log directories that take no new replicas (KIP-1066); None if the heartbeat must not name them.
    pub(crate) cordoned_directories: Box<dyn Fn() -> Option<Vec<Uuid>> + Send + Sync>,
}

/// The registration of this process, and the task that keeps it.
pub(crate) struct Registration {
    host: Host,
    config: Arc<BrokerConfig>,
    control: Arc<Control>,
    controller: ActiveController,
    own: Introduction,
    /// Incarnation id of this process.
    incarnation: Uuid,
    /// Lock order: a leaf.
    lifecycle: Mutex<Lifecycle>,
    /// Signals that the broker's target state has changed.
    wished: Notify,
    /// The broker's phase as the controller sees it, and the broker epoch (-1 before registration).
    standing: Watched<(Phase, i64)>,
    /// Time of the last controller response. Lock order: a leaf.
    heard: Mutex<Monotonic>,
    /// Lock order: a leaf.
    untold: Mutex<Untold>,
    /// A log directory has failed, and the failure cannot be reported to a controller.
    is_cut_off: Watched<bool>,
    /// Why the last request had no success, and when that was logged. Lock order: a leaf.
    trouble: Mutex<Option<(String, Monotonic)>>,
    /// When the controller has first refused this process for another one with its id.
    rival_seen: OnceLock<Monotonic>,
    task: OnceLock<Arc<dyn TaskHandle>>,
}

impl Registration {
    /// Starts the registration task, which runs until the broker has left.
    pub(crate) fn begin(
        host: &Host,
        config: &Arc<BrokerConfig>,
        (control, controller): (&Arc<Control>, ActiveController),
        own: Introduction,
    ) -> Arc<Registration> {
        let mut incarnation = [0; 16];
        host.chance.fill("broker incarnation", &mut incarnation);
        let incarnation = Uuid::from_chance(incarnation);
        control.membership.set_incarnation(incarnation);
        let interval = Duration::from_millis(config.quorum.heartbeat_interval_ms);
        let registration = Arc::new(Registration {
            host: host.clone(),
            config: config.clone(),
            control: control.clone(),
            controller,
            own,
            incarnation,
            lifecycle: Mutex::new(Lifecycle::new(host.clock.monotonic(), interval)),
            wished: Notify::new(),
            standing: Watched::new((Phase::Starting, -1)),
            heard: Mutex::default(),
            untold: Mutex::default(),
            is_cut_off: Watched::new(false),
            trouble: Mutex::default(),
            rival_seen: OnceLock::new(),
            task: OnceLock::new(),
        });
        let task = host.tasks.spawn_control("broker registration", Box::pin(registration.clone().keep()));
        let is_first = registration.task.set(task).is_ok();
        debug_assert!(is_first, "it has one task");
        registration
    }

    /// Waits until the controller has registered the broker, and returns the broker epoch.
    pub(crate) async fn until_registered(&self) -> i64 {
        self.standing.until(|(_, epoch)| epoch >= 0).await.1
    }

    /// Waits until the controller has confirmed `phase`.
    pub(crate) async fn until(&self, phase: Phase) {
        self.standing.until(|(reached, _)| reached >= phase).await;
    }

    /// Requests unfencing, because the logs are open.
    pub(crate) fn set_ready(&self) {
        self.lifecycle.lock().set_ready();
        self.wished.notify_one();
    }

    /// Hands over this broker's leaderships, and waits until the broker may stop. The wait outlasts the election of a
    /// new controller. It ends early if too few voters run for an election, as when all nodes stop together.
    pub(crate) async fn leave(&self) {
        self.control.membership.begin_leaving();
        self.lifecycle.lock().leave();
        self.wished.notify_one();
        let deadline = self.host.clock.monotonic() + self.leave_max();
        tokio::select! {
            biased;
            () = self.until(Phase::Gone) => {}
            () = self.until_quorum_is_down() => {
                tracing::info!("most controllers are down, so this broker stops without handing over its partitions");
            }
            () = self.host.tasks.sleep_until(deadline) => {
                tracing::warn!("no controller lets this broker go: it stops, and others lead once it is missed");
            }
        }
    }

    /// Returns the longest time that [`Registration::leave`] takes.
    pub(crate) fn leave_max(&self) -> Duration {
        let quorum = &self.config.quorum;
        let election_ms = quorum.fetch_timeout_ms + 2 * quorum.election_timeout_ms + quorum.request_timeout_ms;
        LEAVE_MAX.max(Duration::from_millis(election_ms))
    }

    async fn until_quorum_is_down(&self) {
        loop {
            let since = self.host.clock.monotonic();
            self.host.tasks.sleep_until(since + SILENCE).await;
            let is_silent = *self.heard.lock() <= since;
            if is_silent && !self.controller.reaches_majority().await {
                return;
            }
        }
    }

    /// Waits until a log directory failure has stayed unreported for `log.dir.failure.timeout.ms`, and returns that
    /// time.
    pub(crate) async fn cut_off(&self) -> u64 {
        self.is_cut_off.until(|is_cut_off| is_cut_off).await;
        self.failure_timeout_ms()
    }

    fn failure_timeout_ms(&self) -> u64 {
        u64::try_from(self.config.number("log.dir.failure.timeout.ms")).unwrap_or(u64::MAX)
    }

    /// Stops sending requests.
    pub(crate) fn end(&self) {
        if let Some(task) = self.task.get() {
            task.abort();
        }
    }

    async fn keep(self: Arc<Self>) {
        loop {
            let next = self.lifecycle.lock().next(self.host.clock.monotonic());
            match next {
                Next::Register => self.register().await,
                Next::Beat(beat) => self.beat(beat).await,
                Next::Wait(due) => {
                    tokio::select! {
                        biased;
                        () = self.wished.notified() => {}
                        () = self.control.membership.report_wanted() => self.lifecycle.lock().report(),
                        () = self.host.tasks.sleep_until(due) => {}
                    }
                }
                Next::End => {}
            }
            let phase = self.lifecycle.lock().phase();
            let epoch = self.control.membership.broker_epoch().unwrap_or(-1);
            self.standing.change(|_| (phase, epoch));
            if phase == Phase::Gone {
                return;
            }
        }
    }

    /// Returns the deadline after which a request is retried.
    fn deadline(&self) -> Monotonic {
        self.host.clock.monotonic() + self.config.quorum.heartbeat_timeout()
    }

    /// Returns the epoch of the quorum: a higher one than before means another controller.
    fn term(&self) -> LeaderEpoch {
        self.control.quorum().map(|quorum| quorum.status().epoch).unwrap_or_default()
    }

    async fn register(&self) {
        let answer = self.controller.call(&self.request(), self.deadline()).await;
        let answer = answer.map_err(|error| error.to_string()).and_then(|reply| {
            let response = reply.body().map_err(|error| error.to_string())?;
            Ok((ErrorCode::from_code(response.error_code), response.broker_epoch))
        });
        let now = self.host.clock.monotonic();
        match answer {
            Ok((ErrorCode::NONE, epoch)) => {
                self.control.membership.take_seat(epoch);
                self.lifecycle.lock().registered(now, epoch, self.term());
                *self.trouble.lock() = None;
            }
            Ok((code, _)) => {
                self.lifecycle.lock().failed(now);
                if !self.awaits_former_session(code, now) {
                    self.tell(format!("the controller does not register this broker: {}", self.remedy(code)));
                }
            }
            Err(error) => {
                self.lifecycle.lock().failed(now);
                self.tell(format!("no controller registers this broker: {error}"));
            }
        }
    }

    /// Returns whether a refusal may still be for the session of this broker's former process, which ends by itself.
    fn awaits_former_session(&self, code: ErrorCode, now: Monotonic) -> bool {
        let session = Duration::from_millis(self.config.quorum.session_timeout_ms);
        code == ErrorCode::DUPLICATE_BROKER_REGISTRATION && now.since(*self.rival_seen.get_or_init(|| now)) <= session
    }

    fn request(&self) -> BrokerRegistrationRequest<'_> {
        let mut log_dirs = self.own.directories.clone();
        log_dirs.sort_unstable();
        let listener = |one: &NodeEndpoint| Listener {
            name: one.listener.clone().into(),
            host: one.host.clone().into(),
            port: one.port,
            security_protocol: one.security_protocol,
        };
        let feature = |(name, levels): (String, features::SupportedLevels)| Feature {
            name: name.into(),
            min_supported_version: levels.min,
            max_supported_version: levels.max,
        };
        BrokerRegistrationRequest {
            broker_id: self.config.node_id.0,
            cluster_id: self.control.cluster_id().into(),
            incarnation_id: self.incarnation,
            listeners: self.own.endpoints.iter().map(listener).collect(),
            features: features::supported().into_iter().map(feature).collect(),
            rack: self.config.rack.as_deref().map(Into::into),
            is_migrating_zk_broker: false,
            log_dirs,
            previous_broker_epoch: self.own.previous_epoch,
        }
    }

    /// Returns advice for the operator about an error code.
    fn remedy(&self, code: ErrorCode) -> String {
        let node = self.config.node_id;
        match code {
            ErrorCode::DUPLICATE_BROKER_REGISTRATION => {
                format!("another process with node.id={node} is alive; stop it, or give one of the two another node.id")
            }
            ErrorCode::INCONSISTENT_CLUSTER_ID => format!(
                "it belongs to another cluster than {}, the one in meta.properties. Look at the addresses in \
                 controller.quorum.voters or controller.quorum.bootstrap.servers",
                self.control.cluster_id()
            ),
            ErrorCode::UNSUPPORTED_VERSION => {
                "the cluster has finalized a feature at a level that this release does not \
                 serve. The controller's log names it; lower it with `kafka-features.sh downgrade`"
                    .to_owned()
            }
            code => code.to_string(),
        }
    }

    async fn beat(&self, beat: Beat) {
        // A broker whose workers all hang serves no client, so it must lose its session. Heavy work and cold reads run elsewhere.
        self.host.tasks.probe_workers().await;
        let failed_directories = (self.own.failed_directories)();
        let request = BrokerHeartbeatRequest {
            broker_id: self.config.node_id.0,
            broker_epoch: beat.epoch,
            current_metadata_offset: self.control.membership.followed().0,
            want_fence: beat.wants_fence,
            want_shut_down: beat.wants_to_leave,
            offline_log_dirs: failed_directories.clone(),
            cordoned_log_dirs: (self.own.cordoned_directories)(),
        };
        self.control.membership.heartbeat_sent(self.host.clock.monotonic());
        let answer = self.controller.call(&request, self.deadline()).await;
        let answer = answer.map_err(|error| error.to_string()).and_then(|reply| {
            let response = reply.body().map_err(|error| error.to_string())?;
            let beaten = Beaten {
                is_caught_up: response.is_caught_up,
                is_fenced: response.is_fenced,
                may_leave: response.should_shut_down,
            };
            Ok((ErrorCode::from_code(response.error_code), beaten))
        });
        let (now, term) = (self.host.clock.monotonic(), self.term());
        let is_answered = matches!(answer, Ok((ErrorCode::NONE, _)));
        let untold = self.untold.lock().note(now, failed_directories, is_answered);
        if untold >= Duration::from_millis(self.failure_timeout_ms()) {
            self.is_cut_off.change(|_| true);
        }
        match answer {
            Ok((ErrorCode::NONE, beaten)) => {
                self.control.membership.heartbeat_succeeded();
                *self.heard.lock() = now;
                self.lifecycle.lock().beaten(now, beaten, term);
                *self.trouble.lock() = None;
            }
            Ok((ErrorCode::STALE_BROKER_EPOCH | ErrorCode::BROKER_ID_NOT_REGISTERED, _)) => {
                self.lifecycle.lock().unknown(now, term);
                self.tell(
                    "the controller does not know this process any more: the broker was unregistered, or another process \
                     with its node.id has taken its place. It serves nobody until it is restarted"
                        .to_owned(),
                );
            }
            Ok((code, _)) => {
                self.lifecycle.lock().failed(now);
                self.tell(format!("the controller refuses a heartbeat of this broker: {code}"));
            }
            Err(error) => {
                self.lifecycle.lock().failed(now);
                self.tell(format!("no controller answers the heartbeats of this broker: {error}"));
            }
        }
    }

    /// Logs a new problem immediately, and a persistent one periodically.
    fn tell(&self, text: String) {
        let now = self.host.clock.monotonic();
        let mut trouble = self.trouble.lock();
        if trouble.as_ref().is_none_or(|(last, at)| *last != text || now.since(*at) >= TROUBLE_INTERVAL) {
            tracing::warn!("{text}");
            *trouble = Some((text, now));
        }
    }
}
