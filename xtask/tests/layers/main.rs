//! The layers of the house, held as data and checked against the tree: who imports whom, what is pure, who never sees what.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod broker;
#[cfg(all(debug_assertions, target_os = "linux"))]
mod deadline;
mod features;
mod picture;
mod sources;
mod tools;
mod walks;

use sources::{Source, crates, dependencies, sources};
use std::collections::{BTreeMap, BTreeSet};

/// A crate and the crates of ours that it may import.
const IMPORTS: &[(&str, &str)] = &[
    ("java", ""),
    ("host", ""),
    ("wire", ""),
    ("messages", "java wire"),
    ("net", "host"),
    ("auth", "host net wire"),
    ("client", "java host net auth wire messages"),
    ("schema", "java host net wire client"),
    ("registry", "java host net wire messages client web schema"),
    ("streams", "java host net wire messages client"),
    ("connector", "java host net wire client schema"),
    ("connect", "java host net wire messages client logging web schema connector"),
    ("databases", "java host net connector"),
    ("http-sinks", "java host net auth connector"),
    ("mqtt", "host net connector"),
    ("mongodb", "java host net connector"),
    ("web", "java host net auth wire messages client"),
    ("search", "java host wire messages client schema"),
    ("sql", "java host net wire client schema connector search streams"),
    ("proxy", "java host net wire messages client web schema search sql"),
    ("console", "java host net wire messages client metadata web schema search balance mirror backup health sql"),
    ("health", "host net wire messages client metadata balance mirror backup"),
    ("backup", "host wire messages client metadata objects guard mirror"),
    ("balance", "host wire messages client"),
    ("tools", "java host net wire messages client metadata guard schema search balance mirror backup health sql"),
    ("lake", "java host net auth wire messages client web objects guard schema connector balance"),
    ("demo", "client registry streams"),
    ("logging", "host"),
    ("log", "host wire messages"),
    ("metadata", "java host wire messages"),
    ("raft", "host wire messages log metadata"),
    ("replica", "host wire messages log"),
    ("coordinator", "java host wire messages metadata"),
    ("share", "host wire metadata"),
    ("objects", "host net auth"),
    ("guard", "host wire messages client objects"),
    ("tier", "java host wire messages log metadata objects"),
    ("mirror", "java host net wire messages client metadata"),
    (
        "broker",
        "java host net auth wire messages client log metadata raft replica coordinator share guard tier mirror schema",
    ),
];

/// Crates at the top, which may import everything.
const TOP: [&str; 3] = ["cli", "sim", "testing"];

/// Crates, or modules of crates, that neither wait nor look at a clock, a disk, a socket or chance.
const PURE: &[&str] = &[
    "java",
    "wire",
    "auth/kerberos",
    "auth/oauth",
    "auth/sasl",
    "balance/plan",
    "balance/explain",
    "health/findings",
    "health/jobs",
    "health/stop",
    "balance/tiering/standing",
    "registry/record",
    "registry/rest",
    "schema/avro",
    "schema/json",
    "schema/protobuf",
    "registry/store",
    "messages",
    "metadata",
    "raft/state",
    "replica/state",
    "coordinator/group",
    "coordinator/transaction",
    "share",
    "guard/judge",
    "guard/notes",
    "tier/layout",
    "tier/lineage",
    "tier/plan",
    "tier/record",
    "tier/remote_log",
    "tier/restore/found",
    "tier/restore/plan",
    "tier/restore/report",
    "tier/restore/saved",
    "tier/shard",
    "lake/columns",
    "lake/files",
    "lake/format",
    "lake/plan",
    "search/compose",
    "search/display",
    "search/export",
    "search/filter",
    "search/plan",
    "search/sheet",
    "search/value",
    "sql/expression",
    "sql/plan",
    "sql/syntax",
    "sql/types",
    "sql/view",
    "backup/writer/cut",
    "mirror/compare",
    "mirror/plan",
    "connect/assign",
    "connector/data",
    "connect/store",
    "connect/transform",
    "databases/changes/records",
    "databases/changes/snapshot",
];

/// What a pure module may not say.
const IMPURE: [&str; 8] =
    ["async fn", ".await", "std::fs", "std::net", "std::thread", "tokio::", "Instant::now", "SystemTime::now"];

/// A place, and words that may not appear there: the broker opens no file, the log sees no socket, the cores see no request.
const NEVER: [(&str, &[&str]); 5] = [
    ("broker", &["std::fs", "tokio::fs", "File::open"]),
    ("log", &["host::net", "std::net", "Request<"]),
    ("replica", &["ottla_messages::", "Request<"]),
    ("raft/state", &["ottla_messages::", "ottla_log::"]),
    ("broker/api", &["ottla_raft::", "std::time::Instant", "std::time::SystemTime"]),
];

fn words(text: &str) -> BTreeSet<String> {
    text.split_whitespace().map(str::to_owned).collect()
}

/// Returns whether `code` has `word`. A method such as `.awaited()` is not the keyword `.await`.
fn says(code: &str, word: &str) -> bool {
    let is_name = |at: usize| word == ".await" && code[at + word.len()..].starts_with(char::is_alphanumeric);
    code.match_indices(word).any(|(at, _)| !is_name(at))
}

#[test]
fn a_crate_imports_only_what_its_row_names() {
    let table: BTreeMap<&str, BTreeSet<String>> = IMPORTS.iter().map(|(name, row)| (*name, words(row))).collect();
    for name in crates() {
        if TOP.contains(&name.as_str()) {
            continue;
        }
        let row = table.get(name.as_str()).unwrap_or_else(|| panic!("crate {name} has no row in the import table"));
        let extra: Vec<String> = dependencies(&name).difference(row).cloned().collect();
        assert!(extra.is_empty(), "{name} imports {extra:?}, its row allows {row:?}");
    }
}

#[test]
fn no_module_imports_itself_through_others() {
    for name in crates() {
        let edges = module_imports(&name);
        for module in edges.keys() {
            assert!(
                !reaches(&edges, module, module),
                "modules of {name} import each other in a loop through {module}: {:?}",
                edges[module]
            );
        }
    }
}

#[test]
fn pure_modules_touch_nothing_outside() {
    for place in PURE {
        for source in in_place(place) {
            for word in IMPURE {
                assert!(!says(&source.code, word), "{} is pure but says {word}", source.path);
            }
            assert!(!source.code.contains("HashMap::new("), "{} uses a map in random order", source.path);
        }
    }
}

#[test]
fn nobody_sees_what_is_not_theirs() {
    for (place, banned) in NEVER {
        for source in in_place(place) {
            for word in banned {
                assert!(!source.code.contains(word), "{} says {word}, which {place} may not", source.path);
            }
        }
    }
}

#[test]
fn built_in_connectors_use_only_what_other_authors_have() {
    for source in in_place("connect/connectors") {
        for private in ["catalogue", "config", "plugin", "task", "transform", "data::json", "data::date"] {
            assert!(!names(&source.code, private), "{} imports {private}, which is not for authors", source.path);
        }
        assert!(!source.code.contains("ottla_connector::"), "{} imports hidden items", source.path);
    }
}

#[test]
fn versions_are_compared_only_where_layouts_are_known() {
    for name in crates().into_iter().filter(|name| !["wire", "messages", "auth"].contains(&name.as_str())) {
        for source in sources(&name) {
            for sign in ["<", ">", "<=", ">=", "=="] {
                let compared = format!("version {sign} ");
                let found = source
                    .code
                    .match_indices(&compared)
                    .any(|(at, found)| source.code[at + found.len()..].starts_with(|next: char| next.is_ascii_digit()));
                assert!(!found, "{} compares a version with a number; ask for a capability", source.path);
            }
        }
    }
}

#[test]
fn tasks_and_channels_come_from_host() {
    // The demo is written as the programs of users are.
    for name in crates().into_iter().filter(|name| !["host", "cli", "demo"].contains(&name.as_str())) {
        for source in sources(&name) {
            for word in ["tokio::spawn(", "tokio::task::spawn", "unbounded_channel(", "tokio::time::"] {
                assert!(!source.code.contains(word), "{} says {word}, which belongs to host", source.path);
            }
        }
    }
}

/// Sources of a crate (`wire`) or of a module of a crate (`raft/state`).
fn in_place(place: &str) -> Vec<Source> {
    let (name, module) = place.split_once('/').map_or((place, None), |(name, module)| (name, Some(module)));
    let all = sources(name).into_iter();
    let is_in = |source: &Source, module| source.module == module || source.path.contains(&format!("src/{module}/"));
    all.filter(|source| module.is_none_or(|module| is_in(source, module))).collect()
}

/// Top-level module → top-level modules of the same crate that it names.
fn module_imports(name: &str) -> BTreeMap<String, BTreeSet<String>> {
    let all = sources(name);
    let modules: BTreeSet<String> = all.iter().map(|source| source.module.clone()).collect();
    let mut edges: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for source in all.iter().filter(|source| source.module != "lib" && source.module != "main") {
        let named =
            modules.iter().filter(|other| **other != source.module && *other != "lib" && names(&source.code, other));
        edges.entry(source.module.clone()).or_default().extend(named.cloned());
    }
    edges
}

/// Whether code names a top-level module, and not another one whose name only begins alike.
fn names(code: &str, module: &str) -> bool {
    let is_more = |next: char| next == '_' || next.is_ascii_alphanumeric();
    let path = format!("crate::{module}");
    code.match_indices(&path).any(|(at, path)| !code[at + path.len()..].starts_with(is_more))
}

fn reaches(edges: &BTreeMap<String, BTreeSet<String>>, from: &str, to: &str) -> bool {
    let mut seen = BTreeSet::new();
    let mut open = vec![from];
    while let Some(at) = open.pop() {
        for next in edges.get(at).into_iter().flatten() {
            if next == to {
                return true;
            }
            if seen.insert(next.as_str()) {
                open.push(next);
            }
        }
    }
    false
}
