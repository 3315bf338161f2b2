//! The files of the image: their places, modes and owners.

use crate::package::{archive, shell};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The user of Kafka's images, `appuser`.
pub(super) const USER: u32 = 1000;

/// Folders that belong to the user, with their content. The group root may write there too.
const WRITABLE: [&str; 15] = [
    "bitnami/kafka",
    "etc/confluent",
    "etc/kafka",
    "etc/kafka-connect",
    "etc/kafka-rest",
    "etc/schema-registry",
    "home/appuser",
    "kafka",
    "mnt/shared/config",
    "opt/bitnami/kafka",
    "opt/kafka",
    "tmp/kafka-logs",
    "tmp/kraft-combined-logs",
    "usr/logs",
    "var/lib/kafka",
];
/// Where a start writes data and settings, as whichever user. A new named volume takes the owner and the mode of its folder.
const OPEN_TO_ALL: [&str; 14] = [
    "bitnami/kafka",
    "bitnami/kafka/data",
    "etc/kafka",
    "etc/kafka-connect",
    "etc/kafka-rest",
    "etc/schema-registry",
    "home/appuser",
    "kafka",
    "kafka/data",
    "opt/bitnami/kafka/config",
    "tmp/kafka-logs",
    "tmp/kraft-combined-logs",
    "var/lib/kafka",
    "var/lib/kafka/data",
];
const EMPTY: [&str; 21] = [
    "bitnami/kafka/config",
    "bitnami/kafka/data",
    "dev",
    "etc/kafka-connect",
    "etc/kafka-rest",
    "etc/kafka/secrets",
    "etc/schema-registry",
    "kafka/connect",
    "kafka/data",
    "mnt/shared/config",
    "opt/bitnami/kafka/config",
    "opt/kafka/config",
    "opt/kafka/logs",
    "proc",
    "root",
    "sys",
    "tmp/kafka-logs",
    "tmp/kraft-combined-logs",
    "usr/logs",
    "usr/sbin",
    "var/lib/kafka/data",
];
/// Links and their targets.
const LINKS: [(&str, &str); 10] = [
    ("bin", "usr/bin"),
    ("sbin", "usr/sbin"),
    // Confluent's `sh` is Bash, and passes on variables with a dash in their names.
    ("usr/bin/sh", "bash"),
    ("usr/bin/ub", "cub"),
    ("etc/confluent/docker/bash-config", "../../kafka/docker/bash-config"),
    ("entrypoint.sh", "opt/bitnami/scripts/kafka/entrypoint.sh"),
    ("run.sh", "opt/bitnami/scripts/kafka/run.sh"),
    ("kafka/bin", "../opt/kafka/bin"),
    ("opt/bitnami/kafka/bin", "../../kafka/bin"),
    // Apache's image works in `/`, and health checks call `./opt/kafka/bin/…`.
    ("home/appuser/opt", "../../opt"),
];

/// A folder that becomes the root of the image.
pub(super) struct Tree {
    pub(super) dir: PathBuf,
}

impl Tree {
    /// Adds the program, and Kafka's scripts as links to it.
    pub(super) fn add_program(&self, program: &Path, licences: &str) -> Result<(), String> {
        let placed = self.dir.join("usr/bin/ottla");
        shell::copy(program, &placed, 0o755)?;
        for dir in ["usr/bin", "opt/kafka/bin"] {
            shell::run(Command::new(&placed).arg("links").arg(self.dir.join(dir)))?;
        }
        shell::write(&self.dir.join("usr/share/doc/ottla/copyright"), licences, 0o644)
    }

    /// Adds the scripts of `source`, and the folders and links that users of Kafka's images rely on.
    pub(super) fn add_conventions(&self, source: &Path) -> Result<(), String> {
        for path in list(source, &["-type", "f"])? {
            let text = shell::read(&source.join(&path))?;
            shell::write(&self.dir.join(&path), &text, if text.starts_with("#!") { 0o755 } else { 0o644 })?;
        }
        let defaults = source.join("etc/kafka/docker/server.properties");
        shell::copy(&defaults, &self.dir.join("opt/kafka/config/server.properties"), 0o644)?;
        EMPTY.iter().try_for_each(|dir| create_dir(&self.dir.join(dir)))?;
        LINKS.iter().try_for_each(|(path, target)| self.link(path, Path::new(target)))
    }

    /// Adds a symbolic link, unless the tree has something at its path.
    pub(super) fn link(&self, path: &str, target: &Path) -> Result<(), String> {
        let link = self.dir.join(path);
        if link.symlink_metadata().is_ok() {
            return Ok(());
        }
        create_dir(link.parent().unwrap_or(&self.dir))?;
        std::os::unix::fs::symlink(target, &link).map_err(|error| format!("link {}: {error}", link.display()))
    }

    /// Writes the layer: first the files of root, then those of the user.
    pub(super) fn pack(&self, layer: &Path, epoch: u64) -> Result<(), String> {
        archive::settle(&self.dir, epoch)?;
        shell::run(Command::new("chmod").arg("1777").arg(self.dir.join("tmp")))?;
        shell::run(Command::new("chmod").args(["-R", "g+w"]).args(WRITABLE).current_dir(&self.dir))?;
        shell::run(Command::new("chmod").arg("o+w").args(OPEN_TO_ALL).current_dir(&self.dir))?;
        let is_writable = |path: &String| WRITABLE.iter().any(|dir| Path::new(path).starts_with(dir));
        let (of_user, of_root): (Vec<String>, Vec<String>) = list(&self.dir, &[])?.into_iter().partition(is_writable);
        for (action, owner, paths) in [("--create", 0, of_root), ("--append", USER, of_user)] {
            let mut command = Command::new("tar");
            command.args([action, "--format=gnu", "--no-recursion", "--numeric-owner", "--group=0"]);
            command.arg(format!("--owner={owner}")).arg("--file").arg(layer);
            shell::run(command.args(paths).current_dir(&self.dir))?;
        }
        Ok(())
    }
}

/// Returns the paths below `dir` that pass the tests of `find`, relative and sorted.
pub(super) fn list(dir: &Path, tests: &[&str]) -> Result<Vec<String>, String> {
    let found =
        shell::run(Command::new("find").arg(dir).args(["-mindepth", "1"]).args(tests).args(["-printf", "%P\\n"]))?;
    let mut paths: Vec<String> = found.lines().map(str::to_owned).collect();
    paths.sort();
    Ok(paths)
}

fn create_dir(dir: &Path) -> Result<(), String> {
    fs::create_dir_all(dir).map_err(|error| format!("create {}: {error}", dir.display()))
}
