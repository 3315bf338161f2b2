//! The man page: a written head, and the help text of each command.

use super::shell::{self, run};
use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;

/// Returns the page as roff.
pub(super) fn page(root: &Path, program: &Path) -> Result<String, String> {
    let help = run(Command::new(program).arg("--help"))?;
    let mut commands = section("ottla", &help);
    for name in command_names(&help) {
        commands += &section(&format!("ottla {name}"), &run(Command::new(program).args([name, "--help"]))?);
    }
    let page = shell::read(&root.join("packaging/ottla.1"))?;
    Ok(page.replace("@VERSION@", super::VERSION).replace("@COMMANDS@\n", &commands))
}

fn command_names(help: &str) -> impl Iterator<Item = &str> {
    let groups = help.split("\n\n").filter(|paragraph| paragraph.starts_with("Commands"));
    let listed = groups.flat_map(|group| group.lines().skip(1));
    listed.filter_map(|line| line.split_whitespace().next()).filter(|name| *name != "help")
}

/// Keeps the indentation of each line as a hanging indent, so that `man` wraps long lines.
fn section(title: &str, help: &str) -> String {
    let mut text = format!(".SS \"{}\"\n", escaped(title));
    for line in help.lines() {
        let (indent, line) = (line.len() - line.trim_start().len(), line.trim());
        let _ = match line.split_once("  ") {
            _ if line.is_empty() => writeln!(text, ".sp"),
            Some((term, meaning)) => {
                writeln!(text, ".TP\n\\fB{}\\fR\n\\&{}\n.PP", escaped(term), escaped(meaning.trim()))
            }
            None => writeln!(text, ".in +{indent}n\n\\&{}\n.in", escaped(line)),
        };
    }
    text
}

fn escaped(text: &str) -> String {
    let escape = |letter: char| match letter {
        '\\' => "\\e".to_owned(),
        '-' => "\\-".to_owned(),
        _ if letter.is_ascii() => letter.to_string(),
        _ => format!("\\[u{:04X}]", u32::from(letter)),
    };
    text.chars().map(escape).collect()
}

#[cfg(test)]
mod tests {
    use super::{command_names, section};

    #[test]
    fn help_text_cannot_become_a_roff_request() {
        let help = "Usage: x\n\nCommands to run:\n  start  Starts…\n\nCommands to end:\n  stop  Stops\n  help   Prints\n\n.so \\file\n";
        assert_eq!(command_names(help).collect::<Vec<_>>(), ["start", "stop"]);
        let text = section("x", help);
        assert!(text.contains("\\&.so \\efile") && text.contains("\\fBstart\\fR\n\\&Starts\\[u2026]"), "{text}");
    }
}
