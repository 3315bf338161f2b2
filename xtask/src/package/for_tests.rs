//! The wheel and the npm package, which carry the program to the tests of Python and Node.

use super::shell::{self, run};
use super::{Options, VERSION, archive, binary, licences};
use serde_json::{Value, json};
use std::env::consts::ARCH;
use std::path::{Path, PathBuf};
use std::process::Command;

/// What both packages are made from.
pub(super) struct Contents<'a> {
    pub(super) root: &'a Path,
    pub(super) options: &'a Options,
    pub(super) work: &'a Path,
    pub(super) program: &'a Path,
    pub(super) licences: &'a str,
    pub(super) epoch: u64,
}

/// Builds only these two packages, and returns their paths.
pub fn test_packages(root: &Path, words: &[&str]) -> Result<String, String> {
    let options = Options::parse(root, words)?;
    run(Command::new("python3").arg("--version"))?;
    let epoch = archive::epoch(root)?;
    let licences = licences::text(root)?;
    let work = options.out.join("test-packages.partial");
    shell::remove(&work)?;
    let program = binary::program(root, options.binary.as_deref(), &work)?.stripped;
    let contents = Contents { root, options: &options, work: &work, program: &program, licences: &licences, epoch };
    let paths = format!("{}\n{}", contents.wheel()?.display(), contents.npm()?.display());
    shell::remove(&work)?;
    Ok(paths)
}

impl Contents<'_> {
    /// Writes the wheel. The program is its script, so the command `ottla` starts no interpreter.
    pub(super) fn wheel(&self) -> Result<PathBuf, String> {
        let source = self.root.join("packaging/python");
        let tree = self.work.join("wheel");
        let info = tree.join(format!("ottla-{VERSION}.dist-info"));
        for file in ["ottla/__init__.py", "ottla/fixtures.py", "ottla/py.typed"] {
            shell::copy(&source.join(file), &tree.join(file), 0o644)?;
        }
        shell::copy(self.program, &tree.join(format!("ottla-{VERSION}.data/scripts/ottla")), 0o755)?;
        shell::copy(&source.join("entry_points.txt"), &info.join("entry_points.txt"), 0o644)?;
        shell::write(
            &info.join("METADATA"),
            shell::read(&source.join("METADATA"))?.replace("@VERSION@", VERSION),
            0o644,
        )?;
        shell::write(&info.join("licenses/licences.txt"), self.licences, 0o644)?;
        // The shipped program is static, so it runs with any C library. A given one may need those of this machine.
        let systems = if self.options.binary.is_some() { &["linux"][..] } else { &["manylinux2014", "musllinux_1_1"] };
        let platforms: Vec<String> = systems.iter().map(|system| format!("{system}_{ARCH}")).collect();
        let head = "Wheel-Version: 1.0\nGenerator: xtask\nRoot-Is-Purelib: false\n".to_owned();
        let text = platforms.iter().fold(head, |text, platform| format!("{text}Tag: py3-none-{platform}\n"));
        shell::write(&info.join("WHEEL"), text, 0o644)?;
        let file = self.options.out.join(format!("ottla-{VERSION}-py3-none-{}.whl", platforms.join(".")));
        run(Command::new("python3")
            .args([&source.join("pack.py"), &tree, &file])
            .arg(self.options.level().to_string()))?;
        Ok(file)
    }

    /// Writes the archive for `npm install`.
    pub(super) fn npm(&self) -> Result<PathBuf, String> {
        let source = self.root.join("packaging/node");
        let outer = self.work.join("npm");
        let tree = outer.join("package");
        for file in ["index.js", "index.d.ts"] {
            shell::copy(&source.join(file), &tree.join(file), 0o644)?;
        }
        shell::copy(self.program, &tree.join("bin/ottla"), 0o755)?;
        shell::write(&tree.join("licences.txt"), self.licences, 0o644)?;
        let cpu = ARCH.replace("x86_64", "x64").replace("aarch64", "arm64");
        let manifest = shell::read(&source.join("package.json"))?;
        let mut manifest: Value = manifest.parse().map_err(|error| format!("read package.json: {error}"))?;
        manifest["version"] = json!(VERSION);
        manifest["cpu"] = json!([cpu]);
        shell::write(&tree.join("package.json"), format!("{manifest:#}\n"), 0o644)?;
        archive::settle(&outer, self.epoch)?;
        let plain = self.work.join("npm.tar");
        archive::tar(&outer, &plain, self.epoch)?;
        let file = self.options.out.join(format!("ottla-{VERSION}-npm-linux-{cpu}.tgz"));
        shell::copy(&archive::gzip(&plain, self.options.level())?, &file, 0o644)?;
        Ok(file)
    }
}
