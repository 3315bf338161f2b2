//! The rules of share partitions and sessions as text scripts, one for each rule and named after it.
//!
//! A line is a command, and the indented lines after it are its outcome. `OTTLA_REWRITE_SCRIPTS=1` writes the actual
//! outcomes into the scripts, to be reviewed as a diff.
#![expect(clippy::disallowed_methods, reason = "scripts are part of the source, not of a node's disk")]

mod log;
mod partition;
mod sessions;

use std::path::Path;
use std::str::FromStr;

/// The words of a command after its verb: plain ones, and `key=value`.
struct Words<'a>(Vec<&'a str>);

impl<'a> Words<'a> {
    fn plain(&self, index: usize) -> &'a str {
        self.0.iter().filter(|word| !word.contains('=')).nth(index).copied().unwrap_or_default()
    }

    fn has(&self, flag: &str) -> bool {
        self.0.contains(&flag)
    }

    fn pairs(&self) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.0.iter().filter_map(|word| word.split_once('='))
    }

    fn value<T: FromStr>(&self, key: &str) -> Option<T> {
        self.pairs().find(|(name, _)| *name == key).map(|(_, text)| number(text))
    }
}

fn number<T: FromStr>(text: &str) -> T {
    text.parse().unwrap_or_else(|_| panic!("{text} cannot be read"))
}

/// Returns the script with the actual outcome of each command.
fn play(script: &str) -> String {
    let (mut partition, mut sessions) = (partition::Stage::default(), sessions::Stage::default());
    let mut played = String::new();
    for line in script.lines().filter(|line| !line.starts_with(' ')) {
        played.extend([line, "\n"]);
        let mut words = line.split_whitespace();
        let Some(verb) = words.next().filter(|verb| *verb != "#") else { continue };
        let words = Words(words.collect());
        let outcome = match verb.strip_prefix("session-") {
            Some(verb) => sessions.run(verb, &words),
            None => partition.run(verb, &words),
        };
        played.extend(outcome.iter().flat_map(|line| ["    ", line, "\n"]));
    }
    played
}

#[test]
fn every_script_has_the_outcome_that_it_states() {
    let mut faults = Vec::new();
    let scripts = std::fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("src/scripts")).unwrap();
    let paths: Vec<_> = scripts.map(|entry| entry.unwrap().path()).collect();
    assert!(!paths.is_empty());
    for path in paths {
        let script = std::fs::read_to_string(&path).unwrap();
        let played = play(&script);
        if std::env::var_os("OTTLA_REWRITE_SCRIPTS").is_some() {
            std::fs::write(&path, played).unwrap();
        } else if played != script {
            faults.push(format!("{} has this outcome:\n{played}", path.display()));
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}
