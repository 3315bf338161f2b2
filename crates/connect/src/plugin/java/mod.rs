//! Java plug-ins. They run in one child process, the host, whose source is in the folder `java` of this crate.
//!
//! The host starts with the first [`Lease`], and ends some time after the last.

pub(crate) mod batch;
mod classes;
mod driver;
mod launch;
mod link;
mod log;
mod providers;
mod stage;

pub(crate) use classes::JavaClass;
pub(crate) use launch::{JavaSettings, is_file_plugin};
pub(crate) use link::{Lease, Listener, News, OffsetQuestion};
pub(crate) use providers::Resolver;
pub(crate) use stage::Stage;

use crate::{Done, Fault, Properties, Settings};
use classes::Cache;
use launch::Launch;
use link::Link;
use ottla_connector::class::is_named;
use ottla_connector::plugin::PluginType;
use ottla_host::{BoxFuture, Host};
use parking_lot::Mutex;
use serde_json::{Value as Json, json};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::watch;

/// A host that has only listed the plug-ins stays for this time, in which a job that has waited for the list takes it.
const LISTING_LINGER: Duration = Duration::from_secs(2);

/// Reads and writes the worker's store of source offsets.
pub(crate) type OffsetAnswers = Box<dyn Fn(OffsetQuestion) -> BoxFuture<'static, Done<Json>> + Send + Sync>;

/// The Java side of one worker.
pub(crate) struct Java {
    host: Host,
    settings: JavaSettings,
    /// The settings with which the host finds plug-ins.
    discovery: Properties,
    /// The host halts if the worker is silent for this time; zero for never.
    session: Duration,
    /// Whether `plugin.path` has more than Kafka's file connectors.
    has_plugins: bool,
    /// None until a host or the cache has listed the plug-ins.
    classes: watch::Sender<Option<Arc<[JavaClass]>>>,
    /// The newest host. Lock order: before the lock of the link.
    link: Mutex<Option<Arc<Link>>>,
    /// Loggers and their levels, the oldest change first. A leaf of the lock order.
    levels: Mutex<Vec<(String, String)>>,
    offsets: OnceLock<OffsetAnswers>,
}

impl Java {
    fn new(host: &Host, worker: &Properties, session: Duration) -> Done<Arc<Java>> {
        let settings = JavaSettings::read(worker).map_err(Fault::stuck)?;
        let launch = Launch::find(&settings).ok();
        let discovery = classes::discovery(worker, launch.as_ref());
        let cache = launch.map(|launch| Cache::new(&settings, &launch, &discovery));
        Ok(Arc::new(Java {
            host: host.clone(),
            has_plugins: classes::has_plugins(&discovery),
            classes: watch::Sender::new(cache.and_then(|cache| cache.read()).map(classes::leak)),
            link: Mutex::default(),
            levels: Mutex::default(),
            offsets: OnceLock::new(),
            settings,
            discovery,
            session,
        }))
    }

    /// Lists the plug-ins of `plugin.path` in the background, unless the cache has them.
    pub(crate) fn discover(self: &Arc<Self>) {
        let java = self.clone();
        let listing = async move {
            if let Err(fault) = java.list().await {
                tracing::warn!("the Java plug-ins in plugin.path cannot be used: {fault}");
            }
        };
        if self.has_plugins {
            self.host.tasks.spawn("java discovery", Box::pin(listing));
        }
    }

    /// Returns once the plug-ins are known. The fault is [`Fault::Stuck`] if Java or Apache's jars are missing.
    pub(crate) async fn list(self: &Arc<Self>) -> Done {
        if self.classes.borrow().is_none() {
            self.lease_for(LISTING_LINGER.min(self.settings.idle_timeout)).await?;
        }
        Ok(())
    }

    /// Returns whether `plugin.path` has Java plug-ins.
    pub(crate) fn has_plugins(&self) -> bool {
        self.has_plugins
    }

    /// Returns the plug-ins as far as they are known.
    pub(crate) fn classes(&self) -> Arc<[JavaClass]> {
        self.classes.borrow().clone().unwrap_or_default()
    }

    /// Returns a receiver that sees each change of [`Java::classes`].
    pub(crate) fn changes(&self) -> watch::Receiver<Option<Arc<[JavaClass]>>> {
        self.classes.subscribe()
    }

    /// Returns the newest version of a plug-in by its full name or an alias.
    pub(crate) fn find(&self, kinds: &[PluginType], name: &str) -> Option<JavaClass> {
        let classes = self.classes();
        classes.iter().rfind(|class| kinds.contains(&class.kind) && is_named(class.name, name)).copied()
    }

    /// Returns a sentence on why [`Java::find`] lacks a class.
    pub(crate) fn lack(&self) -> String {
        match Launch::find(&self.settings) {
            Err(missing) => format!("A Java plug-in cannot run on this worker: {missing}"),
            Ok(_) if self.classes.borrow().is_none() => "The Java plug-ins are not listed; see the worker's log".into(),
            Ok(_) => "No Java plug-in has this name; put its jars into plugin.path and restart the worker".into(),
        }
    }

    /// Returns a running host, which is started if there is none.
    pub(crate) async fn lease(self: &Arc<Self>) -> Done<Lease> {
        self.lease_for(self.settings.idle_timeout).await
    }

    async fn lease_for(self: &Arc<Self>, linger: Duration) -> Done<Lease> {
        let lease = self.running_or_new(linger)?;
        lease.opened().await?;
        Ok(lease)
    }

    fn running_or_new(self: &Arc<Self>, linger: Duration) -> Done<Lease> {
        let mut newest = self.link.lock();
        if let Some(lease) = newest.as_ref().and_then(|link| link.lease(linger)) {
            return Ok(lease);
        }
        let link = newest.insert(driver::start(self, &Launch::find(&self.settings).map_err(Fault::stuck)?)?);
        link.lease(linger).ok_or_else(|| link.fault())
    }

    /// Sets the level of Java's loggers below `namespace`, also in later hosts.
    pub(crate) fn set_level(self: &Arc<Self>, namespace: &str, level: &str) {
        {
            let mut levels = self.levels.lock();
            levels.retain(|(name, _)| name != namespace);
            levels.push((namespace.to_owned(), level.to_owned()));
        }
        let running = self.link.lock().as_ref().and_then(|link| link.lease(Duration::ZERO));
        let Some(lease) = running else { return };
        let java = self.clone();
        let change = async move {
            if lease.opened().await.is_ok() {
                java.send_levels(&lease).await;
            }
        };
        self.host.tasks.spawn("java log levels", Box::pin(change));
    }

    async fn send_levels(&self, link: &Link) {
        let levels = self.levels.lock().clone();
        if let Err(fault) = link.call::<Json>("levels", json!({ "levels": levels })).await {
            tracing::warn!(%fault, "the levels of Java's loggers are not set");
        }
    }

    /// Gives hosts access to the worker's offsets.
    pub(crate) fn serve_offsets(&self, answers: OffsetAnswers) {
        self.offsets.get_or_init(|| answers);
    }

    /// Ends the host.
    pub(crate) fn close(&self) {
        let link = self.link.lock().take();
        link.inspect(|link| link.end("the worker stops".to_owned()));
    }
}
