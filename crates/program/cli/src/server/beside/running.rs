//! Opens the ports of the servers beside a broker, tells each where the others are, and serves them.

use super::part::{Due, Part};
use super::port::with_ports;
use super::timers::Timers;
use super::{Beside, Quick, UsualPorts};
use crate::failure::Failure;
use crate::server::banner::{self, Line};
use crate::server::holder::holder;
use crate::server::service::{Embedded, Settings, checked};
use crate::server::{backup, balancer, connect, console, lake, registry, rest};
use ottla_broker::Broker;
use ottla_connect::RunningWorker;
use ottla_console::{Console, Presence};
use ottla_host::Host;
use ottla_metadata::settings::BrokerConfig;
use ottla_net::http::Origin;
use ottla_proxy::{POSTGRES_LISTENER, PostgresListener, RestProxy};
use ottla_registry::{Registry, RegistryConfig};
use std::io;

const LISTENERS: &str = "listeners";
const POSTGRES: &str = "SQL";
const CONSOLE_IN_CONTAINER: &str = "http://0.0.0.0:8080";

/// A server's name in the banner, its usual port, and the setting that names another.
struct Usual {
    name: &'static str,
    port: fn(UsualPorts) -> u16,
    setting: &'static str,
}

const REGISTRY: Usual = Usual { name: banner::REGISTRY, port: |ports| ports.registry, setting: registry::LISTENERS };
const PROXY: Usual = Usual { name: "REST proxy", port: |ports| ports.proxy, setting: rest::EMBEDDED_LISTENERS };
const WORKER: Usual = Usual { name: "Connect", port: |ports| ports.worker, setting: connect::LISTENERS };

/// The running broker.
#[derive(Clone, Copy)]
pub(in crate::server) struct Node<'a> {
    pub(in crate::server) config: &'a BrokerConfig,
    pub(in crate::server) broker: &'a Broker,
    pub(in crate::server) host: &'a Host,
}

/// What has been started beside a broker, and ends before it.
pub(in crate::server) struct Services<'a> {
    node: Node<'a>,
    beside: &'a Beside,
    /// Where each server is, or why it is left out.
    pub(in crate::server) lines: Vec<Line>,
    /// The registry, unless the settings name its port.
    registry: Option<(Part, RegistryConfig)>,
    worker: Option<(Part, Settings)>,
    /// The proxy, with its port unless the settings name that.
    rest: Option<(Option<Part>, RestProxy)>,
    postgres: Option<PostgresListener>,
    console: Option<Console>,
    balancer: Option<balancer::Running>,
    lake: Option<lake::Running>,
    backup: Option<backup::Running>,
    timers: Timers,
}

impl<'a> Services<'a> {
    /// Opens the ports. Only an address that the user has named is a reason to end the broker.
    pub(in crate::server) async fn open(node: Node<'a>, beside: &'a Beside) -> Result<Services<'a>, Failure> {
        let mut services = Services {
            node,
            beside,
            lines: Vec::new(),
            registry: None,
            worker: None,
            rest: None,
            postgres: None,
            console: None,
            balancer: None,
            lake: None,
            backup: None,
            timers: Timers::of(node.host),
        };
        if let Some(embedded) = &beside.registry {
            services.open_registry(embedded)?;
            registry::introduce_to_broker(embedded, services.registry_url(), node.broker);
        }
        if let Some(embedded) = &beside.rest {
            services.open_proxy(embedded).await?;
        }
        if let Some(embedded) = &beside.postgres {
            Box::pin(services.open_postgres(embedded)).await?;
        }
        if let Some(settings) = &beside.worker {
            services.open_worker(settings).await?;
            services.introduce_worker();
        }
        if let Some(embedded) = &beside.console {
            services.open_console(embedded).await?;
        }
        let registry_url = services.registry_url();
        let port = beside.quick.is_local().then_some(beside.ports.catalog);
        services.lake = Box::pin(lake::open(node, &beside.lake, registry_url, port, &mut services.lines)).await?;
        let registry_topic = beside.registry.as_ref().map(registry::topic);
        services.backup = backup::start(node, beside.backup.as_ref(), registry_topic, &mut services.lines)?;
        services.balancer = balancer::start(node.config, node.broker)?;
        Ok(services)
    }

    /// Returns the URL of this node's schema registry.
    pub(in crate::server) fn registry_url(&self) -> Option<String> {
        match &self.registry {
            Some((part, _)) => Some(part.origin.to_string()),
            None => self.beside.registry.as_ref().and_then(registry::named_origin).map(|origin| origin.to_string()),
        }
    }

    pub(in crate::server) fn worker_url(&self) -> Option<String> {
        self.worker.as_ref().map(|(part, _)| registry::reachable(part.origin.clone()).to_string())
    }

    pub(in crate::server) fn login_links(&self) -> Vec<String> {
        self.console.as_ref().map(Console::login_links).unwrap_or_default()
    }

    /// Serves until `end` ends. The registry stops last, because the others use it.
    pub(in crate::server) async fn serve(self, end: impl Future<Output = Result<(), Failure>>) -> Result<(), Failure> {
        let Node { config, broker, host } = self.node;
        let end = Box::pin(lake::serve(self.lake, end));
        let end = Box::pin(async {
            match self.rest {
                Some((Some(part), proxy)) => part.keep(proxy, end).await,
                Some((None, proxy)) => {
                    let ended = end.await;
                    proxy.stop().await;
                    ended
                }
                None => end.await,
            }
        });
        let end = Box::pin(async {
            let Some((part, settings)) = self.worker else { return end.await };
            let due = if has_state(broker, &settings) { Due::Now } else { Due::AtFirstConnection };
            let part = part.of_worker(host, broker, connect::config_topic(&settings).to_owned());
            part.serve::<RunningWorker, _>(&settings, due, end).await
        });
        let named = self.beside.registry.as_ref().filter(|it| it.settings.contains_key(LISTENERS));
        let ended = match (self.registry, named) {
            (Some((part, config)), _) => {
                Box::pin(part.serve::<Registry, _>(&config, Due::AtFirstConnection, end)).await
            }
            (None, Some(embedded)) => Box::pin(registry::serve(embedded, config, broker, end)).await,
            (None, None) => end.await,
        };
        drop(self.postgres);
        if let Some(console) = self.console {
            console.stop().await;
        }
        self.balancer.into_iter().for_each(balancer::Running::stop);
        drop(self.backup);
        drop(self.timers);
        ended
    }

    fn open_registry(&mut self, embedded: &Embedded) -> Result<(), Failure> {
        if embedded.settings.contains_key(LISTENERS) {
            self.lines
                .extend(registry::named_origin(embedded).map(|origin| Line::at(REGISTRY.name, &origin.to_string())));
            return Ok(());
        }
        let held = self.hold(&REGISTRY);
        let held =
            if self.beside.quick == Quick::Demo { held.or_else(|_| Part::unasked(self.node.host, 0)) } else { held };
        let Some(part) = self.report(&REGISTRY, held) else { return Ok(()) };
        let mut settings = registry::completed(embedded, self.node.config, self.node.broker);
        settings.insert(LISTENERS.to_owned(), part.origin.to_string());
        self.registry = Some((part, checked::<Registry>(&settings, &embedded.source)?));
        Ok(())
    }

    async fn open_proxy(&mut self, embedded: &Embedded) -> Result<(), Failure> {
        let Node { config, broker, .. } = self.node;
        let host = &self.timers.host.clone();
        let Some(mut settings) = rest::completed(embedded, config, broker) else { return Ok(()) };
        let own_registry = self.registry.as_ref().map(|(part, _)| part.origin.to_string());
        settings.entry(rest::REGISTRY_URL.to_owned()).or_insert_with(|| own_registry.unwrap_or_default());
        if settings.contains_key(LISTENERS) {
            let proxy: RestProxy =
                embedded.open(&checked::<RestProxy>(&settings, &embedded.source)?, broker, host).await?;
            self.lines.push(Line::at(PROXY.name, &proxy.url()));
            self.rest = Some((None, proxy));
            return Ok(());
        }
        let part = match self.hold(&PROXY).or_else(|_| Part::unasked(host, 0)) {
            Ok(part) => part,
            Err(error) => {
                self.lines.push(Line::left_out(PROXY.name, &error));
                return Ok(());
            }
        };
        settings.insert(LISTENERS.to_owned(), part.origin.to_string());
        let host = with_ports(host, [part.port.clone()]);
        match embedded.open(&checked::<RestProxy>(&settings, &embedded.source)?, broker, &host).await {
            Ok(proxy) => {
                self.lines.push(Line::at(PROXY.name, &part.origin.to_string()));
                self.rest = Some((Some(part), proxy));
            }
            Err(failure) => self.lines.push(Line::left_out(PROXY.name, &failure)),
        }
        Ok(())
    }

    async fn open_postgres(&mut self, embedded: &Embedded) -> Result<(), Failure> {
        let Node { config, broker, .. } = self.node;
        let named = embedded.settings.get(POSTGRES_LISTENER);
        let usual = self.beside.ports.postgres.map(|port| format!("127.0.0.1:{port}"));
        let Some(address) = named.cloned().or(usual) else { return Ok(()) };
        let Some(mut settings) = rest::completed(embedded, config, broker) else { return Ok(()) };
        settings.insert(POSTGRES_LISTENER.to_owned(), address);
        settings.entry(rest::REGISTRY_URL.to_owned()).or_insert_with(|| self.registry_url().unwrap_or_default());
        let own = checked::<PostgresListener>(&settings, &embedded.source)?;
        self.lines.push(match embedded.open::<PostgresListener>(&own, broker, &self.timers.host.clone()).await {
            Ok(listener) => {
                let url = self.postgres.insert(listener).url();
                Line::showing(POSTGRES, &url, format!("psql {url}"))
            }
            Err(failure) if named.is_some() => return Err(failure),
            Err(failure) => Line::left_out(POSTGRES, &failure),
        });
        Ok(())
    }

    async fn open_worker(&mut self, given: &Settings) -> Result<(), Failure> {
        let held = match given.get(LISTENERS) {
            Some(url) => {
                let unusable = |why: String| Failure::new(format!("{}={url}: {why}", connect::LISTENERS));
                let origin =
                    Origin::parse(url).ok_or_else(|| unusable("name one URL, such as http://localhost:8083".into()))?;
                Ok(Part::named(self.node.host, origin).await.map_err(|error| unusable(error.to_string()))?)
            }
            // Its connectors matter more than its usual port.
            None if has_state(self.node.broker, given) => {
                self.hold(&WORKER).or_else(|_| Part::unasked(self.node.host, 0))
            }
            None => self.hold(&WORKER),
        };
        let Some(part) = self.report(&WORKER, held) else { return Ok(()) };
        let mut settings = connect::completed(given, self.node.config, self.node.broker, self.registry_url());
        settings.insert(LISTENERS.to_owned(), part.origin.to_string());
        self.worker = Some((part, settings));
        Ok(())
    }

    fn introduce_worker(&self) {
        let Some(((part, worker), url)) = self.worker.as_ref().zip(self.worker_url()) else { return };
        let is_used = || {
            let presence = part.neighbour(self.node.broker, connect::config_topic(worker).to_owned());
            Box::new(move || matches!(presence(), Presence::Used))
        };
        let of_proxy = self.rest.iter().map(|(_, proxy)| proxy.set_own_worker(url.clone(), is_used()));
        let of_listener = self.postgres.iter().map(|listener| listener.set_own_worker(url.clone(), is_used()));
        for error in of_proxy.chain(of_listener).filter_map(Result::err) {
            tracing::warn!("the Connect worker cannot be reached, so reads by key scan a partition: {error}");
        }
    }

    async fn open_console(&mut self, embedded: &Embedded) -> Result<(), Failure> {
        let Node { config, broker, .. } = self.node;
        let host = &self.timers.host.clone();
        let Some(mut settings) = console::completed(embedded, config, broker) else { return Ok(()) };
        if self.beside.quick == Quick::Container {
            settings.entry(console::LISTENERS.to_owned()).or_insert_with(|| CONSOLE_IN_CONTAINER.to_owned());
        }
        let registry = self.registry.as_ref().filter(|_| !settings.contains_key(console::REGISTRY_URL));
        let worker = self.worker.as_ref().filter(|_| !settings.contains_key(console::WORKER_URL));
        let registry_topic = self.beside.registry.as_ref().map(registry::topic).unwrap_or_default();
        if let Some((part, _)) = registry {
            settings.insert(console::REGISTRY_URL.to_owned(), part.origin.to_string());
        }
        if let Some((part, worker)) = worker {
            settings.insert(console::WORKER_URL.to_owned(), registry::reachable(part.origin.clone()).to_string());
            let topic = settings.entry("ottla.console.connect.topic".to_owned());
            topic.or_insert_with(|| connect::config_topic(worker).to_owned());
        }
        if let Some(listener) = &self.postgres {
            settings.entry("ottla.console.postgresql.url".to_owned()).or_insert_with(|| listener.url());
        }
        let own = checked::<Console>(&settings, &embedded.source)?;
        if let Some((part, _)) = registry {
            own.set_own_registry(part.neighbour(broker, registry_topic.to_owned()));
        }
        if let Some((part, worker)) = worker {
            own.set_own_worker(part.neighbour(broker, connect::config_topic(worker).to_owned()));
        }
        self.beside.backup.iter().for_each(|backup| own.set_own_backup(backup));
        let ports = [registry.map(|(part, _)| part.port.clone()), worker.map(|(part, _)| part.port.clone())];
        let line = match embedded.open::<Console>(&own, broker, &with_ports(host, ports.into_iter().flatten())).await {
            Ok(console) => console::line(self.console.insert(console)),
            Err(failure) if embedded.settings.contains_key(console::LISTENERS) => return Err(failure),
            Err(failure) => Line::left_out("console", &failure),
        };
        self.lines.insert(0, line);
        self.console.iter().filter(|_| self.beside.quick == Quick::Demo).for_each(Console::watch);
        Ok(())
    }

    fn hold(&self, usual: &Usual) -> io::Result<Part> {
        Part::unasked(self.node.host, (usual.port)(self.beside.ports))
    }

    /// Adds the line that says where a server is, or why it is left out.
    fn report(&mut self, usual: &Usual, held: io::Result<Part>) -> Option<Part> {
        let Usual { name, port, setting } = *usual;
        let port = port(self.beside.ports);
        self.lines.push(match &held {
            Ok(part) => Line::at(name, &part.origin.to_string()),
            Err(error) => {
                let why = match holder(port) {
                    Some((program, id)) => format!("{program} (pid {id}) has port {port}"),
                    None => format!("port {port}: {error}"),
                };
                Line::left_out(name, &format!("{why}; --override {setting}=http://localhost:PORT names another"))
            }
        });
        held.ok()
    }
}

/// Returns whether the worker with these settings has its topics.
fn has_state(broker: &Broker, worker: &Settings) -> bool {
    broker.metadata().load().topic(connect::config_topic(worker)).is_some()
}
