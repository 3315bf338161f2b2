//! `ottla links` and `ottla completions`: what a shell needs to find the tools and to complete their options.

use super::{Arguments, SCRIPTS};
use crate::failure::{Failure, While};
use crate::output;
use clap::CommandFactory;
use clap_complete::aot::{Bash, Fish, Zsh, generate};
use std::fs;
use std::path::{Component, Path, PathBuf};

/// The script that names its tool by a class.
const RUN_CLASS: &str = "kafka-run-class";

/// Make links to this program with the names of Kafka's scripts, with and without .sh.
#[derive(clap::Args, Debug)]
pub(crate) struct LinkArguments {
    /// The folder for the links. It is created if it is missing, and nothing in it is replaced.
    dir: PathBuf,
}

/// Print the script by which a shell completes the commands and options of this program.
#[derive(clap::Args, Debug)]
pub(crate) struct CompletionArguments {
    /// The shell.
    #[arg(value_enum)]
    shell: Shell,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum Shell {
    Bash,
    Fish,
    Zsh,
}

/// Makes the links. They are relative, so that a tree with the program and its links can be moved.
pub(crate) fn link(arguments: &LinkArguments) -> Result<(), Failure> {
    let program = std::env::current_exe().during(|| "find this program".to_owned())?;
    let created = fs::create_dir_all(&arguments.dir).and_then(|()| arguments.dir.canonicalize());
    let dir = created.during(|| format!("create {}", arguments.dir.display()))?;
    let scripts = SCRIPTS.iter().map(|(script, ..)| *script).chain([RUN_CLASS]);
    let mut links: Vec<PathBuf> = scripts.flat_map(|name| [dir.join(name), dir.join(format!("{name}.sh"))]).collect();
    links.retain(|link| link.canonicalize().ok().as_ref() != Some(&program));
    if let Some(taken) = links.iter().find(|link| link.symlink_metadata().is_ok()) {
        let taken = taken.display();
        return Err(Failure::new(format!("{taken} exists and is not this program: remove it, or name another folder")));
    }
    let target = relative(&program, &dir);
    for link in &links {
        std::os::unix::fs::symlink(&target, link).during(|| format!("create {}", link.display()))?;
    }
    Ok(())
}

/// Prints the completion script.
pub(crate) fn complete(arguments: &CompletionArguments) {
    let (mut command, mut script) = (Arguments::command(), Vec::new());
    match arguments.shell {
        Shell::Bash => generate(Bash, &mut command, "ottla", &mut script),
        Shell::Fish => generate(Fish, &mut command, "ottla", &mut script),
        Shell::Zsh => generate(Zsh, &mut command, "ottla", &mut script),
    }
    output::text(String::from_utf8_lossy(&script));
}

/// Returns the way from `dir` to `file`. Both paths are absolute and without links.
fn relative(file: &Path, dir: &Path) -> PathBuf {
    let shared = file.components().zip(dir.components()).take_while(|(one, other)| one == other).count();
    let up = dir.components().skip(shared).map(|_| Component::ParentDir);
    up.chain(file.components().skip(shared)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_lead_to_the_program_and_replace_nothing() {
        let outer = tempfile::tempdir().unwrap();
        let arguments = LinkArguments { dir: outer.path().join("kafka/bin") };
        link(&arguments).unwrap();
        link(&arguments).unwrap();
        let topics = arguments.dir.join("kafka-topics.sh");
        assert_eq!(topics.canonicalize().unwrap(), std::env::current_exe().unwrap());
        assert!(topics.read_link().unwrap().is_relative());
        fs::remove_file(&topics).unwrap();
        fs::write(&topics, "Kafka's own").unwrap();
        assert!(link(&arguments).unwrap_err().to_string().contains("kafka-topics.sh exists"));
        assert_eq!(fs::read_to_string(&topics).unwrap(), "Kafka's own");
    }
}
