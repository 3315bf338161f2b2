//! `ottla secure`: all that a start with encryption, logins and rights needs, for one machine or a cluster.

mod roster;
mod settings;

use super::storage::{self, Founding};
use crate::failure::{Failure, While};
use crate::{configuration, output, text};
use ottla_host::Host;
use ottla_host::real::Runtime;
use ottla_metadata::random_uuid;
use ottla_net::tls::Authority;
use ottla_web::login::Key;
use roster::{Address, Machine, Roster};
use std::fs::{self, DirBuilder, OpenOptions};
use std::io::Write;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, fchown};
use std::path::{Path, PathBuf};

/// Days for which the certificate of a node is valid.
const NODE_DAYS: i64 = 730;
/// Bytes of chance in the administrator's password.
const PASSWORD_BYTES: usize = 16;

/// Make certificates, an administrator and a server.properties for a start with encryption, logins and rights.
#[derive(clap::Args, Debug)]
#[command(group = clap::ArgGroup::new("task").args(["host", "nodes", "join", "renew"]))]
pub(crate) struct Arguments {
    /// The folder to make. It must not exist, so that no key is ever replaced; --join and --renew read it.
    #[arg(long, default_value = "ottla-secure")]
    dir: PathBuf,
    /// A name or address at which clients reach this machine; may be repeated. Clients are told the first, which may
    /// have a port.
    #[arg(long, default_value = "localhost")]
    host: Vec<String>,
    /// The machines of a new cluster, `host,…` or `host:port,…`. Each gets a folder to copy and start.
    #[arg(long, value_delimiter = ',')]
    nodes: Vec<Address>,
    /// Further machines, `host,…` or `host:port,…`. The name of a former machine makes its replacement.
    #[arg(long, value_delimiter = ',')]
    join: Vec<Address>,
    /// Replace the certificates of all nodes by new ones.
    #[arg(long)]
    renew: bool,
}

/// The folder with the authority of a cluster.
struct Folder {
    host: Host,
    dir: PathBuf,
    authority: Authority,
}

/// Makes, extends or renews the folder.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let runtime = Runtime::start(1).during(|| "start a thread".to_owned())?;
    let host = runtime.host();
    if arguments.renew {
        return Folder::open(host, &arguments.dir)?.renew();
    }
    if !arguments.join.is_empty() {
        return Folder::open(host, &arguments.dir)?.join(&arguments.join);
    }
    let cluster_id = random_uuid(&*host.chance).to_string();
    let roster = match arguments.nodes.as_slice() {
        [] => Roster::of_hosts(cluster_id, &arguments.host)?,
        addresses => Roster::of(cluster_id, addresses)?,
    };
    create_dir(&arguments.dir)?;
    let founded = Folder::create(host, &arguments.dir).and_then(|folder| folder.found(&roster));
    // The folder is from this call, and half of it would block the next one.
    founded.map_err(|failure| match fs::remove_dir_all(&arguments.dir) {
        Ok(()) => failure,
        Err(error) => {
            Failure::new(format!("{failure}. Remove {} before you try again: {error}", arguments.dir.display()))
        }
    })
}

impl Folder {
    fn create(host: Host, dir: &Path) -> Result<Folder, Failure> {
        let dir = dir.canonicalize().during(|| format!("find {}", dir.display()))?;
        let authority = Authority::new("ottla", host.clock.wall()).during(|| "make the authority".to_owned())?;
        write(&dir.join("ca.pem"), &authority.certificate)?;
        write(&dir.join("ca.key"), &authority.key())?;
        Ok(Folder { host, dir, authority })
    }

    fn open(host: Host, dir: &Path) -> Result<Folder, Failure> {
        let read = |name: &str| {
            text::read_properties(&dir.join(name)).map_err(|failure| {
                Failure::new(format!(
                    "{failure}. --dir names the folder of `ottla secure`, with ca.pem and ca.key in it"
                ))
            })
        };
        let opened = Authority::open(&read("ca.pem")?, &read("ca.key")?, host.clock.wall(), NODE_DAYS);
        let authority = opened.during(|| format!("use ca.pem and ca.key of {}", dir.display()))?;
        Ok(Folder { host, dir: dir.canonicalize().during(|| format!("find {}", dir.display()))?, authority })
    }

    /// Makes a new cluster.
    fn found(&self, roster: &Roster) -> Result<(), Failure> {
        let mut bytes = [0; PASSWORD_BYTES];
        self.host.chance.fill("password", &mut bytes);
        let password = data_encoding::HEXLOWER.encode(&bytes);
        write(&self.dir.join("admin.properties"), &settings::admin(roster, &self.dir, &password))?;
        let voter = |machine: &Machine| {
            format!("{}@{}:{}", machine.id, machine.address.controller(), random_uuid(&*self.host.chance))
        };
        let founding = Founding {
            voters: roster.controllers().map(voter).collect::<Vec<_>>().join(","),
            user: format!("SCRAM-SHA-512=[name=admin,password={password}]"),
        };
        for machine in &roster.machines {
            self.equip(roster, machine, machine.is_controller.then_some(&founding))?;
        }
        roster.write(&self.dir)?;
        let dir = self.dir.display();
        match roster.machines.as_slice() {
            [only] if only.is_in_root => {
                output::line(format_args!("Start the broker:  ottla server --config {dir}/server.properties"));
            }
            machines => self.print_start(machines),
        }
        let brokers: Vec<String> = roster.machines.iter().map(|machine| machine.address.clients()).collect();
        let brokers = brokers.join(",");
        output::line(format_args!(
            "Clients reach it at {brokers} with {dir}/admin.properties, which has the password of admin."
        ));
        Ok(())
    }

    /// Makes the folders of further machines. They have no vote at first, so a replaced controller cannot vote twice.
    fn join(&self, addresses: &[Address]) -> Result<(), Failure> {
        let mut roster = Roster::read(&self.dir)?;
        let machines =
            addresses.iter().map(|address| roster.admit(address)).collect::<Result<Vec<Machine>, Failure>>()?;
        if let Some(taken) = machines.iter().map(|machine| machine.dir(&self.dir)).find(|dir| dir.exists()) {
            let taken = taken.display();
            return Err(Failure::new(format!(
                "{taken} exists. If this machine replaces a lost one, remove that folder first"
            )));
        }
        // The ids are recorded first, so that an interrupted run cannot give one id to two machines.
        roster.write(&self.dir)?;
        for machine in &machines {
            self.equip(&roster, machine, None)?;
        }
        self.print_start(&machines);
        Ok(())
    }

    fn renew(&self) -> Result<(), Failure> {
        for machine in &Roster::read(&self.dir)?.machines {
            let dir = machine.dir(&self.dir);
            if !dir.exists() {
                create_dir(&dir)?;
            }
            self.certify(machine)?;
            output::line(format_args!("node {} at {}: {}/node.pem", machine.id, machine.address.host, dir.display()));
        }
        output::line(format_args!(
            "They are valid for {NODE_DAYS} days. Put each in place of the machine's node.pem: a running node takes it within 10 seconds."
        ));
        Ok(())
    }

    /// Writes a machine's certificate and settings, and formats its log directory.
    fn equip(&self, roster: &Roster, machine: &Machine, founding: Option<&Founding>) -> Result<(), Failure> {
        let dir = machine.dir(&self.dir);
        // A folder that is copied to another machine has relative paths, because its place there is not known.
        let prefix = if machine.is_in_root { format!("{}/", settings::escaped(&dir)) } else { String::new() };
        if !machine.is_in_root {
            create_dir(&dir)?;
            write(&dir.join("ca.pem"), &self.authority.certificate)?;
        }
        self.certify(machine)?;
        let file = dir.join("server.properties");
        // Machines that join later get the same secret, because it derives from the authority's key.
        let secret = Key::of(self.authority.key()).derive("node secret", &roster.cluster_id);
        write(&file, &settings::server(roster, machine, &prefix, &secret))?;
        write(&dir.join("connect-distributed.properties"), &settings::worker(roster, machine, &prefix, &secret))?;
        let config = configuration::load(&file, &[format!("log.dirs={}/data", dir.display())])?;
        storage::format_node(&self.host, &config, &roster.cluster_id, founding)
    }

    fn certify(&self, machine: &Machine) -> Result<(), Failure> {
        let signed = self.authority.sign("node", &machine.names(), self.host.clock.wall(), NODE_DAYS);
        let node = signed.during(|| format!("make the certificate of {}", machine.address.host))?;
        write(&machine.dir(&self.dir).join("node.pem"), &format!("{}{}", node.key, node.certificate))
    }

    fn print_start(&self, machines: &[Machine]) {
        for machine in machines {
            let roles = if machine.is_controller { "broker and controller" } else { "broker" };
            output::line(format_args!("node {}, {roles}: {}", machine.id, machine.dir(&self.dir).display()));
        }
        output::line(
            "Copy each folder to its machine, and start the node inside it:  ottla server --config server.properties",
        );
    }
}

/// Creates a folder that only this user can read.
fn create_dir(dir: &Path) -> Result<(), Failure> {
    DirBuilder::new().mode(0o700).create(dir).during(|| format!("make the folder {}", dir.display()))
}

/// Writes a file that only this user can read. A running node sees the former file or the new one, never a part.
fn write(path: &Path, text: &str) -> Result<(), Failure> {
    let partial = path.with_added_extension("partial");
    let file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&partial);
    let written = file.and_then(|mut file| {
        file.write_all(text.as_bytes())?;
        // A renewal by root must leave the file readable for the user of the node.
        if let Ok(former) = path.metadata() {
            fchown(&file, Some(former.uid()), Some(former.gid()))?;
        }
        file.sync_all()
    });
    written.and_then(|()| fs::rename(&partial, path)).during(|| format!("write {}", path.display()))
}

#[cfg(test)]
mod tests;
