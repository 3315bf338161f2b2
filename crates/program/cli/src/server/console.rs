//! The web console: `ottla console` as a process of its own, or inside a broker.

use super::banner::Line;
use super::logging::LogFormat;
use super::service::{self, EMBEDDED_THREADS, Embedded, Service, Settings, admit_advertised};
use super::{logins, registry};
use crate::failure::Failure;
use crate::{configuration, connection, output};
use ottla_broker::Broker;
use ottla_console::{Console, ConsoleConfig, ConsoleError};
use ottla_host::{Host, Tasks};
use ottla_metadata::BrokerConfig;
use ottla_net::http::Origin;
use ottla_web::login::StoredUsers;
use std::io::Write;
use std::time::Duration;

pub(super) const LISTENERS: &str = "ottla.console.listeners";
pub(super) const REGISTRY_URL: &str = "ottla.console.schema.registry.url";
pub(super) const WORKER_URL: &str = "ottla.console.connect.url";
const BOOTSTRAP: &str = "bootstrap.servers";
const LOCAL: &str = "localhost:9092";

/// Show a Kafka cluster from 3.0 on in the browser.
#[derive(clap::Args, Debug)]
pub(crate) struct ConsoleArguments {
    /// Brokers to connect to, `host:port,…`; localhost:9092 if the file names none.
    #[arg(long, short = 'b')]
    bootstrap_server: Option<String>,
    /// Where the console listens: `host:port` or a URL; localhost:8080 if the file names none. An address that other
    /// machines reach demands a login, which is a link in the output if the brokers have no users.
    #[arg(long, value_parser = listener)]
    listen: Option<Origin>,
    /// Properties of the connection, and the settings `ottla.console.*`.
    #[arg(long, short = 'c', visible_alias = "config")]
    command_config: Option<String>,
    /// A setting that replaces the file's, `key=value`; may be repeated.
    #[arg(long = "override")]
    overrides: Vec<String>,
    /// How log lines look.
    #[arg(long, value_enum, default_value_t)]
    log_format: LogFormat,
}

impl Service for Console {
    const TITLE: &str = "console";
    const THREADS: usize = EMBEDDED_THREADS;
    type Config = ConsoleConfig;
    type Error = ConsoleError;

    fn parse(settings: &Settings) -> Result<ConsoleConfig, String> {
        ConsoleConfig::parse(settings).map_err(|error| error.to_string())
    }

    /// An unknown setting of the console is an error.
    fn warnings(_: &ConsoleConfig) -> Vec<String> {
        Vec::new()
    }

    async fn start(
        waiting: &dyn Tasks,
        host: Host,
        config: &ConsoleConfig,
        users: Option<StoredUsers>,
    ) -> Result<Console, ConsoleError> {
        Console::start_beside(waiting, host, &users.into_iter().fold(config.clone(), ConsoleConfig::with_users)).await
    }

    fn announce(&self, _: Duration) {
        output::line(format_args!("ottla {} · console at {}", env!("CARGO_PKG_VERSION"), self.url()));
        show_links(&self.login_links());
        output::line("Ctrl-C stops it");
    }

    async fn stop(self) {
        Console::stop(self).await;
    }
}

/// Serves until SIGTERM or Ctrl-C.
pub(crate) fn run(arguments: &ConsoleArguments) -> Result<(), Failure> {
    let mut settings = connection::properties(arguments.command_config.as_deref())?;
    configuration::add(&mut settings, &arguments.overrides)?;
    settings.extend(arguments.bootstrap_server.clone().map(|brokers| (BOOTSTRAP.to_owned(), brokers)));
    settings.extend(arguments.listen.as_ref().map(|origin| (LISTENERS.to_owned(), origin.to_string())));
    if !settings.keys().any(|name| name.ends_with(BOOTSTRAP)) {
        let brokers = connection::named_brokers(&settings).unwrap_or(LOCAL).to_owned();
        settings.insert(BOOTSTRAP.to_owned(), brokers);
    }
    if is_off(&settings) {
        return Err(Failure::new(format!("{LISTENERS} is empty; name a URL such as http://localhost:8080")));
    }
    service::run::<Console>(&configuration::resolved(&settings)?, arguments.log_format)
}

fn listener(text: &str) -> Result<Origin, &'static str> {
    let origin = Origin::parse(text).or_else(|| Origin::parse(&format!("http://{text}")));
    origin.ok_or("write host:port or a URL, such as 0.0.0.0:8080 or https://0.0.0.0:8443")
}

/// Returns the line of a console inside a broker. The banner shows its login links, if it has any.
pub(super) fn line(console: &Console) -> Line {
    let links = console.login_links().join(" ");
    let shown = if links.is_empty() { console.url() } else { &links };
    Line::showing("console", console.url(), format!("{shown}   open it in a browser"))
}

/// Prints the login links at every log level, because there is no other way in.
pub(super) fn show_links(links: &[String]) {
    for link in links {
        // A console serves even if its output is closed.
        drop(writeln!(std::io::stdout(), "Log in to the console with this link: {link}"));
    }
}

fn is_off(settings: &Settings) -> bool {
    settings.get(LISTENERS).is_some_and(|listeners| listeners.trim().is_empty())
}

/// Takes the console's settings out of those of a broker. Returns None if they turn it off.
pub(super) fn take(settings: &mut Settings, registry: Option<&Embedded>) -> Result<Option<Embedded>, Failure> {
    let (source, is_off) = (configuration::resolved(settings)?, is_off(settings));
    settings.retain(|name, _| !name.starts_with(ConsoleConfig::PREFIX));
    let mut own = source.values.clone();
    own.retain(|name, _| name.starts_with(ConsoleConfig::PREFIX));
    registry::introduce(registry, "ottla.console.schema.registry.", &mut own);
    let console = Embedded { source, settings: own };
    console.check::<Console>(BOOTSTRAP)?;
    Ok((!is_off).then_some(console))
}

/// Returns the settings with what only the running broker knows, or None on a node that is no broker.
pub(super) fn completed(console: &Embedded, own: &BrokerConfig, broker: &Broker) -> Option<Settings> {
    let Some(mut settings) = broker.own_client_settings() else {
        tracing::warn!("a node without the broker role has no console; set {LISTENERS} on a broker");
        return None;
    };
    settings.extend(console.settings.clone());
    logins::complete(&mut settings, own, broker);
    admit_advertised(&mut settings, "ottla.console.allowed.hosts", own);
    Some(settings)
}
