//! The backup of the registry's and Connect's topics in the store of tiered storage.

use crate::failure::Failure;
use ottla_backup::platform::{self, FOLDER, Platform};
use ottla_backup::{BackupError, Backups};
use ottla_host::{Host, Runtime};
use ottla_metadata::settings::BrokerConfig;
use ottla_objects::Opened;
use ottla_tier::storage::StorageSettings;

/// Returns None unless the node has a tier from which a cluster can be restored.
pub(crate) fn platform_backups(host: &Host, config: &BrokerConfig) -> Result<Option<Backups>, Failure> {
    let Some(tiering) = &config.tiering else { return Ok(None) };
    let open = || {
        let settings =
            StorageSettings::read(tiering.storage_class.as_deref(), &tiering.storage_prefix, &tiering.plugin_settings)?;
        if !settings.is_restorable() {
            return Ok(None);
        }
        let opened = Opened {
            store: settings.store(host)?,
            root: settings.root(),
            prefix: format!("{}{FOLDER}", settings.key_prefix()),
        };
        Backups::new(host, opened, settings.key_pairs(&*host.disk)?, settings.pair_id()).map(Some)
    };
    open().map_err(Failure::of)
}

/// Reads what the cluster `former` has saved. Damage does not keep the tiered records from coming back.
pub(super) fn read(
    runtime: &Runtime,
    config: &BrokerConfig,
    former: Option<&str>,
    cluster_id: &str,
) -> Result<Platform, Failure> {
    let Some((backups, former)) = platform_backups(&runtime.host(), config)?.zip(former) else {
        return Ok(Platform::default());
    };
    match runtime.block_on(platform::read(&backups.of(former), &backups.of(cluster_id))) {
        Err(error @ BackupError::Damaged { .. }) => {
            let note = format!(
                "Lost: schemas and connectors, because {error}. Import the schemas with their ids before any client registers one."
            );
            Ok(Platform { notes: vec![note], ..Platform::default() })
        }
        read => read.map_err(Failure::of),
    }
}
