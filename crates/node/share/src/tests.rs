//! The rules of share partitions and sessions as text scripts, one for each rule and named after it.
//!
//! A line is a command, and the indented lines after it are its outcome.

mod log;
mod partition;
mod sessions;

use ottla_sim::script::Words;
use std::str::FromStr;

fn number<T: FromStr>(text: &str) -> T {
    text.parse().unwrap_or_else(|_| panic!("{text} cannot be read"))
}

#[derive(Default)]
struct Scene {
    partition: partition::Stage,
    sessions: sessions::Stage,
}

impl Scene {
    fn run(&mut self, line: &str) -> Vec<String> {
        let words = Words::parse(line);
        match words.verb.strip_prefix("session-") {
            Some(verb) => self.sessions.run(verb, &words),
            None => self.partition.run(words.verb, &words),
        }
    }
}

#[test]
fn every_script_has_the_outcome_that_it_states() {
    ottla_sim::scripts!("scripts", Indented).check_all(Scene::default, Scene::run);
}
