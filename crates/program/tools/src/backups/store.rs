//! The options that name the store of a backup.

use crate::connection::{self, Bootstrap, Properties};
use crate::failure::{Failure, While};
use crate::output::progress::Amount;
use ottla_backup::Backups;
use ottla_backup::settings::{BackupConfig, LOCATION, PREFIX};
use ottla_health::words;
use ottla_host::Runtime;
use ottla_host::properties::providers;

#[derive(clap::Args, Debug)]
pub(super) struct StoreOptions {
    /// A properties file whose ottla.backup.* settings are used, such as a server.properties.
    #[arg(long, value_name = "FILE")]
    config: Option<String>,
    /// One such setting, `key=value`; may be repeated.
    #[arg(long = "override", value_name = "SETTING")]
    overrides: Vec<String>,
}

/// A location with the thread that serves it.
pub(super) struct Opened {
    pub(super) config: BackupConfig,
    pub(super) backups: Backups,
    pub(super) runtime: Runtime,
}

impl StoreOptions {
    /// Opens the location. `flags` has the settings that options have given.
    pub(super) fn open(&self, bootstrap: &Bootstrap, flags: &[(&str, Option<&String>)]) -> Result<Opened, Failure> {
        let mut given = bootstrap.properties()?;
        given.extend(connection::properties(self.config.as_deref())?);
        given.retain(|name, _| name.starts_with(PREFIX) || name.starts_with(providers::PROVIDERS));
        for text in &self.overrides {
            let (name, value) = crate::properties::pair(text).during(|| "read --override".to_owned())?;
            given.insert(format!("{PREFIX}{}", name.trim_start_matches(PREFIX)), value);
        }
        given.extend(flags.iter().filter_map(|(name, value)| Some(((*name).to_owned(), (*value)?.clone()))));
        let source = providers::resolve(&given, ottla_java::pattern::matches).map_err(Failure::of)?;
        let config = BackupConfig::read(&source.values).map_err(|fault| Failure::new(source.hide(&fault.0)))?;
        let config = config.ok_or_else(|| {
            Failure::new(format!("name the location with --to or --from, or with {LOCATION} in --config"))
        })?;
        let runtime = Runtime::start(1).during(|| "start a thread".to_owned())?;
        let backups = Backups::open(&runtime.host(), &config).map_err(|fault| Failure::new(source.hide(&fault.0)))?;
        Ok(Opened { config, backups, runtime })
    }
}

/// Returns the settings of the client, which may share its file with those of the backup.
pub(super) fn client_settings(bootstrap: &Bootstrap) -> Result<Properties, Failure> {
    let mut settings = bootstrap.settings()?;
    settings.retain(|name, _| !name.starts_with(PREFIX));
    Ok(settings)
}

pub(super) fn bytes(count: u64) -> String {
    words::bytes(count.cast_signed())
}

pub(super) fn bytes_done(amount: Amount) -> String {
    format!("{} of {}", bytes(amount.done), bytes(amount.total))
}
