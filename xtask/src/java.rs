//! `cargo xtask java`: the jar that runs Java plug-ins. It is in the repository, so that `cargo build` needs no Java.

use crate::package::shell;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const SOURCES: &str = "crates/connect/java";
/// Other releases of the compiler may write other bytes for the same source.
const COMPILER: &str = "javac 25";
/// Workers run plug-ins on Java 17 and newer, as Apache Kafka's workers do.
const OLDEST_RUNTIME: &str = "17";
const QUICK_START: [&str; 2] = ["-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC"];

/// Writes the jar.
pub fn write(root: &Path) -> Result<String, String> {
    let jar = root.join(SOURCES).join("host.jar");
    shell::write(&jar, build(root)?, 0o644)?;
    Ok(format!("{} is written", jar.display()))
}

/// Fails unless the jar has the bytes that its source gives.
pub fn check(root: &Path) -> Result<String, String> {
    let jar = root.join(SOURCES).join("host.jar");
    if fs::read(&jar).ok() != Some(build(root)?) {
        return Err(format!("{} differs from its source: run `cargo xtask java`", jar.display()));
    }
    Ok(format!("{} equals its source", jar.display()))
}

/// Fetches the jars that `pom.xml` names into `target`, unless they are there. Returns their folder.
pub(crate) fn kafka_jars(root: &Path) -> Result<PathBuf, String> {
    let pom = root.join(SOURCES).join("pom.xml");
    let folder = root.join("target/java/libs");
    let fetched = folder.with_extension("xml");
    if fs::read_to_string(&fetched).ok() != Some(shell::read(&pom)?) {
        shell::remove(&folder)?;
        let mut command = Command::new("mvn");
        command.args(["-q", "-B", "dependency:copy-dependencies", "-DincludeScope=runtime", "-f"]).arg(&pom);
        shell::run(command.arg(format!("-DoutputDirectory={}", folder.display())))?;
        shell::copy(&pom, &fetched, 0o644)?;
    }
    Ok(folder)
}

/// Fails unless `PATH` has the JDK with which the jar and the image are built.
pub(crate) fn require_jdk() -> Result<(), String> {
    let version = shell::run(Command::new("javac").args(QUICK_START).arg("-version"))?;
    if !version.starts_with(COMPILER) {
        return Err(format!("this task needs JDK 25, but PATH has {}", version.trim()));
    }
    Ok(())
}

/// The jar is not compressed and has fixed times, so its bytes depend only on the classes.
fn build(root: &Path) -> Result<Vec<u8>, String> {
    require_jdk()?;
    let work = root.join(format!("target/java/classes-{}", std::process::id()));
    shell::remove(&work)?;
    let mut javac = Command::new("javac");
    javac.args(QUICK_START).args(["--release", OLDEST_RUNTIME, "-proc:none", "-encoding", "UTF-8", "-d"]).arg(&work);
    javac.arg("-cp").arg(kafka_jars(root)?.join("*"));
    shell::run(javac.args(files(&root.join(SOURCES).join("ottla/host"))?))?;
    let classes = files(&work.join("ottla/host"))?;
    let mut jar = Command::new("jar");
    jar.args(QUICK_START).args(["--create", "--file=host.jar", "--no-manifest", "--no-compress"]);
    jar.arg("--date=2000-01-01T00:00:00Z").args(classes.iter().filter_map(|class| class.strip_prefix(&work).ok()));
    shell::run(jar.current_dir(&work))?;
    let bytes = fs::read(work.join("host.jar")).map_err(|error| format!("read the new jar: {error}"))?;
    shell::remove(&work)?;
    Ok(bytes)
}

fn files(folder: &Path) -> Result<Vec<PathBuf>, String> {
    let entries = fs::read_dir(folder).map_err(|error| format!("list {}: {error}", folder.display()))?;
    let mut files: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    files.sort();
    Ok(files)
}
