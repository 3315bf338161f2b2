//! What the image takes from Debian's packages: a shell, small tools, certificates of authorities, and time zones.

use super::tree::{Tree, list};
use crate::package::shell;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const AUTHORITIES: &str = "usr/share/ca-certificates/mozilla";
const ZONES: &str = "usr/share/zoneinfo";
const LICENCES: &str = "usr/share/common-licenses";
/// Packages whose files are in the image. Each brings its copyright file.
const SHIPPED: [&str; 4] = ["bash-static", "busybox-static", "ca-certificates", "tzdata"];
/// The texts to which those copyright files refer. They are in the package `base-files`.
const LICENCE_NAMES: [&str; 4] = ["GPL-2", "GPL-3", "LGPL-2.1", "MPL-2.0"];

/// A folder that has the packages' files: `/`, or one into which they were unpacked.
pub(super) struct System {
    dir: PathBuf,
}

impl System {
    /// Checks that all packages are there.
    pub(super) fn find(dir: PathBuf) -> Result<System, String> {
        let mut missing = SHIPPED.to_vec();
        missing.retain(|package| !dir.join(copyright(package)).exists());
        missing.extend((!dir.join(LICENCES).exists()).then_some("base-files"));
        if missing.is_empty() {
            return Ok(System { dir });
        }
        let (names, variable) = (missing.join(" "), super::SYSTEM_VARIABLE);
        Err(format!(
            "the image needs Debian's packages {names}, which are not in {}. Run `apt-get install {names}`, or unpack \
             {} and base-files into one folder with `dpkg -x` and name it in {variable}",
            dir.display(),
            SHIPPED.join(", ")
        ))
    }

    /// Adds the files. A tool of BusyBox never replaces what the tree has already.
    pub(super) fn add_to(&self, tree: &Tree) -> Result<(), String> {
        let busybox = tree.dir.join("usr/bin/busybox");
        shell::copy(&self.program("bash-static"), &tree.dir.join("usr/bin/bash"), 0o755)?;
        shell::copy(&self.program("busybox"), &busybox, 0o755)?;
        for tool in shell::run(Command::new(&busybox).arg("--list"))?.lines() {
            tree.link(&format!("usr/bin/{tool}"), Path::new("busybox"))?;
        }
        for path in SHIPPED.map(copyright).into_iter().chain(LICENCE_NAMES.map(|name| format!("{LICENCES}/{name}"))) {
            shell::copy(&self.dir.join(&path), &tree.dir.join(&path), 0o644)?;
        }
        self.add_authorities(tree)?;
        self.add_zones(tree)
    }

    fn program(&self, name: &str) -> PathBuf {
        let merged = self.dir.join("usr/bin").join(name);
        if merged.exists() { merged } else { self.dir.join("bin").join(name) }
    }

    /// Joins Mozilla's authorities. The bundle in `/etc` is not used, because it has the private ones of this machine.
    fn add_authorities(&self, tree: &Tree) -> Result<(), String> {
        let (dir, mut bundle) = (self.dir.join(AUTHORITIES), String::new());
        for name in list(&dir, &["-name", "*.crt"])? {
            bundle.push_str(shell::read(&dir.join(name))?.trim_end());
            bundle.push('\n');
        }
        shell::write(&tree.dir.join("etc/ssl/certs/ca-certificates.crt"), bundle, 0o644)
    }

    /// Adds the zones, in which connectors read the times of databases.
    fn add_zones(&self, tree: &Tree) -> Result<(), String> {
        let is_zone = |name: &String| name.starts_with(char::is_uppercase);
        let dir = self.dir.join(ZONES);
        for name in list(&dir, &["!", "-type", "d"])?.into_iter().filter(is_zone) {
            let path = format!("{ZONES}/{name}");
            match fs::read_link(dir.join(&name)) {
                Ok(target) => tree.link(&path, &target)?,
                Err(_) => shell::copy(&dir.join(&name), &tree.dir.join(path), 0o644)?,
            }
        }
        Ok(())
    }
}

fn copyright(package: &str) -> String {
    format!("usr/share/doc/{package}/copyright")
}

/// Adds the shared libraries of a program from this machine, and returns their number.
pub(super) fn add_libraries(program: &Path, tree: &Tree) -> Result<usize, String> {
    // `ldd` fails for some static programs, so its exit code means nothing here.
    let listed = Command::new("ldd").arg(program).output().map_err(|error| format!("run ldd: {error}"))?;
    let listed = String::from_utf8_lossy(&listed.stdout);
    let outside = listed.split_whitespace().filter(|word| !Path::new(word).starts_with(&tree.dir));
    let paths: Vec<&str> = outside.filter_map(|word| word.strip_prefix('/')).collect();
    for path in &paths {
        shell::copy(&Path::new("/").join(path), &tree.dir.join(place_in_image(path, &paths)), 0o755)?;
    }
    Ok(paths.len())
}

/// The image has no `ld.so.cache`, so a library from any other folder goes beside the C library. Programs name the loader's path.
fn place_in_image(library: &str, all: &[&str]) -> PathBuf {
    let name = library.rsplit('/').next().unwrap_or(library);
    match all.iter().find(|path| path.ends_with("/libc.so.6")) {
        Some(libc) if !name.starts_with("ld-linux") => Path::new(libc).with_file_name(name),
        _ => library.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::{System, place_in_image};
    use std::path::PathBuf;

    #[test]
    fn libraries_go_where_the_loader_searches_without_a_cache() {
        let all = ["opt/gcc/lib/libgcc_s.so.1", "lib/x86_64-linux-gnu/libc.so.6", "lib64/ld-linux-x86-64.so.2"];
        let expected = ["lib/x86_64-linux-gnu/libgcc_s.so.1", all[1], all[2]];
        assert_eq!(all.map(|library| place_in_image(library, &all)), expected.map(PathBuf::from));
    }

    #[test]
    fn missing_packages_are_named_with_the_command_that_installs_them() {
        let error = System::find(env!("CARGO_MANIFEST_DIR").into()).err().unwrap();
        assert!(
            error.contains("apt-get install bash-static busybox-static ca-certificates tzdata base-files"),
            "{error}"
        );
    }
}
