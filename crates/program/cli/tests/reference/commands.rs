//! The help of every command. An option that many commands share is described once.

use crate::page::{cell, keep_part};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::process::{Command, Stdio};

/// An option is common if so many commands have the same text for it.
const COMMON_COMMANDS_MIN: usize = 8;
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
            match self.entries.last_mut().filter(|last| flag(last).is_some() && line.starts_with(DESCRIPTION_INDENT)) {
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

    fn section(&self, common: &BTreeMap<&str, &str>) -> String {
        let (shared, mut own): (Vec<_>, Vec<_>) =
            self.entries.iter().map(String::as_str).partition(|entry| common.values().any(|it| is_same(it, entry)));
        while own.pop_if(|last| ["", "Options:"].contains(last)).is_some() {}
        let flags = Vec::from_iter(shared.into_iter().filter_map(flag)).join(" ");
        let shared = if flags.is_empty() { flags } else { format!("\n\nCommon: {flags}") };
        let level = "#".repeat(self.command.split(' ').count().max(2));
        format!("\n{level} {}\n\n```text\n{}{shared}\n```\n", self.command, own.join("\n"))
    }
}

/// Returns the long name, if an entry is an option.
fn flag(entry: &str) -> Option<&str> {
    let is_option = entry.starts_with("  -") || entry.starts_with("      --");
    entry.split_whitespace().take(2).find(|word| is_option && word.starts_with("--"))
}

/// A short help has the description beside the option, and a long one below it.
fn is_same(left: &str, right: &str) -> bool {
    left.split_whitespace().eq(right.split_whitespace())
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
    let options = Vec::from_iter(common.values().copied()).join("\n");
    let _ = write!(
        text,
        "\n## Common options\n\nA command's line `Common:` names those that it takes.\n\n```text\n{options}\n```\n"
    );
    text.extend(all.iter().map(|help| help.section(&common)));
    keep_part("commands.md", "commands", &text);
}
