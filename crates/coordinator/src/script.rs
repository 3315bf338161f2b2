//! Stories as text: a command, a line of dashes, and the outcome up to the next empty line.
//!
//! `OTTLA_REWRITE_SCRIPTS=1` writes the outcomes into the scripts, to be reviewed as a diff.

use std::collections::BTreeMap;
use std::path::Path;
use std::str::FromStr;

/// One command: `verb key=value … flag`.
pub(crate) struct Words<'a> {
    pub(crate) verb: &'a str,
    values: BTreeMap<&'a str, &'a str>,
}

impl<'a> Words<'a> {
    pub(crate) fn parse(line: &'a str) -> Words<'a> {
        let mut words = line.split_whitespace();
        let verb = words.next().unwrap_or_default();
        let values = words.map(|word| word.split_once('=').unwrap_or((word, ""))).collect();
        Words { verb, values }
    }

    pub(crate) fn has(&self, key: &str) -> bool {
        self.values.contains_key(key)
    }

    pub(crate) fn text(&self, key: &str) -> Option<&'a str> {
        self.values.get(key).copied()
    }

    pub(crate) fn number<T: FromStr>(&self, key: &str) -> Option<T> {
        self.text(key).map(|text| text.parse().unwrap_or_else(|_| panic!("{key}={text} in {}", self.verb)))
    }

    /// Returns the items of a value with commas; none if the key is absent.
    pub(crate) fn list(&self, key: &str) -> impl Iterator<Item = &'a str> + use<'a> {
        self.text(key).unwrap_or_default().split(',').filter(|item| !item.is_empty())
    }
}

/// Runs the script at `path`, below `src`, and compares each outcome. `run` returns the outcome of a command.
#[expect(clippy::disallowed_methods, reason = "scripts are part of the source, not of a node's disk")]
pub(crate) fn check(path: &str, run: impl FnMut(&str) -> String) {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("src").join(path);
    let script = std::fs::read_to_string(&file).unwrap();
    let played = play(&script, run);
    if std::env::var_os("OTTLA_REWRITE_SCRIPTS").is_some() {
        std::fs::write(&file, played).unwrap();
        return;
    }
    for (at, (expected, found)) in script.lines().zip(played.lines()).enumerate() {
        assert_eq!(expected, found, "{path}:{}", at + 1);
    }
    assert_eq!(script, played, "{path}");
}

fn play(script: &str, mut run: impl FnMut(&str) -> String) -> String {
    let mut played = String::new();
    let mut skipping = false;
    for line in script.lines() {
        skipping &= !line.is_empty();
        if skipping {
            continue;
        }
        played.push_str(line);
        played.push('\n');
        if !line.is_empty() && !line.starts_with('#') {
            played.push_str("----\n");
            played.push_str(&run(line));
            skipping = true;
        }
    }
    played
}

/// Declares one test per script in `$folder`. Each runs on a new `$scene`, whose method `run` plays a command.
macro_rules! scripts {
    ($folder:literal, $scene:expr; $($name:ident)*) => {$(
        #[test]
        fn $name() {
            let mut scene = $scene;
            $crate::script::check(concat!($folder, "/", stringify!($name), ".txt"), |line| scene.run(line));
        }
    )*};
}
pub(crate) use scripts;
