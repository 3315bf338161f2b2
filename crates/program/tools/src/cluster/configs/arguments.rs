//! The options of `ottla configs`, as `kafka-configs` has them.

use super::entity::{self, Entity, Kind};
use crate::connection::Connection;
use crate::failure::Failure;
use clap::error::Error;
use clap::{Arg, ArgAction, ArgMatches, Command, FromArgMatches};

/// Describe and alter the settings of topics, brokers, users, clients, ips, groups, loggers and client metrics.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    #[command(flatten)]
    pub(super) connection: Connection,
    /// Alter the settings of the entity.
    #[arg(long)]
    pub(super) alter: bool,
    /// Print the settings of the entity.
    #[arg(long)]
    pub(super) describe: bool,
    /// Print all settings, also those that nobody has set.
    #[arg(long)]
    pub(super) all: bool,
    #[command(flatten)]
    entities: Entities,
    /// Settings to add, `k1=v1,k2=[v1,v2]`: brackets hold values with commas.
    #[arg(long)]
    pub(super) add_config: Option<String>,
    /// A properties file with settings to add.
    #[arg(long)]
    pub(super) add_config_file: Option<String>,
    /// Names of settings to remove, `k1,k2`.
    #[arg(long, value_delimiter = ',')]
    pub(super) delete_config: Vec<String>,
}

/// Flags that name an entity of one kind, in the order in which Kafka's tool reads them.
const NAMED: [(&str, Kind, &str); 8] = [
    ("topic", Kind::Topics, "The topic's name"),
    ("client", Kind::Clients, "The client's id"),
    ("user", Kind::Users, "The user's principal name"),
    ("broker", Kind::Brokers, "The broker's id"),
    ("broker-logger", Kind::BrokerLoggers, "The id of the broker whose loggers are meant"),
    ("ip", Kind::Ips, "The IP address"),
    ("client-metrics", Kind::ClientMetrics, "The name of the client metrics subscription"),
    ("group", Kind::Groups, "The group's id"),
];
/// Flags that mean the default of a kind.
const DEFAULTS: [(&str, Kind, &str); 4] = [
    ("client-defaults", Kind::Clients, "The defaults of all clients"),
    ("user-defaults", Kind::Users, "The defaults of all users"),
    ("broker-defaults", Kind::Brokers, "The defaults of all brokers"),
    ("ip-defaults", Kind::Ips, "The defaults of all IP addresses"),
];

/// What the entity options say. An empty name is the default of its kind.
#[derive(Debug, Default)]
struct Entities {
    kinds: Vec<String>,
    names: Vec<String>,
    /// Whether `--entity-default` is there.
    by_default: bool,
    /// Whether flags of one kind, such as `--topic`, stand beside `--entity-type` and the like.
    mixed: bool,
}

// A derived parser has no order among options, but `--entity-name` and `--entity-default` belong to the types in
// the order in which they were typed.
impl clap::Args for Entities {
    fn augment_args(command: Command) -> Command {
        let name = Arg::new("entity-name").long("entity-name").action(ArgAction::Append);
        let default = Arg::new("entity-default").long("entity-default").action(ArgAction::Append);
        let mut command = command
            .arg(Arg::new("entity-type").long("entity-type").action(ArgAction::Append).help(
                "The kind of entity: topics, clients, users, brokers, broker-loggers, ips, client-metrics, groups",
            ))
            .arg(name.help("The entity's name or id"))
            .arg(
                default
                    .num_args(0..=1)
                    .require_equals(true)
                    .default_missing_value("")
                    .help("The default of clients, users, brokers or ips"),
            );
        for (flag, _, help) in NAMED {
            command = command.arg(Arg::new(flag).long(flag).help(help));
        }
        for (flag, _, help) in DEFAULTS {
            command = command.arg(Arg::new(flag).long(flag).action(ArgAction::SetTrue).help(help));
        }
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        Entities::augment_args(command)
    }
}

impl FromArgMatches for Entities {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Entities, Error> {
        let mut entities = Entities::default();
        entities.update_from_arg_matches(matches)?;
        Ok(entities)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        let values = |id: &str| matches.get_many::<String>(id).into_iter().flatten().cloned().collect::<Vec<_>>();
        let placed = |id: &str| matches.indices_of(id).into_iter().flatten().zip(values(id)).collect::<Vec<_>>();
        let mut names = placed("entity-name");
        names.extend(placed("entity-default"));
        names.sort();
        self.by_default = matches.contains_id("entity-default");
        self.kinds = values("entity-type");
        self.names = names.into_iter().map(|(_, name)| name).collect();
        let general = self.kinds.len() + self.names.len();
        for (flag, kind, _) in NAMED {
            if let Some(name) = matches.get_one::<String>(flag) {
                self.kinds.push(kind.name().to_owned());
                self.names.push(name.clone());
            }
        }
        for (flag, kind, _) in DEFAULTS {
            if matches.get_flag(flag) {
                self.kinds.push(kind.name().to_owned());
                self.names.push(String::new());
            }
        }
        self.mixed = general > 0 && self.kinds.len() + self.names.len() > general;
        Ok(())
    }
}

impl Arguments {
    /// The entities that the options name, or why Kafka's tool refuses them.
    pub(super) fn entities(&self) -> Result<Vec<Entity>, Failure> {
        if self.alter == self.describe {
            return Err(Failure::new("Command must include exactly one action: --describe, --alter"));
        }
        if self.describe && self.add_config.is_some() {
            return Err(Failure::new("Option \"[describe]\" can't be used with option \"[add-config]\""));
        }
        if self.describe && !self.delete_config.is_empty() {
            return Err(Failure::new("Option \"[describe]\" can't be used with option \"[delete-config]\""));
        }
        let Entities { kinds, names, by_default, mixed } = &self.entities;
        let kinds = entity::kinds(kinds)?;
        if *mixed {
            let text = "--entity-{type,name,default} should not be used in conjunction with specific entity flags";
            return Err(Failure::new(text));
        }
        if self.describe && *by_default && !kinds.iter().any(|kind| kind.has_default()) {
            let text = format!("--entity-default must not be specified with --describe of {}", entity::list(&kinds));
            return Err(Failure::new(text));
        }
        if self.describe && kinds.contains(&Kind::BrokerLoggers) && names.is_empty() {
            return Err(Failure::new("An entity name must be specified with --describe of broker-loggers"));
        }
        if self.alter {
            self.check_alter(&kinds, names)?;
            if kinds.len() != names.len() {
                return Err(Failure::new("An entity name must be specified for every entity type"));
            }
        }
        entity::pair(&kinds, names)
    }

    fn check_alter(&self, kinds: &[Kind], names: &[String]) -> Result<(), Failure> {
        let text = if kinds.iter().any(|kind| kind.has_default()) {
            names.is_empty().then(|| {
                "An entity-name or default entity must be specified with --alter of users, clients, brokers or ips"
                    .to_owned()
            })
        } else {
            let named = names.iter().any(|name| !name.is_empty());
            (!named).then(|| format!("An entity name must be specified with --alter of {}", entity::list(kinds)))
        };
        if let Some(text) = text {
            return Err(Failure::new(text));
        }
        if self.add_config.is_some() && self.add_config_file.is_some() {
            return Err(Failure::new("Only one of --add-config or --add-config-file must be specified"));
        }
        if self.add_config.is_none() && self.add_config_file.is_none() && self.delete_config.is_empty() {
            let text =
                "At least one of --add-config, --add-config-file, or --delete-config must be specified with --alter";
            return Err(Failure::new(text));
        }
        Ok(())
    }
}
