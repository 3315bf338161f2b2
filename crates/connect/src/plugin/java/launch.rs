//! Finds Java and Apache Kafka's jars, and makes the command that starts the host.

use crate::{Kind, Setting, Valid, settings};
use std::ffi::OsString;
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// `cargo xtask java` builds it from the sources beside it.
pub(super) const JAR: &[u8] = include_bytes!("../../../java/host.jar");
const FILES: [(&str, &[u8]); 3] = [
    ("host.jar", JAR),
    ("log4j.properties", include_bytes!("../../../java/log4j.properties")),
    ("log4j2.properties", include_bytes!("../../../java/log4j2.properties")),
];
/// Where Kafka's images have Kafka.
const DEFAULT_KAFKA_HOME: &str = "/opt/kafka";
/// The variables of Kafka's start scripts that hold options of the JVM, with their defaults.
const OPTIONS: [(&str, &str); 4] =
    [("KAFKA_HEAP_OPTS", "-Xmx2G"), ("KAFKA_JVM_PERFORMANCE_OPTS", ""), ("KAFKA_JMX_OPTS", ""), ("KAFKA_OPTS", "")];

settings! {
    /// How a worker runs Java plug-ins.
    pub(crate) struct JavaSettings {
        home: Option<PathBuf> = Setting::new("java.home", Kind::String, "").null().valid(Valid::NotEmpty)
            .doc("Folder of the Java, 17 or newer, that runs Java plug-ins. Defaults to `JAVA_HOME`, and then to the `java` in `PATH`."),
        classpath: Option<String> = Setting::new("java.worker.classpath", Kind::String, "").null().valid(Valid::NotEmpty)
            .doc("The jars of Apache Kafka 3.9 to 4.4, as folders or files with `:` between them. Defaults to `$KAFKA_HOME/libs`, and then to `/opt/kafka/libs`."),
        pub(super) idle_timeout: Duration = Setting::new("java.idle.timeout.ms", Kind::Long, "300000").valid(Valid::AtLeast(0))
            .doc("The JVM ends after this time without a Java plug-in in use."),
        pub(super) cache: Option<PathBuf> = Setting::new("java.cache.dir", Kind::String, "").null().valid(Valid::NotEmpty)
            .doc("Folder for the list of Java plug-ins, which saves starting a JVM with the worker. Defaults to `~/.cache/ottla`."),
    }
}

/// What the worker lacks to run Java plug-ins.
#[derive(Debug, thiserror::Error)]
pub(super) enum Missing {
    #[error("{} does not exist. Correct java.home or JAVA_HOME", .0.display())]
    Home(PathBuf),
    #[error("Java is not in PATH. Install Java 17 or newer, set JAVA_HOME, or use the image with the suffix -java")]
    Java,
    #[error(
        "Apache Kafka's connect-runtime jar is not in {0}. Set KAFKA_HOME to a folder with Kafka 3.9 to 4.4, or name \
         its jars in java.worker.classpath"
    )]
    Jars(String),
}

/// A JVM and its class path.
pub(super) struct Launch {
    pub(super) program: PathBuf,
    pub(super) classpath: Vec<PathBuf>,
    /// The jar with Kafka's file connectors, which is not on the class path.
    pub(super) file_plugin: Option<PathBuf>,
}

/// A private folder with the host's files. It is deleted when it is dropped.
pub(super) struct Unpacked(PathBuf);

impl Launch {
    pub(super) fn find(settings: &JavaSettings) -> Result<Launch, Missing> {
        let program = program(settings)?;
        let home = PathBuf::from(variable("KAFKA_HOME").unwrap_or_else(|| DEFAULT_KAFKA_HOME.into()));
        let given = settings.classpath.clone().unwrap_or_else(|| home.join("libs").display().to_string());
        let mut classpath: Vec<PathBuf> = given.split(':').flat_map(kafka_jars).collect();
        // Kafka's scripts leave it out too, because it gives every user of the REST interface the worker's files.
        let file_plugin = classpath.extract_if(.., |jar| is_file_plugin(&file_name(jar))).last();
        if !classpath.iter().any(|jar| file_name(jar).starts_with("connect-runtime")) {
            return Err(Missing::Jars(given));
        }
        // As in Kafka's scripts, the user's own entries come first.
        classpath.splice(0..0, variable("CLASSPATH").iter().flat_map(std::env::split_paths));
        Ok(Launch { program, classpath, file_plugin })
    }

    /// The host inherits the whole environment, because plug-ins read their credentials there.
    pub(super) fn command(&self, files: &Unpacked) -> io::Result<Command> {
        let mut command = Command::new(&self.program);
        command.args(["-XX:+ExitOnOutOfMemoryError", "-Djava.awt.headless=true"]);
        command.arg(format!("-Dlog4j.configuration=file:{}/log4j.properties", files.0.display()));
        command.arg(format!("-Dlog4j2.configurationFile={}/log4j2.properties", files.0.display()));
        for (name, default) in OPTIONS {
            command.args(variable(name).unwrap_or_else(|| default.into()).to_string_lossy().split_whitespace());
        }
        let classpath = std::env::join_paths([&files.0.join("host.jar")].into_iter().chain(&self.classpath));
        command.arg("-cp").arg(classpath.map_err(io::Error::other)?).arg("ottla.host.Host");
        Ok(command)
    }
}

impl Unpacked {
    /// Fails if the folder exists, because another user could have made it.
    pub(super) fn new(random: u64) -> io::Result<Unpacked> {
        let path = std::path::absolute(std::env::temp_dir().join(format!("ottla-java-{random:016x}")))?;
        let place = |error: io::Error| io::Error::other(format!("{}: {error}. Set TMPDIR", path.display()));
        DirBuilder::new().mode(0o700).create(&path).map_err(place)?;
        let unpacked = Unpacked(path.clone());
        FILES.iter().try_for_each(|(name, bytes)| fs::write(path.join(name), bytes)).map_err(place)?;
        Ok(unpacked)
    }
}

impl Drop for Unpacked {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

fn program(settings: &JavaSettings) -> Result<PathBuf, Missing> {
    if let Some(home) = settings.home.clone().or_else(|| variable("JAVA_HOME").map(PathBuf::from)) {
        let program = home.join("bin/java");
        return if program.is_file() { Ok(program) } else { Err(Missing::Home(program)) };
    }
    let folders = variable("PATH").unwrap_or_default();
    std::env::split_paths(&folders).map(|folder| folder.join("java")).find(|path| path.is_file()).ok_or(Missing::Java)
}

fn kafka_jars(entry: &str) -> Vec<PathBuf> {
    let path = Path::new(entry.trim().trim_end_matches('*'));
    let Ok(folder) = path.read_dir() else { return Vec::from_iter(path.is_file().then(|| path.to_owned())) };
    let mut jars: Vec<PathBuf> = folder.flatten().map(|found| found.path()).collect();
    jars.retain(|jar| jar.extension().is_some_and(|end| end == "jar"));
    jars.sort();
    jars
}

/// Accepts `connect-file` and `connect-file-4.3.1.jar`, but not `connect-file-pulse`.
pub(crate) fn is_file_plugin(name: &str) -> bool {
    let version = name.trim_end_matches(".jar").strip_prefix("connect-file");
    version.is_some_and(|version| {
        version.trim_start_matches('-').chars().next().is_none_or(|first| first.is_ascii_digit())
    })
}

pub(super) fn file_name(path: &Path) -> std::borrow::Cow<'_, str> {
    path.file_name().unwrap_or_default().to_string_lossy()
}

pub(super) fn variable(name: &str) -> Option<OsString> {
    std::env::var_os(name).filter(|value| !value.is_empty())
}
