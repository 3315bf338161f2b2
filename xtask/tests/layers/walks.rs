//! The pages that explain the code name only crates, files and functions that exist.

use crate::sources::{Source, crates, root, sources};
use std::collections::BTreeSet;
use std::fs;

/// A text between backticks.
struct Quote<'a> {
    text: &'a str,
    /// The quote before it, if only an arrow stands between them.
    after: Option<&'a str>,
}

/// The sources of all crates, and every word in their code.
struct Tree {
    sources: Vec<Source>,
    words: BTreeSet<String>,
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric() && letter != '_').filter(|word| !word.is_empty())
}

fn defines(code: &str, name: &str) -> bool {
    words(code).zip(words(code).skip(1)).any(|(kind, word)| word == name && ["fn", "struct", "enum"].contains(&kind))
}

fn quotes(page: &str) -> Vec<Quote<'_>> {
    let prose = page.split("```").step_by(2);
    let pieces: Vec<Vec<&str>> = prose.map(|part| part.split('`').collect()).collect();
    let mut quotes = Vec::new();
    for pieces in &pieces {
        for at in (1..pieces.len()).step_by(2) {
            let after = (at > 1 && pieces[at - 1].trim() == "→").then(|| pieces[at - 2]);
            quotes.push(Quote { text: pieces[at], after });
        }
    }
    quotes
}

impl Tree {
    fn read() -> Tree {
        let sources: Vec<Source> = crates().iter().flat_map(|name| sources(name)).collect();
        let words = sources.iter().flat_map(|source| words(&source.code)).map(str::to_owned).collect();
        Tree { sources, words }
    }

    /// Returns the files whose paths end with `path`. A page may leave out `src/`.
    fn files(&self, path: &str) -> Vec<&Source> {
        let end = format!("/{}", path.replace("src/", ""));
        self.sources.iter().filter(|source| source.path.replace("src/", "").ends_with(&end)).collect()
    }

    /// Returns what is wrong with a quote. Settings, topics and other texts that are no names of code are right.
    fn fault(&self, Quote { text, after }: &Quote<'_>) -> Option<String> {
        if text.ends_with(".rs") {
            return self.files(text).is_empty().then(|| format!("no file is named {text}"));
        }
        if let Some(file) = after.filter(|file| file.ends_with(".rs")) {
            let name = words(text).last()?;
            if !self.files(file).iter().any(|source| defines(&source.code, name)) {
                return Some(format!("{file} does not define {name}"));
            }
        }
        let is_name = text.contains("::") || text.ends_with("()") || words(text).eq([*text]) && !text.starts_with('_');
        let unknown = words(text).find(|word| is_name && !self.words.contains(*word))?;
        Some(format!("no source has the name {unknown} of {text}"))
    }

    fn faults(&self, page: &str) -> Vec<String> {
        quotes(page).iter().filter_map(|quote| self.fault(quote)).collect()
    }
}

#[test]
fn files_and_functions_of_the_walks_exist() {
    let tree = Tree::read();
    let mut faults = Vec::new();
    for entry in fs::read_dir(root().join("docs/internals/walks")).unwrap() {
        let path = entry.unwrap().path();
        let found = tree.faults(&fs::read_to_string(&path).unwrap());
        faults.extend(found.iter().map(|fault| format!("{}: {fault}", path.file_name().unwrap().display())));
    }
    assert!(faults.is_empty(), "the walks are stale:\n{}", faults.join("\n"));
    let planted = "`broker/gone.rs`, `wire/batch/valid.rs` → `ValidBatch::handle` and `peer.vanished()`";
    assert_eq!(tree.faults(planted).len(), 3);
}

/// Each rule of the Rust client names files of the crate, and the tests that they have for it.
#[test]
fn rules_of_the_rust_client_have_the_tests_that_the_page_names() {
    let page = fs::read_to_string(root().join("docs/internals/testing.md")).expect("the page exists");
    let part = page.split("## Rules of the Rust client").nth(1).expect("the page has the part");
    let rows =
        part.lines().skip_while(|line| !line.starts_with("|---")).skip(1).take_while(|line| line.starts_with('|'));
    let mut count = 0;
    for row in rows {
        let mut source = None;
        for name in row.split('`').skip(1).step_by(2) {
            if name.contains('/') {
                let path = root().join("crates/client").join(name);
                source = Some(fs::read_to_string(path).unwrap_or_else(|error| panic!("{name}: {error}")));
            } else {
                let test = format!("fn {name}(");
                assert!(source.as_ref().is_some_and(|source| source.contains(&test)), "no test {name} for {row}");
            }
        }
        assert!(source.is_some(), "nothing proves {row}");
        count += 1;
    }
    assert!(count >= 18, "rules are missing");
}

#[test]
fn picture_of_the_house_has_each_crate_once() {
    let page = fs::read_to_string(root().join("docs/internals/architecture.md")).unwrap();
    let picture = page.split("```").nth(1).unwrap();
    let rooms = picture.split('│').skip(1).flat_map(|room| room.lines().next().unwrap_or_default().split_whitespace());
    let mut shown: Vec<&str> = rooms.filter(|word| word.is_ascii()).collect();
    shown.sort_unstable();
    assert_eq!(shown, crates());
}
