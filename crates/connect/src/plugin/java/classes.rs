//! The list of Java plug-ins, and the file that keeps it between the starts of a worker.

use super::launch::{JAR, JavaSettings, Launch, file_name, is_file_plugin, variable};
use crate::Properties;
use ottla_connector::plugin::PluginType;
use ottla_host::CollectTree;
use serde::{Deserialize, Serialize};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use twox_hash::XxHash3_128;

/// Bounds the walk through `plugin.path`, whose links may form cycles.
const ENTRIES_MAX: usize = 100_000;

/// A Java plug-in.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct JavaClass {
    pub(crate) name: &'static str,
    pub(crate) kind: PluginType,
    pub(crate) version: &'static str,
}

/// A plug-in as the host and the cache list it.
#[derive(Serialize, Deserialize)]
pub(super) struct Listed {
    class: String,
    #[serde(rename = "type")]
    kind: PluginType,
    version: String,
}

pub(super) struct Cache {
    /// None if the user has no home folder.
    file: Option<PathBuf>,
    /// A hash of the names, sizes and times of all jars.
    stamp: String,
}

impl Listed {
    pub(super) fn is(&self, class: &JavaClass) -> bool {
        self.class == class.name && self.kind == class.kind && self.version == class.version
    }
}

/// The texts are leaked, because the list changes only if an operator replaces jars under a running worker.
pub(super) fn leak(listed: Vec<Listed>) -> Arc<[JavaClass]> {
    listed
        .into_iter()
        .map(|it| JavaClass { name: it.class.leak(), kind: it.kind, version: it.version.leak() })
        .collect()
}

impl Cache {
    pub(super) fn new(settings: &JavaSettings, launch: &Launch, discovery: &Properties) -> Cache {
        let hash = |text: String| format!("{:032x}", XxHash3_128::oneshot(text.as_bytes()));
        let classpath = launch.classpath.iter().map(|entry| entry.to_string_lossy().trim_end_matches('*').into());
        let mut files = code_files(plugin_path(discovery).chain(classpath).collect());
        files.push(launch.program.clone());
        let facts = |file: &PathBuf| file.metadata().map(|facts| (facts.len(), facts.modified().ok())).ok();
        let facts: Vec<_> = files.iter().map(|file| (file, facts(file))).collect();
        let caches = variable("XDG_CACHE_HOME").map(PathBuf::from);
        let caches = caches.or_else(|| Some(Path::new(&variable("HOME")?).join(".cache")));
        let folder = settings.cache.clone().or_else(|| Some(caches?.join("ottla")));
        Cache {
            file: folder.map(|folder| folder.join(format!("java-plugins-{}.json", hash(format!("{discovery:?}"))))),
            stamp: hash(format!("{facts:?} {}", XxHash3_128::oneshot(JAR))),
        }
    }

    /// Returns None if the file is missing, damaged or of other jars.
    pub(super) fn read(&self) -> Option<Vec<Listed>> {
        let (stamp, listed): (String, _) = serde_json::from_slice(&fs::read(self.file.as_ref()?).ok()?).ok()?;
        (stamp == self.stamp).then_some(listed)
    }

    pub(super) fn write(&self, listed: &[Listed]) {
        let Some(file) = &self.file else { return };
        let text = serde_json::json!([self.stamp, listed]).to_string();
        if let Err(error) = fs::create_dir_all(file.parent().unwrap_or(file)).and_then(|()| fs::write(file, text)) {
            tracing::warn!(file = %file.display(), %error, "each start of the worker lists the Java plug-ins anew; set java.cache.dir");
        }
    }
}

/// Returns the settings with which the host finds plug-ins. For an empty entry of `plugin.path`, Kafka would scan the current
/// folder, and its sample file has had one for years.
pub(super) fn discovery(worker: &Properties, launch: Option<&Launch>) -> Properties {
    let file_plugin = launch.and_then(|launch| launch.file_plugin.as_deref()?.to_str()).unwrap_or_default();
    let mut entries: Vec<&str> = Vec::new();
    for entry in worker.get("plugin.path").into_iter().flat_map(|list| list.split(',')).map(str::trim) {
        // The bare word selects the built-in file connectors, and so their originals.
        let entry = if is_file_plugin(entry) && !Path::new(entry).exists() { file_plugin } else { entry };
        if !entry.is_empty() && !entries.contains(&entry) {
            entries.push(entry);
        }
    }
    let path = (!entries.is_empty()).then(|| ("plugin.path".to_owned(), entries.join(",")));
    let mode = worker.get_key_value("plugin.discovery").map(|(name, mode)| (name.clone(), mode.clone()));
    path.into_iter().chain(mode).collect_tree()
}

pub(super) fn has_plugins(discovery: &Properties) -> bool {
    code_files(plugin_path(discovery).collect()).iter().any(|file| !is_file_plugin(&file_name(file)))
}

fn plugin_path(discovery: &Properties) -> impl Iterator<Item = PathBuf> {
    discovery.get("plugin.path").into_iter().flat_map(|list| list.split(',')).map(PathBuf::from)
}

/// Returns the archives and classes at or below the paths, sorted.
fn code_files(mut paths: Vec<PathBuf>) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for _ in 0..ENTRIES_MAX {
        let Some(path) = paths.pop() else { break };
        if let Ok(folder) = path.read_dir() {
            paths.extend(folder.flatten().map(|found| found.path()));
        } else if path.extension().is_some_and(|end| end == "jar" || end == "zip" || end == "class") && path.exists() {
            files.push(path);
        }
    }
    files.sort();
    files
}
