//! The help of every command. An option that commands share is described once.

use crate::page::{cell, keep_part};
use regex::{Captures, Regex};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::process::{Command, Stdio};
use std::sync::LazyLock;

/// An option is common if so many commands have the same text for it.
const COMMON_COMMANDS_MIN: usize = 8;
/// A command refers to an earlier one for their equal options if these have so many words.
const REFERRED_WORDS_MIN: usize = 30;
/// A description is indented by at least so many spaces if it has its own lines.
const DESCRIPTION_INDENT: &str = "          ";

/// The help of a command such as `ottla storage format`.
struct CommandHelp {
    command: String,
    /// The headings under which it lists commands, each with their names and summaries.
    groups: Vec<(String, Vec<(String, String)>)>,
    /// The other lines. An option and its description are one entry.
    entries: Vec<String>,
}

impl CommandHelp {
    fn of(command: &str) -> CommandHelp {
        let mut program = Command::new(env!("CARGO_BIN_EXE_ottla"));
        program.args(command.split(' ').skip(1)).arg("--help").env_clear().stdin(Stdio::null());
        let output = program.output().expect("the program starts");
        assert!(output.status.success(), "{command} has no help");
        let text = String::from_utf8(output.stdout).expect("the help is text");
        let mut help = CommandHelp { command: command.to_owned(), groups: Vec::new(), entries: Vec::new() };
        text.trim_end().split("\n\n").for_each(|paragraph| help.add(paragraph));
        help.entries.retain(|entry| !matches!(flag(entry), Some("--help" | "--version")));
        help
    }

    fn add(&mut self, paragraph: &str) {
        if let Some((heading, list)) = paragraph.split_once(":\n").filter(|_| paragraph.starts_with("Commands")) {
            let rows = list.lines().filter_map(|line| line.trim().split_once("  ")).filter(|(name, _)| *name != "help");
            let rows = rows.map(|(name, summary)| (name.to_owned(), summary.trim().to_owned()));
            return self.groups.push((heading.to_owned(), rows.collect()));
        }
        if !self.entries.is_empty() && !paragraph.starts_with(' ') {
            self.entries.push(String::new());
        }
        for line in paragraph.lines().map(str::trim_end).filter(|line| !line.is_empty()) {
            let is_continued = |last: &&mut String| {
                last.starts_with("Usage:") || (flag(last).is_some() && line.starts_with(DESCRIPTION_INDENT))
            };
            match self.entries.last_mut().filter(is_continued) {
                Some(option) => *option += &format!("\n{line}"),
                None => self.entries.push(line.to_owned()),
            }
        }
    }

    /// Returns this help, followed by those of its commands.
    fn with_commands(self) -> Vec<CommandHelp> {
        let mut names = Vec::from_iter(self.groups.iter().flat_map(|(_, rows)| rows).map(|(name, _)| name));
        names.sort();
        let below = names.iter().flat_map(|name| CommandHelp::of(&format!("{} {name}", self.command)).with_commands());
        let below: Vec<_> = below.collect();
        [self].into_iter().chain(below).collect()
    }

    /// Returns the options that an earlier command has too, apart from the common ones.
    fn repeated<'a>(&'a self, earlier: &CommandHelp, common: &BTreeMap<&str, &str>) -> Vec<&'a str> {
        let is_parent = self.command.rsplit_once(' ').is_some_and(|(parent, _)| parent == earlier.command);
        let options = self.entries.iter().map(String::as_str).filter(|it| flag(it).is_some() && !is_common(it, common));
        let repeated = Vec::from_iter(options.filter(|option| earlier.entries.iter().any(|it| is_same(it, option))));
        if is_parent || words(&repeated) >= REFERRED_WORDS_MIN { repeated } else { Vec::new() }
    }

    /// Leaves out the summary that the overview has, and the lines that say nothing about the command.
    fn section(&self, earlier: &[CommandHelp], common: &BTreeMap<&str, &str>) -> String {
        let shared = Vec::from_iter(self.entries.iter().map(String::as_str).filter(|entry| is_common(entry, common)));
        let models = earlier.iter().rev().map(|model| (model.command.as_str(), self.repeated(model, common)));
        let (model, repeated) = models.max_by_key(|(_, repeated)| words(repeated)).unwrap_or_default();
        let overview = earlier.iter().take(1).flat_map(|all| &all.groups).flat_map(|(_, rows)| rows);
        let usage = format!("Usage: {} [OPTIONS]", self.command);
        let mut left_out = [["Options:", "Arguments:", &usage].as_slice(), &shared, &repeated].concat();
        left_out.extend(overview.map(|(_, summary)| summary.as_str()));
        let own = self.entries.iter().filter(|entry| !entry.is_empty() && !left_out.contains(&entry.as_str()));
        let mut lines = Vec::from_iter(own.map(|entry| without_repeated_names(entry)));
        for (title, options) in [(format!("As in {model}"), &repeated), ("Common".to_owned(), &shared)] {
            let names = Vec::from_iter(options.iter().map(|option| names(option))).join(" ");
            lines.extend((!options.is_empty()).then(|| format!("{title}: {names}")));
        }
        let level = "#".repeat(self.command.split(' ').count().max(2));
        format!("\n{level} {}\n\n```text\n{}\n```\n", self.command, lines.join("\n"))
    }
}

/// Returns the long name, if an entry is an option.
fn flag(entry: &str) -> Option<&str> {
    let is_option = entry.starts_with("  -") || entry.starts_with("      --");
    entry.split_whitespace().take(2).find(|word| is_option && word.starts_with("--"))
}

/// Shortens `--max-bytes <MAX_BYTES>` to `--max-bytes=…`.
fn without_repeated_names(entry: &str) -> String {
    static WITH_VALUE: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"--([\w.-]+) <([\w-]+)>(\.\.\.)?").expect("a pattern"));
    let shortened = |found: &Captures<'_>| {
        let is_repeated = found[1].replace('-', "_").eq_ignore_ascii_case(&found[2].replace('-', "_"));
        if is_repeated && found.get(3).is_none() { format!("--{}=…", &found[1]) } else { found[0].to_owned() }
    };
    WITH_VALUE.replace_all(entry, shortened).into_owned()
}

/// Returns the names of an option, as `-b/--bootstrap-server`.
fn names(option: &str) -> String {
    let short = option.split_whitespace().next().and_then(|word| word.strip_suffix(','));
    Vec::from_iter(short.into_iter().chain(flag(option))).join("/")
}

fn words(options: &[&str]) -> usize {
    options.iter().flat_map(|option| option.split_whitespace()).count()
}

/// Ignores short names. A short help has the description beside the option, and a long one below it.
fn is_same(left: &str, right: &str) -> bool {
    let is_short = |word: &&str| !word.starts_with("--");
    left.split_whitespace().skip_while(is_short).eq(right.split_whitespace().skip_while(is_short))
}

fn is_common(entry: &str, common: &BTreeMap<&str, &str>) -> bool {
    flag(entry).and_then(|name| common.get(name)).is_some_and(|text| is_same(text, entry))
}

/// Returns the most frequent text of each common option, by its name.
fn common_options(all: &[CommandHelp]) -> BTreeMap<&str, &str> {
    let mut texts = BTreeMap::<_, Vec<&str>>::new();
    for (name, entry) in all.iter().flat_map(|help| &help.entries).filter_map(|entry| Some((flag(entry)?, entry))) {
        texts.entry(name).or_default().push(entry);
    }
    let common = texts.into_iter().filter_map(|(name, texts)| {
        let counted = texts.iter().map(|text| (texts.iter().filter(|other| is_same(text, other)).count(), *text));
        counted.max().filter(|(count, _)| *count >= COMMON_COMMANDS_MIN).map(|(_, text)| (name, text))
    });
    common.collect()
}

#[test]
fn commands_are_those_of_the_help() {
    let all = CommandHelp::of("ottla").with_commands();
    assert!(all.len() > 40, "the help lists only {} commands", all.len());
    let mut text = String::new();
    for (heading, rows) in &all[0].groups {
        let _ = write!(text, "\n| {heading} | |\n|---|---|\n");
        for (name, summary) in rows {
            let _ = writeln!(text, "| [`{name}`](#ottla-{name}) | {} |", cell(summary));
        }
    }
    let common = common_options(&all);
    let options =
        Vec::from_iter(common.values().map(|text| format!("      --{}", text.split_once("--").unwrap_or_default().1)))
            .join("\n");
    let _ = write!(text, "\n## Common options\n\n```text\n{}\n```\n", without_repeated_names(&options));
    text.extend(all.iter().enumerate().map(|(index, help)| help.section(&all[..index], &common)));
    keep_part("commands.md", "commands", &text);
}
