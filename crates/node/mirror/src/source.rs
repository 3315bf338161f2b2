//! The source of a mirror: a client of the other cluster, made from the mirror's settings.

use crate::status::Trouble;
use ottla_client::admin::{ClusterId, TopicDescription};
use ottla_client::config::Given;
use ottla_client::{Admin, Client, ConnectError, Connection, RequestError, Route, Topic};
use ottla_host::{CollectTree, Host};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use std::collections::BTreeMap;
use std::time::Duration;

/// Timeouts of a mirror without its own. They are short, because a source that is down has to show in the next reports.
const TIMEOUTS_MS: [(&str, u32); 2] = [("default.api.timeout.ms", 10_000), ("request.timeout.ms", 10_000)];

/// The remedy for two clusters with one id.
pub const SHARED_ID: &str = "Two clusters need two ids, and containers have the same one by default. Start the target with \
    empty disks and another id: CLUSTER_ID in a container, or `ottla storage format --cluster-id`.";

/// A client of the cluster that a mirror copies. Clones are cheap and share sockets.
#[derive(Clone)]
pub struct Source {
    client: Client,
}

/// The source's id and some of its topics at one moment.
#[derive(Clone, Debug)]
pub struct Survey {
    /// The id of the cluster that has responded.
    pub cluster_id: String,
    /// Each topic that was named, or why it is not described: it does not exist, or the login may not see it.
    pub topics: BTreeMap<String, Result<TopicDescription, RequestError>>,
}

impl Source {
    /// Connects to the source. `settings` are the mirror's, without the prefix `ottla.mirror.NAME.`; those that no client
    /// knows are left out. References to the mirror's own `config.providers` are resolved now, on this machine.
    ///
    /// # Errors
    /// A setting is wrong, the login is refused, or no bootstrap server responds. Each server is tried once.
    pub async fn connect<'a>(
        host: &Host,
        mirror: &str,
        settings: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Source, ConnectError> {
        let config = Client::config().host(host.clone()).connect_timeout(Duration::ZERO);
        let config = config.set("client.id", format_args!("ottla-mirror-{mirror}"));
        let known = settings.into_iter().filter(|(name, _)| Given::is_known(name));
        let config = config.set_all(TIMEOUTS_MS).set_all(known);
        Ok(Source { client: Box::pin(config.connect()).await? })
    }

    /// Returns the client.
    #[must_use]
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Returns the admin client.
    #[must_use]
    pub fn admin(&self) -> Admin {
        self.client.admin()
    }

    /// Returns the present id of the cluster, and renews the addresses of its brokers.
    ///
    /// # Errors
    /// No broker responds.
    pub async fn cluster_id(&self) -> Result<String, RequestError> {
        self.client.refresh_metadata().await?;
        self.admin().describe(ClusterId).await
    }

    /// Returns the present id of the cluster, and the ids, leaders and leader epochs of these topics. It creates no topic.
    ///
    /// # Errors
    /// No broker responds.
    pub async fn survey(&self, topics: &[&str]) -> Result<Survey, RequestError> {
        let cluster_id = self.cluster_id().await?;
        let wanted: Vec<Topic> = topics.iter().copied().map(Topic::named).collect();
        let found = self.admin().describe(wanted).await?;
        Ok(Survey { cluster_id, topics: topics.iter().map(|&name| name.to_owned()).zip(found).collect_tree() })
    }

    /// Opens a connection to one broker that belongs to the caller: encrypted, logged in, and with negotiated versions.
    ///
    /// # Errors
    /// The broker is not in the cluster, cannot be reached, or refuses the login.
    pub async fn open(&self, broker: BrokerId) -> Result<Connection, RequestError> {
        self.client.open(&Route::Broker(broker)).await
    }
}

/// Explains why there is no client of the source.
#[must_use]
pub fn trouble_connecting(error: &ConnectError) -> Trouble {
    match error {
        ConnectError::Cluster(error) => trouble_asking(error),
        ConnectError::Source(_)
        | ConnectError::Setting(_)
        | ConnectError::Security(_)
        | ConnectError::Address(_)
        | ConnectError::Thread(_) => Trouble::new(
            format!("The settings of the mirror cannot be used: {error}."),
            "Correct them. Every broker needs the files that they name.",
        ),
    }
}

/// Explains why a request to the source has failed.
#[must_use]
pub fn trouble_asking(error: &RequestError) -> Trouble {
    const REFUSALS: [ErrorCode; 3] = [
        ErrorCode::TOPIC_AUTHORIZATION_FAILED,
        ErrorCode::GROUP_AUTHORIZATION_FAILED,
        ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
    ];
    if error.is_login_refused() {
        let cause = format!("The source refuses the login: {error}.");
        Trouble::new(cause, "Correct the sasl.* settings of the mirror.")
    } else if error.code().is_some_and(|code| REFUSALS.contains(&code)) {
        let cause = format!("The source refuses a request: {error}.");
        Trouble::new(cause, "Allow the mirror's login Read, Describe and DescribeConfigs there.")
    } else if matches!(error, RequestError::Unreachable(_) | RequestError::NoAnswer(_)) {
        let cause = format!("The source cannot be reached: {error}.");
        Trouble::new(cause, "Check that it runs, and that every broker here reaches its advertised addresses.")
    } else {
        Trouble::new(format!("The source fails a request: {error}."), "Check the state of the source.")
    }
}
