//! The health check of the image.
//!
//! Users replace the image's command by scripts, tools and servers with files of their own. So the check does not derive the
//! role from the variables. It finds the servers among the container's processes, and reads their ports from their settings.

use super::http_server;
use super::sources::Sources;
use super::variables::{Settings, items};
use crate::configuration;
use crate::failure::{Failure, While};
use crate::server::{OwnProcess, own_processes};
use ottla_metadata::settings::Endpoint;
use ottla_net::http::Origin;
use std::io::{self, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

/// The time in which a server has to respond.
const RESPONSE_MAX: Duration = Duration::from_secs(10);
/// The ends of variables that a container with a node has, and a container with tools lacks.
const NODE_MARKS: [&str; 3] = ["PROCESS_ROLES", "_LISTENERS", "NODE_ROLE"];

/// A server in a process of its own.
pub(crate) struct RunningServer {
    pub(crate) role: ServerRole,
    pub(crate) settings: Result<Settings, Failure>,
}

/// The servers that the check knows.
#[derive(Clone, Copy)]
pub(crate) enum ServerRole {
    Node,
    Worker,
    Registry,
    Proxy,
}

/// Returns the server that a process runs, or None for a tool.
pub(crate) type ServerOf = fn(&OwnProcess) -> Option<RunningServer>;

/// Succeeds if each server of the container is ready. A container that is not meant to run a server is healthy too.
pub(super) fn check(sources: &Sources<'_>, server_of: ServerOf) -> Result<(), Failure> {
    let processes = own_processes().during(|| "list the processes in /proc".to_owned())?;
    // `ottla container` is no node while it prepares the start of another server.
    let runs_no_node = http_server::choose(sources).0.is_some();
    let is_preparing = |process: &OwnProcess| runs_no_node && process.line.iter().any(|word| word == "container");
    let servers: Vec<RunningServer> = processes.iter().filter(|it| !is_preparing(it)).filter_map(server_of).collect();
    if servers.is_empty() && expects_server(sources) {
        return Err(Failure::new("the server of this container does not run yet"));
    }
    for RunningServer { role, settings } in servers {
        match role {
            ServerRole::Node => check_node(settings?)?,
            ServerRole::Worker => check_http_server(&settings?, 8083, "/health")?,
            ServerRole::Registry => check_http_server(&settings?, 8081, "/")?,
            ServerRole::Proxy => check_http_server(&settings?, 8082, "/")?,
        }
    }
    Ok(())
}

fn expects_server(sources: &Sources<'_>) -> bool {
    let command = sources.files.read("/proc/1/cmdline".as_ref()).unwrap_or_default();
    let is_mark = |name: &str| NODE_MARKS.iter().any(|end| name.ends_with(end));
    let has_variables =
        sources.variables.below("").any(|(name, _)| is_mark(name)) || http_server::choose(sources).0.is_some();
    // A container for tools may share the variables of a server.
    let only_waits = ["sleep\0", "tail\0"].iter().any(|program| command.starts_with(program));
    command.contains("/docker/run") || has_variables && !only_waits
}

/// The port of `/ready` may be turned off, or belong to another program. Then the node's listeners only have to be open.
fn check_node(settings: Settings) -> Result<(), Failure> {
    let config = configuration::of_broker(settings)?;
    if let Some(http) = &config.http.address
        && let Ok(stream) = connect(http)
    {
        match status(stream, "/ready").during(|| format!("read /ready at {http}"))? {
            Some(200) => return Ok(()),
            // Docker Swarm publishes the name of a container only once it is healthy, and the quorum needs the names.
            Some(503) if config.quorum.voters.iter().any(|(_, voter)| !has_address(voter)) => return Ok(()),
            Some(503) => return Err(Failure::new("the node is not ready: it waits for its quorum, or opens its logs")),
            Some(_) | None => {}
        }
    }
    config.listeners.iter().try_for_each(|listener| connect(&listener.bind).map(drop))
}

fn has_address(endpoint: &Endpoint) -> bool {
    (endpoint.host.as_str(), endpoint.port).to_socket_addrs().is_ok()
}

/// A demand for a login shows a working server too. A listener with TLS only has to be open.
fn check_http_server(settings: &Settings, usual_port: u16, path: &str) -> Result<(), Failure> {
    let mut listeners = settings.get("listeners").cloned().unwrap_or_default();
    if listeners.contains("${") {
        listeners = configuration::resolved(settings)?.values.remove("listeners").unwrap_or_default();
    }
    let port = settings.get("port").and_then(|port| port.trim().parse().ok()).unwrap_or(usual_port);
    let url = items(&listeners).next().map_or_else(|| format!("http://:{port}"), str::to_owned);
    let (scheme, address) = url.split_once("://").unwrap_or_default();
    // The scheme may be the name of a listener.
    let origin =
        Origin::parse(&format!("http://{address}")).ok_or_else(|| Failure::new(format!("{url} has no port")))?;
    let stream = connect(&Endpoint { host: origin.host, port: origin.port })?;
    if !scheme.eq_ignore_ascii_case("http") {
        return Ok(());
    }
    match status(stream, path).during(|| format!("read {url}{path}"))? {
        Some(..500) => Ok(()),
        Some(status) => Err(Failure::new(format!("{url}{path} responds with the status {status}"))),
        None => Err(Failure::new(format!("{url} has closed the connection"))),
    }
}

fn connect(bound: &Endpoint) -> Result<TcpStream, Failure> {
    let host = if matches!(bound.host.as_str(), "" | "0.0.0.0" | "::") { "localhost" } else { &bound.host };
    TcpStream::connect((host, bound.port)).during(|| format!("connect to {host}:{}", bound.port))
}

/// Returns the status of a request, or None if the peer sends no response of HTTP. Fails if the peer is silent.
fn status(mut stream: TcpStream, path: &str) -> io::Result<Option<u16>> {
    let request = format!("GET {path} HTTP/1.0\r\nHost: localhost\r\n\r\n");
    let mut start = *b"HTTP/1.1 000";
    stream.set_read_timeout(Some(RESPONSE_MAX))?;
    match stream.write_all(request.as_bytes()).and_then(|()| stream.read_exact(&mut start)) {
        Ok(()) => Ok(String::from_utf8_lossy(&start).split_once(' ').and_then(|(_, status)| status.parse().ok())),
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => Err(io::ErrorKind::TimedOut.into()),
        Err(_) => Ok(None),
    }
}
