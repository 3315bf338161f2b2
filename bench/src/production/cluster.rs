//! Three nodes of one server, with one topic at a time.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use ottla_client::{Admin, Client, Topic, Wait};
use ottla_wire::batch::Producer;
use ottla_wire::ids::{ProducerEpoch, ProducerId};

use crate::cluster::{NODES, TopicShape, create_replicated};
use crate::failure::{Doing, Result, said};
use crate::load::traffic::{Partition, Target};
use crate::protocol::link::tls::{TRUST_STORE, Tls};
use crate::protocol::topics;
use crate::server::contender::Contender;
use crate::server::layout::Seat;
use crate::server::{Floor, Server};

/// The files of a deleted topic are gone within this time.
const DELETED_WITHIN: Duration = Duration::from_secs(90);
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// A running cluster.
pub(super) struct Cluster {
    pub(super) contender: Contender,
    folder: PathBuf,
    certificates: PathBuf,
    is_all_tls: bool,
    seats: Vec<Seat>,
    nodes: Nodes,
    /// Topics so far. The last one is the current one.
    topics: u32,
}

enum Nodes {
    Brokers {
        admin: Admin,
        servers: Vec<Server>,
    },
    /// The floor knows no topics, so its processes live as long as a topic.
    Floor(Vec<Floor>),
}

impl Cluster {
    /// Starts the nodes in `folder`. Clients may always use TLS. With `is_all_tls`, the nodes and the built-in loads do.
    pub(super) fn start(
        contender: &Contender,
        folder: PathBuf,
        certificates: &Path,
        is_all_tls: bool,
    ) -> Result<Cluster> {
        let seats: Vec<Seat> =
            Seat::of_cluster(NODES)?.into_iter().map(|seat| seat.with_tls(certificates, is_all_tls)).collect();
        let nodes = if contender.kind.is_broker() {
            let servers = Server::start_cluster(contender, &folder, &seats)?;
            let addresses: Vec<String> = servers.iter().map(|server| server.address().to_string()).collect();
            Nodes::Brokers { admin: Client::connect(&addresses.join(",")).wait().map_err(said)?.admin(), servers }
        } else {
            Nodes::Floor(Vec::new())
        };
        let certificates = certificates.to_owned();
        Ok(Cluster { contender: contender.clone(), folder, certificates, is_all_tls, seats, nodes, topics: 0 })
    }

    /// Stops the brokers cleanly, all at once, because the last one would otherwise wait for a quorum.
    pub(super) fn stop(mut self) -> Result<()> {
        let Nodes::Brokers { servers, .. } = &mut self.nodes else { return Ok(()) };
        std::thread::scope(|scope| {
            let stops: Vec<_> = servers.iter_mut().map(|server| scope.spawn(|| server.stop())).collect();
            stops.into_iter().try_for_each(|stop| stop.join().map_err(|_| said("the thread of a stop panicked"))?)
        })
    }

    pub(super) fn client_address(&self, has_tls: bool) -> SocketAddr {
        self.seats[0].address(has_tls)
    }

    /// Returns the properties that a client needs for that address.
    pub(super) fn client_settings(&self, has_tls: bool) -> Vec<String> {
        let location = format!("ssl.truststore.location={}", self.certificates.join(TRUST_STORE).display());
        if has_tls {
            vec!["security.protocol=SSL".into(), "ssl.truststore.type=PEM".into(), location]
        } else {
            Vec::new()
        }
    }

    /// Returns the process ids of the nodes.
    pub(super) fn pids(&self) -> Result<Vec<u32>> {
        match &self.nodes {
            Nodes::Brokers { servers, .. } => servers.iter().map(Server::pid).collect(),
            Nodes::Floor(floors) => Ok(floors.iter().map(Floor::pid).collect()),
        }
    }

    /// Writes the dirty pages of the file system that holds the cluster.
    pub(super) fn sync(&self) -> Result<()> {
        // The floor has a folder only while it has a topic.
        let parent = std::fs::File::open(self.folder.parent().unwrap_or(&self.folder)).doing("open the folder")?;
        rustix::fs::syncfs(parent).doing("sync the file system")
    }

    /// Creates a topic, and waits until each partition replicates.
    pub(super) fn create_topic(&mut self, shape: TopicShape) -> Result<Target> {
        let partitions = shape.partitions;
        self.topics += 1;
        let topic = self.topic();
        let tls = self.is_all_tls.then(|| Tls::open(&self.certificates)).transpose()?;
        let Nodes::Brokers { admin, servers } = &mut self.nodes else {
            self.nodes = Nodes::Floor(self.start_floor()?);
            let partition = |seat: &Seat| Partition { leader: seat.records_address(), start: 0, written: 0 };
            let partitions = self.seats.iter().cycle().take(partitions as usize).map(partition).collect();
            let producer = Producer { id: ProducerId(0), epoch: ProducerEpoch(0), base_sequence: 0 };
            return Ok(Target { topic, tls, producer, partitions });
        };
        create_replicated(admin, &topic, shape)?;
        let leaders = leaders(admin, &topic)?;
        let mut clients = servers.iter_mut().map(Server::connect).collect::<Result<Vec<_>>>()?;
        for (node, client) in clients.iter_mut().enumerate() {
            let led = (0..partitions).filter(|partition| leaders[*partition as usize] == node);
            topics::ack_partitions(client, &topic, led.collect())?;
        }
        let mut partitions = Vec::new();
        for (node, number) in leaders.into_iter().zip(0..) {
            let start = topics::end_offset(&mut clients[node], &topic, number)?;
            partitions.push(Partition { leader: self.seats[node].records_address(), start, written: 0 });
        }
        Ok(Target { topic, tls, producer: topics::new_producer(&mut clients[0])?, partitions })
    }

    /// Deletes the topic, and waits until its files are gone.
    pub(super) fn delete_topic(&mut self) -> Result<()> {
        let topic = self.topic();
        match &mut self.nodes {
            Nodes::Brokers { admin, .. } => admin.delete(Topic::named(&topic)).wait().map(drop).map_err(said)?,
            Nodes::Floor(floors) => {
                floors.clear();
                return std::fs::remove_dir_all(&self.folder).doing("remove the floor's files");
            }
        }
        let deadline = Instant::now() + DELETED_WITHIN;
        while let Some(file) = self.segments().first() {
            if Instant::now() > deadline {
                return Err(said(format_args!("{} is still there after its topic was deleted", file.display())));
            }
            std::thread::sleep(LOOK_EVERY);
        }
        Ok(())
    }

    /// Returns the files with the records of the topic. A folder that is being deleted counts as empty.
    pub(super) fn segments(&self) -> Vec<PathBuf> {
        let entries = |folder: PathBuf| std::fs::read_dir(folder).into_iter().flatten().flatten();
        let prefix = format!("{}-", self.topic());
        let replicas = entries(self.folder.clone()).flat_map(|node| entries(node.path().join("data")));
        let replicas = replicas.filter(|replica| replica.file_name().to_string_lossy().starts_with(&prefix));
        let files = replicas.flat_map(|replica| entries(replica.path())).map(|file| file.path());
        files.filter(|file| file.extension().is_some_and(|extension| extension == "log")).collect()
    }

    fn topic(&self) -> String {
        format!("bench{}", self.topics)
    }

    fn start_floor(&self) -> Result<Vec<Floor>> {
        let mut floors = Vec::new();
        for (seat, id) in self.seats.iter().zip(1..) {
            let own = seat.records_address();
            let folder = self.folder.join(format!("{id}/data/{}-all", self.topic()));
            let mut arguments = vec!["replicated".to_owned(), format!("--folder={}", folder.display())];
            arguments.push(format!("--port={}", own.port()));
            let peers = self.seats.iter().map(Seat::records_address).filter(|peer| *peer != own);
            arguments.extend(peers.map(|peer| format!("--peers={peer}")));
            arguments.extend(self.is_all_tls.then(|| format!("--certificates={}", self.certificates.display())));
            floors.push(Floor::start(&arguments)?);
        }
        Ok(floors)
    }
}

/// Returns the position of each partition's leader among the nodes.
fn leaders(admin: &Admin, topic: &str) -> Result<Vec<usize>> {
    // The broker that gets the request may not know the new topic yet.
    let deadline = Instant::now() + DELETED_WITHIN;
    let described = loop {
        match admin.describe(Topic::named(topic)).wait() {
            Ok(described) => break described,
            Err(error) if Instant::now() > deadline => return Err(said(error)),
            Err(_) => std::thread::sleep(LOOK_EVERY),
        }
    };
    let nodes = described.partitions.iter().map(|partition| usize::try_from(partition.leader?.0 - 1).ok());
    nodes.collect::<Option<_>>().ok_or_else(|| said(format_args!("a partition of {topic} has no leader")))
}
