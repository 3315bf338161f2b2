//! `ottla --nodes 3`: a cluster on one machine, one process for each node, started and stopped together.

mod directories;
mod plan;
mod process;
mod report;

pub(super) use plan::NODES_MAX;

use super::{QuickStart, console, holder};
use crate::failure::{Failure, While};
use crate::{configuration, output, properties};
use directories::Directories;
use ottla_client::admin::Brokers;
use ottla_client::{Client, Wait};
use ottla_console::Console;
use ottla_host::real::{Runtime, stop_signal};
use plan::{CONTROLLERS, Node};
use process::Process;
use report::Banner;
use rustix::process::Signal;
use std::collections::BTreeMap;
use std::fs;
use std::net::{TcpListener, TcpStream, ToSocketAddrs};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, Instant};

/// Name of the file with a node's settings, in its data directory.
const FILE: &str = "server.properties";
/// Between two looks at a cluster that is starting.
const LOOK_AGAIN: Duration = Duration::from_millis(50);

/// What the process waits for.
enum Event {
    /// All nodes serve clients.
    Ready,
    /// The process of the node with this index has closed its output.
    Ended(usize),
    /// The user wants the cluster to stop.
    Stop,
}

/// Runs the cluster until it is stopped or its last node has ended.
pub(super) fn run(arguments: &QuickStart, since: Instant) -> Result<(), Failure> {
    let mut nodes = plan::nodes(arguments, &former_controllers(arguments))?;
    for address in nodes.iter().flat_map(|node| [&node.broker, &node.controller]) {
        check_free(address)?;
    }
    // A node without metrics serves all the same.
    nodes.iter_mut().filter(|node| check_free(&node.metrics).is_err()).for_each(|node| node.metrics.clear());
    // A refused setting must leave no formatted directories, because they fix the ports of the controllers.
    for node in &nodes {
        node.settings(&nodes, arguments)?;
    }
    let runtime = Runtime::start(1).during(|| "start a thread".to_owned())?;
    let directories = directories::prepare(&runtime.host(), &nodes)?;
    let console = console_listeners(arguments)?;
    for (index, node) in nodes.iter().enumerate() {
        write_settings(node, &nodes, arguments, if index == 0 { &console } else { "" })?;
    }
    let (events, inbox) = channel();
    listen_for_signals(runtime, events.clone())?;
    let mut processes = Vec::new();
    for (index, node) in nodes.iter().enumerate() {
        processes.push(Process::start(node, &settings_file(node), arguments.log_format, index, events.clone())?);
    }
    wait_until_ready(&nodes, events)?;
    Running { nodes, processes, directories, arguments, console, since, is_ready: false, is_stopping: false }
        .supervise(&inbox)
}

/// A cluster whose processes have been started.
struct Running<'a> {
    nodes: Vec<Node>,
    processes: Vec<Process>,
    directories: Directories,
    arguments: &'a QuickStart,
    /// The listeners of the first node's console, or empty.
    console: String,
    since: Instant,
    is_ready: bool,
    is_stopping: bool,
}

impl Running<'_> {
    fn supervise(mut self, inbox: &Receiver<Event>) -> Result<(), Failure> {
        let mut result = Ok(());
        while self.processes.iter().any(Process::runs) {
            // This process holds a sender until it ends, so there is always another event to wait for.
            let Ok(event) = inbox.recv() else { break };
            match event {
                Event::Ready => {
                    self.is_ready = true;
                    output::line(self.banner());
                }
                Event::Ended(index) => {
                    let status = self.processes[index].wait()?;
                    if self.is_stopping {
                        continue;
                    }
                    if self.is_ready {
                        output::note(report::ended(&self.nodes, index, status, &self.serving(), &program()));
                        continue;
                    }
                    let id = self.nodes[index].id;
                    result = Err(Failure::new(format!("node {id} did not start ({status}); the others are stopped")));
                    self.stop();
                }
                Event::Stop => self.stop(),
            }
        }
        for index in self.serving() {
            let id = self.nodes[index].id;
            output::note(format_args!("node {id} was started by hand and goes on"));
        }
        result
    }

    /// Stops all nodes; the second time it kills them.
    fn stop(&mut self) {
        let signal = if self.is_stopping { Signal::KILL } else { Signal::TERM };
        self.is_stopping = true;
        for process in &mut self.processes {
            process.send(signal);
        }
    }

    /// The nodes that take connections, also those that somebody has started again by hand.
    fn serving(&self) -> Vec<usize> {
        (0..self.nodes.len()).filter(|index| TcpStream::connect(&self.nodes[*index].broker).is_ok()).collect()
    }

    fn banner(&self) -> Banner<'_> {
        Banner {
            ready_after: self.since.elapsed(),
            nodes: &self.nodes,
            processes: self.processes.iter().map(Process::id).collect(),
            directories: &self.directories,
            durable: self.arguments.durable,
            console: &self.console,
            program: program(),
        }
    }
}

/// The path that this program was started by.
fn program() -> String {
    std::env::args().next().unwrap_or_else(|| "ottla".to_owned())
}

fn settings_file(node: &Node) -> PathBuf {
    node.data.join(FILE)
}

/// Returns the addresses by which the controllers know each other since the first start.
fn former_controllers(arguments: &QuickStart) -> Vec<String> {
    let read = |id: u8| properties::read(&plan::directory(&arguments.data, id.into()).join(FILE)).ok();
    let settings = (1..=arguments.nodes).find_map(read).unwrap_or_default();
    let text = settings.get(CONTROLLERS).map(String::as_str).unwrap_or_default();
    text.split(',').filter(|address| !address.is_empty()).map(str::to_owned).collect()
}

/// Fails with the name of the process that listens on an address already.
fn check_free(address: &str) -> Result<(), Failure> {
    let resolved = address.to_socket_addrs().during(|| format!("resolve {address}"))?;
    let Err(error) = TcpListener::bind(resolved.collect::<Vec<_>>().as_slice()) else { return Ok(()) };
    let holder = address.rsplit_once(':').and_then(|(_, port)| holder::holder(port.parse().ok()?));
    let by = match holder {
        Some((name, id)) => format!("{name} (process {id}) has it. Stop that, or take other ports with --listen"),
        None => error.to_string(),
    };
    Err(Failure::new(format!("cannot listen on {address}: {by}")))
}

/// Returns the listeners that `--override` names, or else the first free default one.
fn console_listeners(arguments: &QuickStart) -> Result<String, Failure> {
    let mut given = BTreeMap::new();
    configuration::add(&mut given, &arguments.overrides)?;
    let free = || Console::default_ports().find(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok());
    Ok(given
        .remove(console::LISTENERS)
        .or_else(|| free().map(|port| format!("http://localhost:{port}")))
        .unwrap_or_default())
}

fn write_settings(node: &Node, nodes: &[Node], arguments: &QuickStart, console: &str) -> Result<(), Failure> {
    let mut text = String::from("# Written by each start with --nodes; --override changes a setting of all nodes.\n");
    let mut settings = node.settings(nodes, arguments)?;
    settings.insert(console::LISTENERS.to_owned(), console.to_owned());
    for (name, value) in settings {
        text.push_str(&format!("{name}={}\n", value.replace('\\', "\\\\")));
    }
    let file = settings_file(node);
    fs::write(&file, text).during(|| format!("write {}", file.display()))
}

/// Sends an event for the first signal and one for the second. The thread ends with the process.
fn listen_for_signals(runtime: Runtime, events: Sender<Event>) -> Result<(), Failure> {
    let doing = || "listen for signals".to_owned();
    let first = runtime.block_on(async { stop_signal() }).during(doing)?;
    let listen = move || {
        runtime.block_on(async {
            first.await;
            let second = stop_signal();
            drop(events.send(Event::Stop));
            if let Ok(second) = second {
                second.await;
                drop(events.send(Event::Stop));
            }
        });
    };
    std::thread::Builder::new().name("signals".to_owned()).spawn(listen).during(doing).map(drop)
}

/// Sends an event once each broker answers and lists all nodes. After a crash, the others still list brokers that have yet
/// to start. The thread ends with the process.
fn wait_until_ready(nodes: &[Node], events: Sender<Event>) -> Result<(), Failure> {
    let addresses: Vec<String> = nodes.iter().map(|node| node.broker.clone()).collect();
    let look = move || {
        let count = addresses.len();
        let connect =
            |broker: &str| Client::config().bootstrap(broker).connect_timeout(Duration::ZERO).connect().wait();
        let listed = |broker: &String| connect(broker).ok()?.admin().list(Brokers::all()).wait().ok();
        let lists_all = |broker: &String| listed(broker).is_some_and(|brokers| brokers.len() == count);
        while !addresses.iter().all(lists_all) {
            std::thread::sleep(LOOK_AGAIN);
        }
        drop(events.send(Event::Ready));
    };
    std::thread::Builder::new().name("ready".to_owned()).spawn(look).during(|| "start a thread".to_owned()).map(drop)
}

/// The brokers as tools take them, so that any one may be missing.
fn brokers(nodes: &[Node]) -> String {
    nodes.iter().map(|node| node.broker.as_str()).collect::<Vec<_>>().join(",")
}

/// A path as it is typed in a command.
fn typed(path: &Path) -> String {
    let text = path.display().to_string();
    if text.contains(|letter: char| letter.is_whitespace() || "'\"$&;()*?<>|\\`".contains(letter)) {
        format!("'{}'", text.replace('\'', "'\\''"))
    } else {
        text
    }
}
