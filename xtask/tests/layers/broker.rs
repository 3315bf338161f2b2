//! The shape of the broker: its files import each other in no circle, and its request context is a few handles.

use crate::reaches;
use crate::sources::sources;
use std::collections::{BTreeMap, BTreeSet};

/// The names in a path such as `api::table::TABLE`.
type ItemPath = Vec<String>;
/// The paths in each file's code, by the module of the file.
type Files = BTreeMap<ItemPath, Vec<ItemPath>>;

const CONTEXT: &str = "api/context.rs";

#[test]
fn the_broker_has_at_most_fifteen_modules() {
    let modules: BTreeSet<String> =
        sources("broker").into_iter().map(|source| source.module).filter(|name| name != "lib").collect();
    assert!(modules.len() <= 15, "put new code into the folder of its feature: {modules:?}");
}

#[test]
fn the_request_context_has_at_most_eight_fields_and_no_logic() {
    let all = sources("broker");
    let context = &all.iter().find(|source| source.path.ends_with(CONTEXT)).unwrap().code;
    let body = context.split("struct RequestContext {").nth(1).unwrap().split('}').next().unwrap();
    let fields = body.lines().filter(|line| line.contains(": ")).count();
    assert!((1..=8).contains(&fields), "RequestContext has {fields} fields: put new state into one of its handles");
    assert!(
        context.matches("fn ").count() == 1 && context.contains("fn new("),
        "context.rs may only build the context"
    );
    for source in all.iter().filter(|source| !source.path.ends_with(CONTEXT)) {
        let extends = ["impl RequestContext", "for RequestContext"].iter().any(|words| source.code.contains(words));
        assert!(!extends, "{} gives RequestContext methods: put them on the handle that owns the state", source.path);
    }
}

#[test]
fn files_of_the_broker_import_each_other_in_no_circle() {
    let all = sources("broker");
    let files = all.iter().map(|source| (source.path.split_once("/src/").unwrap().1, source.code.as_str()));
    assert_eq!(in_circles(files), [""; 0], "move what these files share into a file below them");
}

#[test]
fn a_circle_is_found_through_groups_re_exports_and_macros() {
    let files = [
        ("a/mod.rs", "use one::One; struct Own;"),
        ("a/one.rs", "use crate::{b::{self, B}};"),
        ("a/part.rs", "use super::Own;"),
        ("b.rs", "crate::c::$api::handle()"),
        ("c/two.rs", "use crate::a::One;"),
    ];
    assert_eq!(in_circles(files.into_iter()), ["a", "a::one", "b", "c::two"]);
}

/// Returns the modules that import themselves through others. A file is a part of the modules around it, so it may use the
/// items that these define.
fn in_circles<'a>(sources: impl Iterator<Item = (&'a str, &'a str)>) -> Vec<String> {
    let files: Files = sources.map(|(file, code)| (module_of(file), paths(code))).collect();
    let mut edges: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for (module, paths) in &files {
        let imported = paths.iter().flat_map(|path| defining_files(&files, module, path));
        let others = imported.filter(|other| !module.starts_with(other));
        edges.insert(module.join("::"), others.map(|other| other.join("::")).collect());
    }
    edges.keys().filter(|module| reaches(&edges, module, module)).cloned().collect()
}

fn module_of(file: &str) -> ItemPath {
    let names = file.trim_end_matches(".rs").split('/');
    names.filter(|name| !["mod", "lib"].contains(name)).map(str::to_owned).collect()
}

/// Returns the paths in `code`. A group such as `a::{b, c}` gives one path for each member.
fn paths(code: &str) -> Vec<ItemPath> {
    let mut found = Vec::new();
    let mut groups: Vec<ItemPath> = Vec::new();
    let mut path = ItemPath::new();
    let mut rest = code;
    while let Some(next) = rest.chars().next() {
        let name = rest.find(|sign: char| !sign.is_alphanumeric() && sign != '_' && sign != '$').unwrap_or(rest.len());
        let length = if name > 0 {
            path.push(rest[..name].to_owned());
            name
        } else if rest.starts_with("::{") {
            groups.push(std::mem::take(&mut path));
            3
        } else if rest.starts_with("::") {
            2
        } else {
            let whole = [groups.concat(), std::mem::take(&mut path)].concat();
            found.extend(Some(whole).filter(|whole| whole.len() > 1));
            if next == '}' {
                groups.pop();
            }
            next.len_utf8()
        };
        rest = &rest[length..];
    }
    found
}

/// Returns the files that define or re-export what `path` names in `module`. A macro's variable stands for any module.
fn defining_files(files: &Files, module: &[String], path: &[String]) -> Vec<ItemPath> {
    let up = path.iter().take_while(|name| *name == "super").count();
    let whole = match path[0].as_str() {
        "crate" => path[1..].to_vec(),
        _ => [&module[..module.len().saturating_sub(up)], &path[up..]].concat(),
    };
    let is_in = |file: &&ItemPath| {
        file.len() <= whole.len() && file.iter().zip(&whole).all(|(own, name)| own == name || name.starts_with('$'))
    };
    let depth = files.keys().filter(is_in).map(Vec::len).max().unwrap_or(0);
    let innermost = files.keys().filter(is_in).filter(|file| file.len() == depth && *file != module);
    let mut found = Vec::new();
    for file in innermost {
        let import = files[file].iter().find(|import| import.last() == whole.get(depth));
        found.extend(import.into_iter().flat_map(|import| defining_files(files, file, import)));
        found.push(file.clone());
    }
    found
}
