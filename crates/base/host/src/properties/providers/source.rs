//! Where a provider finds its texts.

use super::ProviderError;
use crate::{properties, text};
use std::error::Error;
use std::ffi::OsStr;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

/// Package of the classes that stand for the providers.
const PACKAGE: &str = "org.apache.kafka.common.config.provider.";
/// Larger files hold no settings.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Returns whether a pattern matches a whole text. Callers pass `ottla_java::pattern::matches`, which this crate cannot import.
pub type Matches = fn(pattern: &str, text: &str) -> Result<bool, Box<dyn Error>>;

/// A config provider.
pub(super) enum Source {
    /// Keys of properties files.
    File(Allowed),
    /// Files of directories.
    Directory(Allowed),
    /// Environment variables whose whole name matches (`allowlist.pattern`).
    Environment(Option<(String, Matches)>),
    /// A class that is not built in.
    Foreign(String),
}

/// Directories and files that a provider may read; None for all (`allowed.paths`).
pub(super) struct Allowed(Option<Vec<PathBuf>>);

impl Source {
    /// Makes the provider that a class stands for.
    pub(super) fn new<'a>(
        name: &str,
        class: &str,
        parameter: impl Fn(&str) -> Option<&'a String>,
        matches: Matches,
    ) -> Result<Source, ProviderError> {
        let wrong = |parameter, reason| ProviderError::Parameter { name: name.to_owned(), parameter, reason };
        let allowed = || {
            const PATHS: &str = "allowed.paths";
            Allowed::parse(parameter(PATHS).map_or("", String::as_str)).map_err(|reason| wrong(PATHS, reason))
        };
        match class.strip_prefix(PACKAGE) {
            Some("FileConfigProvider") => Ok(Source::File(allowed()?)),
            Some("DirectoryConfigProvider") => Ok(Source::Directory(allowed()?)),
            Some("EnvVarConfigProvider") => {
                const PATTERN: &str = "allowlist.pattern";
                let Some(pattern) = parameter(PATTERN) else { return Ok(Source::Environment(None)) };
                matches(pattern, "").map_err(|error| wrong(PATTERN, error.to_string()))?;
                Ok(Source::Environment(Some((pattern.clone(), matches))))
            }
            Some(_) | None => Ok(Source::Foreign(class.to_owned())),
        }
    }

    /// Returns the class if it is not built in.
    pub(super) fn foreign_class(&self) -> Option<&str> {
        if let Source::Foreign(class) = self { Some(class) } else { None }
    }

    /// Returns the text under a key, or the reason why there is none.
    pub(super) fn read(&self, path: &str, key: &str) -> Result<String, String> {
        match self {
            Source::File(allowed) => {
                let text =
                    text::decode_properties(&bytes(&allowed.check(path)?)?).map_err(|error| error.to_string())?;
                let mut entries = properties::parse(&text).map_err(|error| error.to_string())?;
                entries.remove(key).ok_or_else(|| "the file has no such key".to_owned())
            }
            Source::Directory(allowed) => {
                if Path::new(key).file_name() != Some(OsStr::new(key)) {
                    return Err("the key has to be the name of a file in the directory".to_owned());
                }
                let file = allowed.check(path)?.join(key);
                String::from_utf8(bytes(&file)?).map_err(|_| "the file is not UTF-8 text".to_owned())
            }
            Source::Foreign(class) => Err(format!("{class} has no such key")),
            Source::Environment(_) if !path.is_empty() => Err("environment variables have no path".to_owned()),
            Source::Environment(Some((pattern, matches)))
                if !matches(pattern, key).map_err(|error| error.to_string())? =>
            {
                Err("allowlist.pattern does not allow the variable".to_owned())
            }
            Source::Environment(_) => match std::env::var(key) {
                Ok(value) => Ok(value),
                Err(std::env::VarError::NotPresent) => Err("the environment variable is not set".to_owned()),
                Err(std::env::VarError::NotUnicode(_)) => Err("the environment variable is not UTF-8 text".to_owned()),
            },
        }
    }
}

impl Allowed {
    fn parse(text: &str) -> Result<Allowed, String> {
        let paths = text.split(',').map(str::trim).filter(|path| !path.is_empty());
        let real = paths.map(|path| {
            if !Path::new(path).is_absolute() {
                return Err(format!("Path {path} is not absolute"));
            }
            Path::new(path).canonicalize().map_err(|error| format!("Path {path} cannot be resolved: {error}"))
        });
        let real = real.collect::<Result<Vec<_>, _>>()?;
        Ok(Allowed(Some(real).filter(|real| !real.is_empty())))
    }

    /// Returns where the path leads if it may be read. Links are followed first, so that none leads outside.
    fn check(&self, path: &str) -> Result<PathBuf, String> {
        if path.is_empty() {
            return Err("the path is missing, as in ${name:/path:key}".to_owned());
        }
        let Some(allowed) = &self.0 else { return Ok(PathBuf::from(path)) };
        let real = Path::new(path).canonicalize().map_err(|error| error.to_string())?;
        if allowed.iter().any(|allowed| real.starts_with(allowed)) {
            return Ok(real);
        }
        Err("allowed.paths does not allow the path".to_owned())
    }
}

fn bytes(file: &Path) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    let read = File::open(file).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    match read {
        Ok(read) if read as u64 > FILE_BYTES_MAX => Err(format!("the file has more than {FILE_BYTES_MAX} bytes")),
        Ok(_) => Ok(bytes),
        Err(error) => Err(error.to_string()),
    }
}
