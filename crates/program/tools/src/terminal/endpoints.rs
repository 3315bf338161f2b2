//! The brokers and the schema registry of the commands that decode and encode records.

use crate::clients::registry::{LOCAL_URL, URL};
use crate::connection::{Bootstrap, Properties, named_brokers};
use crate::failure::Failure;

/// The first node of `ottla` without a command, which has its registry at [`LOCAL_URL`].
const QUICK_START: [&str; 2] = ["localhost:9092", "127.0.0.1:9092"];

/// The options that name a cluster.
#[derive(clap::Args, Debug)]
#[command(mut_arg("bootstrap_server", |option| option.short('b')))]
pub(super) struct Endpoints {
    #[command(flatten)]
    pub(super) bootstrap: Bootstrap,
    /// The schema registry; without it, schema.registry.url of --command-config, or port 8081 for the broker localhost:9092.
    #[arg(long, value_name = "URL")]
    registry: Option<String>,
}

impl Endpoints {
    /// Returns the settings with the brokers, and with the registry if the user has named one.
    pub(super) fn settings(&self) -> Result<Properties, Failure> {
        let mut settings = self.bootstrap.settings()?;
        settings.extend(self.registry.clone().map(|url| (URL.to_owned(), url)));
        Ok(settings)
    }
}

/// Returns the settings of the registry that is named, or else those of the quick start's, which get no login.
pub(super) fn registry_settings(settings: &Properties) -> Option<Properties> {
    if settings.contains_key(URL) {
        return Some(settings.clone());
    }
    let is_local = named_brokers(settings)?.split(',').any(|broker| QUICK_START.contains(&broker));
    let local = [(URL, LOCAL_URL), ("max.retries", "0")];
    is_local.then(|| local.map(|(name, value)| (name.to_owned(), value.to_owned())).into())
}
