//! A connector's config together with its worker's: resolved, checked, and ready to make plugins and clients.

use super::metrics::Tasks;
use super::state_root::StateRoot;
use crate::catalogue::Catalogue;
use crate::config::clients::{Policy, Role};
use crate::config::rows::{CLASS, Common, Limits, NAME, SUPPORT, TaskDefaults};
use crate::convert::{CONVERTER_TYPE, Converter, ConverterClass, SIMPLE_HEADER};
use crate::plugin::java::{Java, Resolver};
use crate::{Done, Fault, OldName, Properties, Settings};
use ottla_client::{Client, Topic};
use ottla_connector::class::{self, Invalid, below};
use ottla_connector::context::Context;
use ottla_connector::plugin::{Connector, Instance, Opened};
use ottla_connector::progress::ProgressWatch;
use ottla_host::properties::providers::Resolved;
use ottla_host::reserves::MemoryUse;
use ottla_host::setting::Effect;
use ottla_host::{BoxFuture, Host, panics};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The parts of a record that have a converter each.
pub(super) const PARTS: [&str; 3] = ["key", "value", "header"];
/// Outside of transactions, a crash repeats the records of at most this time.
const COMMIT_INTERVAL_MAX: Duration = Duration::from_secs(1);

/// Whether sources write in transactions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ExactlyOnce {
    /// Never.
    Disabled,
    /// Unless the broker or the producer's settings rule them out.
    IfAllowed,
    /// Always.
    Enabled,
}

/// What the tasks of a worker have in common.
pub struct Setup {
    /// Runs the tasks.
    pub host: Host,
    /// The plugins.
    pub catalogue: Catalogue,
    /// The worker's settings as they are written.
    pub worker: Properties,
    /// The worker's `group.id`.
    pub group: String,
    /// The worker's `exactly.once.source.support`.
    pub exactly_once: ExactlyOnce,
}

/// The checked [`Setup`].
pub(super) struct Shared {
    pub(super) host: Host,
    pub(super) catalogue: Catalogue,
    pub(super) group: String,
    pub(super) exactly_once: ExactlyOnce,
    pub(super) worker: Arc<Resolved>,
    pub(super) providers: Resolver,
    pub(super) defaults: TaskDefaults,
    pub(super) policy: Policy,
    pub(super) tasks: Tasks,
    state_root: OnceLock<StateRoot>,
}

impl Shared {
    pub(super) fn new(setup: Setup, providers: Resolver) -> Done<Shared> {
        let Setup { host, catalogue, mut worker, group, exactly_once } = setup;
        worker.entry("header.converter".to_owned()).or_insert_with(|| SIMPLE_HEADER.name.to_owned());
        let worker = Arc::new(providers.resolve(&worker)?);
        let secrets = worker.clone();
        let hidden = |invalid: Invalid| Fault::Stuck(secrets.hide(&invalid.message));
        let defaults = TaskDefaults::read(&worker.values).map_err(|fault| hidden(fault.into()))?;
        let (policy, tasks) = (Policy::new(&defaults).map_err(hidden)?, Tasks::default());
        let state_root = OnceLock::new();
        Ok(Shared { host, catalogue, group, exactly_once, worker, providers, defaults, policy, tasks, state_root })
    }

    pub(super) fn state_root_of(&self, cluster_id: &str) -> &StateRoot {
        let new = || StateRoot::new(self.host.disk.clone(), &self.defaults.state_dir, cluster_id, &self.group);
        self.state_root.get_or_init(new)
    }

    /// A runner without a worker has no cluster id.
    pub(super) fn state_root(&self) -> &StateRoot {
        self.state_root_of("")
    }

    /// Checks the worker's converters. Those in Java are checked only by their names, after [`Shared::list_java`].
    pub(super) fn check_converters(&self) -> Done {
        let none = Properties::new();
        let in_java = self.java_steps(&none);
        let check = |part: &str| match in_java.iter().find(|step| step.chooser.starts_with(part)) {
            Some(step) => self.java_class(step).map(drop),
            None => self.converter(part, &none).map(drop),
        };
        PARTS.into_iter().try_for_each(check).map_err(|invalid| Fault::Stuck(self.worker.hide(&invalid.message)))
    }

    pub(super) fn java(&self) -> &Arc<Java> {
        &self.providers.java
    }

    /// Returns the class and the settings of the converter for one of [`PARTS`]: the connector's, or else the worker's.
    pub(super) fn converter_class(
        &self,
        part: &str,
        config: &Properties,
    ) -> Result<(&'static ConverterClass, Properties), Invalid> {
        let setting = format!("{part}.converter");
        let chooser = if config.contains_key(&setting) { config } else { &self.worker.values };
        Ok((class::find(self.catalogue.converters(part), &setting, chooser)?, self.converter_settings(part, config)))
    }

    /// Returns the settings of that converter, which may also be one in Java.
    pub(super) fn converter_settings(&self, part: &str, config: &Properties) -> Properties {
        let setting = format!("{part}.converter");
        let config = if config.contains_key(&setting) { config } else { &self.worker.values };
        let mut settings = below(config, &format!("{setting}."));
        settings.insert(CONVERTER_TYPE.name.to_owned(), part.to_owned());
        if !self.defaults.registry_url.is_empty() {
            add_default_registry(
                &mut settings,
                &self.defaults.registry_url,
                below(&self.worker.values, &format!("{setting}.")),
            );
        }
        settings
    }

    /// Makes that converter, and returns it with the name of its class.
    pub(super) fn converter(
        &self,
        part: &str,
        config: &Properties,
    ) -> Result<(&'static str, Box<dyn Converter>), Invalid> {
        let (class, settings) = self.converter_class(part, config)?;
        Ok((class.name, class.configure(&format!("{part}.converter."), &settings)?))
    }

    pub(super) fn sink_group(&self, config: &Properties) -> String {
        let usual = || format!("connect-{}", config.get(NAME.name).map_or("", String::as_str));
        self.configured_group(config).unwrap_or_else(usual)
    }

    pub(super) fn configured_group(&self, config: &Properties) -> Option<String> {
        Role::Consumer.settings(&self.worker.values, config).remove("group.id")
    }

    pub(super) fn transactional_id(&self, connector: &str, task: u32) -> String {
        format!("{}-{connector}-{task}", self.group)
    }

    /// Returns the time between commits outside of transactions.
    pub(super) fn commit_interval(&self) -> Duration {
        self.defaults.flush_interval.clamp(Duration::from_millis(10), COMMIT_INTERVAL_MAX)
    }
}

/// A connector's config for one attempt to run it. Providers are read anew for each.
pub(super) struct Job {
    pub(super) shared: Arc<Shared>,
    pub(super) context: Context,
    pub(super) common: Common,
    pub(super) limits: Limits,
    /// The time after which a value of a provider expires.
    pub(super) lifetime: Option<Duration>,
    resolved: Arc<Resolved>,
    progress: ProgressWatch,
}

impl Job {
    pub(super) fn new(shared: &Arc<Shared>, written: &Properties) -> Done<Job> {
        let named = written.get(CLASS.name).and_then(|class| shared.catalogue.find(class).ok());
        let named = named.filter(|_| shared.is_built_in(written));
        let renamed =
            OldName::resolve(named.map_or(&[], |connector| connector.old_names), written).map_err(Fault::stuck)?;
        let resolved = Arc::new(shared.providers.resolve(&renamed)?);
        let hidden = |text: &str| Fault::Stuck(resolved.hide(text));
        let mut common = Common::read(&resolved.values).map_err(|fault| hidden(&fault.0))?;
        // The leader fences transactional ids by the name as it is written, neither trimmed nor resolved.
        common.name = written.get(NAME.name).cloned().unwrap_or(common.name);
        let mut limits = Limits::read(&resolved.values).map_err(|fault| hidden(&fault.0))?;
        if !resolved.values.contains_key("task.buffer.bytes") {
            limits.buffer_bytes = limits.buffer_bytes.min(shared.host.reserves.memory_for(MemoryUse::ConnectTask));
        }
        if let Some(violation) = shared.policy.violations(written).first() {
            return Err(Fault::stuck(violation));
        }
        let context = Context {
            host: shared.host.clone(),
            secrets: vec![resolved.clone(), shared.worker.clone()],
            waits: Default::default(),
        };
        Ok(Job {
            shared: shared.clone(),
            context,
            common,
            limits,
            lifetime: None,
            resolved,
            progress: ProgressWatch::default(),
        })
    }

    /// Returns the class of a connector that does not run in Java.
    pub(super) fn built_in(&self) -> Done<&Connector> {
        self.shared.catalogue.find(&self.common.class).map_err(|unknown| self.context.conceal(Fault::stuck(unknown)))
    }

    /// Returns when a value of a provider has expired.
    pub(super) async fn expired(&self) {
        match self.lifetime {
            Some(lifetime) => self.host().sleep(lifetime).await,
            None => std::future::pending().await,
        }
        tracing::info!("restarts, because a value of a config provider has expired");
    }

    /// Returns the config with the values of providers.
    pub(super) fn config(&self) -> &Properties {
        &self.resolved.values
    }

    pub(super) fn host(&self) -> &Host {
        &self.shared.host
    }

    pub(super) fn settings<S: Settings>(&self) -> Done<S> {
        S::read(self.config()).map_err(Fault::stuck)
    }

    /// Awaits a call. If it hangs or panics, that is a fault, after which the task can still commit its earlier work.
    pub(super) async fn call<T>(&self, name: &str, call: impl Future<Output = Done<T>>) -> Done<T> {
        let timeout = self.limits.progress_timeout;
        let hangs = || {
            let why = self.context.waits.text().map(|reasons| format!(": {reasons}")).unwrap_or_default();
            Fault::Retry(format!(
                "{name} has not returned within task.progress.timeout.ms={}{why}",
                timeout.as_millis()
            ))
        };
        // The call outlives the timeout, so that the fault can name its waits.
        let call = std::pin::pin!(panics::contain(call));
        self.progress.watch(self.host(), timeout, call).await.ok_or_else(hangs)??
    }

    pub(super) async fn open(&self) -> Done<Opened> {
        self.call("open", self.built_in()?.code.open(self.config())).await
    }

    /// Warns of settings that are named like filters but mean nothing to this connector.
    pub(super) fn warn_of_foreign_filters(&self, connector: &Connector) {
        for setting in self.config().keys().filter(|name| is_foreign_filter(name, connector)) {
            tracing::warn!(setting, "the connector does not know this setting, so it hides nothing; remove it");
        }
    }

    pub(super) fn requires_exactly_once(&self) -> bool {
        self.config().get(SUPPORT.name).is_some_and(|level| level.trim().eq_ignore_ascii_case("required"))
    }

    /// Fails if the config requires more than the worker or the connector can guarantee.
    pub(super) fn check_guarantee(&self, opened: &Opened) -> Result<(), Invalid> {
        let is_source = matches!(opened.instance, Instance::Source(_));
        let lack = if is_source && self.shared.exactly_once == ExactlyOnce::Disabled {
            "This worker does not have exactly-once source support enabled."
        } else if !opened.is_exactly_once {
            "The connector does not support exactly-once semantics with the provided configuration."
        } else {
            return Ok(());
        };
        if self.requires_exactly_once() { Err(Invalid::new(SUPPORT.name, lack)) } else { Ok(()) }
    }

    /// For a Java connector, these clients only fence its tasks, so they leave out what only Java's clients can do.
    pub(super) fn client_settings(&self, role: Role) -> Properties {
        let mut settings = role.settings(&self.shared.worker.values, self.config());
        if !self.shared.is_built_in(self.config()) {
            settings.retain(|name, _| !role.row(name).is_some_and(|row| matches!(row.effect, Effect::Refused(_))));
        }
        settings
    }

    /// Connects a client. The settings of the worker and of the connector replace `defaults`.
    pub(super) async fn client(&self, role: Role, defaults: &[(&str, String)]) -> Done<Client> {
        let config = Client::config().host(self.host().clone()).bootstrap("localhost:9092");
        let config = config.set("client.id", format!("connector-{}-{}", role.name(), self.common.name));
        let config = config.set_all(defaults.iter().cloned()).set_all(self.client_settings(role));
        let connecting: BoxFuture<'_, _> = Box::pin(config.connect());
        Ok(connecting.await?)
    }

    /// Creates a topic unless it exists. For an existing topic, the right to describe it is enough.
    pub(super) async fn ensure_topic(&self, name: &str, topic: Topic) -> Done {
        let client = self.client(Role::Admin, &[]).await?;
        let exists = Box::pin(client.admin().describe(Topic::named(name))).await.is_ok();
        let error = if exists { None } else { Box::pin(client.admin().create_if_absent(topic)).await.err() };
        client.close().await;
        match error {
            Some(error) => Err(Fault::Retry(format!("cannot create the topic {name}: {error}"))),
            None => Ok(()),
        }
    }
}

fn is_foreign_filter(name: &str, connector: &Connector) -> bool {
    let is_filter = ["whitelist", "blacklist", "include.list", "exclude.list"].iter().any(|end| name.ends_with(end));
    let mut known = connector.rows.iter().map(|row| row.name).chain(connector.old_names.iter().map(|name| name.old));
    is_filter && !name.starts_with("transforms.") && known.all(|known| known != name)
}

/// Gives a converter the default registry, with the login that the worker's own converter has there. A converter with any setting
/// for that connection gets no login, so that a connector cannot send it elsewhere.
fn add_default_registry(settings: &mut Properties, url: &str, of_worker: Properties) {
    const URL: &str = "schema.registry.url";
    let is_of_connection = |name: &String| {
        ["schema.registry.", "basic.auth.", "bearer.auth.", "proxy.", "ssl."]
            .iter()
            .any(|start| name.starts_with(start))
    };
    if !settings.keys().any(is_of_connection) && of_worker.get(URL).is_none_or(|own| own == url) {
        settings.extend(of_worker.into_iter().filter(|(name, _)| is_of_connection(name)));
    }
    settings.entry(URL.to_owned()).or_insert_with(|| url.to_owned());
}

#[cfg(test)]
mod tests {
    use ottla_host::properties::parse;

    #[test]
    fn login_of_the_worker_goes_only_to_its_own_registry() {
        let has_login = |own: &str, default: &str| {
            let mut settings = parse(own).unwrap();
            super::add_default_registry(
                &mut settings,
                default,
                parse("schema.registry.url=a\nbasic.auth.user.info=u:p").unwrap(),
            );
            settings.contains_key("basic.auth.user.info")
        };
        assert!(has_login("auto.register.schemas=false", "a"));
        assert!(!has_login("", "b") && !has_login("schema.registry.url=b", "a") && !has_login("proxy.host=b", "a"));
    }
}
