//! Connectors in other languages: executables that read a JSON line for each call, and write one as its result.

mod calls;
mod child;
mod records;

use crate::{About, Done, Fault, Kind, Setting};
use calls::Program;
use child::Child;
use futures_util::future::join_all;
use ottla_connector::context::Context;
use ottla_connector::plugin::{Connector, PluginType};
use ottla_host::Host;
use serde::Deserialize;
use serde_json::Value as Json;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

const ABOUT_TIMEOUT: Duration = Duration::from_secs(30);

/// The line that an executable prints for `--about`.
#[derive(Deserialize)]
struct Description {
    name: String,
    kind: PluginType,
    version: String,
    #[serde(default)]
    settings: Vec<Row>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Row {
    name: String,
    #[serde(rename = "type")]
    kind: String,
    #[serde(default)]
    required: bool,
    default: Option<Json>,
    #[serde(default)]
    doc: String,
}

/// Returns the connectors of the executables `connect-*` that `plugin.path` names, or that are in its directories.
pub(crate) async fn discover(host: &Host, plugin_path: &[String]) -> Vec<Connector> {
    let context = Context { host: host.clone(), secrets: Vec::new(), waits: Default::default() };
    let paths: Vec<PathBuf> = plugin_path.iter().flat_map(|entry| executables(Path::new(entry.trim()))).collect();
    let calls: Vec<_> = paths.iter().map(|path| host.within(ABOUT_TIMEOUT, context.run(describe(path)))).collect();
    let mut connectors = Vec::new();
    for (path, described) in paths.iter().zip(join_all(calls).await) {
        match described.unwrap_or_else(|| Err(Fault::Stuck(format!("no line within {ABOUT_TIMEOUT:?}")))) {
            Ok(connector) => connectors.push(connector),
            Err(fault) => {
                tracing::error!(path = %path.display(), %fault, "a connector is left out, because its --about fails")
            }
        }
    }
    connectors
}

fn executables(entry: &Path) -> Vec<PathBuf> {
    let inside = entry.read_dir().into_iter().flatten().flatten().map(|found| found.path());
    let mut paths: Vec<PathBuf> = inside.chain([entry.to_owned()]).flat_map(std::path::absolute).collect();
    paths.retain(|path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let is_executable =
            || path.metadata().is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0);
        // Kafka's own jars and start scripts have such names, too.
        name.starts_with("connect-") && !name.ends_with(".jar") && !is_worker(&name) && is_executable()
    });
    paths.sort();
    paths
}

fn is_worker(name: &str) -> bool {
    matches!(name.trim_end_matches(".sh"), "connect-distributed" | "connect-standalone" | "connect-mirror-maker")
}

/// The texts are leaked, because a worker describes each executable once and keeps it until its end.
async fn describe(path: &Path) -> Done<Connector> {
    let Description { name, kind, version, settings } = Child::start(path, &["--about"])?.receive().await?;
    if !matches!(kind, PluginType::Source | PluginType::Sink) {
        return Err(Fault::stuck("its kind must be source or sink"));
    }
    let rows = &*settings.into_iter().map(setting).collect::<Done<Vec<_>>>()?.leak();
    let about = About { name: name.leak(), java: &[], version: version.leak() };
    Ok(Connector {
        about,
        kind,
        java_task: None,
        rows,
        old_names: &[],
        code: Arc::new(Program { path: path.to_owned(), kind, rows }),
    })
}

fn setting(row: Row) -> Done<Setting> {
    const KINDS: [Kind; 7] =
        [Kind::String, Kind::Password, Kind::Boolean, Kind::Int, Kind::Long, Kind::Double, Kind::List];
    let unknown = || Fault::Stuck(format!("the type of {} must be one of {:?}", row.name, KINDS.map(Kind::name)));
    let kind = KINDS.into_iter().find(|kind| kind.name().eq_ignore_ascii_case(&row.kind)).ok_or_else(unknown)?;
    let default = row.default.map(|json| &*json.as_str().map_or_else(|| json.to_string(), str::to_owned).leak());
    let setting = Setting::new(row.name.leak(), kind, default.unwrap_or_default()).doc(row.doc.leak());
    match default {
        _ if row.required => Ok(setting.required()),
        Some(text) => Ok(setting.check(text).map(|_| setting)?),
        None => Ok(setting.null()),
    }
}
