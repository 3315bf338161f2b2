//! What the author of a scenario wrote, and what Kafka Streams wrote below it.

use crate::judge::text::tokens;
use std::collections::BTreeMap;

/// Marks of the lines that Kafka Streams writes.
const WRITTEN: &str = "<~*%!:=";

/// A scenario's file.
#[derive(Default)]
pub(crate) struct Scenario {
    pub(crate) head: Vec<String>,
    pub(crate) settings: Vec<(String, String)>,
    pub(crate) statements: Vec<Statement>,
    pub(crate) inputs: Vec<String>,
}

/// `NAME… = HEAD .OPERATOR .OPERATOR`.
pub(crate) struct Statement {
    pub(crate) names: Vec<String>,
    pub(crate) chain: Vec<Operator>,
}

/// One operator of a statement: `.join orders $v+$o within=10 store=pairs`.
#[derive(Clone, Debug)]
pub(crate) struct Operator {
    pub(crate) name: String,
    pub(crate) words: Vec<String>,
    pub(crate) options: BTreeMap<String, String>,
}

impl Scenario {
    pub(crate) fn parse(text: &str) -> Scenario {
        let mut scenario = Scenario::default();
        let mut statements: Vec<Vec<String>> = Vec::new();
        for line in text.lines() {
            if line.starts_with('>') {
                scenario.inputs.push(line.to_owned());
            } else if !line.starts_with(|mark| WRITTEN.contains(mark)) {
                scenario.head.push(line.to_owned());
                scenario.read(&tokens(line), &mut statements);
            }
        }
        while scenario.head.last().is_some_and(String::is_empty) {
            scenario.head.pop();
        }
        scenario.statements = statements.iter().map(|words| Statement::new(words)).collect();
        scenario
    }

    /// A line that begins with an operator goes on with the statement above it.
    fn read(&mut self, tokens: &[String], statements: &mut Vec<Vec<String>>) {
        match tokens {
            [] => {}
            [first, ..] if first.starts_with('#') => {}
            [first, key, value] if first == "set" => self.settings.push((key.clone(), value.clone())),
            [first, ..] if first.starts_with('.') => {
                statements.last_mut().expect("an operator follows a head").extend_from_slice(tokens);
            }
            _ => statements.push(tokens.to_vec()),
        }
    }

    /// Whether all that its operators know is in stores. Those that compare stream time begin anew with it after a restart, as in
    /// Kafka Streams: they take late records, or emit rows later.
    pub(crate) fn keeps_all_in_stores(&self) -> bool {
        let forgets = |operator: &Operator| {
            let waits =
                ["within", "grace", "logged", "stream", "clock"].iter().any(|name| operator.option(name).is_some());
            waits || ["windowed_by", "suppress"].contains(&operator.name.as_str())
        };
        !self.statements.iter().flat_map(|statement| &statement.chain).any(forgets)
    }

    /// Whether a statement makes this store for processors, as `NAME = store NAME` does, and its rows have no time of their own.
    pub(crate) fn declares(&self, store: &str) -> bool {
        let is_store = |head: &Operator| ["store", "window_store", "global_store"].contains(&head.name.as_str());
        let makes = |head: &Operator| is_store(head) && head.words[0] == store;
        self.statements.iter().any(|statement| makes(&statement.chain[0]))
    }
}

impl Statement {
    fn new(words: &[String]) -> Statement {
        let first = words.iter().position(|word| word.starts_with('.')).unwrap_or(words.len());
        let equals = words[..first].iter().position(|word| word == "=");
        let names = words[..equals.unwrap_or(0)].to_vec();
        let mut chain: Vec<Operator> = Vec::new();
        for word in &words[equals.map_or(0, |at| at + 1)..] {
            match (chain.last_mut(), word.split_once('=')) {
                (Some(last), Some((option, value))) if is_option(option) => {
                    last.options.insert(option.to_owned(), value.to_owned());
                }
                (Some(last), _) if !word.starts_with('.') => last.words.push(word.clone()),
                _ => chain.push(Operator::new(word.trim_start_matches('.'))),
            }
        }
        Statement { names, chain }
    }
}

fn is_option(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_lowercase())
}

impl Operator {
    fn new(name: &str) -> Operator {
        Operator { name: name.to_owned(), words: Vec::new(), options: BTreeMap::new() }
    }

    pub(crate) fn option(&self, name: &str) -> Option<&str> {
        self.options.get(name).map(String::as_str)
    }

    /// Returns an option in milliseconds, or 0.
    pub(crate) fn time(&self, name: &str) -> std::time::Duration {
        let millis = self.option(name).map_or(0, |text| text.parse().expect("times are milliseconds"));
        std::time::Duration::from_millis(millis)
    }
}
