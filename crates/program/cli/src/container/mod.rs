//! `ottla container`: the start of a node or an HTTP server in the container image, by the conventions of Kafka's images.

mod apache;
mod bitnami;
mod data;
mod debezium;
mod disk;
mod format;
mod health;
mod http_server;
mod levels;
mod mounts;
mod ready;
mod settings;
mod single;
mod sources;
mod strimzi;
mod topics;
mod variables;
mod zookeeper;

pub(crate) use health::{RunningServer, ServerRole};

use crate::failure::{Failure, While};
use crate::server::{self, LogFormat, OnReady, ServerArguments};
use crate::{configuration, output};
use disk::Disk;
use http_server::ServerImage;
use ottla_logging::LEVELS;
use sources::{Files, Image, Sources};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use variables::Variables;

const DEFAULT_DIR: &str = "/etc/kafka/docker";
const MOUNTED_DIR: &str = "/mnt/shared/config";
const FINAL_FILE: &str = "/opt/kafka/config/server.properties";
const CONFLUENT_FILE: &str = "/etc/kafka/kafka.properties";
const FILE_NAME: &str = "server.properties";

/// Start a node, a registry, a worker or a proxy in a container, with settings from its variables.
#[derive(clap::Args, Debug)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    step: Step,
    /// How log lines look.
    #[arg(long, value_enum, default_value_t, global = true)]
    log_format: LogFormat,
}

#[derive(clap::Subcommand, Debug)]
enum Step {
    /// Write /opt/kafka/config/server.properties, format new log directories, and serve.
    Run,
    /// Write server.properties and format new log directories, as `kafka.Kafka setup` does.
    Setup {
        /// Directory of the server.properties that applies if there are no other settings.
        #[arg(long, short = 'D')]
        default_configs_dir: PathBuf,
        /// Directory in which the user may have mounted a server.properties.
        #[arg(long, short = 'M')]
        mounted_configs_dir: PathBuf,
        /// Directory to which server.properties is written.
        #[arg(long, short = 'F')]
        final_configs_dir: PathBuf,
    },
    /// Serve, as `kafka.Kafka start` does.
    Start {
        /// The properties file.
        #[arg(long, short = 'C')]
        config: PathBuf,
    },
    /// Write /etc/kafka/kafka.properties, as Confluent's script `configure` does.
    Configure,
    /// Format new log directories and serve from /etc/kafka/kafka.properties, as Confluent's script `launch` does.
    Launch,
    /// Format new volumes and serve from /opt/kafka/custom-config, as Strimzi's script `kafka_run.sh` does.
    Strimzi,
    /// Exit with 0 if the servers of this container are ready. This is the image's health check.
    Health,
}

impl Arguments {
    /// Returns how the step runs a node, or None if it runs none.
    pub(crate) fn server(&self) -> Option<ServerArguments> {
        Some(ServerArguments::of_file(&self.server_file()?, self.log_format))
    }

    fn server_file(&self) -> Option<PathBuf> {
        let file = match &self.step {
            Step::Run => Path::new(FINAL_FILE),
            Step::Start { config } => config,
            Step::Launch => Path::new(CONFLUENT_FILE),
            Step::Strimzi => Path::new(strimzi::SERVER_FILE),
            Step::Setup { .. } | Step::Configure | Step::Health => return None,
        };
        Some(disk::written(file))
    }
}

/// Runs one step.
pub(crate) fn run(arguments: &Arguments, server_of: health::ServerOf) -> Result<(), Failure> {
    let variables = Variables::of_process();
    let topics = topics::wanted(&variables)?;
    let sources = |defaults: &Path, mounted: &Path| Sources {
        variables: &variables,
        files: &Disk,
        default_file: defaults.join(FILE_NAME),
        mounted_file: mounted.join(FILE_NAME),
    };
    let usual = sources(DEFAULT_DIR.as_ref(), MOUNTED_DIR.as_ref());
    if !matches!(arguments.step, Step::Strimzi | Step::Start { .. } | Step::Health) {
        let (image, warnings) = http_server::choose(&usual);
        warn(&warnings);
        if let Some(image) = image {
            return run_http_server(arguments, &usual, image);
        }
    }
    match &arguments.step {
        Step::Run => set_up(&usual, FINAL_FILE.as_ref())?,
        Step::Setup { default_configs_dir, mounted_configs_dir, final_configs_dir } => {
            set_up(&sources(default_configs_dir, mounted_configs_dir), &final_configs_dir.join(FILE_NAME))?;
        }
        Step::Configure => configure(&usual, Image::Confluent, CONFLUENT_FILE.as_ref())?,
        Step::Launch => format::if_new(&usual, Image::Confluent, &disk::written(CONFLUENT_FILE.as_ref()))?,
        Step::Health => return health::check(&usual, server_of),
        Step::Strimzi => return strimzi::run(&variables, arguments.log_format),
        Step::Start { .. } => {}
    }
    let Some(file) = arguments.server_file() else { return Ok(()) };
    let (levels, warnings) = levels::directives(&variables, "KAFKA_");
    warn(&warnings);
    let unused_mount = unused_mount(&file)?;
    let expects_zookeeper = zookeeper::is_expected(&variables);
    let announce: OnReady = Box::new(move |node, id| {
        unused_mount.iter().for_each(|cause| node.report_unused_mount(cause));
        ready::announce(node, id, &topics, expects_zookeeper);
    });
    server::from_file_with(&ServerArguments::of_file(&file, arguments.log_format), &levels, Some(announce))
}

/// Warns if the node's data is not on the user's volume, and returns the cause.
fn unused_mount(file: &Path) -> Result<Option<String>, Failure> {
    let config = configuration::load(file, &[])?;
    let cause = data::unused_mount(&Disk, &[config.log_dirs, vec![config.metadata_log_dir]].concat());
    cause.iter().for_each(|cause| output::note(format_args!("WARN The data will end with the container. {cause}")));
    Ok(cause)
}

/// The server replaces this process, so that it gets the container's signals.
fn run_http_server(arguments: &Arguments, sources: &Sources<'_>, image: &ServerImage) -> Result<(), Failure> {
    let mut file = PathBuf::from(image.file);
    if let Step::Setup { final_configs_dir, .. } = &arguments.step {
        file = final_configs_dir.join(file.file_name().unwrap_or_default());
    }
    if !matches!(arguments.step, Step::Launch) {
        let plan = image.plan(sources)?;
        warn(&plan.warnings);
        disk::write(&file, &settings::text(&plan.settings))?;
    }
    if arguments.server().is_none() {
        return Ok(());
    }
    let (levels, warnings) = levels::directives(sources.variables, image.prefix);
    warn(&warnings);
    let mut command = server::own_command(image.command, arguments.log_format)?;
    command.arg(disk::written(&file)).env(LEVELS, sources.variables.get(LEVELS).unwrap_or(&levels));
    // On a read-only root, the state of queries and other temporary files go to the volume, which these servers do not need.
    if !Disk.is_writable(&std::env::temp_dir()) {
        command.env("TMPDIR", data::VOLUME);
    }
    Err(command.exec()).during(|| format!("start {}", image.command))
}

fn set_up(sources: &Sources<'_>, file: &Path) -> Result<(), Failure> {
    let image = sources.image();
    configure(sources, image, file)?;
    format::if_new(sources, image, &disk::written(file))
}

fn configure(sources: &Sources<'_>, image: Image, file: &Path) -> Result<(), Failure> {
    let plan = settings::plan(sources, image)?;
    warn(&plan.warnings);
    disk::write(file, &settings::text(&plan.settings))
}

/// Prints warnings before the log has started.
fn warn(warnings: &[String]) {
    for warning in warnings {
        output::note(format_args!("WARN {warning}"));
    }
}
