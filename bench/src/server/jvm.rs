//! The JVM of a peer: its command line, and a program that stays warm between its runs.

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

use super::layout::repository;
use super::process::output;
use crate::failure::{Doing, Result, said};

/// Returns the words that start the measured JDK, with the flags of Kafka's scripts and the jars of `kind`.
/// The programs in the folder `sources` are compiled when they have changed.
pub(crate) fn words(kind: &str, sources: Option<&Path>) -> Result<Vec<String>> {
    let mut command = Command::new(repository().join("interop/run"));
    command.args(["--peer-jvm", "--classpath", kind]);
    if let Some(sources) = sources {
        command.arg("--sources").arg(sources);
    }
    Ok(output(&mut command)?.lines().map(str::to_owned).collect())
}

/// Returns the command that [`words`] describes.
pub(crate) fn command(words: &[String]) -> Result<Command> {
    let (program, arguments) = words.split_first().ok_or_else(|| said("interop/run has printed no command"))?;
    let mut command = Command::new(program);
    command.args(arguments);
    Ok(command)
}

/// A program that reads the arguments of each run as a line with tabs, and prints a line of figures.
pub(crate) struct LineProgram {
    child: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
}

impl LineProgram {
    /// Starts the class `main` from a folder of `bench/clients`.
    pub(crate) fn java(kind: &str, folder: &str, main: &str) -> Result<LineProgram> {
        LineProgram::start(command(&words(kind, Some(&repository().join("bench/clients").join(folder)))?)?.arg(main))
    }

    /// Starts a program in any language.
    pub(crate) fn start(command: &mut Command) -> Result<LineProgram> {
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().doing("start a client")?;
        let input = child.stdin.take().expect("the input is a pipe");
        let output = BufReader::new(child.stdout.take().expect("the output is a pipe"));
        Ok(LineProgram { child, input, output })
    }

    /// Does one run, and returns its line. Log lines before it go to the standard error.
    pub(crate) fn run(&mut self, arguments: &[String]) -> Result<String> {
        writeln!(self.input, "{}", arguments.join("\t")).doing("send a run to the client")?;
        for line in (&mut self.output).lines() {
            let line = line.doing("read the figures of the client")?;
            match line.strip_prefix("figures ") {
                Some(figures) => return Ok(figures.to_owned()),
                None => eprintln!("{line}"),
            }
        }
        Err(said("the client has ended; its error is above"))
    }
}

impl Drop for LineProgram {
    fn drop(&mut self) {
        // Both fail only if the program has ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
