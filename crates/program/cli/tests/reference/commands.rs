//! The help of every command, as the program prints it.

use crate::page::{cell, keep_part};
use std::fmt::Write as _;
use std::process::{Command, Stdio};

/// A command as the help of its parent lists it.
struct Listed<'a> {
    name: &'a str,
    summary: &'a str,
}

/// Returns the help of a command such as `ottla storage format`.
fn help(command: &str) -> String {
    let mut program = Command::new(env!("CARGO_BIN_EXE_ottla"));
    program.args(command.split(' ').skip(1)).arg("--help").env_clear().stdin(Stdio::null());
    let output = program.output().expect("the program starts");
    assert!(output.status.success(), "{command} has no help");
    String::from_utf8(output.stdout).expect("the help is text")
}

/// Returns the commands that a help lists, under whichever headings.
fn listed(help: &str) -> Vec<Listed<'_>> {
    let entries = help.lines().filter_map(|line| line.strip_prefix("  ")?.split_once("  "));
    let is_name = |name: &str| {
        name.starts_with(|first: char| first.is_ascii_lowercase())
            && !name.contains(' ')
            && !["help", "ottla"].contains(&name)
    };
    entries.filter(|(name, _)| is_name(name)).map(|(name, summary)| Listed { name, summary: summary.trim() }).collect()
}

/// Returns the help as a block of code, without its empty lines between options.
fn block(help: &str) -> String {
    let mut text = "```text\n".to_owned();
    let mut lines = help.trim_end().lines().map(str::trim_end).peekable();
    while let Some(line) = lines.next() {
        if !line.is_empty() || lines.peek().is_some_and(|next| !next.starts_with(' ')) {
            let _ = writeln!(text, "{line}");
        }
    }
    text + "```\n"
}

/// Returns the section of a command, followed by those of its subcommands.
fn section(command: &str) -> String {
    let help = help(command);
    let mut text = format!("\n{} {command}\n\n{}", "#".repeat(command.split(' ').count()), block(&help));
    text.extend(listed(&help).iter().map(|sub| section(&format!("{command} {}", sub.name))));
    text
}

#[test]
fn commands_are_those_of_the_help() {
    let help = help("ottla");
    let mut commands = listed(&help);
    assert!(commands.len() > 40, "the help lists only {} commands", commands.len());
    commands.sort_by_key(|command| command.name);
    let mut text = "| command | purpose |\n|---|---|\n".to_owned();
    for Listed { name, summary } in &commands {
        let _ = writeln!(text, "| [`{name}`](#ottla-{name}) | {} |", cell(summary));
    }
    let _ = write!(text, "\n## ottla\n\n{}", block(&help));
    text.extend(commands.iter().map(|command| section(&format!("ottla {}", command.name))));
    keep_part("commands.md", "commands", &text);
}
