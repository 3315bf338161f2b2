//! The data directories of a cluster on one machine. They are formatted as a whole, or not at all.

use super::plan::{CONTROLLER, Node};
use crate::failure::{Failure, While};
use ottla_host::Host;
use ottla_metadata::random_uuid;
use ottla_raft::format::{self, Plan, Quorum};
use ottla_raft::state::ids::{Endpoint, ReplicaKey, Voter, VoterSet};
use ottla_wire::ids::BrokerId;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

/// What was found or made.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct Directories {
    /// The id of the cluster.
    pub(super) cluster_id: String,
    /// Whether this start made the cluster.
    pub(super) is_new: bool,
    /// Nodes without data in a cluster that has some: they copy it and have no vote.
    pub(super) joining: Vec<i32>,
}

/// Formats directories that are not formatted. The first start makes a cluster in which all nodes vote.
///
/// Directories are formatted under another name and renamed when all of them are complete. A start that is interrupted
/// thus leaves either nothing, or everything that the next start needs to go on.
pub(super) fn prepare(host: &Host, nodes: &[Node]) -> Result<Directories, Failure> {
    let mut cluster_id = None;
    let mut missing = Vec::new();
    for node in nodes {
        match cluster_of(host, &node.data)? {
            Some(id) => match cluster_id.get_or_insert_with(|| id.clone()) {
                first if *first == id => {}
                first => {
                    let data = node.data.display();
                    return Err(Failure::new(format!("{data} belongs to the cluster {id}, the others to {first}")));
                }
            },
            None => missing.push(node),
        }
    }
    let Some(cluster_id) = cluster_id else { return create(host, nodes) };
    let mut joining = Vec::new();
    for node in missing {
        if cluster_of(host, &staging(node))?.as_ref() != Some(&cluster_id) {
            format_aside(host, node, &cluster_id, Quorum::Joining)?;
            joining.push(node.id);
        }
        put_in_place(host, node)?;
    }
    Ok(Directories { cluster_id, is_new: false, joining })
}

/// Returns the cluster that a directory was formatted for.
fn cluster_of(host: &Host, dir: &Path) -> Result<Option<String>, Failure> {
    let found = format::info(&*host.disk, &[dir.to_owned()]).pop();
    let meta = found.map_or(Ok(None), |found| found.meta);
    Ok(meta.map_err(Failure::new)?.map(|meta| meta.cluster_id))
}

fn create(host: &Host, nodes: &[Node]) -> Result<Directories, Failure> {
    let voter = |node: &Node| {
        let (at, port) = node.controller.rsplit_once(':').unwrap_or((&node.controller, ""));
        let port = port.parse().during(|| format!("read the port of {}", node.controller))?;
        let endpoint = Endpoint { listener: CONTROLLER.to_owned(), host: at.to_owned(), port };
        let key = ReplicaKey::new(BrokerId(node.id), random_uuid(&*host.chance));
        Ok(Voter { key, endpoints: vec![endpoint], kraft_versions: (0, 1) })
    };
    let voters = VoterSet::new(nodes.iter().map(voter).collect::<Result<Vec<Voter>, Failure>>()?);
    let cluster_id = random_uuid(&*host.chance).to_string();
    for node in nodes {
        format_aside(host, node, &cluster_id, Quorum::Initial(voters.clone()))?;
    }
    for node in nodes {
        put_in_place(host, node)?;
    }
    Ok(Directories { cluster_id, is_new: true, joining: Vec::new() })
}

/// Where a node is formatted before its directory gets its name.
fn staging(node: &Node) -> PathBuf {
    let name = node.data.file_name().unwrap_or_default().to_string_lossy();
    node.data.with_file_name(format!(".{name}.formatting"))
}

fn format_aside(host: &Host, node: &Node, cluster_id: &str, quorum: Quorum) -> Result<(), Failure> {
    let dir = staging(node);
    if dir.exists() {
        fs::remove_dir_all(&dir).during(|| format!("remove {}, left by an interrupted start", dir.display()))?;
    }
    let plan = Plan {
        cluster_id: cluster_id.to_owned(),
        node_id: BrokerId(node.id),
        log_dirs: vec![dir.clone()],
        metadata_dir: dir,
        controller: true,
        release: None,
        features: BTreeMap::new(),
        quorum,
        ignore_formatted: false,
        records: Vec::new(),
    };
    let report = format::format(&*host.disk, &*host.chance, host.clock.wall(), &plan);
    report.map(drop).during(|| format!("format {}", node.data.display()))
}

fn put_in_place(host: &Host, node: &Node) -> Result<(), Failure> {
    let doing = || format!("create {}", node.data.display());
    fs::rename(staging(node), &node.data).during(doing)?;
    let parent = node.data.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    host.disk.sync_dir(parent).during(doing)
}

#[cfg(test)]
mod tests {
    use super::{Directories, prepare, staging};
    use crate::server::nodes::plan::Node;
    use ottla_host::real::Runtime;
    use std::fs;
    use std::path::Path;

    fn nodes(dir: &Path) -> Vec<Node> {
        let node = |id: i32| Node {
            id,
            data: dir.join(format!("data-{id}")),
            broker: String::new(),
            controller: format!("127.0.0.1:{}", 9090 + id),
            metrics: String::new(),
        };
        (1..=3).map(node).collect()
    }

    fn prepared(nodes: &[Node]) -> Directories {
        prepare(&Runtime::start(1).unwrap().host(), nodes).unwrap()
    }

    fn meta(node: &Node) -> String {
        fs::read_to_string(node.data.join("meta.properties")).unwrap()
    }

    #[test]
    fn the_first_start_makes_a_cluster_that_the_next_one_finds() {
        let dir = tempfile::tempdir().unwrap();
        let nodes = nodes(dir.path());
        let first = prepared(&nodes);
        assert!(first.is_new && first.joining.is_empty());
        assert!(nodes.iter().all(|node| meta(node).contains(&first.cluster_id)));
        assert_eq!(prepared(&nodes), Directories { is_new: false, ..first });
    }

    #[test]
    fn an_interrupted_first_start_is_completed_with_the_same_voters() {
        let dir = tempfile::tempdir().unwrap();
        let nodes = nodes(dir.path());
        let first = prepared(&nodes);
        let before = meta(&nodes[2]);
        // As if the process had been killed before the last directory got its name.
        fs::rename(&nodes[2].data, staging(&nodes[2])).unwrap();
        assert_eq!(prepared(&nodes), Directories { is_new: false, ..first });
        assert_eq!(meta(&nodes[2]), before);
    }

    #[test]
    fn a_start_that_was_interrupted_while_formatting_begins_anew() {
        let dir = tempfile::tempdir().unwrap();
        let nodes = nodes(dir.path());
        fs::create_dir_all(staging(&nodes[0]).join("__cluster_metadata-0")).unwrap();
        assert!(prepared(&nodes).is_new);
        assert!(!staging(&nodes[0]).exists());
    }

    #[test]
    fn a_node_that_lost_its_data_joins_without_its_former_vote() {
        let dir = tempfile::tempdir().unwrap();
        let nodes = nodes(dir.path());
        let first = prepared(&nodes);
        let before = meta(&nodes[1]);
        fs::remove_dir_all(&nodes[1].data).unwrap();
        assert_eq!(prepared(&nodes), Directories { is_new: false, joining: vec![2], ..first });
        assert_ne!(meta(&nodes[1]), before, "it has another directory id");
    }

    #[test]
    fn foreign_files_are_never_overwritten() {
        let dir = tempfile::tempdir().unwrap();
        let nodes = nodes(dir.path());
        fs::create_dir(&nodes[0].data).unwrap();
        fs::write(nodes[0].data.join("letter.txt"), "Dear …").unwrap();
        assert!(prepare(&Runtime::start(1).unwrap().host(), &nodes).is_err());
        assert!(nodes[0].data.join("letter.txt").exists());
    }
}
