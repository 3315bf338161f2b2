//! Formats the new volumes of a pod, and moves the metadata log if the operator has chosen another volume for it.
//!
//! Strimzi's script also deletes `quorum-state`, because Kafka once refused a file with other voters. This node does not
//! compare them, and keeps the file so that it cannot vote twice in an epoch.

use crate::container::disk::Disk;
use crate::container::format;
use crate::container::sources::Files;
use crate::failure::{Failure, While};
use ottla_metadata::BrokerConfig;
use std::fs::{self, File};
use std::io;
use std::path::Path;

const METADATA_LOG: &str = "__cluster_metadata-0";

/// Makes the volumes ready for the start. `file` has the settings of `config`.
pub(super) fn prepare(config: &BrokerConfig, file: &Path, mounted: &Path) -> Result<(), Failure> {
    let target = Path::new(&config.metadata_log_dir);
    if let Some(dir) = target.ancestors().find(|dir| Disk.exists(dir)).filter(|dir| !Disk.is_writable(dir)) {
        return Err(Failure::new(format!(
            "{} is not writable for user {}: set runAsUser to 1001, the user of Strimzi's image, in template.pod.securityContext",
            dir.display(),
            rustix::process::getuid().as_raw()
        )));
    }
    let cluster_id = format!("--cluster-id={}", Disk.read(&mounted.join("cluster.id"))?.trim());
    let release = format!("--release-version={}", Disk.read(&mounted.join("metadata.version"))?.trim());
    // This refuses a volume of another cluster or node, so every metadata log that is found below is this node's own.
    format::run(file, vec![cluster_id, release, "--ignore-formatted".to_owned()])?;
    for source in config.log_dirs.iter().map(Path::new).filter(|dir| *dir != target && dir.join(METADATA_LOG).exists())
    {
        tracing::info!("the metadata log moves from {} to {}", source.display(), target.display());
        move_metadata(source, target).during(|| format!("move the metadata log to {}", target.display()))?;
    }
    Ok(())
}

/// Strimzi's script deletes the old log, which loses the cluster if this is its only controller. Here the source goes only
/// after a whole copy is durable, so a start that is interrupted anywhere can be repeated.
fn move_metadata(source_dir: &Path, target_dir: &Path) -> io::Result<()> {
    let source = source_dir.join(METADATA_LOG);
    let target = target_dir.join(METADATA_LOG);
    // A target with segments is that copy, or the log with which the node has run while the source was not mounted.
    if !has_segments(&target)? {
        // A log directory may hold only partitions, so the copy grows beside it on the same volume.
        let partial = target_dir.with_added_extension("metadata-copy");
        remove_if_present(&partial)?;
        fs::create_dir(&partial)?;
        for entry in source.read_dir()? {
            let name = entry?.file_name();
            fs::copy(source.join(&name), partial.join(&name))?;
            File::open(partial.join(&name))?.sync_all()?;
        }
        File::open(&partial)?.sync_all()?;
        remove_if_present(&target)?;
        fs::rename(&partial, &target)?;
    }
    File::open(target_dir)?.sync_all()?;
    // The rename leaves no half of a log that a later move could take for the whole.
    let replaced = source_dir.with_added_extension("metadata-replaced");
    remove_if_present(&replaced)?;
    fs::rename(source, &replaced)?;
    File::open(source_dir)?.sync_all()?;
    fs::remove_dir_all(replaced)
}

fn has_segments(log: &Path) -> io::Result<bool> {
    if !log.try_exists()? {
        return Ok(false);
    }
    let files = log.read_dir()?.collect::<io::Result<Vec<_>>>()?;
    Ok(files.iter().any(|file| file.path().extension().is_some_and(|ending| ending == "log")))
}

fn remove_if_present(dir: &Path) -> io::Result<()> {
    if dir.try_exists()? { fs::remove_dir_all(dir) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::{Disk, Files, METADATA_LOG, fs, move_metadata};

    /// Makes these files, moves the log from `a` to `b`, and returns the files of the log.
    fn moved(files: &[&str]) -> Vec<String> {
        let root = tempfile::tempdir().unwrap();
        let at = |path: &str| root.path().join(path.replace("LOG", METADATA_LOG));
        for file in files {
            fs::create_dir_all(at(file).parent().unwrap()).unwrap();
            fs::write(at(file), file).unwrap();
        }
        move_metadata(&at("a"), &at("b")).unwrap();
        assert!(Disk.list(&at("a")).is_empty() && Disk.list(root.path()).len() == 2);
        Disk.list(&at("b/LOG")).iter().map(|file| fs::read_to_string(file).unwrap()).collect()
    }

    #[test]
    fn log_replaces_a_freshly_formatted_one_and_an_interrupted_copy() {
        let files = ["a/LOG/0.log", "a/LOG/quorum-state", "b/LOG/0.checkpoint", "b.metadata-copy/0.log"];
        assert_eq!(moved(&files), files[..2]);
    }

    #[test]
    fn log_of_a_returning_volume_does_not_replace_the_current_one() {
        assert_eq!(moved(&["a/LOG/0.log", "b/LOG/9.log"]), ["b/LOG/9.log"]);
    }
}
