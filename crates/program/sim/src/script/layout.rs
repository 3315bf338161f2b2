//! Finds the commands of a script and writes their outcomes behind them.

type Run<'a> = &'a mut dyn FnMut(&str) -> Option<String>;

/// How a script separates commands from outcomes.
#[derive(Clone, Copy)]
pub enum Layout {
    /// One command, `----`, and its outcome up to an empty line.
    Dashes,
    /// Several commands, `----`, and their outcomes up to an empty line. Without outcomes there are no dashes.
    Paragraphs,
    /// A command begins with `> `, and its outcome follows.
    Prompt,
    /// Outcomes are indented by four spaces.
    Indented,
}

impl Layout {
    /// Returns the script with the outcomes that `run` returns in place of the stated ones.
    pub(super) fn play(self, script: &str, run: Run<'_>) -> String {
        match self {
            Layout::Dashes => dashes(script, run),
            Layout::Paragraphs => {
                let paragraphs = script.split("\n\n").map(str::trim).filter(|text| !text.is_empty());
                paragraphs.map(|text| paragraph(text, run)).collect::<Vec<_>>().join("\n")
            }
            Layout::Prompt => {
                let kept = script.lines().filter(|line| is_comment(line) || line.starts_with("> "));
                kept.map(|line| format!("{line}\n{}", line.strip_prefix("> ").and_then(&mut *run).unwrap_or_default()))
                    .collect()
            }
            Layout::Indented => {
                script.lines().filter(|line| !line.starts_with(' ')).map(|line| indented(line, run)).collect()
            }
        }
    }
}

fn is_comment(line: &str) -> bool {
    line.is_empty() || line.starts_with('#')
}

fn outcome(line: &str, run: Run<'_>) -> Option<String> {
    if is_comment(line) { None } else { run(line) }
}

fn dashes(script: &str, run: Run<'_>) -> String {
    let mut played = String::new();
    let mut lines = script.lines().peekable();
    while let Some(line) = lines.next() {
        played.extend([line, "\n"]);
        if let Some(outcome) = outcome(line, run) {
            played.extend(["----\n", &outcome]);
            while lines.next_if(|line| !line.is_empty()).is_some() {}
        }
    }
    played
}

fn paragraph(text: &str, run: Run<'_>) -> String {
    let commands = text.split_once("----").map_or(text, |(commands, _)| commands).trim_end();
    let outcomes: String = commands.lines().filter_map(|line| outcome(line, run)).collect();
    format!("{commands}\n{}{outcomes}", if outcomes.is_empty() { "" } else { "----\n" })
}

fn indented(line: &str, run: Run<'_>) -> String {
    let outcome = outcome(line, run).unwrap_or_default();
    [line, "\n"].into_iter().chain(outcome.lines().flat_map(|line| ["    ", line, "\n"])).collect()
}
