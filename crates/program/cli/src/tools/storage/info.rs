//! What the log directories of a node say of themselves.

use super::directories;
use crate::failure::{Failure, While};
use crate::output::{self, json};
use ottla_host::Host;
use ottla_log::dir::meta::MetaProperties;
use ottla_metadata::settings::BrokerConfig;
use ottla_raft::format;
use serde_json::json;

/// Prints the directories, their metadata and what is wrong with them.
pub(super) fn print(host: &Host, config: &BrokerConfig) -> Result<(), Failure> {
    let mut problems = Vec::new();
    let mut found = Vec::new();
    let mut first: Option<MetaProperties> = None;
    for dir in format::info(&*host.disk, &directories(config)) {
        let path = dir.path.display().to_string();
        match host.disk.stat(&dir.path).during(|| format!("look at {path}"))? {
            None => problems.push(format!("{path} does not exist")),
            Some(stat) if !stat.is_dir => problems.push(format!("{path} is not a directory")),
            Some(_) => {
                match dir.meta {
                    Err(error) => problems.push(format!("Error loading {path}/meta.properties: {error}")),
                    Ok(None) => problems.push(format!("{path} is not formatted.")),
                    Ok(Some(meta)) => problems.extend(mismatch(first.get_or_insert_with(|| meta.clone()), &meta)),
                }
                found.push(path);
            }
        }
    }
    json::whole(|| {
        json!({
            "directories": found,
            "cluster_id": first.as_ref().map(|meta| meta.cluster_id.as_str()),
            "node_id": first.as_ref().map(|meta| meta.node_id),
            "problems": problems,
        })
    });
    list("Found log director", ["y", "ies"], &found);
    if let Some(meta) = first {
        let directory = meta.directory_id.map_or_else(String::new, |id| format!("directory.id={id}, "));
        output::line(format_args!(
            "Found metadata: {{cluster.id={}, {directory}node.id={}, version=1}}\n",
            meta.cluster_id, meta.node_id
        ));
    }
    list("Found problem", ["", "s"], &problems);
    if problems.is_empty() { Ok(()) } else { Err(Failure::silent()) }
}

fn mismatch(first: &MetaProperties, meta: &MetaProperties) -> Option<String> {
    if first.cluster_id != meta.cluster_id {
        return Some("Mismatched cluster IDs between storage directories.".to_owned());
    }
    (first.node_id != meta.node_id).then(|| "Mismatched node IDs between storage directories.".to_owned())
}

/// Prints lines under a title in its singular or plural, and nothing where there are none.
fn list(title: &str, [singular, plural]: [&str; 2], lines: &[String]) {
    if lines.is_empty() {
        return;
    }
    output::line(format_args!("{title}{}:", if lines.len() == 1 { singular } else { plural }));
    for line in lines {
        output::line(format_args!("  {line}"));
    }
    output::line("");
}
