//! Archives whose bytes depend on their content and the commit alone.

use super::shell::run;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Returns the time of all files in archives, in seconds: `SOURCE_DATE_EPOCH`, or else the time of the commit.
pub(crate) fn epoch(root: &Path) -> Result<u64, String> {
    let text = std::env::var("SOURCE_DATE_EPOCH")
        .or_else(|_| run(Command::new("git").args(["log", "-1", "--format=%ct"]).current_dir(root)))
        .map_err(|error| format!("{error}: outside of a clone, set SOURCE_DATE_EPOCH"))?;
    text.trim().parse().map_err(|_| format!("SOURCE_DATE_EPOCH={text} is not a number of seconds"))
}

/// Gives all files below `dir` the same time, and all folders the same mode, whatever the umask is.
pub(crate) fn settle(dir: &Path, epoch: u64) -> Result<(), String> {
    run(Command::new("find").arg(dir).args(["-type", "d", "-exec", "chmod", "u=rwx,go=rx,a-s", "{}", "+"]))?;
    let time = format!("@{epoch}");
    run(Command::new("find").arg(dir).args(["-exec", "touch", "--no-dereference", "--date", &time, "{}", "+"]))
        .map(drop)
}

/// Writes the content of `dir` to a tar file, sorted and owned by root.
pub(crate) fn tar(dir: &Path, file: &Path, epoch: u64) -> Result<(), String> {
    let entries = std::fs::read_dir(dir).map_err(|error| format!("list {}: {error}", dir.display()))?;
    let mut names: Vec<_> = entries.flatten().map(|entry| entry.file_name()).collect();
    names.sort();
    let mut command = Command::new("tar");
    command.args(["--create", "--format=gnu", "--sort=name", "--owner=0", "--group=0", "--numeric-owner"]);
    run(command.arg(format!("--mtime=@{epoch}")).arg("--file").arg(file).arg("-C").arg(dir).args(names)).map(drop)
}

/// Replaces a file by its compressed form, and returns the new path.
pub(crate) fn gzip(file: &Path, level: u8) -> Result<PathBuf, String> {
    run(Command::new("gzip").args(["--no-name", "--force", &format!("-{level}")]).arg(file))?;
    Ok(file.with_added_extension("gz"))
}
