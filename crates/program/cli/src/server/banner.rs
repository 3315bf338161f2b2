//! What a person sees when the broker is up.

use std::fmt;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

/// The name of the registry's line.
pub(super) const REGISTRY: &str = "registry";

/// The line of `--demo`.
pub(super) const DEMO: &str = "  demo        a shop writes an order to shop.orders each second";

/// What the start says about one of the servers beside the broker.
pub(super) struct Line {
    name: &'static str,
    state: State,
}

enum State {
    /// Its URL, and what the banner shows for it.
    Serving { url: String, shown: String },
    /// The reason.
    LeftOut(String),
}

impl Line {
    pub(super) fn at(name: &'static str, url: &str) -> Line {
        Line::showing(name, url, url.replace("//127.0.0.1:", "//localhost:"))
    }

    pub(super) fn showing(name: &'static str, url: &str, shown: String) -> Line {
        Line { name, state: State::Serving { url: url.to_owned(), shown } }
    }

    pub(super) fn left_out(name: &'static str, why: &dyn fmt::Display) -> Line {
        Line { name, state: State::LeftOut(why.to_string()) }
    }

    /// Returns the URL if this is the line of the server `name`, and it serves.
    pub(super) fn url_of(&self, name: &str) -> Option<&str> {
        match &self.state {
            State::Serving { url, .. } => (self.name == name).then_some(url),
            State::LeftOut(_) => None,
        }
    }

    pub(super) fn log(&self) {
        match &self.state {
            State::Serving { url, .. } => tracing::info!("{} on {url}", self.name),
            State::LeftOut(why) => tracing::info!("{} left out: {why}", self.name),
        }
    }
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.state {
            State::Serving { shown, .. } => write!(f, "  {:<12}{shown}", self.name),
            State::LeftOut(why) => write!(f, "  {:<12}left out: {why}", self.name),
        }
    }
}

/// What the banner says.
pub(super) struct Banner<'a> {
    /// Time from the start of the process to the first accepted connection.
    pub(crate) ready_after: Duration,
    /// Resident memory in bytes.
    pub(crate) resident: Option<u64>,
    /// Where clients connect.
    pub(crate) broker: SocketAddr,
    /// Where the controller listens.
    pub(crate) controller: Option<SocketAddr>,
    /// The data directory.
    pub(crate) data: &'a Path,
    /// Whether this start formatted the directory.
    pub(crate) formatted: bool,
    /// The id of the cluster.
    pub(crate) cluster_id: &'a str,
    /// Whether acknowledgements wait for the device.
    pub(crate) durable: bool,
    /// Where metrics are served; None when the port was taken.
    pub(crate) metrics: Option<SocketAddr>,
    /// The servers beside the broker.
    pub(super) beside: &'a [Line],
    /// What to know about this build.
    pub(super) build: Option<&'a str>,
    /// Whether the demo runs.
    pub(super) has_demo: bool,
    /// The path that this program was started by.
    pub(crate) program: &'a str,
}

impl fmt::Display for Banner<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let memory = self.resident.map(|bytes| format!(" · {} MB", bytes.div_ceil(1024 * 1024))).unwrap_or_default();
        let version = env!("CARGO_PKG_VERSION");
        let ready = self.ready_after.as_millis();
        writeln!(f, "ottla {version} · Kafka 4.4 protocol · ready in {ready} ms{memory}")?;
        for line in self.beside {
            writeln!(f, "{line}")?;
        }
        self.broker_line(f)?;
        if let Some(controller) = self.controller {
            writeln!(f, "  controller  {}   for brokers of the same cluster, not for clients", shown(controller))?;
        }
        self.data_line(f)?;
        if let Some(metrics) = self.metrics {
            writeln!(f, "  metrics     http://{}/metrics", shown(metrics))?;
        }
        if let Some(build) = self.build {
            writeln!(f, "  build       {build}")?;
        }
        if self.has_demo {
            writeln!(f, "{DEMO}")?;
        }
        let at = if self.broker.port() == 9092 {
            String::new()
        } else {
            format!(" --bootstrap-server {}", shown(self.broker))
        };
        writeln!(f, "try   {} console-producer --topic hello{at}", self.program)?;
        writeln!(f, "      {} console-consumer --topic hello --from-beginning{at}", self.program)?;
        write!(f, "Ctrl-C stops cleanly")
    }
}

impl Banner<'_> {
    fn broker_line(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "  broker      {}", shown(self.broker))?;
        if self.broker.ip().is_loopback() {
            writeln!(f, "   this machine only; --listen 0.0.0.0:{} opens it", self.broker.port())
        } else {
            writeln!(f, "   open to the network, without authentication")
        }
    }

    fn data_line(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let data = self.data.display();
        let age = if self.formatted { "new" } else { "found" };
        let promise =
            if self.durable { "acks survive power loss" } else { "acks survive a crash, not power loss (--durable)" };
        writeln!(f, "  data        {data}     {age}, cluster {}; {promise}", self.cluster_id)
    }
}

/// An address as a person types it: loopback and the unspecified address are `localhost`.
fn shown(address: SocketAddr) -> String {
    if address.ip().is_loopback() || address.ip().is_unspecified() {
        format!("localhost:{}", address.port())
    } else {
        address.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::{Banner, Line};
    use std::path::Path;
    use std::time::Duration;

    #[test]
    fn the_banner_says_what_a_newcomer_needs() {
        let banner = Banner {
            ready_after: Duration::from_millis(21),
            resident: Some(14 * 1024 * 1024),
            broker: "127.0.0.1:9092".parse().unwrap(),
            controller: Some("127.0.0.1:9093".parse().unwrap()),
            data: Path::new("./ottla-data"),
            formatted: true,
            cluster_id: "5L6g3nShT-eMCtK",
            durable: false,
            metrics: Some("127.0.0.1:9404".parse().unwrap()),
            beside: &[
                Line::at("REST proxy", "http://127.0.0.1:8082"),
                Line::left_out("Connect", &"java has port 8083"),
            ],
            build: Some("unoptimized"),
            has_demo: false,
            program: "target/release/ottla",
        };
        let expected = concat!(
            "ottla ",
            env!("CARGO_PKG_VERSION"),
            " · Kafka 4.4 protocol · ready in 21 ms · 14 MB
  REST proxy  http://localhost:8082
  Connect     left out: java has port 8083
  broker      localhost:9092   this machine only; --listen 0.0.0.0:9092 opens it
  controller  localhost:9093   for brokers of the same cluster, not for clients
  data        ./ottla-data     new, cluster 5L6g3nShT-eMCtK; acks survive a crash, not power loss (--durable)
  metrics     http://localhost:9404/metrics
  build       unoptimized
try   target/release/ottla console-producer --topic hello
      target/release/ottla console-consumer --topic hello --from-beginning
Ctrl-C stops cleanly"
        );
        assert_eq!(banner.to_string(), expected);
    }
}
