//! The clients of an application, and the settings that each of them gets.

use super::{GROUP_PROTOCOL, Given, Protocol};
use crate::runtime::StreamsError;
use ottla_client::config::{self, Settings, consumer, producer};
use ottla_client::{Client, ConnectError};
use ottla_host::Host;
use ottla_host::setting::Setting;
use std::collections::BTreeMap;
use std::time::Duration;

/// Settings that differ from the defaults of the client.
const DEFAULTS: [(&str, &str); 5] = [
    // Full batches cost less, and a commit waits for none.
    ("linger.ms", "10"),
    ("batch.size", "65536"),
    // The rest is as in Kafka Streams. The tasks of a killed worker wait until its transaction has timed out.
    ("transaction.timeout.ms", "10000"),
    ("max.poll.records", "1000"),
    ("auto.offset.reset", "earliest"),
];

/// What a client is used for.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(in crate::runtime) enum Role {
    Admin,
    Producer,
    /// Reads the input of tasks.
    Consumer,
    /// Reads changelog topics.
    Restore,
    /// Reads the topics of global tables.
    Global,
}

impl Role {
    const ALL: [Role; 5] = [Role::Admin, Role::Producer, Role::Consumer, Role::Restore, Role::Global];

    /// Returns the prefixes of its settings. A later prefix wins.
    fn prefixes(self) -> &'static [&'static str] {
        match self {
            Role::Admin => &["", "admin."],
            Role::Producer => &["", "producer."],
            Role::Consumer => &["", "consumer.", "main.consumer."],
            Role::Restore => &["", "consumer.", "restore.consumer."],
            Role::Global => &["", "consumer.", "global.consumer."],
        }
    }

    fn rows(self) -> &'static [Setting] {
        match self {
            Role::Admin => &[],
            Role::Producer => producer::ROWS,
            Role::Consumer | Role::Restore | Role::Global => consumer::ROWS,
        }
    }
}

/// Whether a setting reaches a client.
pub(super) fn is_read(name: &str) -> bool {
    let prefixes = Role::ALL.into_iter().flat_map(Role::prefixes);
    prefixes.filter_map(|prefix| name.strip_prefix(prefix)).any(config::Given::is_known)
}

impl Given {
    fn of_role(&self, role: Role) -> config::Given {
        let mut settings = config::Given::default();
        DEFAULTS.iter().for_each(|(name, value)| settings.set(name, value));
        for prefix in role.prefixes() {
            // No client knows the protocol `streams` as a setting.
            let is_own = |name: &str| name == GROUP_PROTOCOL.name && self.protocol() == Protocol::Streams;
            for (name, value) in self.0.iter().filter(|(name, _)| !is_own(name)) {
                if let Some(name) = name.strip_prefix(prefix).filter(|name| config::Given::is_known(name)) {
                    settings.set(name, value);
                }
            }
        }
        settings
    }

    /// Returns a setting of a client, unless it has the client's default.
    pub(in crate::runtime) fn of_client(&self, role: Role, name: &str) -> Option<String> {
        self.of_role(role).iter().find(|(known, _)| *known == name).map(|(_, value)| value.to_owned())
    }

    fn checked(&self, role: Role) -> Result<Settings, ConnectError> {
        let resolved = self.of_role(role).resolved().map_err(config::SourceError::from)?;
        Ok(Settings::check(role.rows(), &resolved)?)
    }

    pub(super) fn client_ms(&self, role: Role, setting: &Setting) -> Result<Duration, StreamsError> {
        Ok(self.checked(role)?.ms(setting))
    }

    /// Returns the name of a static member (KIP-345). Each worker of an instance is one, so that its number is part of the name.
    pub(in crate::runtime) fn member_name(&self, worker: usize) -> Option<String> {
        let names = ["main.consumer.group.instance.id", "consumer.group.instance.id", "group.instance.id"];
        let name = names.iter().find_map(|name| self.0.get(*name))?;
        Some(format!("{name}-{}", worker + 1))
    }
}

/// A client for each role, so that each can have its own login and time limits. Roles with equal settings share connections.
pub(in crate::runtime) struct Clients(BTreeMap<Role, Client>);

impl Clients {
    /// Connects, and waits up to `timeout` for brokers that are not up yet.
    pub(in crate::runtime) async fn connect(
        given: &Given,
        host: &Host,
        timeout: Duration,
    ) -> Result<Clients, ConnectError> {
        Role::ALL.into_iter().try_for_each(|role| given.checked(role).map(drop))?;
        let mut clients: BTreeMap<Role, Client> = BTreeMap::new();
        for role in Role::ALL {
            let settings = given.of_role(role);
            let client = match clients.iter().find(|(other, _)| given.of_role(**other) == settings) {
                Some((_, client)) => client.clone(),
                None => {
                    let config = Client::config().host(host.clone()).connect_timeout(timeout);
                    config.set_all(settings.iter()).connect().await?
                }
            };
            clients.insert(role, client);
        }
        Ok(Clients(clients))
    }

    pub(in crate::runtime) fn of(&self, role: Role) -> &Client {
        &self.0[&role]
    }
}
