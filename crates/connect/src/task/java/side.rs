//! Decides which plugins of a config run in Java: those that are not built in, and those with `runtime=java`.

use crate::catalogue::{PluginInfo, PluginType};
use crate::config::rows::{CLASS, RUNTIME};
use crate::plugin::java::JavaClass;
use crate::task::job::{PARTS, Shared};
use crate::transform::{PREDICATES, TRANSFORMS, aliases};
use crate::{Connector, Done, Fault, Properties};
use ottla_connector::class::{Invalid, below, is_named};
use serde_json::{Value as Json, json};
use std::time::Duration;

const CONNECTORS: [PluginType; 2] = [PluginType::Source, PluginType::Sink];
/// Under the prefix of a step, this setting selects Java.
const STEP_RUNTIME: &str = "runtime";

/// The class of a connector.
pub(in crate::task) enum Plugin<'a> {
    BuiltIn(&'a Connector),
    Java(JavaClass),
}

/// A converter, transform or predicate of a built-in connector that has to run in Java.
pub(in crate::task) struct JavaStep {
    /// Begins the names of its settings.
    pub(in crate::task) prefix: String,
    /// The setting that names its class.
    pub(in crate::task) chooser: String,
    pub(in crate::task) kind: PluginType,
    name: String,
    /// What the plug-in is configured with.
    pub(in crate::task) settings: Properties,
    /// The built-in classes of its kind.
    built_in: Vec<&'static str>,
    /// The Java original of its connector, in whose folder its class is searched first.
    connector: Option<&'static str>,
}

impl Plugin<'_> {
    pub(in crate::task) fn info(&self) -> PluginInfo {
        match self {
            Plugin::BuiltIn(connector) => PluginInfo::of(connector),
            Plugin::Java(class) => PluginInfo::of_java(class),
        }
    }
}

impl Shared {
    /// Returns the class of a connector. A Java class may be unknown before [`Shared::prepare`].
    pub(in crate::task) fn plugin(&self, config: &Properties) -> Result<Plugin<'_>, String> {
        let name = config.get(CLASS.name).map_or("", |class| class.trim());
        let built_in = match self.catalogue.find(name) {
            Ok(connector) if !is_java(config.get(RUNTIME.name)) => return Ok(Plugin::BuiltIn(connector)),
            other => other,
        };
        self.java().find(&CONNECTORS, name).map(Plugin::Java).ok_or_else(|| match built_in {
            Ok(_) => format!(
                "connector.runtime=java selects the Java class {name}. {}. Or remove connector.runtime to use the \
                 built-in connector",
                self.java().lack()
            ),
            Err(unknown) => format!("{unknown}. {}", self.java().lack()),
        })
    }

    pub(in crate::task) fn is_built_in(&self, config: &Properties) -> bool {
        !is_java(config.get(RUNTIME.name))
            && config.get(CLASS.name).is_some_and(|name| self.catalogue.find(name).is_ok())
    }

    /// Learns from Java what a config needs: its classes, and the texts of its providers. Returns when these texts expire.
    pub(in crate::task) async fn prepare(&self, config: &Properties) -> Done<Option<Duration>> {
        if !self.is_built_in(config) || !self.java_steps(config).is_empty() {
            self.list_java().await?;
        }
        self.providers.fetch(config).await
    }

    /// A worker without Java has no Java classes, which the search for a class then explains.
    pub(in crate::task) async fn list_java(&self) -> Done {
        match self.java().list().await {
            Ok(()) | Err(Fault::Stuck(_)) => Ok(()),
            Err(fault) => Err(fault),
        }
    }

    /// Returns what a worker must offer to run a connector: its class, or a Java class that it needs.
    pub(in crate::task) fn need(&self, config: &Properties) -> String {
        let written = config.get(CLASS.name).map_or("", |class| class.trim());
        match self.plugin(config) {
            Ok(Plugin::Java(class)) => offer(class.name),
            Ok(Plugin::BuiltIn(connector)) => match self.java_steps(config).first() {
                Some(step) => offer(self.java_class(step).map_or(&*step.name, |class| class.name)),
                None if self.providers.needs_java(config) => offer(""),
                None => connector.about.class().to_owned(),
            },
            Err(_) if is_java(config.get(RUNTIME.name)) => offer(written),
            Err(_) => written.to_owned(),
        }
    }

    /// Returns the needs that this worker's Java side meets.
    pub(in crate::task) fn java_offers(&self) -> Vec<String> {
        let classes = self.java().classes();
        let unknown =
            classes.iter().filter(|class| CONNECTORS.contains(&class.kind)).map(|class| class.name.to_owned());
        classes.iter().map(|class| offer(class.name)).chain(unknown).chain(classes.first().map(|_| offer(""))).collect()
    }

    /// Returns the steps of a built-in connector that are not built in or that ask for Java.
    pub(in crate::task) fn java_steps(&self, config: &Properties) -> Vec<JavaStep> {
        let converters = PARTS.into_iter().filter_map(|part| self.converter_step(part, config));
        let family = |list: &'static str, kind: PluginType, built_in: Vec<&'static str>| {
            aliases(list, config).unwrap_or_default().into_iter().filter_map(move |alias| {
                let prefix = format!("{list}.{alias}.");
                let mut step = JavaStep::new(config, format!("{prefix}type"), prefix, kind, &built_in)?;
                step.settings
                    .retain(|name, _| kind == PluginType::Predicate || (name != "predicate" && name != "negate"));
                Some(step)
            })
        };
        converters
            .chain(family("transforms", PluginType::Transformation, TRANSFORMS.iter().map(|it| it.name).collect()))
            .chain(family("predicates", PluginType::Predicate, PREDICATES.iter().map(|it| it.name).collect()))
            .map(|step| {
                // As in Kafka, a default converter of the worker does not depend on the connector.
                let connector = self.original(config).filter(|_| config.contains_key(&step.chooser));
                JavaStep { connector, ..step }
            })
            .collect()
    }

    /// Returns the installed Java class that a built-in connector replaces.
    fn original(&self, config: &Properties) -> Option<&'static str> {
        let written = config.get(CLASS.name)?.trim();
        let mut names = [written].into_iter().chain(self.catalogue.find(written).ok()?.about.java.iter().copied());
        names.find_map(|name| self.java().find(&CONNECTORS, name)).map(|class| class.name)
    }

    fn converter_step(&self, part: &str, config: &Properties) -> Option<JavaStep> {
        let chooser = format!("{part}.converter");
        let config = if config.contains_key(&chooser) { config } else { &self.worker.values };
        let kind = if part == "header" { PluginType::HeaderConverter } else { PluginType::Converter };
        let built_in: Vec<&str> = self.catalogue.converters(part).map(|class| class.name).collect();
        let mut step = JavaStep::new(config, chooser.clone(), format!("{chooser}."), kind, &built_in)?;
        step.settings.insert(crate::convert::CONVERTER_TYPE.name.to_owned(), part.to_owned());
        Some(step)
    }

    pub(in crate::task) fn java_class(&self, step: &JavaStep) -> Result<JavaClass, Invalid> {
        self.java().find(&[step.kind], &step.name).ok_or_else(|| {
            let JavaStep { name, prefix, .. } = step;
            let remedy = if step.built_in.iter().any(|class| is_named(class, name)) {
                format!("Remove {prefix}{STEP_RUNTIME} to use the built-in class")
            } else {
                let classes = self.java().classes();
                let of_java = classes.iter().filter(|class| class.kind == step.kind).map(|class| class.name);
                let mut known = step.built_in.clone();
                known.extend(of_java.filter(|class| !step.built_in.contains(class)));
                format!("Available classes are: {}", known.join(", "))
            };
            Invalid::value(
                &step.chooser,
                name,
                format!("Class {name} could not be found. {remedy}. {}", self.java().lack()),
            )
        })
    }
}

impl JavaStep {
    /// Returns None if the step runs without Java, or has no class.
    fn new(
        config: &Properties,
        chooser: String,
        prefix: String,
        kind: PluginType,
        built_in: &[&'static str],
    ) -> Option<JavaStep> {
        let name = config.get(&chooser).map(|name| name.trim()).filter(|name| !name.is_empty())?.to_owned();
        let is_built_in = built_in.iter().any(|class| is_named(class, &name));
        let asks_for_java = is_java(config.get(&format!("{prefix}{STEP_RUNTIME}")));
        if is_built_in && !asks_for_java {
            return None;
        }
        let mut settings = below(config, &prefix);
        settings.retain(|name, _| name != STEP_RUNTIME || !asks_for_java);
        Some(JavaStep { prefix, chooser, kind, name, settings, built_in: built_in.to_vec(), connector: None })
    }

    /// Returns the arguments of the calls that make its plug-in.
    pub(super) fn arguments(&self, class: JavaClass) -> Json {
        json!({ "class": class.name, "kind": class.kind, "settings": self.settings, "connector": self.connector })
    }
}

fn is_java(runtime: Option<&String>) -> bool {
    runtime.is_some_and(|runtime| runtime.trim() == "java")
}

fn offer(class: &str) -> String {
    format!("java:{class}")
}
