//! `ottla connectors`: the connectors of Ottla's or Kafka's Connect.

mod config;
mod flow;
mod offsets;

use super::endpoints::{CONNECT_URL, ConnectOption, connect_nodes};
use super::rest::{RestServer, cell, printable_lines, segment};
use crate::connection::{Bootstrap, Properties};
use crate::failure::{Failure, While};
use crate::output::{self, json};
use ottla_host::real::Runtime;
use ottla_net::http::{Method, StatusCode};
use serde_json::{Value, json};
use std::io::Read;
use std::path::Path;

const INPUT_BYTES_MAX: u64 = 16 << 20;

/// List, validate, apply, pause, stop, restart and delete connectors, and move their offsets.
#[derive(clap::Args, Debug)]
#[command(mut_args(|option| option.global(true)))]
pub struct Arguments {
    #[command(flatten)]
    bootstrap: Bootstrap,
    #[command(flatten)]
    connect: ConnectOption,
    #[command(subcommand)]
    command: Command,
}

#[derive(clap::Subcommand, Debug)]
enum Command {
    /// List the connectors with their states.
    List,
    /// Print the state of a connector and of each task, why one has failed, and its rate, lag and skipped records.
    Status(Named),
    /// Print the settings of a connector as JSON, which apply takes.
    Config(Named),
    /// Say whether the workers would take a config, and warn of settings that its plugin lacks. It ends with 1 if not.
    Validate(config::ConfigFile),
    /// Create a connector from a file, or replace its settings.
    Apply(config::ConfigFile),
    /// Pause a connector and its tasks.
    Pause(Named),
    /// Stop a connector and end its tasks, so that its offsets can be changed.
    Stop(Named),
    /// Resume a connector that is paused or stopped.
    Resume(Named),
    /// Restart a connector and its tasks.
    Restart {
        #[command(flatten)]
        connector: Named,
        /// Only what has failed.
        #[arg(long)]
        only_failed: bool,
    },
    /// Print how far a connector has read.
    Offsets(Named),
    /// Change offsets of a stopped connector.
    AlterOffsets(offsets::OffsetsChange),
    /// Delete all offsets of a stopped connector, so that it begins anew.
    ResetOffsets(Named),
    /// Delete a connector. Its offsets and its topics stay.
    Delete(Named),
}

#[derive(clap::Args, Debug)]
struct Named {
    /// The name of the connector. Except for delete and reset-offsets, the name of a view or a stored query will do.
    name: String,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let mut settings = arguments.bootstrap.settings()?;
    arguments.connect.add_to(&mut settings);
    let (nodes, runtime) = (connect_nodes(&settings)?, Runtime::start(1).during(|| "start a thread".to_owned())?);
    let server = RestServer { title: "Connect", option: "--connect", nodes: &nodes, runtime: &runtime };
    // Connect accepts these at once, and its workers then carry them out.
    let (Named { name }, method, action, done) = match &arguments.command {
        Command::List => return list(&server),
        Command::Status(Named { name }) => {
            // The default brokers need not be those of a worker that was named.
            let has_brokers = arguments.bootstrap.names_brokers() || !settings.contains_key(CONNECT_URL);
            return status(&server, &connector_of(&server, name)?, has_brokers.then_some(&settings));
        }
        Command::Config(Named { name }) => return config::show(&server, &connector_of(&server, name)?),
        Command::Validate(file) => return config::validate(&server, file),
        Command::Apply(file) => return config::apply(&server, file),
        Command::Offsets(Named { name }) => return offsets::show(&server, &connector_of(&server, name)?),
        Command::AlterOffsets(change) => return offsets::alter(&server, change),
        Command::ResetOffsets(Named { name }) => return offsets::reset(&server, name),
        Command::Stop(connector) => (connector, Method::PUT, "/stop".to_owned(), "Stopping"),
        Command::Pause(connector) => (connector, Method::PUT, "/pause".to_owned(), "Pausing"),
        Command::Resume(connector) => (connector, Method::PUT, "/resume".to_owned(), "Resuming"),
        Command::Restart { connector, only_failed } => {
            (connector, Method::POST, format!("/restart?includeTasks=true&onlyFailed={only_failed}"), "Restarting")
        }
        Command::Delete(connector) => (connector, Method::DELETE, String::new(), "Deleted"),
    };
    // A repeated deletion of a connector must not reach a view of the same name.
    let name = if method == Method::DELETE { name.clone() } else { connector_of(&server, name)? };
    server.call(method, &(path(&name)? + &action), None)?;
    output::line(format_args!("{done} the connector {name}."));
    Ok(())
}

/// Returns the name itself, unless no connector has it and SQL has a query that writes to it.
fn connector_of(server: &RestServer<'_>, name: &str) -> Result<String, Failure> {
    if server.send(Method::GET, &format!("{}/status", path(name)?), None)?.status != StatusCode::NOT_FOUND {
        return Ok(name.to_owned());
    }
    let listed = server.call(Method::GET, "/connectors", None).unwrap_or_default();
    let all = Vec::from_iter(listed.as_array().into_iter().flatten().filter_map(Value::as_str));
    match Vec::from_iter(all.iter().copied().filter(|connector| ottla_sql::is_connector_of(connector, name)))[..] {
        [] => Ok(name.to_owned()),
        // A new connector has no status yet.
        _ if all.contains(&name) => Ok(name.to_owned()),
        [only] => Ok(only.to_owned()),
        ref several => {
            Err(Failure::new(format!("several queries fit the name {name}; write {}", several.join(" or "))))
        }
    }
}

fn path(name: &str) -> Result<String, Failure> {
    Ok(format!("/connectors/{}", segment(name)?))
}

fn tasks(status: &Value) -> &[Value] {
    status["tasks"].as_array().map_or(&[], Vec::as_slice)
}

fn summary(name: &str, status: &Value) -> Value {
    let task =
        |it: &Value| json!({ "task": it["id"], "state": it["state"], "worker": it["worker_id"], "trace": it["trace"] });
    let own = &status["connector"];
    json!({
        "connector": name,
        "type": status["type"],
        "state": own["state"],
        "worker": own["worker_id"],
        "trace": own["trace"],
        "tasks": tasks(status).iter().map(task).collect::<Value>(),
    })
}

fn list(server: &RestServer<'_>) -> Result<(), Failure> {
    let found = server.call(Method::GET, "/connectors?expand=status", None)?;
    let mut all: Vec<_> = found.as_object().ok_or_else(|| server.unexpected())?.iter().collect();
    all.sort_by_key(|(name, _)| *name);
    let mut rows = Vec::new();
    for (name, expanded) in all {
        let status = &expanded["status"];
        let count = |state: &str| tasks(status).iter().filter(|task| task["state"] == state).count().to_string();
        let [connector, kind, state] = [&json!(name), &status["type"], &status["connector"]["state"]].map(cell);
        rows.push([connector, kind, state, tasks(status).len().to_string(), count("RUNNING"), count("FAILED")]);
        json::item(|| summary(name, status));
        let has = |problem: &str| tasks(status).iter().chain([&status["connector"]]).any(|it| !it[problem].is_null());
        let problems = [("skips", "skips records"), ("blocker", "is held up"), ("omission", "leaves out rows")];
        for (_, words) in problems.iter().filter(|(it, _)| has(it)) {
            output::note(format_args!("{} {words}; ottla connectors status shows why.", cell(&json!(name))));
        }
    }
    output::table(&["CONNECTOR", "TYPE", "STATE", "TASKS", "RUNNING", "FAILED"], &rows);
    Ok(())
}

fn status(server: &RestServer<'_>, name: &str, brokers: Option<&Properties>) -> Result<(), Failure> {
    let status = server.call(Method::GET, &format!("{}/status", path(name)?), None)?;
    let own = status.get("connector").ok_or_else(|| server.unexpected())?;
    let mut parts = vec![("connector".to_owned(), own)];
    parts.extend(tasks(&status).iter().map(|task| (format!("task {}", task["id"]), task)));
    let rows = parts.iter().map(|(part, of)| [part.clone(), cell(&of["state"]), cell(&of["worker_id"])]);
    output::table(&["PART", "STATE", "WORKER"], &Vec::from_iter(rows));
    for (part, trace) in
        parts.iter().filter_map(|(part, of)| Some((part, of["trace"].as_str().or(of["blocker"].as_str())?)))
    {
        output::line(format_args!("\n{part}: {}", printable_lines(trace)));
    }
    let flow = flow::read(server, &path(name)?, &status, brokers);
    flow::print(&flow);
    let mut whole = summary(name, &status);
    whole["flow"] = flow;
    json::whole(|| whole);
    Ok(())
}

/// Returns the text of a file, or of standard input for `-`, with its name in a sentence.
fn read_input(file: &Path) -> Result<(String, String), Failure> {
    if file != Path::new("-") {
        return Ok((crate::text::read(file)?, file.display().to_string()));
    }
    let doing = || "read standard input".to_owned();
    let mut bytes = Vec::new();
    std::io::stdin().take(INPUT_BYTES_MAX + 1).read_to_end(&mut bytes).during(doing)?;
    if bytes.len() as u64 > INPUT_BYTES_MAX {
        return Err(Failure::new("standard input has more than 16 MiB, which no worker takes"));
    }
    Ok((ottla_host::text::decode(&bytes).during(doing)?, "standard input".to_owned()))
}
