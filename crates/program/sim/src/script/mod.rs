//! Rules of pure cores as text files: each command is followed by its outcome, and `#` begins a comment.
//!
//! `OTTLA_REWRITE_SCRIPTS=1` writes the actual outcomes into the scripts, to be reviewed as a diff.

mod layout;
#[cfg(test)]
mod tests;
mod words;

pub use layout::Layout;
pub use words::Words;

use std::fs;
use std::path::Path;

const REWRITE: &str = "OTTLA_REWRITE_SCRIPTS";

/// Returns the [`Scripts`] in a folder below the calling crate's `src`. The layout is `Dashes` unless another is named.
#[macro_export]
macro_rules! scripts {
    ($folder:literal) => {
        $crate::scripts!($folder, Dashes)
    };
    ($folder:literal, $layout:ident) => {
        $crate::script::Scripts {
            folder: concat!(env!("CARGO_MANIFEST_DIR"), "/src/", $folder),
            layout: $crate::script::Layout::$layout,
        }
    };
}

/// The files `*.txt` of one folder. Every method panics when a test has failed.
#[derive(Clone, Copy)]
pub struct Scripts {
    /// The absolute path.
    pub folder: &'static str,
    /// How the files separate commands from outcomes.
    pub layout: Layout,
}

/// What a command returns. None is for a command that only prepares the scene.
pub trait Outcome {
    /// Returns the lines, each with its line end.
    fn text(self) -> Option<String>;
}

impl Outcome for String {
    fn text(self) -> Option<String> {
        Some(self)
    }
}

impl Outcome for Option<String> {
    fn text(self) -> Option<String> {
        self
    }
}

impl Outcome for Vec<String> {
    fn text(self) -> Option<String> {
        Some(self.into_iter().map(|line| line + "\n").collect())
    }
}

impl Scripts {
    /// Returns the names of the scripts, sorted and without `.txt`.
    #[must_use]
    pub fn names(self) -> Vec<String> {
        let files = fs::read_dir(self.folder).expect("the folder is part of the source");
        let files = files.map(|file| file.expect("the folder can be read").file_name());
        let mut names: Vec<_> =
            files.filter_map(|file| Some(file.to_str()?.strip_suffix(".txt")?.to_owned())).collect();
        assert!(!names.is_empty(), "{} has no scripts", self.folder);
        names.sort();
        names
    }

    /// Plays every script on a scene of its own.
    pub fn check_all<S, O: Outcome>(self, new_scene: impl Fn() -> S, run: impl Fn(&mut S, &str) -> O) {
        for name in self.names() {
            let mut scene = new_scene();
            self.check(&name, |command| run(&mut scene, command));
        }
    }

    /// Plays one script, and compares what `run` returns for each command with the outcome in the file.
    pub fn check<O: Outcome>(self, name: &str, mut run: impl FnMut(&str) -> O) {
        // The harness shows this line if a command panics.
        println!("playing {name}");
        let path = Path::new(self.folder).join(format!("{name}.txt"));
        let script = fs::read_to_string(&path).expect("the script is part of the source");
        let played = self.layout.play(&script, &mut |command| run(command).text());
        if std::env::var_os(REWRITE).is_some() {
            return fs::write(&path, played).expect("the source can be written");
        }
        assert!(script == played, "{}:{}{REWRITE}=1 accepts the change", path.display(), diff(&script, &played));
    }
}

/// Returns the number of the first line that differs, and both texts from there to their last difference.
fn diff(expected: &str, actual: &str) -> String {
    let same = expected.split('\n').zip(actual.split('\n')).take_while(|(old, new)| old == new).count();
    let mut old: Vec<&str> = expected.split('\n').skip(same).collect();
    let mut new: Vec<&str> = actual.split('\n').skip(same).collect();
    while !old.is_empty() && old.last() == new.last() {
        old.pop();
        new.pop();
    }
    let marked = |mark, lines: &[&str]| lines.iter().map(|line| format!("{mark} {line}\n")).collect::<String>();
    format!("{}\n{}{}", same + 1, marked('-', &old), marked('+', &new))
}
