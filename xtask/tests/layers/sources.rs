//! The source files of the workspace, without comments and tests.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// One source file.
pub(crate) struct Source {
    /// Path from the root of the workspace.
    pub(crate) path: String,
    /// Top-level module of its crate that it belongs to.
    pub(crate) module: String,
    /// Its code, without comments and without a module of tests at its end.
    pub(crate) code: String,
}

pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().to_owned()
}

/// Returns the folders of all crates. The public libraries are in `crates`, and the others in its groups.
pub(crate) fn folders() -> Vec<PathBuf> {
    let entries = |folder: &Path| fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect::<Vec<_>>();
    let members = |path: PathBuf| if path.join("Cargo.toml").exists() { vec![path] } else { entries(&path) };
    entries(&root().join("crates")).into_iter().flat_map(members).collect()
}

/// Returns the names of all crates, without `ottla-`.
pub(crate) fn crates() -> Vec<String> {
    let mut names: Vec<String> = folders().iter().map(|path| path.file_name().unwrap().display().to_string()).collect();
    names.sort();
    names
}

fn folder(name: &str) -> PathBuf {
    folders().into_iter().find(|path| path.ends_with(name)).unwrap_or_else(|| panic!("no crate is named {name}"))
}

/// Crates of ours under `[dependencies]` of a crate.
pub(crate) fn dependencies(name: &str) -> BTreeSet<String> {
    let manifest = fs::read_to_string(folder(name).join("Cargo.toml")).unwrap();
    let section = manifest.split("\n[").find(|section| section.starts_with("dependencies]")).unwrap_or("");
    let ours = section.lines().filter_map(|line| line.strip_prefix("ottla-"));
    ours.map(|line| line.split([' ', '=', '.']).next().unwrap().to_owned()).collect()
}

/// Sources of a crate, its tests and generated files left out.
pub(crate) fn sources(name: &str) -> Vec<Source> {
    let base = folder(name).join("src");
    let mut found = Vec::new();
    walk(&base, &base, &mut found);
    found
}

fn walk(base: &Path, folder: &Path, found: &mut Vec<Source>) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let file = path.file_name().unwrap().to_str().unwrap();
        if path.is_dir() {
            if !["tests", "generated"].contains(&file) {
                walk(base, &path, found);
            }
            continue;
        }
        if !file.ends_with(".rs") || file == "tests.rs" {
            continue;
        }
        let inner = path.strip_prefix(base).unwrap();
        let first = inner.components().next().unwrap().as_os_str().to_str().unwrap();
        let text = fs::read_to_string(&path).unwrap();
        found.push(Source {
            path: path.strip_prefix(root()).unwrap().display().to_string(),
            module: first.trim_end_matches(".rs").to_owned(),
            code: code(&text),
        });
    }
}

fn code(text: &str) -> String {
    let before_tests = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
    let lines = before_tests.lines().filter(|line| !line.trim_start().starts_with("//"));
    lines.collect::<Vec<_>>().join("\n")
}
