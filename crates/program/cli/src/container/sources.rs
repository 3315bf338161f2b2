//! What the settings of a container come from, and whose conventions they follow.

use super::variables::{Settings, Variables};
use crate::failure::{Failure, While};
use std::path::{Path, PathBuf};

/// The file that a user of Bitnami's image mounts.
pub(super) const BITNAMI_FILE: &str = "/bitnami/kafka/config/server.properties";

/// What the rules need to know about files.
pub(super) trait Files {
    fn exists(&self, path: &Path) -> bool;
    fn is_writable(&self, path: &Path) -> bool;
    /// Returns the entries of a directory, sorted; none if it cannot be read.
    fn list(&self, dir: &Path) -> Vec<PathBuf>;
    fn read(&self, path: &Path) -> Result<String, Failure>;
}

/// The inputs of the rules.
pub(super) struct Sources<'a> {
    pub(super) variables: &'a Variables,
    pub(super) files: &'a dyn Files,
    /// Applies if there are no other settings.
    pub(super) default_file: PathBuf,
    /// The user's own file, if it exists.
    pub(super) mounted_file: PathBuf,
}

/// The image whose conventions apply.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Image {
    Apache,
    /// Confluent's scripts were called. Its variables are the same as Apache's.
    Confluent,
    Bitnami,
}

impl Sources<'_> {
    /// Returns the image that the settings were written for. A stray `KAFKA_CFG_*` among Apache's variables does not count.
    pub(super) fn image(&self) -> Image {
        let has = |name| self.variables.get(name).is_some();
        let fits_apache = has("KAFKA_PROCESS_ROLES") || self.files.exists(&self.mounted_file);
        let fits_bitnami =
            self.variables.below("KAFKA_CFG_").next().is_some() || self.files.exists(BITNAMI_FILE.as_ref());
        if has("KAFKA_CFG_PROCESS_ROLES") || (fits_bitnami && !fits_apache) { Image::Bitnami } else { Image::Apache }
    }

    /// Returns the settings of a properties file, or None if it does not exist.
    pub(super) fn properties(&self, file: &Path) -> Result<Option<Settings>, Failure> {
        if !self.files.exists(file) {
            return Ok(None);
        }
        ottla_host::properties::parse(&self.files.read(file)?).map(Some).during(|| format!("read {}", file.display()))
    }
}
