//! Runs the system's programs and handles files, with errors that name them.

use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Stdio};

/// Programs that a machine with a Rust toolchain may lack, and the Debian package of each.
const PACKAGES: [(&str, &str); 8] = [
    ("python3", "python3"),
    ("rpmbuild", "rpm"),
    ("dpkg-deb", "dpkg"),
    ("objcopy", "binutils"),
    ("readelf", "binutils"),
    ("javac", "openjdk-25-jdk-headless"),
    ("jlink", "openjdk-25-jdk-headless"),
    ("mvn", "maven"),
];

/// Runs a command and returns its standard output. Its standard error is shown.
pub(crate) fn run(command: &mut Command) -> Result<String, String> {
    let name = command.get_program().to_string_lossy().into_owned();
    let output = command.env("LC_ALL", "C").stdin(Stdio::null()).stderr(Stdio::inherit()).output();
    let output = output.map_err(|error| match PACKAGES.iter().find(|(program, _)| *program == name) {
        Some((_, package)) if error.kind() == ErrorKind::NotFound => {
            format!("{name} is missing: install the package {package}")
        }
        Some(_) | None => format!("run {name}: {error}"),
    })?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    if output.status.success() { Ok(text) } else { Err(format!("{text}{command:?} has failed: {}", output.status)) }
}

/// Reads a text file.
pub(crate) fn read(path: &Path) -> Result<String, String> {
    fs::read_to_string(path).map_err(|error| format!("read {}: {error}", path.display()))
}

/// Writes a file with the given mode, and the folders above it.
pub(crate) fn write(path: &Path, content: impl AsRef<[u8]>, mode: u32) -> Result<(), String> {
    let written = fs::create_dir_all(path.parent().unwrap_or(path))
        .and_then(|()| fs::write(path, content))
        .and_then(|()| fs::set_permissions(path, fs::Permissions::from_mode(mode)));
    written.map_err(|error| format!("write {}: {error}", path.display()))
}

/// Copies a file, and gives the copy a mode.
pub(crate) fn copy(source: &Path, target: &Path, mode: u32) -> Result<(), String> {
    write(target, fs::read(source).map_err(|error| format!("read {}: {error}", source.display()))?, mode)
}

/// Returns the length of a file in bytes.
pub(crate) fn size(file: &Path) -> Result<u64, String> {
    file.metadata()
        .map(|metadata| metadata.len())
        .map_err(|error| format!("read the size of {}: {error}", file.display()))
}

/// Removes a folder with its content, if it exists.
pub(crate) fn remove(dir: &Path) -> Result<(), String> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(format!("remove {}: {error}", dir.display())),
        Ok(()) | Err(_) => Ok(()),
    }
}
