//! The settings of a backup, in a node's file or in that of `ottla backup` and `ottla restore`.

use crate::hosted::HostedRegistry;
use ottla_host::Disk;
use ottla_host::setting::{Fault, Kind, Setting, Settings, Valid, nearest};
use ottla_mirror::settings::Patterns;
use ottla_objects::cipher::PairFiles;
use ottla_objects::{Location, StoreSettings};
use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

/// How the names of these settings begin.
pub const PREFIX: &str = "ottla.backup.";
/// The setting that turns the backup on.
pub const LOCATION: &str = "ottla.backup.location";
/// The setting that selects the topics.
pub const TOPICS: &str = "ottla.backup.topics";
/// The setting that names the registry into which a restore imports hosted schemas.
pub const TARGET_REGISTRY_URL: &str = "ottla.backup.target.schema.registry.url";
pub(crate) const REGISTRY_URL: &str = "ottla.backup.schema.registry.url";
/// How the settings of the registry that is backed up begin, and those of the registry that is restored.
const REGISTRY: &str = "ottla.backup.schema.registry.";
const TARGET_REGISTRY: &str = "ottla.backup.target.schema.registry.";
const PAIR_ID: &str = "ottla.backup.encryption.key.pair.id";
const PAIRS: &str = "ottla.backup.encryption.key.pairs";
const ENCRYPTS: &str = "ottla.backup.encryption.enabled";
/// The retention of a backup for which no writer has named one.
pub(crate) const RETENTION_MS: i64 = 7 * 24 * 3_600_000;
const STORE_ROWS: &[Setting] = ottla_objects::store_rows!("ottla.backup.");
const REGISTRY_ROWS: &[Setting] = &[
    Setting::new(REGISTRY_URL, Kind::String, "").null()
        .doc("URLs, separated by commas, of a schema registry to back up that keeps no topic in the cluster. Its TLS settings begin with `ottla.backup.schema.registry.ssl.`. An empty value drops the schemas from later points."),
    Setting::new("ottla.backup.schema.registry.basic.auth.user.info", Kind::Password, "").null()
        .doc("`user:password` for the registry in `ottla.backup.schema.registry.url`."),
    Setting::new(TARGET_REGISTRY_URL, Kind::String, "").null()
        .doc("URLs of the registry into which `ottla restore` imports the schemas of a hosted registry. Its TLS settings begin with `ottla.backup.target.schema.registry.ssl.`."),
    Setting::new("ottla.backup.target.schema.registry.basic.auth.user.info", Kind::Password, "").null()
        .doc("`user:password` for the registry in `ottla.backup.target.schema.registry.url`."),
];

ottla_host::settings! {
    /// The values as they were given.
    struct Rows {
        location: String = Setting::new(LOCATION, Kind::String, "")
            .doc("Where the cluster is backed up: `s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX`, `az://CONTAINER/PREFIX`, or a directory that all brokers share."),
        interval_ms: u64 = Setting::new("ottla.backup.interval.ms", Kind::Long, "10000").valid(Valid::Between(100, 86_400_000))
            .doc("Time from the beginning of one point of the backup to that of the next."),
        retention_ms: Option<i64> = Setting::new("ottla.backup.retention.ms", Kind::Long, "").null().valid(Valid::AtLeast(-1))
            .doc("How far back a restore can go. With -1, no object is ever deleted. A backup remembers its retention, and a new one has seven days."),
        topics: Option<String> = Setting::new(TOPICS, Kind::String, "").null().valid(Valid::NotEmpty)
            .doc("Regular expressions, separated by commas, of the topics to back up. A backup remembers them, and a new one has all topics."),
        encrypts: bool = Setting::new(ENCRYPTS, Kind::Boolean, "false")
            .doc("Whether new objects of the backup are encrypted with AES-256-GCM."),
        pair_id: Option<String> = Setting::new(PAIR_ID, Kind::String, "").null()
            .doc("The RSA key pair that protects the keys of the backup's new objects."),
        pairs: Vec<String> = Setting::new(PAIRS, Kind::List, "")
            .doc("The ids of all key pairs that the backup uses. Each needs `ottla.backup.encryption.key.pairs.ID.public.key.file` and `ottla.backup.encryption.key.pairs.ID.private.key.file`, in PEM format."),
    }
}

/// The checked settings.
#[derive(Clone)]
pub struct BackupConfig {
    /// The store.
    pub location: Location,
    /// What the writer does.
    pub schedule: Schedule,
    /// Where a restore imports the schemas of a hosted registry.
    pub target_registry: Option<HostedRegistry>,
    pub(crate) pairs: Vec<PairFiles>,
    /// The id of the pair for new objects.
    pub(crate) active_pair: Option<String>,
}

/// What a writer copies, how often, and for how long. None keeps what the backup has.
#[derive(Clone, Debug)]
pub struct Schedule {
    /// The time between the beginnings of two points.
    pub interval: Duration,
    /// How far back a restore can go; negative for no limit.
    pub retention_ms: Option<i64>,
    /// Regular expressions of the topics.
    pub selection: Option<String>,
    /// The hosted registry whose schemas each point has.
    pub registry: Option<HostedRegistry>,
    /// Whether it belongs to tiered storage, which saves the groups, ACLs and quotas itself.
    pub is_of_tier: bool,
}

impl BackupConfig {
    /// Returns the declarations.
    pub fn rows() -> impl Iterator<Item = &'static Setting> {
        Rows::ROWS.iter().chain(REGISTRY_ROWS).chain(STORE_ROWS)
    }

    /// Makes the location if it is a directory whose parent exists. Without its parent, a file system is probably not mounted.
    ///
    /// # Errors
    /// It cannot be made.
    pub fn make_directory(&self, disk: &dyn Disk) -> Result<(), Fault> {
        let path = PathBuf::from(self.location.to_string());
        let Some(parent) = path.parent().filter(|_| path.is_absolute()) else { return Ok(()) };
        let made = disk.stat(parent).and_then(|found| match found {
            Some(_) => disk.create_dir_durably(&path),
            None => Err(io::Error::new(io::ErrorKind::NotFound, "that directory does not exist; create or mount it")),
        });
        made.map_err(|error| {
            Fault(format!("the directory {} cannot be made in {}: {error}", path.display(), parent.display()))
        })
    }

    /// Reads the settings that begin with [`PREFIX`]. Returns None without a location.
    ///
    /// # Errors
    /// A name is unknown or a value is wrong. Neither is passed over, because the operator relies on the backup.
    pub fn read(all: &BTreeMap<String, String>) -> Result<Option<BackupConfig>, Fault> {
        let mut given = all.clone();
        given.retain(|name, _| name.starts_with(PREFIX));
        let rows = Rows::read(&given)?;
        let pairs = rows.pairs.iter().map(|id| PairFiles::take(PAIRS, id, &mut given)).collect::<Result<_, _>>()?;
        let [registry, target_registry] =
            [REGISTRY, TARGET_REGISTRY].map(|prefix| HostedRegistry::read(prefix, &given));
        given.retain(|name, _| {
            [REGISTRY, TARGET_REGISTRY].iter().all(|prefix| !name.starts_with(&format!("{prefix}ssl.")))
        });
        let names = || BackupConfig::rows().map(|row| row.name);
        if let Some(unknown) = given.keys().find(|name| names().all(|known| known != *name)) {
            let hint = nearest(unknown, names()).map(|known| format!("; did you mean {known}?"));
            return Err(Fault(format!("{unknown} is no setting of a backup{}", hint.unwrap_or_default())));
        }
        if rows.location.is_empty() {
            let is_forgotten = !given.is_empty() && !given.contains_key(LOCATION);
            return if is_forgotten {
                Err(Fault(format!("the settings {PREFIX}* have no effect without {LOCATION}")))
            } else {
                Ok(None)
            };
        }
        if rows.encrypts && rows.pair_id.as_ref().is_none_or(|id| !rows.pairs.contains(id)) {
            return Err(Fault(format!("{ENCRYPTS}=true needs {PAIR_ID} with one of {PAIRS}")));
        }
        if rows.pair_id.is_some() && !given.contains_key(ENCRYPTS) {
            return Err(Fault(format!("{PAIR_ID} has no effect without {ENCRYPTS}=true")));
        }
        Patterns::parse(TOPICS, rows.topics.as_deref().unwrap_or_default())?;
        let interval = Duration::from_millis(rows.interval_ms);
        Ok(Some(BackupConfig {
            location: Location::parse(&rows.location, &StoreSettings::read(STORE_ROWS, LOCATION, &given)?)?,
            schedule: Schedule {
                interval,
                retention_ms: rows.retention_ms,
                selection: rows.topics,
                registry,
                is_of_tier: false,
            },
            target_registry,
            pairs,
            active_pair: rows.pair_id.filter(|_| rows.encrypts),
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::BackupConfig;
    use ottla_host::Disk;
    use ottla_sim::{Crash, SimDisk};
    use std::path::Path;

    fn fault(words: &str) -> Option<String> {
        let lines: String = words.split(' ').map(|word| format!("ottla.backup.{word}\n")).collect();
        BackupConfig::read(&ottla_host::properties::parse(&lines).unwrap()).err().map(|fault| fault.0)
    }

    #[test]
    fn directory_is_made_only_in_an_existing_parent_and_survives_a_power_loss() {
        let settings = [("ottla.backup.location".to_owned(), "/mnt/backup".to_owned())].into();
        let config = BackupConfig::read(&settings).unwrap().unwrap();
        for seed in 0..20 {
            let disk = SimDisk::new(seed);
            assert!(config.make_directory(&disk).unwrap_err().0.ends_with("create or mount it"));
            assert!(disk.stat(Path::new("/mnt")).unwrap().is_none());

            disk.create_dir_durably(Path::new("/mnt")).unwrap();
            config.make_directory(&disk).unwrap();
            disk.crash(Crash::Power);
            disk.restart();
            assert!(disk.stat(Path::new("/mnt/backup")).unwrap().is_some(), "seed {seed}");
        }
    }

    #[test]
    fn setting_that_would_have_no_effect_is_refused() {
        assert!(fault("locaton=/b").unwrap().ends_with("did you mean ottla.backup.location?"));
        assert!(fault("interval.ms=500").unwrap().contains("no effect"));
        assert!(fault("location=/b encryption.key.pair.id=a").unwrap().contains("no effect"));
        assert!(fault("location=/b encryption.enabled=true").unwrap().contains("key.pair.id"));
        assert_eq!(fault("location= interval.ms=500"), None);
    }
}
