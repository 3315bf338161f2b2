//! `krb5.conf`: realms, their KDCs, and the defaults of this machine.

use crate::kerberos::cipher::Cipher;

/// Java removes both kinds from a value, and MIT's library only the first.
const QUOTES: [char; 2] = ['"', '\''];

const DEFAULTS: &str = "libdefaults";
const CLOCK_SKEW_S: i64 = 300;
const KDC_PORT: u16 = 88;
/// Limit on nested braces. Real files have at most three levels.
const DEPTH_MAX: usize = 8;

/// The relations of one or more files. If several have the same name, the first one counts.
#[derive(Clone, Default, Debug)]
pub struct Profile {
    /// Each value, after the names of its section, its subsections and itself.
    relations: Vec<(Vec<String>, String)>,
}

/// A line that stands for other files.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Include<'a> {
    /// `include`.
    File(&'a str),
    /// `includedir`.
    Directory(&'a str),
}

/// Why a file cannot be used.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("line {line}: {reason}")]
pub struct ProfileError {
    line: usize,
    reason: String,
}

impl Profile {
    /// Adds the relations of a file. `include` adds those of other files, at the place of their line.
    ///
    /// # Errors
    /// A line is malformed, or `include` has failed.
    pub fn add(
        &mut self,
        text: &str,
        include: &mut dyn FnMut(&mut Profile, Include<'_>) -> Result<(), String>,
    ) -> Result<(), ProfileError> {
        let mut path = Vec::new();
        let mut lines = text.trim_start_matches('\u{feff}').lines().map(str::trim).enumerate().peekable();
        while let Some((index, line)) = lines.next() {
            // The brace that opens a subsection may have a line of its own.
            let joined = lines.next_if(|(_, next)| *next == "{" && line.ends_with('=')).map(|_| format!("{line} {{"));
            let line = joined.as_deref().unwrap_or(line);
            let added = match line.split_once([' ', '\t']).map(|(word, rest)| (word, rest.trim())) {
                Some(("include", file)) if !file.starts_with('=') => include(self, Include::File(file)),
                Some(("includedir", directory)) => include(self, Include::Directory(directory)),
                Some(_) | None => self.add_line(&mut path, line).map_err(str::to_owned),
            };
            added.map_err(|reason| ProfileError { line: index + 1, reason })?;
        }
        Ok(())
    }

    fn add_line(&mut self, path: &mut Vec<String>, line: &str) -> Result<(), &'static str> {
        if let Some(section) = line.strip_prefix('[') {
            *path = vec![section.split_once(']').ok_or("a section's name lacks its ]")?.0.trim().to_owned()];
        } else if path.is_empty() || line.is_empty() || line.starts_with(['#', ';']) {
            // Text before the first section is a comment.
        } else if line.starts_with('}') {
            if path.len() == 1 {
                return Err("a } has no {");
            }
            path.pop();
        } else {
            let (name, value) = line.split_once('=').ok_or("expected name = value")?;
            let name = name.trim().trim_end_matches('*').to_owned();
            match value.trim() {
                "{" if path.len() == DEPTH_MAX => return Err("the braces are nested too deeply"),
                "{" => path.push(name),
                value if path[0] == DEFAULTS && name == "clockskew" && seconds(value).is_none() => {
                    return Err("clockskew takes seconds, or a time such as 5m");
                }
                value => self.relations.push(([&path[..], &[name]].concat(), value.trim_matches(QUOTES).to_owned())),
            }
        }
        Ok(())
    }

    /// Replaces the default realm and its KDCs, as Java's `java.security.krb5.realm` and `java.security.krb5.kdc` do.
    pub fn set_realm<'a>(&mut self, realm: &str, kdcs: impl Iterator<Item = &'a str>) {
        let kdc = ["realms", realm, "kdc"].map(str::to_owned).to_vec();
        self.relations.retain(|(path, _)| *path != kdc);
        self.relations.extend(kdcs.map(|address| (kdc.clone(), address.to_owned())));
        self.relations.insert(0, ([DEFAULTS, "default_realm"].map(str::to_owned).to_vec(), realm.to_owned()));
    }

    /// Returns a value of the section `[libdefaults]`.
    #[must_use]
    pub fn default_of(&self, name: &str) -> Option<&str> {
        self.values(&[DEFAULTS, name]).next()
    }

    /// Returns the realm of names that have none.
    #[must_use]
    pub fn default_realm(&self) -> Option<&str> {
        self.default_of("default_realm")
    }

    /// Returns the hosts and ports of a realm's KDCs. Proxies with a URL are left out.
    #[must_use]
    pub fn kdcs(&self, realm: &str) -> Vec<(String, u16)> {
        let path = ["realms", realm, "kdc"];
        let lists = self.values(&path).filter_map(|list| list.split(['#', ';']).next());
        lists.flat_map(|list| list.split([' ', '\t', ','])).filter_map(address).collect()
    }

    /// Returns the realm that `[domain_realm]` has for a host name in lower case, or for its nearest domain.
    #[must_use]
    pub fn realm_of(&self, host: &str) -> Option<&str> {
        let domains = host.match_indices('.').flat_map(|(at, _)| [&host[at..], &host[at + 1..]]);
        [host].into_iter().chain(domains).find_map(|name| self.values(&["domain_realm", name]).next())
    }

    /// Returns the supported ciphers that `permitted_enctypes` allows, the preferred one first.
    #[must_use]
    pub fn ciphers(&self) -> Vec<Cipher> {
        let mut permitted = Vec::new();
        for word in self.default_of("permitted_enctypes").unwrap_or("DEFAULT").split([' ', '\t', ',']) {
            let name = word.trim_start_matches(['+', '-']).to_ascii_lowercase();
            for cipher in Cipher::ALL.into_iter().filter(|cipher| is_named(*cipher, &name)) {
                if word.starts_with('-') {
                    permitted.retain(|other| *other != cipher);
                } else if !permitted.contains(&cipher) {
                    permitted.push(cipher);
                }
            }
        }
        permitted
    }

    pub(in crate::kerberos) fn permits(&self, cipher: Cipher) -> bool {
        self.ciphers().contains(&cipher)
    }

    pub(in crate::kerberos) fn clock_skew_s(&self) -> i64 {
        self.default_of("clockskew").and_then(seconds).unwrap_or(CLOCK_SKEW_S)
    }

    fn values<'a>(&'a self, path: &[&str]) -> impl Iterator<Item = &'a str> {
        self.relations.iter().filter(move |(own, _)| own == path).map(|(_, value)| value.as_str())
    }
}

fn is_named(cipher: Cipher, name: &str) -> bool {
    let aliases: &[&str] = match cipher {
        Cipher::Aes128Sha1 => &["aes-sha1", "aes128-sha1", "aes128-cts"],
        Cipher::Aes256Sha1 => &["aes-sha1", "aes256-sha1", "aes256-cts"],
        Cipher::Aes128Sha256 => &["aes-sha2", "aes128-sha2"],
        Cipher::Aes256Sha384 => &["aes-sha2", "aes256-sha2"],
    };
    let number = cipher.number();
    ["default", "aes", &Cipher::name_of(number), &number.to_string()].contains(&name) || aliases.contains(&name)
}

fn seconds(text: &str) -> Option<i64> {
    let text = text.split(['#', ';']).next()?.trim().trim_matches(QUOTES);
    let units = [('s', 1), ('m', 60), ('h', 3600)];
    let (digits, unit) =
        units.iter().find_map(|(sign, unit)| Some((text.strip_suffix(*sign)?, *unit))).unwrap_or((text, 1));
    Some(i64::from(digits.parse::<u32>().ok()?) * unit)
}

/// Reads `host`, `host:port` or `[address]:port`, also after Heimdal's `tcp/`.
fn address(text: &str) -> Option<(String, u16)> {
    let text = text.trim_start_matches("tcp/");
    let (host, port) = match text.strip_prefix('[') {
        Some(rest) => rest.split_once(']').map(|(host, port)| (host, port.trim_start_matches(':')))?,
        None => text.split_once(':').unwrap_or((text, "")),
    };
    let port = if port.is_empty() { KDC_PORT } else { port.parse().ok()? };
    (!host.is_empty() && !host.contains('/')).then(|| (host.to_owned(), port))
}
