//! `ottla storage format`: the log directories of a node, and who votes first.

use super::{credentials, directories, restore, voters};
use crate::configuration;
use crate::failure::{Failure, While};
use crate::output;
use ottla_host::Host;
use ottla_host::real::Runtime;
use ottla_metadata::settings::BrokerConfig;
use ottla_raft::format::{self, Plan, Quorum, Report};
use ottla_raft::state::ids::Endpoint;
use std::collections::BTreeMap;
use std::path::PathBuf;

#[derive(clap::Args, Debug)]
pub(super) struct Arguments {
    /// The properties file.
    #[arg(long, short)]
    config: PathBuf,
    /// The id of the cluster.
    #[arg(long, short = 't')]
    cluster_id: String,
    /// Leave directories alone that are formatted already.
    #[arg(long, short = 'g')]
    ignore_formatted: bool,
    /// The release whose features the cluster begins with, such as 4.4-IV2.
    #[arg(long, short)]
    release_version: Option<String>,
    /// The level of one feature, `name=level`; may be repeated.
    #[arg(long, short)]
    feature: Vec<String>,
    /// Begin with this controller as the only voter.
    #[arg(long, short, conflicts_with_all = ["no_initial_controllers", "initial_controllers"])]
    standalone: bool,
    /// Leave the voters to another controller.
    #[arg(long, short = 'N', conflicts_with = "initial_controllers")]
    no_initial_controllers: bool,
    /// The first voters, `id@host:port:directory,…`.
    #[arg(long, short = 'I')]
    initial_controllers: Option<String>,
    /// A user to begin with, such as `SCRAM-SHA-256=[name=alice,password=alice-secret]`; may be repeated.
    #[arg(long, short = 'S')]
    add_scram: Vec<String>,
    #[command(flatten)]
    restore: restore::Restore,
}

/// What the first controllers of a cluster begin with.
pub(crate) struct Founding {
    /// The voters, as `--initial-controllers` takes them.
    pub(crate) voters: String,
    /// The first user, as `--add-scram` takes it.
    pub(crate) user: String,
}

/// Formats the directories of a starting broker, a cluster of one, if every one of them is empty; whether it did.
pub(crate) fn format_if_empty(host: &Host, config: &BrokerConfig) -> Result<bool, Failure> {
    for dir in directories(config) {
        let entries = match host.disk.stat(&dir).during(|| format!("look at {}", dir.display()))? {
            Some(_) => host.disk.list(&dir).during(|| format!("list {}", dir.display()))?,
            None => Vec::new(),
        };
        // A fresh file system brings a directory of its own.
        if entries.iter().any(|entry| entry.name != "lost+found") {
            return Ok(false);
        }
    }
    if !config.roles.controller || config.quorum.voters.len().max(config.quorum.bootstrap_servers.len()) > 1 {
        let text = "the log directories are empty, and the cluster has other nodes: run `ottla storage format` on each node, \
                    with the same --cluster-id";
        return Err(Failure::new(text));
    }
    let mut plan = plan(config, ottla_metadata::random_uuid(&*host.chance).to_string());
    plan.quorum = match config.quorum.voters.is_empty() {
        true => Quorum::Standalone(endpoints(config)),
        false => Quorum::Static,
    };
    carry_out(host, &plan)?;
    Ok(true)
}

/// Formats the directories of a node. Without `founding`, the node joins controllers that exist.
pub(crate) fn format_node(
    host: &Host,
    config: &BrokerConfig,
    cluster_id: &str,
    founding: Option<&Founding>,
) -> Result<(), Failure> {
    let mut plan = plan(config, cluster_id.to_owned());
    plan.quorum = Quorum::Joining;
    if let Some(Founding { voters, user }) = founding {
        plan.quorum = Quorum::Initial(voters::parse(voters, config)?);
        plan.records = vec![credentials::record(&*host.chance, user)?];
    }
    carry_out(host, &plan).map(drop)
}

/// Formats the directories that are not formatted yet.
pub(super) fn run(runtime: &Runtime, arguments: &Arguments) -> Result<(), Failure> {
    let host = &runtime.host();
    let config = configuration::load(&arguments.config, &[])?;
    let mut plan = plan(&config, arguments.cluster_id.clone());
    plan.release = arguments.release_version.clone();
    plan.features = features(&arguments.feature)?;
    plan.ignore_formatted = arguments.ignore_formatted;
    plan.quorum = quorum(&config, arguments)?;
    let users = arguments.add_scram.iter().map(|argument| credentials::record(&*host.chance, argument));
    plan.records = users.collect::<Result<_, _>>()?;
    let metadata = plan.metadata_dir.clone();
    let kind = kind(&plan);
    restore::begin(runtime, &config, &arguments.restore, &mut plan)?;
    let report = carry_out(host, &plan)?;
    restore::end(host, &config)?;
    if report.formatted.is_empty() {
        output::line("All of the log directories are already formatted.");
    }
    for (dir, _) in &report.formatted {
        let kind = if *dir == metadata { kind } else { "data directory" };
        output::line(format_args!(
            "Formatting {kind} {} with metadata.version {}.",
            dir.display(),
            report.release.name().unwrap_or("unknown")
        ));
    }
    Ok(())
}

fn carry_out(host: &Host, plan: &Plan) -> Result<Report, Failure> {
    let report = format::format(&*host.disk, &*host.chance, host.clock.wall(), plan);
    report.map_err(|error| Failure::new(error.to_string()))
}

fn plan(config: &BrokerConfig, cluster_id: String) -> Plan {
    Plan {
        cluster_id,
        node_id: config.node_id,
        log_dirs: directories(config),
        metadata_dir: PathBuf::from(&config.metadata_log_dir),
        controller: config.roles.controller,
        release: None,
        features: BTreeMap::new(),
        quorum: Quorum::Static,
        ignore_formatted: false,
        records: Vec::new(),
    }
}

/// Where other controllers reach this one.
pub(super) fn endpoints(config: &BrokerConfig) -> Vec<Endpoint> {
    let controllers = config.listeners.iter().filter(|listener| listener.controller);
    let reached = controllers.map(|listener| {
        let at = listener.advertised.as_ref().unwrap_or(&listener.bind);
        let host = listener.advertised.as_ref().map_or(&config.machine_name, |at| &at.host).clone();
        Endpoint { listener: listener.name.clone(), host, port: at.port }
    });
    reached.collect()
}

fn quorum(config: &BrokerConfig, arguments: &Arguments) -> Result<Quorum, Failure> {
    let is_dynamic = arguments.standalone || arguments.initial_controllers.is_some();
    if !config.quorum.voters.is_empty() {
        if is_dynamic {
            let text = "You cannot specify controller.quorum.voters and format the node with --initial-controllers or \
                        --standalone. If you want to use dynamic quorum, please remove controller.quorum.voters and \
                        specify controller.quorum.bootstrap.servers instead.";
            return Err(Failure::new(text));
        }
        return Ok(Quorum::Static);
    }
    if let Some(text) = &arguments.initial_controllers {
        return voters::parse(text, config).map(Quorum::Initial);
    }
    match (config.roles.controller, arguments.standalone) {
        (true, true) => Ok(Quorum::Standalone(endpoints(config))),
        (false, true) => Err(Failure::new("You can only use --standalone on a controller.")),
        (true, false) if !arguments.no_initial_controllers => Err(Failure::new(
            "Because controller.quorum.voters is not set on this controller, you must specify one of the following: \
             --standalone, --initial-controllers, or --no-initial-controllers.",
        )),
        (true | false, false) => Ok(Quorum::Joining),
    }
}

fn features(arguments: &[String]) -> Result<BTreeMap<String, i16>, Failure> {
    let one = |text: &String| {
        let (name, level) = text.split_once('=')?;
        Some((name.trim().to_owned(), level.trim().parse().ok()?))
    };
    let mut levels = BTreeMap::new();
    for text in arguments {
        let read =
            one(text).ok_or_else(|| Failure::new(format!("--feature {text:?} is not of the form name=level")))?;
        levels.extend([read]);
    }
    Ok(levels)
}

/// What Kafka's tool calls the metadata directory.
fn kind(plan: &Plan) -> &'static str {
    match &plan.quorum {
        Quorum::Static | Quorum::Joining => "metadata directory",
        Quorum::Initial(voters) if voters.get(plan.node_id).is_none() => "dynamic metadata directory",
        Quorum::Standalone(_) | Quorum::Initial(_) => "dynamic metadata voter directory",
    }
}

#[cfg(test)]
mod tests {
    use super::features;

    #[test]
    fn features_are_names_with_levels() {
        assert_eq!(features(&["kraft.version=1".to_owned()]).unwrap()["kraft.version"], 1);
        assert!(features(&["kraft.version".to_owned()]).is_err());
    }
}
