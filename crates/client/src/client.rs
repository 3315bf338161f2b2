//! The client: one handle through which everything in a process reaches a cluster.

use crate::cluster::{AddressError, Cluster, Lane, RequestError, Route};
use crate::config::{Given, SettingError, Settings, Source, SourceError, admin, with_pem_files};
use crate::connection::{BearerToken, BrokerStatistics, Connection, Reply, Security, SecurityError, TokenCallback};
use crate::pipeline::pipelined;
use ottla_host::java::SystemProperties;
use ottla_host::real::host_of_caller;
use ottla_host::setting::Setting;
use ottla_host::tasks::TaskHandle;
use ottla_host::{BoxFuture, CollectTree, Host, Runtime};
use ottla_messages::api::Request;
use ottla_wire::sasl::client::Login;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::io;
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// A connection to a cluster. Clones are cheap and share sockets and metadata.
///
/// ```no_run
/// # async fn doc() -> Result<(), Box<dyn std::error::Error>> {
/// let client = ottla_client::Client::connect("localhost:9092").await?;
/// # Ok(()) }
/// ```
#[derive(Clone)]
pub struct Client {
    cluster: Arc<Cluster>,
    life: Arc<Life>,
}

/// A producer or consumer that has something to finish when its client closes.
pub(crate) trait Finish: Send + Sync {
    /// Flushes, commits or leaves.
    fn finish(self: Arc<Self>) -> BoxFuture<'static, ()>;
}

/// Ends the background of a client with its last handle.
struct Life {
    given: Given,
    /// Those to finish at the end; gone ones are swept out when one is added.
    users: Mutex<Vec<Weak<dyn Finish>>>,
    refreshing: Mutex<Option<Arc<dyn TaskHandle>>>,
    /// The thread of a client that was made outside of tokio.
    runtime: Option<Runtime>,
}

impl Drop for Life {
    fn drop(&mut self) {
        if let Some(task) = self.refreshing.lock().take() {
            task.abort();
        }
        if let Some(runtime) = self.runtime.take() {
            runtime.abandon();
        }
    }
}

/// Why a client cannot be made.
#[derive(thiserror::Error)]
pub enum ConnectError {
    /// A file, a URL or the environment cannot be read.
    #[error(transparent)]
    Source(#[from] SourceError),
    /// A setting has a value that it cannot have.
    #[error(transparent)]
    Setting(#[from] SettingError),
    /// Connections cannot be secured as the settings demand.
    #[error(transparent)]
    Security(#[from] SecurityError),
    /// A bootstrap server is no address.
    #[error(transparent)]
    Address(#[from] AddressError),
    /// The system starts no thread.
    #[error("cannot start the client's thread: {0}")]
    Thread(io::Error),
    /// None of the bootstrap servers serves this client.
    #[error(transparent)]
    Cluster(#[from] RequestError),
}

impl Client {
    /// Connects to a cluster, of which one or more brokers are named: `host:port,host:port`.
    ///
    /// # Errors
    /// None of them can be reached within a minute, or they are no Kafka brokers.
    pub async fn connect(bootstrap: &str) -> Result<Client, ConnectError> {
        Client::config().bootstrap(bootstrap).connect().await
    }

    /// Returns settings to fill in.
    pub fn config() -> Config {
        Config::default()
    }

    /// Connects to the cluster that `KAFKA_URL` (`kafka://host:9092`) or the file `KAFKA_PROPERTIES` names.
    ///
    /// # Errors
    /// Neither is set, or the cluster cannot be reached.
    pub async fn from_env() -> Result<Client, ConnectError> {
        let config = Config { sources: Source::of_environment()?, ..Config::default() };
        config.connect().await
    }

    /// Sends any request along a route, once, and returns the answer as it is.
    ///
    /// # Errors
    /// There is no way to that broker, or no answer.
    pub async fn call<R: Request>(&self, route: &Route, request: &R) -> Result<Reply<R::Api>, RequestError> {
        self.cluster.once(route, request, self.cluster.deadline()).await
    }

    /// Opens a connection that belongs to the caller, for requests that a broker may hold. Dropping it closes it.
    ///
    /// # Errors
    /// There is no way to that broker, or it refuses the login.
    pub async fn open(&self, route: &Route) -> Result<Connection, RequestError> {
        if let Route::Broker(id) = route
            && !self.cluster.metadata().brokers.contains_key(id)
        {
            self.cluster.load().await?;
        }
        self.cluster.open(route, self.cluster.deadline()).await
    }

    /// Asks for the metadata of the topics in use, so that the next records go by their present partitions.
    ///
    /// # Errors
    /// No broker responds.
    pub async fn refresh_metadata(&self) -> Result<(), RequestError> {
        self.cluster.load().await
    }

    /// Requests the leaders of a topic, so that the next requests need no lookup. Those requests report any failure.
    #[doc(hidden)]
    pub async fn look_up_leaders(&self, topic: &str) {
        self.cluster.look_up(&[topic]).await;
    }

    /// Begins to open the connections on which producers write to a topic, so that the first record does not wait for them.
    #[doc(hidden)]
    pub fn connect_for_writes(&self, topic: &str) {
        let cluster = self.cluster.clone();
        let name = topic.to_owned();
        let connect = async move {
            let image = cluster.look_up(&[&name]).await;
            let partitions = image.topic(&name).into_iter().flat_map(|topic| &topic.partitions);
            let leaders: BTreeSet<Route> = partitions.filter_map(|it| it.leader.map(Route::Broker)).collect_tree();
            // A producer tries again, and reports a broker that is down.
            pipelined(leaders.iter().map(|leader| cluster.connection(leader, Lane::Produce, cluster.deadline()))).await;
        };
        self.host().tasks.spawn("connect for writes", Box::pin(connect));
    }

    /// Logs in on a new connection and closes it. Open connections outlast a password that was changed or removed.
    ///
    /// # Errors
    /// The login is refused, or no broker can be reached.
    pub async fn check_login(&self) -> Result<(), RequestError> {
        self.cluster.open(&Route::Any, self.cluster.deadline()).await.map(drop)
    }

    /// Returns what the client and its producers and consumers have exchanged with each broker, by `host:port`.
    #[must_use]
    pub fn statistics(&self) -> BTreeMap<String, BrokerStatistics> {
        self.cluster.statistics()
    }

    /// Flushes every producer, leaves every group and closes the connections. Errors of producers are found by their own
    /// `close`.
    pub async fn close(&self) {
        let users = std::mem::take(&mut *self.life.users.lock());
        for user in users.iter().filter_map(Weak::upgrade) {
            user.finish().await;
        }
        self.cluster.close();
    }

    /// Has `user` finish when the client closes, if it is still there.
    pub(crate) fn finish_at_close(&self, user: &Arc<dyn Finish>) {
        let mut users = self.life.users.lock();
        users.retain(|user| user.strong_count() > 0);
        users.push(Arc::downgrade(user));
    }

    /// Returns the leader epoch of a partition in the metadata that this client has now, without a request.
    #[doc(hidden)]
    #[must_use]
    pub fn known_leader_epoch(&self, topic: &str, partition: i32) -> Option<i32> {
        self.cluster.metadata().leader(topic, partition).map(|(_, epoch)| epoch.0).filter(|epoch| *epoch >= 0)
    }

    /// What all parts of the client share.
    pub(crate) fn cluster(&self) -> &Arc<Cluster> {
        &self.cluster
    }

    /// Returns the clocks, sockets and tasks that the client runs on.
    #[must_use]
    pub fn host(&self) -> &Host {
        self.cluster().host()
    }

    /// Checks the client's settings, replaced by `given`, against the rows of a producer, consumer or admin client.
    pub(crate) fn settings(&self, rows: &[Setting], given: &Given) -> Result<Settings, SettingError> {
        Settings::check(rows, &self.life.given.with(given))
    }
}

/// The settings of a client, by Kafka's names. Later values replace earlier ones.
#[derive(Default)]
#[must_use = "a client is made by connect()"]
pub struct Config {
    sources: Vec<Source>,
    host: Option<Host>,
    connect_timeout: Option<Duration>,
    login: Option<Login>,
    tokens: Option<TokenCallback>,
}

impl Config {
    /// Names brokers to begin with: `host:port,host:port`.
    pub fn bootstrap(self, servers: &str) -> Config {
        self.set("bootstrap.servers", servers)
    }

    /// Reads a Java properties file.
    pub fn file(mut self, path: impl AsRef<Path>) -> Config {
        self.sources.push(Source::File(path.as_ref().to_owned()));
        self
    }

    /// Reads a URL such as `kafkas://user:password@a:9092,b:9092/?client.id=x`, where `kafkas` is TLS.
    pub fn url(mut self, url: &str) -> Config {
        self.sources.push(Source::Url(url.to_owned()));
        self
    }

    /// Sets a value by Kafka's or librdkafka's name. Producers and consumers of the client have it too.
    pub fn set(mut self, name: &str, value: impl Display) -> Config {
        let mut given = Given::default();
        given.set(name, value);
        self.sources.push(Source::Values(given));
        self
    }

    /// Sets each value in turn, like [`set`](Self::set).
    pub fn set_all(self, settings: impl IntoIterator<Item = (impl AsRef<str>, impl Display)>) -> Config {
        settings.into_iter().fold(self, |config, (name, value)| config.set(name.as_ref(), value))
    }

    /// Logs in as this user, in place of the `sasl.*` settings, for a server that acts for its users. After the first login
    /// by SCRAM, the client keeps the keys derived from the password and drops the password.
    pub fn login(mut self, login: Login) -> Config {
        self.login = Some(login);
        self
    }

    /// Logs in by OAUTHBEARER with the tokens of `fetch`, in place of the `sasl.*` settings. It is called at a login once four
    /// fifths of the last token's lifetime have passed. An error counts as a failed connection, which is tried again.
    pub fn tokens<F, E>(mut self, fetch: impl Fn() -> F + Send + Sync + 'static) -> Config
    where
        F: Future<Output = Result<BearerToken, E>> + Send + 'static,
        E: Display,
    {
        self.tokens = Some(Box::new(move || {
            let fetching = fetch();
            Box::pin(async move { fetching.await.map_err(|error| error.to_string()) })
        }));
        self
    }

    /// Runs the client on this host instead of the caller's tokio runtime.
    pub fn host(mut self, host: Host) -> Config {
        self.host = Some(host);
        self
    }

    /// Waits so long for brokers that are not up yet, in place of `default.api.timeout.ms`. `Duration::MAX` waits without end.
    /// An attempt that has begun is completed, so `Duration::ZERO` tries each bootstrap server once.
    pub fn connect_timeout(mut self, timeout: Duration) -> Config {
        self.connect_timeout = Some(timeout);
        self
    }

    /// Connects. Background tasks run on the caller's tokio runtime; outside of one, the client has a thread of its own.
    ///
    /// # Errors
    /// A setting is wrong, the login or a certificate is refused, or no broker is up within `default.api.timeout.ms`.
    pub async fn connect(self) -> Result<Client, ConnectError> {
        let (host, runtime) = match self.host.or_else(host_of_caller) {
            Some(host) => (host, None),
            None => {
                let runtime = Runtime::start(1).map_err(ConnectError::Thread)?;
                (runtime.host(), Some(runtime))
            }
        };
        let mut given = Given::default();
        for source in &self.sources {
            given = given.with(&source.read(&*host.disk)?);
        }
        let java = SystemProperties::of_environment();
        java.check_providers(|name| given.text(name)).map_err(|error| SettingError::Conflict(error.to_string()))?;
        let given = given.resolved().map_err(SourceError::from)?;
        let given = with_pem_files(given, &*host.disk)?;
        let settings = Settings::check(admin::ROWS, &given)?;
        let find = |name: &str| given.text(name).map(str::to_owned);
        let security = match (self.login, self.tokens) {
            (Some(_), Some(_)) => return Err(SettingError::Conflict("call either login or tokens".to_owned()).into()),
            (Some(login), None) => Security::read_for(&find, &login)?,
            (None, Some(fetch)) => Security::read_for_tokens(&find, fetch)?,
            (None, None) => Security::read_with(&find, &java)?,
        };
        let life = Arc::new(Life { given, users: Mutex::default(), refreshing: Mutex::default(), runtime });
        let cluster = Arc::new(Cluster::new(host, &settings, security)?);
        let deadline = self.connect_timeout.map_or_else(|| cluster.deadline(), |timeout| cluster.now() + timeout);
        cluster.bootstrap(deadline).await?;
        let task = cluster.host().tasks.spawn("client metadata", cluster.clone().keep_fresh());
        *life.refreshing.lock() = Some(task);
        Ok(Client { cluster, life })
    }
}
