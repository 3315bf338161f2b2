//! The picture in `architecture.md` has every crate in its folder, and all imports in it go down or sideways.

use crate::sources::{dependencies, folders, root};
use std::collections::BTreeMap;

/// Returns each crate of the picture with its row, counted from the top, and its path below `crates`.
fn drawn() -> BTreeMap<String, (usize, String)> {
    let page = std::fs::read_to_string(root().join("docs/internals/architecture.md")).unwrap();
    let picture = page.split("```").nth(1).unwrap();
    let mut crates = BTreeMap::new();
    for (row, lines) in picture.split('├').enumerate() {
        for cells in lines.lines().map(|line| line.split('│').collect::<Vec<_>>()).filter(|cells| cells.len() > 1) {
            let folder = cells[0].trim().trim_start_matches("./");
            crates.extend(cells[1].split_whitespace().map(|name| (name.to_owned(), (row, format!("{folder}{name}")))));
        }
    }
    crates
}

#[test]
fn picture_has_each_crate_in_its_folder() {
    let mut drawn: Vec<_> = drawn().into_values().map(|(_, path)| root().join("crates").join(path)).collect();
    let mut found = folders();
    drawn.sort();
    found.sort();
    assert_eq!(drawn, found);
}

#[test]
fn no_crate_imports_one_that_is_drawn_above_it() {
    let drawn = drawn();
    for (name, (row, _)) in &drawn {
        let above: Vec<String> = dependencies(name).into_iter().filter(|other| drawn[other].0 < *row).collect();
        assert!(above.is_empty(), "{name} imports {above:?}, which architecture.md draws above it");
    }
}
