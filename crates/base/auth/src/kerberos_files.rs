//! Finds and reads the files of Kerberos, for clients and brokers. Each function blocks while it reads a small file.

use crate::kerberos::files::{Cache, Include, Keytab, Profile};
use crate::kerberos::{LoginOptions, Moment, OptionError, Principal};
use ottla_host::Host;
use ottla_host::disk::Disk;
use ottla_host::java::SystemProperties;
use ottla_wire::sasl::jaas::LoginModule;
use std::path::{Path, PathBuf};

const FILE_BYTES_MAX: u64 = 16 << 20;
/// Limit on the files of one configuration, which also ends a cycle of `include` lines.
const PROFILES_MAX: usize = 100;

/// Runs a step of an exchange with the host's clock and randomness.
pub fn with_moment<T>(host: &Host, step: impl FnOnce(Moment<'_>) -> T) -> T {
    step(Moment { now_ms: host.clock.wall().0, fill: &|bytes| host.chance.fill("kerberos", bytes) })
}

/// Reads the options of a `Krb5LoginModule`, and logs those that it does not have.
///
/// # Errors
/// The options need a prompt, or contradict each other.
pub fn read_options(module: &LoginModule) -> Result<LoginOptions, OptionError> {
    let options = LoginOptions::read(module)?;
    for option in &options.unknown {
        tracing::warn!(option, "Krb5LoginModule has no option of this spelling, so it has no effect");
    }
    Ok(options)
}

/// Reads the file of `-Djava.security.krb5.conf`, or the files of `KRB5_CONFIG`, or `/etc/krb5.conf` if it exists.
///
/// # Errors
/// None of the named files exists, or one is malformed.
pub fn read_profile(disk: &dyn Disk) -> Result<Profile, String> {
    let java = SystemProperties::of_environment();
    let named = java.get("java.security.krb5.conf").map(str::to_owned).or_else(|| variable("KRB5_CONFIG"));
    let mut reader = Profiles { disk, files: 0 };
    let mut profile = Profile::default();
    for path in named.as_deref().unwrap_or("/etc/krb5.conf").split(':').map(Path::new) {
        if !matches!(disk.stat(path), Ok(None)) {
            reader.add(&mut profile, path)?;
        }
    }
    if let Some(named) = named.filter(|_| reader.files == 0) {
        return Err(format!(
            "the Kerberos configuration {named} (-Djava.security.krb5.conf or KRB5_CONFIG) does not exist"
        ));
    }
    match (java.get("java.security.krb5.realm"), java.get("java.security.krb5.kdc")) {
        (Some(realm), Some(kdcs)) => profile.set_realm(realm, java_kdcs(kdcs).iter().map(String::as_str)),
        (None, None) => {}
        _ => return Err("set both -Djava.security.krb5.realm and -Djava.security.krb5.kdc, or neither".to_owned()),
    }
    Ok(profile)
}

/// Splits `host:port:host`. A colon ends a host, unless a port follows it.
fn java_kdcs(list: &str) -> Vec<String> {
    let mut kdcs: Vec<String> = Vec::new();
    for word in list.split(':') {
        match kdcs.last_mut() {
            Some(host) if word.parse::<u16>().is_ok() => *host = format!("{host}:{word}"),
            Some(_) | None => kdcs.push(word.to_owned()),
        }
    }
    kdcs
}

struct Profiles<'a> {
    disk: &'a dyn Disk,
    /// How many files were read.
    files: usize,
}

impl Profiles<'_> {
    fn add(&mut self, profile: &mut Profile, path: &Path) -> Result<(), String> {
        self.files += 1;
        if self.files > PROFILES_MAX {
            return Err(format!("more than {PROFILES_MAX} files are included"));
        }
        let bytes = read(self.disk, "the Kerberos configuration", path)?;
        let added = profile.add(&String::from_utf8_lossy(&bytes), &mut |profile, include| match include {
            Include::File(file) => self.add(profile, Path::new(file)),
            Include::Directory(directory) => self.add_all(profile, Path::new(directory)),
        });
        added.map_err(|error| format!("{}, {error}", path.display()))
    }

    /// Adds the files of a directory in the order of their names, without the backups of editors and package managers.
    fn add_all(&mut self, profile: &mut Profile, directory: &Path) -> Result<(), String> {
        let entries = self.disk.list(directory);
        let mut entries = entries.map_err(|error| format!("{} cannot be listed: {error}", directory.display()))?;
        entries.sort();
        let is_plain = |name: &str| name.chars().all(|char| char.is_ascii_alphanumeric() || matches!(char, '-' | '_'));
        let counts = |name: &str| is_plain(name) || (name.ends_with(".conf") && !name.starts_with('.'));
        let mut files = entries.iter().filter(|entry| !entry.is_dir && counts(&entry.name));
        files.try_for_each(|entry| self.add(profile, &directory.join(&entry.name)))
    }
}

/// Returns the keytab of a login: its option, or `default_keytab_name`, or `krb5.keytab` in the home directory as in Java.
#[must_use]
pub fn keytab_path(options: &LoginOptions, profile: &Profile) -> PathBuf {
    match options.keytab.as_deref().or(profile.default_of("default_keytab_name")) {
        Some(name) => file_of(name.trim_start_matches("WR")).unwrap_or(name).into(),
        None => Path::new(&variable("HOME").unwrap_or_default()).join("krb5.keytab"),
    }
}

/// Reads a keytab. Returns it with the principal that `name` stands for.
///
/// # Errors
/// The file is no keytab, or has no usable key for the name.
pub fn read_keytab(
    disk: &dyn Disk,
    path: &Path,
    name: Option<&Principal>,
    profile: &Profile,
) -> Result<(Keytab, Principal), String> {
    let wrong = |reason: &str| format!("the keytab {} {reason}", path.display());
    let keytab = Keytab::parse(&read(disk, "the keytab", path)?);
    let keytab = keytab.ok_or_else(|| wrong("is damaged or no keytab: check it with `klist -k`"))?;
    let principal = keytab.find(name, profile.default_realm()).map_err(|reason| wrong(&reason))?;
    Ok((keytab, principal))
}

/// Reads the ticket cache of a login: its option, or `KRB5CCNAME`, or the user's default file.
///
/// # Errors
/// The cache is missing, damaged, or not a file.
pub fn read_cache(disk: &dyn Disk, options: &LoginOptions, profile: &Profile) -> Result<(Cache, PathBuf), String> {
    let user = ottla_host::real::user_id().to_string();
    let usual = format!("/tmp/krb5cc_{user}");
    let configured = profile.default_of("default_ccache_name").and_then(file_of);
    let configured =
        configured.map(|name| name.replace("%{uid}", &user).replace("%{euid}", &user).replace("%{TEMP}", "/tmp"));
    let name = options.cache.clone().or_else(|| variable("KRB5CCNAME")).or(configured).unwrap_or_else(|| usual.clone());
    let path = PathBuf::from(file_of(&name).ok_or_else(|| {
        format!("the ticket cache {name} is not a file: run `kinit -c FILE:{usual}` and set KRB5CCNAME=FILE:{usual}")
    })?);
    let remedy = |reason: String| format!("{reason}: run `kinit -c FILE:{}`, or use a keytab", path.display());
    let cache = Cache::parse(&read(disk, "the ticket cache", &path).map_err(remedy)?);
    Ok((cache.ok_or_else(|| remedy(format!("{} is no ticket cache", path.display())))?, path))
}

/// Returns the path in `FILE:path` or `path`; None for another type, such as `KEYRING:persistent:1000`.
fn file_of(name: &str) -> Option<&str> {
    match name.split_once(':') {
        Some((kind, path)) if kind.eq_ignore_ascii_case("FILE") => Some(path),
        Some((kind, _)) if !kind.contains('/') => None,
        Some(_) | None => Some(name),
    }
}

fn read(disk: &dyn Disk, what: &str, path: &Path) -> Result<Vec<u8>, String> {
    let bytes = disk
        .read(path, FILE_BYTES_MAX)
        .map_err(|error| format!("{what} {} cannot be read: {error}", path.display()))?;
    bytes.ok_or_else(|| format!("{what} {} does not exist", path.display()))
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}
