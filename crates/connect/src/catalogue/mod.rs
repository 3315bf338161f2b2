//! The plugins that a worker has, by the names that configs use for them.

mod groups;
mod info;

pub(crate) use groups::grouped;
pub use info::{ConfigInfo, ConfigInfos, ConfigKeyInfo, ConfigValueInfo};
pub use ottla_connector::plugin::PluginType;

use crate::config::rows;
use crate::connectors::file_sink::FileSink;
use crate::connectors::file_source::FileSource;
use crate::convert::{CONVERTERS, ConverterClass, SIMPLE_HEADER, WITH_REGISTRY};
use crate::plugin::java::JavaClass;
use crate::plugin::process;
use crate::transform::{PREDICATES, TRANSFORMS};
use crate::{KAFKA_VERSION, Setting, Sink, Source};
use ottla_connector::Connector;
use ottla_connector::class::{Class, is_named};
use ottla_host::Host;
use serde::Serialize;

/// Connectors, converters, transforms and predicates. The default has all built-in plugins except the connectors.
#[derive(Clone, Default)]
pub struct Catalogue {
    connectors: Vec<Connector>,
    converters: Vec<&'static ConverterClass>,
}

/// An entry of `GET /connector-plugins`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct PluginInfo {
    /// Its full name.
    pub class: String,
    /// Its kind.
    #[serde(rename = "type")]
    pub kind: PluginType,
    /// Its version.
    pub version: String,
}

/// No connector has this name.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error(
    "Failed to find any class that implements Connector and which name matches {name}, available connectors are: \
     {known}. Use one of them, or add {missing} to plugin.path"
)]
pub struct UnknownClass {
    name: String,
    known: String,
    missing: &'static str,
}

impl Catalogue {
    /// Adds a source.
    pub fn add_source<S: Source>(&mut self) {
        self.add(Connector::source::<S>());
    }

    /// Adds a sink.
    pub fn add_sink<S: Sink>(&mut self) {
        self.add(Connector::sink::<S>());
    }

    /// Adds a converter for keys, values and headers.
    pub fn add_converter(&mut self, class: &'static ConverterClass) {
        self.converters.push(class);
    }

    /// Adds the two file connectors.
    pub fn add_files(&mut self) {
        self.add_source::<FileSource>();
        self.add_sink::<FileSink>();
    }

    /// Adds the executables `connect-*` of `plugin.path`. One that cannot describe itself is logged and left out.
    pub async fn discover(&mut self, host: &Host, plugin_path: &[String]) {
        process::discover(host, plugin_path).await.into_iter().for_each(|connector| self.add(connector));
    }

    pub(crate) fn add(&mut self, connector: Connector) {
        let class = connector.about.class();
        match self.connectors.binary_search_by_key(&class, |known| known.about.class()) {
            Ok(_) => tracing::warn!(class, "two connectors have this name; the first one is used"),
            Err(at) => self.connectors.insert(at, connector),
        }
    }

    /// Returns all plugins, sorted by kind and name.
    #[must_use]
    pub fn plugins(&self) -> Vec<PluginInfo> {
        let version = || KAFKA_VERSION.to_owned();
        let classes =
            self.classes().map(|(kind, name, _)| PluginInfo { class: name.to_owned(), kind, version: version() });
        let mut plugins: Vec<PluginInfo> = self.connectors.iter().map(PluginInfo::of).chain(classes).collect();
        plugins.sort_by_cached_key(|plugin| (plugin.kind, plugin.class.clone()));
        plugins
    }

    /// Returns a connector by its full name or an alias.
    ///
    /// # Errors
    /// There is none.
    pub fn connector(&self, class: &str) -> Result<PluginInfo, UnknownClass> {
        self.find(class).map(PluginInfo::of)
    }

    /// Returns the settings of any plugin. Those of a connector include the settings that all connectors have.
    #[must_use]
    pub fn definitions(&self, plugin: &str) -> Option<Vec<ConfigKeyInfo>> {
        if let Ok(connector) = self.find(plugin) {
            let mut keys: Vec<ConfigKeyInfo> =
                rows::of(connector).filter(|row| !row.internal).map(|row| grouped(connector, row)).collect();
            let version = keys.iter_mut().find(|key| key.name == rows::VERSION.name)?;
            version.default_value = Some(connector.about.version.to_owned());
            return Some(keys);
        }
        let (_, _, rows) = self.classes().find(|(_, name, _)| is_named(name, plugin))?;
        Some(rows.iter().filter(|row| !row.internal).map(Into::into).collect())
    }

    pub(crate) fn find(&self, name: &str) -> Result<&Connector, UnknownClass> {
        let has_alias =
            |it: &&Connector| it.about.java.iter().chain([&it.about.name]).any(|class| is_named(class, name));
        // Two vendors may share a simple name, which then selects the connector that has it as its own.
        let own = name.strip_suffix("Connector").unwrap_or(name);
        let exact = self.connectors.iter().find(|it| it.about.class() == name || it.about.name == own);
        exact.or_else(|| self.connectors.iter().find(has_alias)).ok_or_else(|| {
            let known: Vec<&str> = self.connectors.iter().map(|connector| connector.about.class()).collect();
            let missing = if name.contains("FileStream") { "connect-file" } else { "the connector" };
            let mongodb = "the cargo feature mongodb to the build, as the packages and the image do, or MongoDB's jar";
            let missing =
                if name.starts_with("com.mongodb.kafka.") || name.starts_with("MongoS") { mongodb } else { missing };
            UnknownClass { missing, name: name.to_owned(), known: format!("[{}]", known.join(", ")) }
        })
    }

    /// Returns the converters for `key`, `value` or `header`.
    pub(crate) fn converters(&self, part: &str) -> impl Iterator<Item = &'static ConverterClass> + Clone {
        let of_part = if part == "header" { std::slice::from_ref(&SIMPLE_HEADER) } else { WITH_REGISTRY };
        CONVERTERS.iter().chain(self.converters.iter().copied()).chain(of_part)
    }

    fn classes(&self) -> impl Iterator<Item = Entry> {
        let transforms = TRANSFORMS.iter().map(entry(PluginType::Transformation));
        transforms
            .chain(PREDICATES.iter().map(entry(PluginType::Predicate)))
            .chain(self.converters("value").map(entry(PluginType::Converter)))
            .chain(self.converters("header").map(entry(PluginType::HeaderConverter)))
    }
}

/// Kind, name and settings of a plugin that is no connector.
type Entry = (PluginType, &'static str, &'static [Setting]);

fn entry<T>(kind: PluginType) -> impl Fn(&Class<T>) -> Entry {
    move |class| (kind, class.name, class.rows)
}

impl PluginInfo {
    pub(crate) fn of(connector: &Connector) -> PluginInfo {
        let version = connector.about.version.to_owned();
        PluginInfo { class: connector.about.class().to_owned(), kind: connector.kind, version }
    }

    pub(crate) fn of_java(class: &JavaClass) -> PluginInfo {
        PluginInfo { class: class.name.to_owned(), kind: class.kind, version: class.version.to_owned() }
    }
}
