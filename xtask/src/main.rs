//! `cargo xtask`: development tasks of the workspace.
#![forbid(unsafe_code)]

use std::env;
use std::path::Path;
use std::process::{Command, ExitCode};
use xtask::{convert, generate, image, java, package, soak};

const USAGE: &str = "cargo xtask convert PATH          definitions from Kafka's schema JSON below PATH
cargo xtask convert --check PATH  compare the definitions with the schemas, prose left out
cargo xtask generate              Rust of every message from the definitions
cargo xtask docs                  the generated parts of docs/reference
cargo xtask java [--check]        the jar that runs Java plug-ins, from its source
cargo xtask package [--binary PATH | --release | --no-training] [--out DIRECTORY]
                                  the tar.gz, the deb, the rpm, the wheel and the npm packages, in target/package
cargo xtask test-packages [--binary PATH | --release | --no-training] [--out DIRECTORY]
                                  only the wheel and the npm packages
cargo xtask image [--java] [--binary PATH | --release | --no-training] [--out DIRECTORY]
                                  the container image, or its variant with Java, in target/package
cargo xtask soak [--unoptimized | --binary NAME=PATH] [--hours N] [SUITE...]
                                  these suites, or all without a result for this commit; see docs/internals/results.md";

/// Runs the tests that check the generated parts of `docs/`, and has them write those parts instead.
fn docs(root: &Path) -> Result<String, String> {
    let mut command = Command::new("cargo");
    command.args(["test", "-q", "--package=ottla-cli", "--features=mongodb", "--test=reference"]);
    let ended = command.current_dir(root).env("OTTLA_REWRITE_DOCS", "1").status();
    if !ended.map_err(|error| error.to_string())?.success() {
        return Err("the reference is not written".to_owned());
    }
    soak::write_page(root)?;
    Ok("the reference is written".to_owned())
}

fn main() -> ExitCode {
    let words: Vec<String> = env::args().skip(1).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    // Clones may share a target folder, so another one may have compiled this program.
    let own = env::var_os("CARGO_MANIFEST_DIR").unwrap_or_else(|| env!("CARGO_MANIFEST_DIR").into());
    let root = Path::new(&own).parent().unwrap_or(Path::new("."));
    let done = match words.as_slice() {
        ["convert", "--check", path] => {
            convert::check(Path::new(path), root).map(|count| format!("{count} messages are equal"))
        }
        ["convert", path] => convert::convert(Path::new(path), root).map(|count| format!("{count} messages converted")),
        ["generate"] => generate::write(root).map(|count| format!("{count} files written")),
        ["docs"] => docs(root),
        ["java"] => java::write(root),
        ["java", "--check"] => java::check(root),
        ["image", options @ ..] => image::image(root, options),
        ["package", options @ ..] => package::package(root, options),
        ["test-packages", options @ ..] => package::test_packages(root, options),
        ["soak", words @ ..] => soak::soak(root, words),
        _ => Err(USAGE.to_owned()),
    };
    match done {
        Ok(said) => println!("{said}"),
        Err(why) => {
            eprintln!("{why}");
            return ExitCode::FAILURE;
        }
    }
    ExitCode::SUCCESS
}
