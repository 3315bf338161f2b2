//! `kafka-run-class`: tools that are called by the name of their Java class.

use super::SCRIPTS;
use std::ffi::OsString;
use std::path::Path;

/// Turns a call of `kafka-run-class` into a call of the class's own script. Other calls stay as they are.
///
/// # Errors
/// The text for a class that is missing or no tool of Kafka.
pub(super) fn as_script(arguments: Vec<OsString>) -> Result<Vec<OsString>, String> {
    if arguments.first().and_then(|first| Path::new(first).file_stem()).is_none_or(|name| name != "kafka-run-class") {
        return Ok(arguments);
    }
    let (mut rest, mut daemon) = (arguments.into_iter().skip(1), None);
    while let Some(word) = rest.next() {
        match &*word.to_string_lossy() {
            "-daemon" => daemon = Some(OsString::from("--daemon")),
            // These name log files and tune the JVM.
            "-name" => drop(rest.next()),
            option if option == "-loggc" || option.starts_with("-X") => {}
            option if option.starts_with("-D") => {
                return Err("kafka-run-class takes -D options from KAFKA_OPTS only.".to_owned());
            }
            class => return Ok([script(class)?.into()].into_iter().chain(daemon).chain(rest).collect()),
        }
    }
    Err("USAGE: kafka-run-class [-daemon] [-name servicename] [-loggc] classname [opts]".to_owned())
}

fn script(class: &str) -> Result<&'static str, String> {
    let is_kafkas = class.starts_with("kafka.") || class.starts_with("org.apache.kafka.");
    let found = SCRIPTS.iter().find(|(.., name)| is_kafkas && class.rsplit('.').next() == *name);
    found.map(|(script, ..)| *script).ok_or_else(|| {
        let known: Vec<&str> = SCRIPTS.iter().filter_map(|(.., name)| *name).collect();
        format!(
            "Could not find or load main class {class}. Ottla runs no Java; of Kafka's classes it has {}.",
            known.join(", ")
        )
    })
}

#[cfg(test)]
mod tests {
    use super::SCRIPTS;
    use crate::arguments::{Command, Unparsed, parse};

    #[test]
    fn classes_of_old_and_new_packages_choose_the_tool() {
        let run = |line: &str| parse(format!("bin/kafka-run-class.sh {line}").split(' ').map(Into::into));
        for class in SCRIPTS.iter().filter_map(|(.., class)| *class) {
            assert!(matches!(run(&format!("org.apache.kafka.tools.{class} --version")), Err(Unparsed::ToolVersion)));
        }
        let offsets = run("kafka.tools.GetOffsetShell --broker-list a:1 -topic a --time -1").unwrap();
        assert!(matches!(offsets.command, Some(Command::Tool(ottla_tools::Tool::GetOffsets(_)))));
        let server = run("-daemon -name kafkaServer -loggc kafka.Kafka server.properties").unwrap();
        assert!(matches!(server.command, Some(Command::Server(_))));
        assert!(matches!(run("com.example.TopicCommand"), Err(Unparsed::NoClass(_))));
    }
}
