//! The other processes in which this user runs this program.

use rustix::process::{Pid, getpid, getuid};
use std::ffi::OsString;
use std::fs;
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// A process of this program.
pub(crate) struct OwnProcess {
    pub(crate) id: Pid,
    pub(crate) line: Vec<OsString>,
    /// Its working directory.
    pub(crate) directory: PathBuf,
}

/// Returns the processes that `/proc` lists.
pub(crate) fn own_processes() -> std::io::Result<Vec<OwnProcess>> {
    let mut found = Vec::new();
    for entry in fs::read_dir("/proc")?.flatten() {
        let id = entry.file_name().to_str().and_then(|name| name.parse().ok()).and_then(Pid::from_raw);
        let Some(id) = id.filter(|id| *id != getpid()) else { continue };
        let is_own = entry.metadata().is_ok_and(|process| process.uid() == getuid().as_raw());
        if !is_own || !runs_this_program(&entry.path()) {
            continue;
        }
        // The process may have ended meanwhile.
        let Ok(line) = fs::read(entry.path().join("cmdline")) else { continue };
        let directory = fs::read_link(entry.path().join("cwd")).unwrap_or_default();
        found.push(OwnProcess { id, line: words(&line), directory });
    }
    Ok(found)
}

/// Whether a process runs this file, or another version of it: an upgrade replaces the file of a running broker.
fn runs_this_program(process: &Path) -> bool {
    let file = |path: &Path| fs::metadata(path).map(|file| (file.dev(), file.ino())).ok();
    let Ok(program) = fs::read_link(process.join("exe")) else { return false };
    let name = program.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    let is_same = file(&process.join("exe")).is_some_and(|running| file(Path::new("/proc/self/exe")) == Some(running));
    is_same || name.trim_end_matches(" (deleted)") == "ottla"
}

/// The words of a command line as `/proc` has it.
pub(super) fn words(line: &[u8]) -> Vec<OsString> {
    let line = line.strip_suffix(b"\0").unwrap_or(line);
    line.split(|byte| *byte == 0).map(|word| OsString::from_vec(word.to_vec())).collect()
}
