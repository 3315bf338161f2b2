//! The list of all that is linked into the program on any of its platforms, with the text of each licence.

use super::binary::FEATURES;
use super::platform::Platform;
use super::shell::{self, run};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Words in the names of files with a licence, in upper case.
const NAMES: [&str; 6] = ["LICENSE", "LICENCE", "COPYING", "COPYRIGHT", "NOTICE", "OFL"];
/// Crates keep the C libraries that they bundle up to this deep.
const DEPTH_MAX: usize = 3;

/// Returns the list, followed by each distinct text with the crates that it belongs to.
pub(crate) fn text(root: &Path) -> Result<String, String> {
    let cargo = |arguments: &[&str], option: &str| {
        let platforms = Platform::ALL.map(|platform| format!("{option}={}", platform.triple()));
        run(Command::new("cargo").args(arguments).args(platforms).arg("--locked").current_dir(root))
    };
    let edges = "--edges=normal,no-proc-macro";
    let tree = cargo(&["tree", "--package=ottla-cli", FEATURES, edges, "--prefix=none"], "--target")?;
    let linked: BTreeSet<String> =
        tree.lines().map(|line| line.split(' ').take(2).collect::<Vec<_>>().join(" ")).collect();
    let metadata = cargo(&["metadata", "--format-version=1"], "--filter-platform")?;
    let metadata: Value = serde_json::from_str(&metadata).map_err(|error| format!("read cargo metadata: {error}"))?;
    let mut list = shell::read(&root.join("packaging/licences.txt"))?;
    let mut texts: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for package in metadata["packages"].as_array().into_iter().flatten() {
        let field = |name: &str| package[name].as_str().unwrap_or_default();
        let name = format!("{} v{}", field("name"), field("version"));
        if !linked.contains(&name) {
            continue;
        }
        if field("license").is_empty() && field("license_file").is_empty() {
            return Err(format!("the crate {name} names no licence"));
        }
        let _ = writeln!(list, "{name}: {}", package["license"].as_str().unwrap_or("see below"));
        for file in files(Path::new(field("manifest_path")).parent().unwrap_or(root), DEPTH_MAX) {
            let bytes = std::fs::read(&file).map_err(|error| format!("read {}: {error}", file.display()))?;
            texts.entry(String::from_utf8_lossy(&bytes).trim().to_owned()).or_default().insert(name.clone());
        }
    }
    for (text, names) in texts {
        let _ = write!(list, "\n==== {}\n\n{text}\n", Vec::from_iter(names).join(", "));
    }
    Ok(list)
}

fn files(dir: &Path, depth: usize) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(dir).into_iter().flatten().flatten() {
        let (path, name) = (entry.path(), entry.file_name().to_string_lossy().to_uppercase());
        if path.is_dir() && depth > 0 {
            found.extend(files(&path, depth - 1));
        } else if path.is_file() && NAMES.iter().any(|word| name.contains(word)) && !name.ends_with(".RS") {
            found.push(path);
        }
    }
    found
}
