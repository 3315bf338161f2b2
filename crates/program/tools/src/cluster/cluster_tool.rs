//! `ottla cluster`: the id, nodes and versions of a cluster, and unregistering nodes, as `kafka-cluster` does.

use crate::connection::{Connection, Trouble, properties, renamed};
use crate::failure::Failure;
use crate::output::{self, json};
use ottla_client::admin::{Broker, Brokers, ClusterId, Registration};
use ottla_client::{Admin, Wait};
use ottla_wire::error::ErrorCode;
use ottla_wire::ids::BrokerId;
use serde_json::json;

/// Print the id, nodes and versions of a cluster, and unregister nodes.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    #[command(flatten)]
    connection: Connection,
    /// The older name of --command-config.
    #[arg(long, global = true, hide = true)]
    config: Option<String>,
    #[command(subcommand)]
    command: Command,
}

#[derive(clap::Subcommand, Debug)]
enum Command {
    /// Print the id of the cluster.
    ClusterId,
    /// Unregister a broker.
    Unregister {
        /// The broker's id.
        #[arg(long, short)]
        id: i32,
    },
    /// Unregister a controller.
    UnregisterController {
        /// The controller's id.
        #[arg(long, short)]
        id: i32,
    },
    /// List the brokers or controllers.
    ListEndpoints {
        /// List fenced brokers too.
        #[arg(long)]
        include_fenced_brokers: bool,
    },
    /// Print which versions of each API the nodes serve.
    ApiVersions,
}

/// Runs one of the commands.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let connection = &arguments.connection;
    let config =
        renamed(["command-config", "config"], connection.command_config.as_deref(), arguments.config.as_deref())?;
    let admin = connection.open_with(&properties(config)?)?;
    match &arguments.command {
        Command::ClusterId => {
            let id = admin.describe(ClusterId).wait()?;
            json::whole(|| json!({ "cluster_id": id }));
            output::line(format_args!("Cluster ID: {id}"));
            Ok(())
        }
        Command::Unregister { id } => unregister(&admin, "broker", *id, Registration::of_broker),
        Command::UnregisterController { id } => unregister(&admin, "controller", *id, Registration::of_controller),
        Command::ListEndpoints { include_fenced_brokers } => {
            endpoints(&admin, *include_fenced_brokers, connection.has_controllers())
        }
        Command::ApiVersions => {
            let mut nodes = admin.list(Brokers::all()).wait()?;
            nodes.sort_by_key(|node| node.id);
            nodes.iter().for_each(|node| super::served_apis::print(&admin, node));
            Ok(())
        }
    }
}

fn unregister(admin: &Admin, kind: &str, id: i32, registration: fn(BrokerId) -> Registration) -> Result<(), Failure> {
    match admin.delete(registration(BrokerId(id))).wait().map_err(Trouble::from) {
        Err(trouble) if trouble.code() == Some(ErrorCode::UNSUPPORTED_VERSION) => {
            output::line(format_args!("The target cluster does not support the {kind} unregistration API."));
        }
        done => {
            done?;
            let kind = if kind == "broker" { "Broker" } else { "Controller" };
            output::line(format_args!("{kind} {id} is no longer registered."));
        }
    }
    Ok(())
}

fn endpoints(admin: &Admin, fenced: bool, controllers: bool) -> Result<(), Failure> {
    if fenced && controllers {
        let text = "The option --include-fenced-brokers is only supported with --bootstrap-server option";
        return Err(Failure::new(text));
    }
    let nodes = if fenced { Brokers::all().with_fenced() } else { Brokers::all() };
    let nodes = admin.list(nodes).wait()?;
    for Broker { id, host, port, rack, is_fenced } in &nodes {
        json::item(|| json!({ "id": id.0, "host": host, "port": port, "rack": rack, "fenced": is_fenced }));
    }
    lines(&nodes, controllers).iter().for_each(output::line);
    Ok(())
}

/// The table of nodes; host and rack are as wide as the widest of them.
fn lines(nodes: &[Broker], controllers: bool) -> Vec<String> {
    let host = nodes.iter().map(|node| node.host.len()).max().unwrap_or(100);
    let rack = nodes.iter().filter_map(|node| node.rack.as_ref()).map(|rack| rack.len()).max().unwrap_or(10);
    let line = |[id, name, port, place, state, kind]: [&str; 6]| {
        let state = if controllers { String::new() } else { format!("{state:10} ") };
        format!("{id:10} {name:host$} {port:10} {place:rack$} {state}{kind:15}")
    };
    let mut lines = vec![line(["ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE"])];
    lines.extend(nodes.iter().map(|node| {
        let (id, port) = (node.id.to_string(), node.port.to_string());
        let state = if node.is_fenced { "fenced" } else { "unfenced" };
        let kind = if controllers { "controller" } else { "broker" };
        line([&id, &node.host, &port, node.rack.as_deref().unwrap_or("null"), state, kind])
    }));
    lines
}

#[cfg(test)]
mod tests {
    use super::{Broker, BrokerId, lines};

    #[test]
    fn the_table_is_as_wide_as_its_hosts() {
        let node = Broker { id: BrokerId(1), host: "127.0.0.1".to_owned(), port: 9092, rack: None, is_fenced: false };
        assert_eq!(
            lines(&[node], false),
            [
                "ID         HOST      PORT       RACK       STATE      ENDPOINT_TYPE  ",
                "1          127.0.0.1 9092       null       unfenced   broker         "
            ]
        );
    }
}
