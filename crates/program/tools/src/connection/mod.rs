//! How tools reach a cluster: the options of their connection, and the properties that a file has for it.

mod trouble;
mod waiting;

pub(crate) use trouble::{Trouble, exception};
pub use waiting::client;
pub(crate) use waiting::timeout;

use crate::failure::Failure;
use crate::output;
use ottla_client::admin::{Quorum, QuorumDescription};
use ottla_client::config::Given;
use ottla_client::config::client::DEFAULT_API_TIMEOUT_MS;
use ottla_client::{Admin, CallError, Client, RequestError, Wait};
use ottla_health::words::quoted;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

/// Where a tool connects to if it is not told.
const LOCAL: &str = "localhost:9092";
/// The settings that name brokers, and the one that names controllers.
const BROKERS: [&str; 2] = ["bootstrap.servers", "metadata.broker.list"];
const CONTROLLERS: &str = "bootstrap.controllers";
/// The id that tools give.
const CLIENT_ID: &str = "ottla";
/// How long a node may take to let a client in.
const SETUP: &str = "socket.connection.setup.timeout.ms";
/// The same at first, in ms, while there may be other nodes to try.
const GLANCE_MS: u32 = 1000;
/// A node that is far away or busy gets up to this long in the further attempts.
const SETUP_MAX: &str = "socket.connection.setup.timeout.max.ms";
const SLOW_NODE_MS: u32 = 10_000;

/// Settings of clients by Kafka's names.
pub type Properties = BTreeMap<String, String>;

/// The options of a tool that connects to brokers.
#[derive(clap::Args, Debug)]
pub struct Bootstrap {
    /// Brokers to connect to, `host:port,…`; without it, those of --command-config, or else localhost:9092.
    #[arg(long, short = 'b')]
    bootstrap_server: Option<String>,
    /// A properties file with settings of the client.
    #[arg(long)]
    pub(crate) command_config: Option<String>,
}

impl Bootstrap {
    /// Returns the brokers of the command line, or else those of the settings. The default applies only if neither names a node.
    pub(crate) fn servers(&self, properties: &Properties) -> Result<String, Failure> {
        match self.bootstrap_server.as_deref().or_else(|| named_brokers(properties)) {
            Some(brokers) => Ok(brokers.to_owned()),
            None if properties.contains_key(CONTROLLERS) => Err(Failure::new(format!(
                "the settings have only {CONTROLLERS}, and this tool needs brokers; name them with --bootstrap-server"
            ))),
            None => default_broker(properties).map(str::to_owned),
        }
    }

    /// Returns whether the command line or its file names brokers.
    pub(crate) fn names_brokers(&self) -> bool {
        self.bootstrap_server.is_some() || self.properties().is_ok_and(|file| named_brokers(&file).is_some())
    }

    /// Returns the options as they were given, each after a space, for a command that is to reach the same cluster.
    pub(crate) fn as_typed(&self) -> String {
        let options = [("bootstrap-server", &self.bootstrap_server), ("command-config", &self.command_config)];
        options.iter().filter_map(|(name, value)| Some(format!(" --{name} {}", quoted(value.as_ref()?)))).collect()
    }

    /// Returns the settings of --command-config with the brokers to connect to.
    pub fn settings(&self) -> Result<Properties, Failure> {
        let mut properties = self.properties()?;
        self.add_servers(&mut properties)?;
        Ok(properties)
    }

    /// Sets the brokers to connect to.
    pub(crate) fn add_servers(&self, properties: &mut Properties) -> Result<(), Failure> {
        let servers = self.servers(properties)?;
        set_nodes(properties, "bootstrap.servers", &servers);
        Ok(())
    }

    /// Connects with the settings of --command-config.
    pub fn admin(&self) -> Result<Admin, Failure> {
        self.admin_with(&self.properties()?)
    }

    /// Connects with these settings.
    pub(crate) fn admin_with(&self, properties: &Properties) -> Result<Admin, Failure> {
        admin_with(&self.servers(properties)?, properties)
    }

    /// Connects a client for records, waiting up to `patience` for a broker.
    pub(crate) fn client(&self, properties: &Properties, patience: Duration) -> Result<Client, Failure> {
        let mut properties = properties.clone();
        self.add_servers(&mut properties)?;
        client(&properties, patience)
    }

    /// Reads --command-config.
    pub(crate) fn properties(&self) -> Result<Properties, Failure> {
        properties(self.command_config.as_deref())
    }

    /// Reads --command-config, or the `file` that was given under the `older` name of that option.
    pub(crate) fn properties_or(&self, older: &str, file: Option<&str>) -> Result<Properties, Failure> {
        properties(renamed(["command-config", older], self.command_config.as_deref(), file)?)
    }
}

/// Makes an option of [`Bootstrap`] required, for a tool in which Kafka requires it.
pub(crate) fn required(option: clap::Arg) -> clap::Arg {
    option.required(true)
}

/// The options of a tool that connects to brokers or to controllers.
#[derive(clap::Args, Debug)]
pub(crate) struct Connection {
    /// Brokers to connect to, `host:port,…`; without it, the nodes of --command-config, or else localhost:9092.
    #[arg(long, short = 'b', global = true)]
    pub(crate) bootstrap_server: Option<String>,
    /// Controllers to connect to, `host:port,…`.
    #[arg(long, short = 'C', global = true, conflicts_with = "bootstrap_server")]
    pub(crate) bootstrap_controller: Option<String>,
    /// A properties file with settings of the client.
    #[arg(long, short = 'c', global = true)]
    pub(crate) command_config: Option<String>,
}

impl Connection {
    /// Connects to the brokers or controllers.
    pub(crate) fn open(&self) -> Result<Admin, Failure> {
        self.open_with(&properties(self.command_config.as_deref())?)
    }

    /// Like [`Connection::open`], with properties that were read already.
    pub(crate) fn open_with(&self, properties: &Properties) -> Result<Admin, Failure> {
        match self.controllers(properties) {
            Some(controllers) => Ok(connect(["--bootstrap-controller", CONTROLLERS, controllers], properties)?.admin()),
            None => admin_with(self.brokers(properties).map_or_else(|| default_broker(properties), Ok)?, properties),
        }
    }

    fn brokers<'a>(&'a self, properties: &'a Properties) -> Option<&'a str> {
        self.bootstrap_server.as_deref().or_else(|| named_brokers(properties))
    }

    fn controllers<'a>(&'a self, properties: &'a Properties) -> Option<&'a str> {
        let of_file = properties.get(CONTROLLERS).filter(|_| self.brokers(properties).is_none());
        self.bootstrap_controller.as_ref().or(of_file).map(String::as_str)
    }

    /// Whether the nodes are controllers.
    pub(crate) fn has_controllers(&self) -> bool {
        // The connection reports a file that cannot be read.
        self.controllers(&properties(self.command_config.as_deref()).unwrap_or_default()).is_some()
    }
}

/// Returns the default address, unless the settings seem to name another cluster under a misspelled key.
fn default_broker(properties: &Properties) -> Result<&'static str, Failure> {
    let is_misspelled = |name: &&String| name.to_lowercase().replace(['-', '_'], ".").contains("bootstrap.server");
    match properties.keys().filter(|name| *name != BROKERS[0]).find(is_misspelled) {
        Some(name) => Err(Failure::new(format!(
            "{name} is no setting of this tool; write bootstrap.servers, or use --bootstrap-server"
        ))),
        None => Ok(LOCAL),
    }
}

/// The properties in a file, or none without one.
pub fn properties(file: Option<&str>) -> Result<Properties, Failure> {
    file.map_or_else(|| Ok(Properties::new()), |file| crate::properties::read(Path::new(file)))
}

/// Connects to brokers, `host:port,…`.
pub fn admin_with(brokers: &str, properties: &Properties) -> Result<Admin, Failure> {
    Ok(admin_client(brokers, properties)?.admin())
}

/// Like [`admin_with`], for a tool that also reads records.
pub(crate) fn admin_client(brokers: &str, properties: &Properties) -> Result<Client, Failure> {
    connect(["--bootstrap-server", "bootstrap.servers", brokers], properties)
}

/// Returns the brokers that settings name, also under librdkafka's name.
pub fn named_brokers(properties: &Properties) -> Option<&str> {
    BROKERS.iter().find_map(|name| properties.get(*name)).map(String::as_str)
}

/// Sets the value of an option if it was given. Otherwise a value in the settings stays, and `default` comes last.
pub(crate) fn set_option(properties: &mut Properties, name: &str, given: Option<impl ToString>, default: &str) {
    let mut written = Given::default();
    properties.iter().for_each(|(name, value)| written.set(name, value));
    let is_written = written.iter().any(|(known, _)| known == name);
    let value = given.map(|value| value.to_string()).or_else(|| (!is_written).then(|| default.to_owned()));
    properties.extend(value.map(|value| (name.to_owned(), value)));
}

/// Shortens the waits of a tool that reports on brokers that may be silent, unless the settings have their own.
pub(crate) fn limit_waits(properties: &mut Properties, timeout_ms: &str) {
    if !properties.contains_key(DEFAULT_API_TIMEOUT_MS.name) {
        let limit = properties.entry("request.timeout.ms".to_owned()).or_insert_with(|| timeout_ms.to_owned()).clone();
        properties.insert(DEFAULT_API_TIMEOUT_MS.name.to_owned(), limit);
    }
}

/// Checks the value of an option that names nodes.
pub(crate) fn check_addresses(option: &str, addresses: &str) -> Result<(), Failure> {
    let mut listed = addresses.split(',').map(str::trim).filter(|address| !address.is_empty()).peekable();
    if listed.peek().is_none() {
        return Err(Failure::new(format!("{option} names no node")));
    }
    if let Some(wrong) = listed.find(|address| !is_address(address)) {
        let text = format!("{option}: {wrong:?} is not of the form host:port, such as {LOCAL}");
        return Err(Failure::new(text));
    }
    Ok(())
}

fn connect([option, setting, addresses]: [&str; 3], properties: &Properties) -> Result<Client, Failure> {
    check_addresses(option, addresses)?;
    let mut properties = properties.clone();
    properties.entry("client.id".to_owned()).or_insert_with(|| CLIENT_ID.to_owned());
    // Interceptors see records, so Kafka's admin client ignores them in a file that it shares with producers and consumers.
    properties.remove("interceptor.classes");
    set_nodes(&mut properties, setting, addresses);
    // A node that starts or hangs accepts connections and does not answer. It must not hold up a tool that others serve.
    if !properties.contains_key(SETUP)
        && let Some(client) = glance(&properties)
    {
        return Ok(client);
    }
    client(&properties, timeout(&properties, &DEFAULT_API_TIMEOUT_MS))
}

/// Connects if a node responds at once.
fn glance(properties: &Properties) -> Option<Client> {
    let config =
        waiting::config(properties).set(SETUP, GLANCE_MS).set(SETUP_MAX, SLOW_NODE_MS).connect_timeout(Duration::ZERO);
    config.connect().wait().ok()
}

/// Returns the quorum, None for a cluster with ZooKeeper.
pub(crate) fn quorum(admin: &Admin) -> Result<Option<QuorumDescription>, RequestError> {
    match admin.describe(Quorum).wait() {
        Err(RequestError::NoAnswer(CallError::Unsupported { .. })) => Ok(None),
        described => described.map(Some),
    }
}

/// Sets the nodes of the command line. They replace those of a file, also under librdkafka's name.
pub(crate) fn set_nodes(properties: &mut Properties, setting: &str, addresses: &str) {
    properties.retain(|name, _| name != CONTROLLERS && !BROKERS.contains(&name.as_str()));
    properties.insert(setting.to_owned(), addresses.to_owned());
}

fn is_address(text: &str) -> bool {
    text.rsplit_once(':').is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok())
}

/// The value of an option that has a newer name and an older one, which is told of.
pub(crate) fn renamed<'a>(
    [newer, older]: [&str; 2],
    given: Option<&'a str>,
    given_older: Option<&'a str>,
) -> Result<Option<&'a str>, Failure> {
    if given_older.is_none() {
        return Ok(given);
    }
    if given.is_some() {
        return Err(Failure::new(format!("--{older} and --{newer} cannot be specified together.")));
    }
    output::line(format_args!(
        "Option --{older} has been deprecated and will be removed in a future version. Use --{newer} instead."
    ));
    Ok(given_older)
}

#[cfg(test)]
mod tests {
    use super::default_broker;

    #[test]
    fn misspelled_address_never_leads_to_the_default() {
        let has_default = |name: &str| default_broker(&[(name.to_owned(), "a:1".to_owned())].into()).is_ok();
        assert_eq!(["bootstrap.server", "BOOTSTRAP_SERVERS", "client.id"].map(has_default), [false, false, true]);
    }
}
