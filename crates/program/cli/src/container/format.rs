//! Formats the log directories at the first start of a container.

use super::sources::{Image, Sources};
use super::{bitnami, zookeeper};
use crate::failure::{Failure, While};
use crate::tools::storage;
use crate::{configuration, output};
use clap::{Args, FromArgMatches};
use ottla_metadata::BrokerConfig;
use std::path::Path;

/// The id in Apache's image. Nodes that are given no id form one cluster with it.
const DEFAULT_CLUSTER_ID: &str = "5L6g3nShT-eMCtK--X86sw";

/// Formats the log directories of a properties file, unless one of them is formatted.
///
/// An empty directory beside a formatted one is left alone, because it may be a disk that is not mounted.
pub(super) fn if_new(sources: &Sources<'_>, image: Image, file: &Path) -> Result<(), Failure> {
    let config = configuration::load(file, &[])?;
    zookeeper::refuse_data(sources, &config)?;
    let wanted = cluster_id(sources, image)?;
    for dir in config.log_dirs.iter().chain([&config.metadata_log_dir]) {
        if sources.files.exists(dir.as_ref()) && !sources.files.is_writable(dir.as_ref()) {
            // The broker serves from its other directories, if there are any.
            if *dir != config.metadata_log_dir {
                continue;
            }
            let user = rustix::process::getuid().as_raw();
            return Err(Failure::new(format!(
                "{dir} is not writable for user {user}: mount a volume there that belongs to this user, or run the container \
                 as the volume's owner"
            )));
        }
        if let Some(meta) = sources.properties(&Path::new(dir).join("meta.properties"))? {
            return compare(dir, meta.get("cluster.id"), wanted, image);
        }
    }
    let id = wanted.as_deref().unwrap_or(DEFAULT_CLUSTER_ID);
    let mut words = vec![format!("--cluster-id={id}")];
    words.extend(quorum(sources, image, &config)?);
    if image == Image::Bitnami {
        words.extend(bitnami::scram_users(sources)?.iter().map(|user| format!("--add-scram={user}")));
    }
    run(file, words)
}

/// Runs `ottla storage format` for a properties file with these options.
pub(super) fn run(file: &Path, options: Vec<String>) -> Result<(), Failure> {
    let words =
        ["storage", "format", "--config", &file.display().to_string()].map(str::to_owned).into_iter().chain(options);
    let matches = storage::Arguments::augment_args(clap::Command::new("storage")).try_get_matches_from(words);
    storage::run(
        &matches.and_then(|matches| storage::Arguments::from_arg_matches(&matches)).during(|| "format".into())?,
    )
}

/// Returns the id that the user has given. Any text is an id, as in Kafka.
fn cluster_id(sources: &Sources<'_>, image: Image) -> Result<Option<String>, Failure> {
    let mut id = None;
    if image == Image::Bitnami {
        id = bitnami::variable(sources, "KAFKA_CLUSTER_ID")?.or(bitnami::variable(sources, "KAFKA_KRAFT_CLUSTER_ID")?);
    }
    let id = id.as_deref().or(sources.variables.get("CLUSTER_ID")).map(str::trim);
    match id {
        Some(id) if id.contains(|letter: char| letter.is_control() || letter == '\\') => Err(Failure::new(format!(
            "the cluster id {id:?} has a control character or a backslash; `ottla storage random-uuid` makes an id"
        ))),
        Some(_) | None => Ok(id.map(str::to_owned)),
    }
}

/// Apache's image refuses the volume of another cluster. With the other images, scripts format with ids of their own.
fn compare(dir: &str, stored: Option<&String>, wanted: Option<String>, image: Image) -> Result<(), Failure> {
    let (Some(stored), Some(wanted)) = (stored, wanted) else { return Ok(()) };
    if *stored == wanted {
        return Ok(());
    }
    match image {
        Image::Apache => Err(Failure::new(format!(
            "Invalid cluster.id in: {dir}/meta.properties. Expected {wanted}, but read {stored}. Change CLUSTER_ID, or \
             mount another volume"
        ))),
        Image::Confluent | Image::Bitnami => {
            output::note(format_args!("WARN {dir} belongs to cluster {stored}, so the id {wanted} is not used"));
            Ok(())
        }
    }
}

/// Returns the option that says who votes first, for a controller without `controller.quorum.voters`.
fn quorum(sources: &Sources<'_>, image: Image, config: &BrokerConfig) -> Result<Option<String>, Failure> {
    if !config.roles.controller || !config.quorum.voters.is_empty() {
        return Ok(None);
    }
    match (bitnami::variable(sources, "KAFKA_INITIAL_CONTROLLERS")?, image) {
        (Some(voters), _) => Ok(Some(format!("--initial-controllers={voters}"))),
        (None, Image::Bitnami) => Ok(Some("--no-initial-controllers".to_owned())),
        (None, Image::Apache | Image::Confluent) => Err(Failure::new(
            "a new controller has to know the first voters: set KAFKA_CONTROLLER_QUORUM_VOTERS, or \
             KAFKA_INITIAL_CONTROLLERS for a quorum that can change",
        )),
    }
}
