//! A command-line tool imports no other tool. What two of them need is a module beside them.

use crate::sources::sources;

/// Returns the names in the paths that begin with `crate::` or `super::`, also those between braces.
fn own_names(code: &str) -> impl Iterator<Item = &str> {
    let starts = code.match_indices("crate::").chain(code.match_indices("super::"));
    let paths = starts.filter_map(|(at, _)| code[at..].split([';', '(']).next());
    paths.flat_map(|path| path.split(|letter: char| letter != '_' && !letter.is_alphanumeric()))
}

#[test]
fn no_tool_imports_another() {
    let (table, others): (Vec<_>, Vec<_>) = sources("tools").into_iter().partition(|source| source.module == "table");
    let rows = table[0].code.split_once("\ntools! {").unwrap().1.lines();
    let tools: Vec<_> =
        rows.filter_map(|row| row.split_once(" => ")?.1.trim_end_matches(',').split_once("::")).collect();
    assert!(tools.contains(&("groups", "consumer_groups")), "the table of tools was not understood: {tools:?}");
    for source in others {
        for (folder, tool) in &tools {
            let is_inside = ["/", ".rs"].iter().any(|end| source.path.contains(&format!("src/{folder}/{tool}{end}")));
            assert!(is_inside || own_names(&source.code).all(|name| name != *tool), "{} imports {tool}", source.path);
        }
    }
}
