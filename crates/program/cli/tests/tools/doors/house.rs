//! A node with all four HTTP servers, and requests to them byte by byte.

use crate::PATIENCE;
use ottla_connect::Worker;
use ottla_console::Console;
use ottla_net::http::basic;
use ottla_proxy::RestProxy;
use ottla_registry::Registry;
use std::fs::{self, File};
use std::io::Write;
use std::net::{TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

/// Ports of a house: three of the broker, and one for each `Door`.
const PORTS: u16 = 10;

/// A port of a server, as its distance from the broker's.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Door {
    Registry = 3,
    Proxy,
    Console,
    Connect,
    /// A node of the registry that never leads.
    Follower,
    SecondWorker,
    /// The listener of the registry by which the other servers reach it.
    EncryptedRegistry,
}

pub(super) struct House {
    dir: tempfile::TempDir,
    first_port: u16,
    children: Vec<Child>,
    pub(super) cluster: String,
}

#[derive(Debug)]
pub(super) struct Got {
    pub(super) status: u16,
    /// Head and body.
    pub(super) text: String,
}

impl House {
    /// Starts the files of `ottla secure`. Only addresses, a plugin and a converter are added.
    pub(super) fn secured() -> House {
        let mut house = House::new();
        let first = house.first_port;
        house.run(&["secure", "--dir", "secure", "--nodes", &format!("127.0.0.1:{first}")]);
        let folder = house.path("secure").join(format!("127.0.0.1-{first}"));
        for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
            fs::rename(entry.path(), house.dir.path().join(entry.file_name())).unwrap();
        }
        let read = |name| fs::read_to_string(house.path(name)).unwrap();
        let node = read("server.properties").replace("://:", "://127.0.0.1:");
        let worker = read("connect-distributed.properties");
        let encrypted = format!("https://localhost:{}", house.port(Door::EncryptedRegistry));
        let worker = worker.replace("https://localhost:8081", &encrypted);
        let worker = worker + "value.converter=io.confluent.connect.avro.AvroConverter";
        let registry = format!("schema.registry.listeners={encrypted},{}", house.url(Door::Registry));
        house.start_node(&format!("{node}\n{registry}"));
        for door in [Door::Connect, Door::SecondWorker] {
            house.start_worker(door, &worker);
        }
        let of_worker = worker.lines().filter(|line| line.starts_with("ottla."));
        let of_client =
            worker.lines().filter(|line| ["bootstrap.", "security.", "ssl."].iter().any(|it| line.starts_with(it)));
        let follower: Vec<_> =
            of_client.map(|line| format!("kafkastore.{line}")).chain(of_worker.map(str::to_owned)).collect();
        let follower =
            format!("{}\nleader.eligibility=false\nlisteners={}", follower.join("\n"), house.url(Door::Follower));
        house.start(&["schema-registry"], &follower, Door::Follower);
        house
    }

    /// Starts a node without logins. All servers know the name `proxy.example`, and let `http://ui.example` call.
    pub(super) fn open() -> House {
        let mut house = House::new();
        let (broker, controller) = (house.first_port, house.first_port + 1);
        let sites = |prefix: &str| {
            format!(
                "{prefix}ottla.allowed.hosts=proxy.example\n{prefix}access.control.allow.origin=http://ui.example\n"
            )
        };
        house.start_node(&format!(
            "process.roles=broker,controller\nnode.id=1\nlog.dirs=data\ncontroller.listener.names=CONTROLLER
            listeners=PLAINTEXT://127.0.0.1:{broker},CONTROLLER://127.0.0.1:{controller}
            controller.quorum.voters=1@127.0.0.1:{controller}\noffsets.topic.replication.factor=1
            schema.registry.listeners={}\nottla.console.allowed.hosts=proxy.example\n{}{}",
            house.url(Door::Registry),
            sites("schema.registry."),
            sites("ottla.rest.")
        ));
        let stores = ["config", "offset", "status"]
            .map(|it| format!("{it}.storage.topic={it}\n{it}.storage.replication.factor=1\n"));
        let converters =
            ["key", "value"].map(|it| format!("{it}.converter=org.apache.kafka.connect.json.JsonConverter\n"));
        let worker = format!("bootstrap.servers=127.0.0.1:{broker}\ngroup.id=workers\n{}", sites(""));
        house.start_worker(Door::Connect, &(worker + &stores.concat() + &converters.concat()));
        house
    }

    fn new() -> House {
        let first_port = loop {
            // The ports lie below the range from which Linux serves other tests, which could take one before its process starts.
            let drawn = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
            let first = 10_000 + drawn % 20_000;
            if (first..first + PORTS).all(|port| TcpListener::bind(("127.0.0.1", port)).is_ok()) {
                break first;
            }
        };
        House { dir: tempfile::tempdir().unwrap(), first_port, children: Vec::new(), cluster: String::new() }
    }

    fn start_node(&mut self, settings: &str) {
        let [proxy, console, workers] = [Door::Proxy, Door::Console, Door::Connect].map(|door| self.url(door));
        let settings = format!(
            "{settings}\nottla.http.listener=\noffsets.topic.num.partitions=1\ntransaction.state.log.num.partitions=1
            group.initial.rebalance.delay.ms=0\nottla.rest.listeners={proxy}\nottla.console.listeners={console}
            ottla.console.connect.url={workers}"
        );
        self.start(&["server", "--format-if-empty"], &settings, Door::Registry);
        let stored = fs::read_to_string(self.path("data/meta.properties")).unwrap();
        self.cluster = stored.lines().find_map(|line| line.strip_prefix("cluster.id=")).unwrap().to_owned();
    }

    fn start_worker(&mut self, door: Door, settings: &str) {
        let more = "plugin.path=connect-file\noffset.storage.partitions=1\nstatus.storage.partitions=1";
        self.start(&["connect-distributed"], &format!("{settings}\n{more}\nlisteners={}", self.url(door)), door);
    }

    /// Starts a process, and waits until its port responds.
    fn start(&mut self, words: &[&str], settings: &str, door: Door) {
        let file = format!("{door:?}.properties");
        fs::write(self.path(&file), settings).unwrap();
        let log = File::options().create(true).append(true).open(self.path("log")).unwrap();
        let child = self.command(words).arg(file).stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap();
        self.children.push(child);
        self.until("the port is open", || TcpStream::connect(("127.0.0.1", self.port(door))).is_ok());
        self.send(door, "GET /", "", "");
    }

    fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
        command.args(words).current_dir(self.dir.path());
        command
    }

    fn run(&self, words: &[&str]) {
        let done = self.command(words).output().unwrap();
        assert!(done.status.success(), "{words:?}: {done:?}");
    }

    /// Runs a tool as the administrator.
    pub(super) fn administer(&self, line: &str) {
        let connection =
            format!("--bootstrap-server 127.0.0.1:{} --command-config secure/admin.properties", self.first_port);
        self.run(&line.split(' ').chain(connection.split(' ')).collect::<Vec<_>>());
    }

    /// Returns the header with the login of a user. Apart from that of `admin`, a password is its user's name.
    pub(super) fn login(&self, user: &str) -> String {
        format!("Authorization: {}\r\n", basic(user, &self.password(user)).to_str().unwrap())
    }

    /// Returns the headers of a user's browser at the console.
    pub(super) fn session(&self, user: &str) -> String {
        let origin = format!("Origin: {}\r\n", self.url(Door::Console));
        let got =
            self.send(Door::Console, "POST /login", &origin, &format!("name={user}&password={}", self.password(user)));
        let cookie = got.text.split_once("set-cookie: ").unwrap().1.split(';').next().unwrap();
        format!("{origin}Cookie: {cookie}\r\n")
    }

    fn password(&self, user: &str) -> String {
        let file = fs::read_to_string(self.path("secure/admin.properties")).unwrap();
        if user == "admin" { file.rsplit('"').nth(1).unwrap() } else { user }.to_owned()
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn port(&self, door: Door) -> u16 {
        self.first_port + door as u16
    }

    pub(super) fn url(&self, door: Door) -> String {
        format!("http://127.0.0.1:{}", self.port(door))
    }

    /// Returns `METHOD PATH` of each row of the four tables, with names that begin with `secret`.
    pub(super) fn routes(&self) -> Vec<(Door, String)> {
        let tables = [Registry::routes(), RestProxy::routes(), Console::routes(), Worker::routes()];
        let value = |segment: &str| match segment {
            "{cluster_id}" => self.cluster.clone(),
            "{subject}" => "secret-value".to_owned(),
            "{context}" => ".".to_owned(),
            "{id}" | "{version}" | "{broker_id}" => "1".to_owned(),
            "{partition}" | "{partition_id}" | "{offset}" | "{task}" => "0".to_owned(),
            _ if segment.starts_with('{') => "secret".to_owned(),
            _ => segment.to_owned(),
        };
        let line = |(method, path): (&str, String)| {
            format!("{method} {}", Vec::from_iter(path.split('/').map(value)).join("/"))
        };
        let doors = [Door::Registry, Door::Proxy, Door::Console, Door::Connect].into_iter().zip(tables);
        doors.flat_map(|(door, rows)| rows.into_iter().map(move |row| (door, line(row)))).collect()
    }

    /// Sends `METHOD PATH`. `headers` are whole lines, which replace those that are sent by default.
    pub(super) fn send(&self, door: Door, line: &str, headers: &str, body: &str) -> Got {
        let mut text = format!("{line} HTTP/1.1\r\nConnection: close\r\n{headers}");
        let (host, length) = (format!("127.0.0.1:{}", self.port(door)), body.len().to_string());
        for (name, value) in [("Host", &*host), ("Content-Length", &length), ("Content-Type", "application/json")] {
            if !headers.contains(&format!("{name}:")) {
                text += &format!("{name}: {value}\r\n");
            }
        }
        let mut stream = TcpStream::connect(host).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        stream.write_all(format!("{text}\r\n{body}").as_bytes()).unwrap();
        let text = std::io::read_to_string(stream).unwrap_or_else(|error| panic!("{door:?} {line}: {error}"));
        Got { status: text.split(' ').nth(1).and_then(|status| status.parse().ok()).unwrap_or(0), text }
    }

    pub(super) fn until(&self, what: &str, holds: impl Fn() -> bool) {
        let since = Instant::now();
        while !holds() {
            assert!(since.elapsed() < PATIENCE, "never: {what}\n{}", fs::read_to_string(self.path("log")).unwrap());
            std::thread::sleep(Duration::from_millis(50));
        }
    }
}

impl Drop for House {
    fn drop(&mut self) {
        for child in &mut self.children {
            drop(child.kill());
            drop(child.wait());
        }
    }
}
