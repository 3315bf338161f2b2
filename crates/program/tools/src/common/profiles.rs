//! The profiles of a user. Each is a file of client settings, as `--command-config` takes it.

use crate::connection::Properties;
use crate::failure::{Failure, While};
use std::fs::{self, DirBuilder};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::{env, fmt};

const EXTENSION: &str = ".properties";
/// The file with the name of the default profile.
const DEFAULT: &str = "default";

/// The name of a profile, which is safe as the name of a file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Name(String);

/// The folder with the profiles.
pub(crate) struct Profiles(PathBuf);

impl FromStr for Name {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Name, &'static str> {
        let is_valid = text.starts_with(char::is_alphanumeric)
            && text.chars().all(|it| it.is_alphanumeric() || "._-".contains(it));
        is_valid
            .then(|| Name(text.to_owned()))
            .ok_or("the name of a profile has letters and digits, and after the first also . _ or -")
    }
}

impl fmt::Display for Name {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0)
    }
}

/// Returns `ottla` in the user's folder of settings.
pub(crate) fn settings_folder() -> Result<PathBuf, Failure> {
    let folder = |variable| env::var_os(variable).map(PathBuf::from).filter(|path| path.is_absolute());
    let settings = folder("XDG_CONFIG_HOME").or_else(|| Some(folder("HOME")?.join(".config")));
    Ok(settings.ok_or_else(|| Failure::new("profiles need HOME or XDG_CONFIG_HOME"))?.join("ottla"))
}

impl Profiles {
    /// Returns `ottla/profiles` in the user's folder of settings.
    pub(crate) fn of_user() -> Result<Profiles, Failure> {
        Ok(Profiles(settings_folder()?.join("profiles")))
    }

    pub(crate) fn file(&self, name: &Name) -> PathBuf {
        self.0.join(format!("{name}{EXTENSION}"))
    }

    pub(crate) fn names(&self) -> Result<Vec<Name>, Failure> {
        let entries = match fs::read_dir(&self.0).and_then(Iterator::collect::<io::Result<Vec<_>>>) {
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            entries => entries.during(|| format!("list {}", self.0.display()))?,
        };
        let names =
            entries.iter().filter_map(|entry| entry.file_name().to_str()?.strip_suffix(EXTENSION)?.parse().ok());
        let mut names: Vec<Name> = names.collect();
        names.sort();
        Ok(names)
    }

    pub(crate) fn read(&self, name: &Name) -> Result<Properties, Failure> {
        crate::properties::read(&self.existing(name)?)
    }

    pub(crate) fn write(&self, name: &Name, settings: &Properties) -> Result<(), Failure> {
        self.replace(&self.file(name), &crate::properties::to_text(settings))
    }

    /// Refuses the default profile, because later commands would reach another cluster without a word.
    pub(crate) fn remove(&self, name: &Name) -> Result<(), Failure> {
        let file = self.existing(name)?;
        if self.default()?.as_ref() == Some(name) {
            return Err(Failure::new(format!("{name} is the default profile; run ottla profile use --none first")));
        }
        fs::remove_file(&file).during(|| format!("delete {}", file.display()))
    }

    /// Returns the profile that `ottla profile use` has chosen. A home that this user cannot enter has none.
    pub(crate) fn default(&self) -> Result<Option<Name>, Failure> {
        let file = self.0.join(DEFAULT);
        let text = if file.exists() { crate::text::read(&file)? } else { String::new() };
        Some(text.trim())
            .filter(|name| !name.is_empty())
            .map(str::parse)
            .transpose()
            .during(|| format!("read {}", file.display()))
    }

    pub(crate) fn set_default(&self, name: Option<&Name>) -> Result<(), Failure> {
        name.map(|name| self.existing(name)).transpose()?;
        self.replace(&self.0.join(DEFAULT), name.map_or("", |name| &name.0))
    }

    fn existing(&self, name: &Name) -> Result<PathBuf, Failure> {
        let unknown = || {
            Failure::new(format!("there is no profile {name} in {}; ottla profile list names them", self.0.display()))
        };
        Some(self.file(name)).filter(|file| file.exists()).ok_or_else(unknown)
    }

    /// The temporary file has mode 0600 from its creation on, and takes the place of the old one only when it is whole.
    fn replace(&self, file: &Path, text: &str) -> Result<(), Failure> {
        let write = || {
            DirBuilder::new().recursive(true).mode(0o700).create(&self.0)?;
            let mut temporary = tempfile::NamedTempFile::new_in(&self.0)?;
            temporary.write_all(text.as_bytes())?;
            temporary.as_file().sync_all()?;
            temporary.persist(file).map(drop).map_err(io::Error::from)
        };
        write().during(|| format!("write {}", file.display()))
    }
}
