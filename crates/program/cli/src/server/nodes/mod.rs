//! `ottla --nodes 3`: a cluster on one machine, one process for each node, started and stopped together.

mod directories;
mod plan;
mod process;
mod report;

pub(super) use plan::NODES_MAX;

use super::demo::Demo;
use super::{QuickStart, banner, beside, holder, logging};
use crate::failure::{Failure, While};
use crate::{output, properties};
use directories::Directories;
use ottla_client::admin::Brokers;
use ottla_client::{Client, Wait};
use ottla_host::real::{Runtime, stop_signal};
use plan::{CONTROLLERS, Node};
use process::Process;
use report::Banner;
use rustix::process::Signal;
use std::fs;
use std::io::{BufRead, BufReader};
use std::net::{TcpListener, TcpStream, ToSocketAddrs};
use std::path::{Path, PathBuf};
use std::process::ChildStdout;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, Instant};

/// Name of the file with a node's settings, in its data directory.
const FILE: &str = "server.properties";
/// Between two looks at a cluster that is starting.
const LOOK_AGAIN: Duration = Duration::from_millis(50);

/// What the process waits for.
enum Event {
    /// All nodes serve clients. Holds the first node's lines about the servers beside it.
    Ready(Vec<String>),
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
    let mut has_servers = false;
    for node in &nodes {
        has_servers |= beside::split(node.settings(&nodes, arguments)?)?.1.quick.is_local();
    }
    let runtime = Runtime::start(1).during(|| "start a thread".to_owned())?;
    let directories = directories::prepare(&runtime.host(), &nodes)?;
    for node in &nodes {
        write_settings(node, &nodes, arguments)?;
    }
    let (events, inbox) = channel();
    listen_for_signals(runtime, events.clone())?;
    let mut processes = Vec::new();
    for (index, node) in nodes.iter().enumerate() {
        processes.push(Process::start(node, &settings_file(node), arguments.log_format, index, events.clone())?);
    }
    wait_until_ready(&nodes, processes.first_mut().filter(|_| has_servers).and_then(Process::output), events)?;
    Running { nodes, processes, directories, arguments, demo: None, since, is_ready: false, is_stopping: false }
        .supervise(&inbox)
}

/// A cluster whose processes have been started.
struct Running<'a> {
    nodes: Vec<Node>,
    processes: Vec<Process>,
    directories: Directories,
    arguments: &'a QuickStart,
    demo: Option<Demo>,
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
                Event::Ready(_) if self.is_stopping => {}
                Event::Ready(beside) => {
                    self.is_ready = true;
                    output::line(self.banner(&beside));
                    if let Err(failure) = self.start_demo(&beside) {
                        result = Err(failure);
                        self.stop();
                    }
                }
                Event::Ended(index) => {
                    let status = self.processes[index].wait()?;
                    if self.is_stopping {
                        if index == 0 {
                            self.send(Signal::TERM);
                        }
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

    fn start_demo(&mut self, beside: &[String]) -> Result<(), Failure> {
        if self.arguments.demo {
            logging::start(self.arguments.log_format, "warn");
            let url = |server: &str| {
                let rest = beside.iter().find_map(|line| line.trim().strip_prefix(server));
                rest.map(str::trim).filter(|url| url.starts_with("http")).map(str::to_owned)
            };
            self.demo = Some(Demo::start(brokers(&self.nodes), url(banner::REGISTRY), url("Connect"))?);
        }
        Ok(())
    }

    /// Stops all nodes; the second time it kills them. The first node goes first, because its Connect worker and its
    /// registry need the others to commit their offsets and to leave their groups.
    fn stop(&mut self) {
        if std::mem::replace(&mut self.is_stopping, true) {
            return self.send(Signal::KILL);
        }
        self.demo.take().into_iter().for_each(Demo::stop);
        match self.processes.first_mut().filter(|first| self.is_ready && first.runs()) {
            Some(first) => first.send(Signal::TERM),
            None => self.send(Signal::TERM),
        }
    }

    fn send(&mut self, signal: Signal) {
        for process in &mut self.processes {
            process.send(signal);
        }
    }

    /// The nodes that take connections, also those that somebody has started again by hand.
    fn serving(&self) -> Vec<usize> {
        (0..self.nodes.len()).filter(|index| TcpStream::connect(&self.nodes[*index].broker).is_ok()).collect()
    }

    fn banner<'b>(&'b self, beside: &'b [String]) -> Banner<'b> {
        Banner {
            ready_after: self.since.elapsed(),
            nodes: &self.nodes,
            processes: self.processes.iter().map(Process::id).collect(),
            directories: &self.directories,
            durable: self.arguments.durable,
            beside,
            build: output::DEBUG_BUILD,
            has_demo: self.arguments.demo,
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

fn write_settings(node: &Node, nodes: &[Node], arguments: &QuickStart) -> Result<(), Failure> {
    let mut text = String::from("# Written by each start with --nodes; --override changes a setting of all nodes.\n");
    for (name, value) in node.settings(nodes, arguments)? {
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
fn wait_until_ready(nodes: &[Node], first: Option<ChildStdout>, events: Sender<Event>) -> Result<(), Failure> {
    let addresses: Vec<String> = nodes.iter().map(|node| node.broker.clone()).collect();
    let look = move || {
        let lines = first.into_iter().flat_map(|output| BufReader::new(output).lines()).map_while(Result::ok);
        let beside = lines.take_while(|line| !line.is_empty()).collect();
        let count = addresses.len();
        let connect =
            |broker: &str| Client::config().bootstrap(broker).connect_timeout(Duration::ZERO).connect().wait();
        let listed = |broker: &String| connect(broker).ok()?.admin().list(Brokers::all()).wait().ok();
        let lists_all = |broker: &String| listed(broker).is_some_and(|brokers| brokers.len() == count);
        while !addresses.iter().all(lists_all) {
            std::thread::sleep(LOOK_AGAIN);
        }
        drop(events.send(Event::Ready(beside)));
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
