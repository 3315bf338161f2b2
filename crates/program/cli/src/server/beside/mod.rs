//! The servers that run in a broker's process, and their part of its settings.

mod part;
mod port;
mod reserved;
mod running;
mod timers;

pub(super) use reserved::ReservedPorts;
pub(super) use running::{Node, Services};

use super::service::{Embedded, Settings};
use super::{backup, connect, console, lake, registry, rest};
use crate::configuration;
use crate::failure::Failure;
use ottla_backup::settings::BackupConfig;
use ottla_metadata::settings::BrokerConfig;
use ottla_proxy::POSTGRES_LISTENER;
use std::path::Path;

/// The setting that selects a [`Quick`]. It is in the files of `--nodes` and of the container image.
pub(super) const QUICK: &str = "ottla.quick.start";
/// Docker's bridge is visible only in the network of the host.
const HOST_NETWORK: &str = "/sys/class/net/docker0";

/// Which servers run although the settings do not name their ports.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Quick {
    /// None, so that an upgrade or a move from Kafka opens no new port.
    Off,
    /// All, at their usual ports on loopback.
    Local,
    /// The same, but the registry takes any port rather than none.
    Demo,
    /// The console on all addresses. Its registry and its worker take free ports, which no other container can need.
    Container,
}

/// The servers that the settings ask for.
pub(super) struct Beside {
    pub(super) quick: Quick,
    pub(super) ports: UsualPorts,
    _reserved: ReservedPorts,
    registry: Option<Embedded>,
    console: Option<Embedded>,
    rest: Option<Embedded>,
    postgres: Option<Embedded>,
    worker: Option<Settings>,
    lake: lake::Taken,
    backup: Option<BackupConfig>,
}

/// The ports of the servers whose settings name none. Port 0 is any free one.
#[derive(Clone, Copy)]
pub(super) struct UsualPorts {
    pub(super) registry: u16,
    pub(super) proxy: u16,
    pub(super) worker: u16,
    pub(super) catalog: u16,
    /// 5432 often belongs to a real PostgreSQL. None opens no port.
    pub(super) postgres: Option<u16>,
}

impl Quick {
    fn ports(self) -> UsualPorts {
        match self {
            Quick::Container => UsualPorts { registry: 0, proxy: 0, worker: 0, catalog: 0, postgres: None },
            Quick::Off | Quick::Local | Quick::Demo => {
                UsualPorts { registry: 8081, proxy: 8082, worker: 8083, catalog: 8181, postgres: Some(8432) }
            }
        }
    }

    /// Returns whether a person has started this node for this machine, and reads a banner.
    pub(super) fn is_local(self) -> bool {
        matches!(self, Quick::Local | Quick::Demo)
    }

    fn take(settings: &mut Settings) -> Result<Quick, Failure> {
        match settings.remove(QUICK).as_deref().map(str::trim) {
            None | Some("") => Ok(Quick::Off),
            Some("local") => Ok(Quick::Local),
            Some("demo") => Ok(Quick::Demo),
            // There, port 8080 may belong to a program that starts later.
            Some("container") if Path::new(HOST_NETWORK).exists() => Ok(Quick::Off),
            Some("container") => Ok(Quick::Container),
            Some(other) => Err(Failure::new(format!("{QUICK}={other} is none of local, demo and container"))),
        }
    }

    /// Turns off the servers that this start does not run unasked.
    fn close_unnamed_ports(self, settings: &mut Settings) {
        let is_named = |name: &str| settings.get(name).is_some_and(|url| !url.trim().is_empty());
        let mut closed = match self {
            Quick::Off => vec![console::LISTENERS, rest::EMBEDDED_LISTENERS, registry::LISTENERS, POSTGRES_LISTENER],
            Quick::Container => vec![rest::EMBEDDED_LISTENERS, POSTGRES_LISTENER],
            Quick::Local | Quick::Demo => Vec::new(),
        };
        // Whoever names a registry or a worker runs one, and probably on the usual port.
        let has_registry = is_named(console::REGISTRY_URL) || is_named("ottla.rest.schema.registry.url");
        closed.extend((has_registry && self != Quick::Demo).then_some(registry::LISTENERS));
        closed.extend((is_named(console::WORKER_URL) && self != Quick::Off).then_some(connect::LISTENERS));
        for listeners in closed {
            settings.entry(listeners.to_owned()).or_default();
        }
    }
}

/// Checks the settings of a broker and of the servers beside it.
pub(super) fn split(mut settings: Settings) -> Result<(BrokerConfig, Beside), Failure> {
    let quick = Quick::take(&mut settings)?;
    quick.close_unnamed_ports(&mut settings);
    let reserved = ReservedPorts::for_registry(&mut settings)?;
    // The registry and the proxy read some settings of the console.
    let registry = registry::take(&mut settings)?;
    let lake = lake::take(&mut settings, registry.as_ref())?;
    let backup = backup::take(&mut settings)?;
    let postgres = rest::take_postgres(&mut settings, registry.as_ref())?;
    let rest = rest::take(&mut settings, registry.as_ref())?;
    let console = console::take(&mut settings, registry.as_ref())?;
    let worker = if quick == Quick::Off { None } else { connect::take(&mut settings) };
    let mut config = configuration::checked(&settings)?;
    // These two have no login, so they run unasked only beside a broker that demands none.
    let is_open = config.authorizer.is_none() && registry::plain_listener(&config).is_some();
    let registry = registry.filter(|it| is_open || it.settings.contains_key("listeners"));
    let worker = worker.filter(|it| is_open || it.contains_key("listeners"));
    if quick == Quick::Demo && !(is_open && registry.is_some()) {
        return Err(Failure::new(format!(
            "--demo needs the schema registry and a broker without logins; remove the --override of {} or of the security",
            registry::LISTENERS
        )));
    }
    let of_registry = registry.as_ref().map_or(Ok(Vec::new()), |it| registry::warnings(it, &config))?;
    config.warnings.extend(of_registry);
    config.warnings.extend(rest.as_ref().map_or(Ok(Vec::new()), rest::warnings)?);
    Ok((
        config,
        Beside {
            quick,
            ports: quick.ports(),
            _reserved: reserved,
            registry,
            console,
            rest,
            postgres,
            worker,
            lake,
            backup,
        },
    ))
}

#[cfg(test)]
mod tests {
    use super::{console, registry, split};

    const BROKER: &str = "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@localhost:2\n\
                          controller.listener.names=CONTROLLER\nlisteners=PLAINTEXT://localhost:1,CONTROLLER://localhost:2";

    /// Returns the servers that run with these settings.
    fn servers(lines: &str) -> String {
        let settings = ottla_host::properties::parse(&format!("{BROKER}\n{}", lines.replace(' ', "\n"))).unwrap();
        let (config, beside) = split(settings).unwrap();
        assert_eq!(config.warnings, Vec::<String>::new());
        let servers = [
            beside.console.map(|_| "console"),
            beside.registry.map(|_| "registry"),
            beside.rest.map(|_| "proxy"),
            beside.worker.map(|_| "worker"),
        ];
        servers.into_iter().flatten().collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn console_finds_the_registry_of_its_broker_and_logs_in_there() {
        let text = "schema.registry.listeners=http://0.0.0.0:8081\nschema.registry.ottla.login.enable=true";
        let mut settings = ottla_host::properties::parse(text).unwrap();
        let registry = registry::take(&mut settings).unwrap().unwrap();
        let console = console::take(&mut settings, Some(&registry)).unwrap().unwrap().settings;
        assert_eq!(console["ottla.console.schema.registry.url"], "http://localhost:8081");
        let login = format!("ottla-node:{}", registry.settings["ottla.login.node.secret"]);
        assert_eq!(console["ottla.console.schema.registry.basic.auth.user.info"], login);
    }

    #[test]
    fn file_has_only_the_servers_that_it_names() {
        assert_eq!(servers(""), "");
        assert_eq!(servers("ottla.console.connect.url=http://a:1"), "");
        assert_eq!(servers("ottla.rest.listeners=http://localhost:1"), "proxy");
        assert_eq!(servers("ottla.console.listeners=http://localhost:1"), "console");
        assert_eq!(servers("schema.registry.listeners=http://localhost:1"), "registry");
    }

    #[test]
    fn quick_start_has_all_servers_that_are_not_turned_off_or_replaced() {
        for (lines, expected) in [
            ("", "console registry proxy worker"),
            ("ottla.console.listeners= ottla.connect.listeners=", "registry proxy"),
            ("schema.registry.listeners= ottla.rest.listeners=", "console worker"),
            ("ottla.console.schema.registry.url=http://a:1 ottla.console.connect.url=http://a:2", "console proxy"),
        ] {
            assert_eq!(servers(&format!("ottla.quick.start=local {lines}")), expected, "{lines}");
        }
    }

    #[test]
    fn servers_without_a_login_never_run_unasked_beside_an_authorizer() {
        let authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
        let allowed = "allow.everyone.if.no.acl.found=true";
        assert_eq!(servers(&format!("ottla.quick.start=local {authorizer} {allowed}")), "console proxy");
    }
}
