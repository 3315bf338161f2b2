//! The brokers, the schema registry and the Connect workers that the commands of a developer's day call.

use crate::clients::CONNECT_PREFIX;
use crate::clients::inherited::{OF_CONNECT, OF_REGISTRY};
use crate::clients::registry::{LOCAL_URL, URL};
use crate::connection::{Bootstrap, Properties, named_brokers};
use crate::failure::{Failure, While};
use ottla_net::http::{Nodes, basic, bearer};
use ottla_schema::client::RULES_DISABLED;

/// The first node of `ottla` without a command, which has its registry at [`LOCAL_URL`].
const QUICK_START: [&str; 2] = ["localhost:9092", "127.0.0.1:9092"];
const LOCAL_CONNECT: &str = "http://localhost:8083";
/// The setting that names the workers.
pub(super) const CONNECT_URL: &str = "connect.url";

/// The options that name a cluster.
#[derive(clap::Args, Debug)]
pub(super) struct Endpoints {
    #[command(flatten)]
    pub(super) bootstrap: Bootstrap,
    /// The schema registry; without it, schema.registry.url of --command-config, or port 8081 for the broker localhost:9092.
    #[arg(long, value_name = "URL")]
    registry: Option<String>,
}

/// The option that names Connect.
#[derive(clap::Args, Debug)]
pub(super) struct ConnectOption {
    /// The workers of Connect; without it, connect.url of --command-config, or port 8083 for the broker localhost:9092.
    #[arg(long, value_name = "URL")]
    connect: Option<String>,
}

impl ConnectOption {
    pub(super) fn add_to(&self, settings: &mut Properties) {
        self.connect.iter().for_each(|urls| OF_CONNECT.redirect(settings, urls));
    }
}

impl Endpoints {
    /// Returns the settings with the brokers, and with the registry if the user has named one.
    pub(super) fn settings(&self) -> Result<Properties, Failure> {
        let mut settings = self.bootstrap.settings()?;
        self.registry.iter().for_each(|urls| OF_REGISTRY.redirect(&mut settings, urls));
        Ok(settings)
    }

    /// Returns the settings of a new profile, which itself names the servers of the command line.
    pub(super) fn as_profile(&self, connect: &ConnectOption) -> Result<Properties, Failure> {
        let mut settings = self.bootstrap.settings()?;
        settings.extend(self.registry.clone().map(|url| (URL.to_owned(), url)));
        settings.extend(connect.connect.clone().map(|url| (CONNECT_URL.to_owned(), url)));
        Ok(settings)
    }
}

/// Returns the settings of the registry that is named, or else those of the quick start's, which get no login.
pub(super) fn registry_settings(settings: &Properties) -> Option<Properties> {
    if settings.contains_key(URL) {
        return Some(OF_REGISTRY.resolved(settings));
    }
    let local = [(URL, LOCAL_URL), ("max.retries", "0")];
    let rules = settings.get(RULES_DISABLED).map(|value| (RULES_DISABLED, value.as_str()));
    let all = local.into_iter().chain(rules).map(|(name, value)| (name.to_owned(), value.to_owned()));
    is_quick_start(settings).then(|| all.collect())
}

/// Returns the workers that are named, or else that of the quick start, which gets no login.
pub(super) fn connect_nodes(settings: &Properties) -> Result<Nodes, Failure> {
    let named = settings.get(CONNECT_URL).map(String::as_str);
    let unknown =
        || Failure::new(format!("no Connect is known; name it with --connect, or as {CONNECT_URL} in the profile"));
    let urls = named.or(is_quick_start(settings).then_some(LOCAL_CONNECT)).ok_or_else(unknown)?;
    let settings = OF_CONNECT.resolved(settings);
    let find = |name: &str| named.and(settings.get(&format!("{CONNECT_PREFIX}{name}"))).cloned();
    let authorization = match (find("basic.auth.user.info"), find("bearer.auth.token")) {
        (Some(login), _) => {
            let wrong =
                || Failure::new(format!("{CONNECT_PREFIX}basic.auth.user.info must have the form user:password"));
            Some(login.split_once(':').map(|(user, password)| basic(user, password)).ok_or_else(wrong)?)
        }
        (None, Some(token)) => Some(bearer(&token).during(|| format!("use {CONNECT_PREFIX}bearer.auth.token"))?),
        (None, None) => None,
    };
    let mut nodes = Nodes::default();
    for url in urls.split(',') {
        nodes.add(url.trim(), &find, authorization.clone()).during(|| format!("use {CONNECT_URL}"))?;
    }
    Ok(nodes)
}

fn is_quick_start(settings: &Properties) -> bool {
    named_brokers(settings).is_some_and(|brokers| brokers.split(',').any(|broker| QUICK_START.contains(&broker)))
}
