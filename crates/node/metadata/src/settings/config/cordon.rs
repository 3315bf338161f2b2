//! `cordoned.log.dirs`: log directories that get no new replicas (KIP-1066).

use std::path::Path;

use ottla_host::setting::Fault;

use super::BrokerConfig;

/// Name of the setting.
pub const CORDONED_LOG_DIRS: &str = "cordoned.log.dirs";
const ALL: &str = "*";

impl BrokerConfig {
    /// Returns whether an entry of `log.dirs` is cordoned.
    #[must_use]
    pub fn is_cordoned(&self, dir: &Path) -> bool {
        self.cordoned().any(|entry| entry == ALL || Path::new(entry) == dir)
    }

    /// Checks a value that is new. A stored value is not checked again: it may name a directory that was emptied and removed
    /// from `log.dirs` since.
    ///
    /// # Errors
    /// An entry is not one of this broker's log directories.
    pub fn check_cordoned(&self) -> Result<(), Fault> {
        let entries: Vec<&str> = self.cordoned().collect();
        if !self.roles.broker || entries == [ALL] {
            return Ok(());
        }
        if entries.contains(&ALL) {
            return Err(Fault(format!("When {CORDONED_LOG_DIRS} is set to {ALL}, it must not contain other values")));
        }
        let is_unknown = |entry: &&str| self.log_dirs.iter().all(|dir| Path::new(dir) != Path::new(entry));
        let unknown: Vec<&str> = entries.into_iter().filter(is_unknown).collect();
        if unknown.is_empty() {
            return Ok(());
        }
        Err(Fault(format!(
            "All entries in {CORDONED_LOG_DIRS} must be present in log.dirs or log.dir. Missing entries : {}",
            unknown.join(", ")
        )))
    }

    fn cordoned(&self) -> impl Iterator<Item = &str> {
        let text = self.given.get(CORDONED_LOG_DIRS).map_or("", String::as_str);
        text.split(',').map(str::trim).filter(|entry| !entry.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::{BrokerConfig, CORDONED_LOG_DIRS, Path};

    fn parse(cordoned: &str) -> Result<BrokerConfig, String> {
        let file = "process.roles=broker node.id=1 controller.quorum.bootstrap.servers=a:1 log.dirs=/a,/b \
                    controller.listener.names=CONTROLLER";
        let pairs = file.split(' ').filter_map(|pair| pair.split_once('=')).chain([(CORDONED_LOG_DIRS, cordoned)]);
        let texts = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        BrokerConfig::parse(&texts).map_err(|error| error.to_string())
    }

    fn cordoned(config: &BrokerConfig) -> [bool; 2] {
        ["/a", "/b"].map(|dir| config.is_cordoned(Path::new(dir)))
    }

    #[test]
    fn entries_are_log_directories_or_a_single_star() {
        assert_eq!(
            ["", "/b/", "*"].map(|text| cordoned(&parse(text).unwrap())),
            [[false; 2], [false, true], [true; 2]]
        );
        assert!(parse("/a, /c").unwrap_err().contains("Missing entries : /c"));
        assert!(parse("*,/a").unwrap_err().contains("must not contain other values"));
    }

    #[test]
    fn stored_value_may_name_a_removed_directory() {
        let stored = [(CORDONED_LOG_DIRS.to_owned(), "/a,/gone".to_owned())].into();
        assert_eq!(cordoned(&parse("").unwrap().running(None, Some(&stored)).unwrap()), [true, false]);
    }
}
