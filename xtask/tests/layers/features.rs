//! The tests of every crate use one build of each library.

use crate::sources::{crates, root};
use std::collections::BTreeSet;
use std::process::Command;

/// Returns each library that the tests of the selected packages need, with its features.
fn libraries(selection: &str) -> BTreeSet<String> {
    let mut tree = Command::new(env!("CARGO"));
    tree.args(["tree", "--locked", "--quiet", "--prefix=none", "--format={p} [{f}]"]).args(selection.split(' '));
    let output = tree.current_dir(root()).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout).unwrap();
    text.lines().filter(|line| !line.is_empty()).map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

#[test]
fn tests_of_each_crate_select_the_features_of_the_workspace() {
    let shared = libraries("--workspace");
    for name in crates() {
        let own = libraries(&format!("--package=ottla-{name}"));
        let others: Vec<&String> = own.difference(&shared).collect();
        assert!(
            others.is_empty(),
            "the tests of {name} compile {others:?} again; add their missing features to xtask/features/Cargo.toml"
        );
    }
}

#[test]
fn tests_reuse_the_build_of_the_program() {
    // Macros and build scripts have libraries of their own, which can hide a difference.
    for edges in ["", " --edges=no-build,no-proc-macro"] {
        let shared = libraries(&format!("--workspace{edges}"));
        let program = libraries(&format!("--edges=no-dev{edges}"));
        let others: Vec<&String> = program.difference(&shared).collect();
        assert!(others.is_empty(), "the tests compile {others:?} again; select their features in the manifest of cli");
    }
}
