//! The wheel and the npm packages, which carry the program to the tests of Python and Node.

use super::platform::Platform;
use super::shell::{self, run};
use super::{Options, VERSION, archive, binary, licences, version};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::process::Command;

/// What these packages are made from.
pub(super) struct Contents<'a> {
    pub(super) root: &'a Path,
    pub(super) options: &'a Options,
    pub(super) work: &'a Path,
    pub(super) program: &'a Path,
    pub(super) licences: &'a str,
    pub(super) epoch: u64,
    pub(super) wheel_version: &'a str,
}

/// Builds only these packages, and returns their paths. A program for macOS is packed on Linux too.
pub fn test_packages(root: &Path, words: &[&str]) -> Result<String, String> {
    let options = Options::parse(root, words)?;
    run(Command::new("python3").arg("--version"))?;
    let wheel_version = &version::for_wheel(VERSION)?;
    let epoch = archive::epoch(root)?;
    let licences = licences::text(root)?;
    let work = options.out.join("test-packages.partial");
    shell::remove(&work)?;
    let program = match options.binary.as_deref() {
        // The binutils of Linux cannot strip it.
        Some(given) if Platform::of(given)?.is_macos => given.to_owned(),
        Some(_) | None => binary::program(root, &options, &work)?.stripped,
    };
    let contents =
        Contents { root, options: &options, work: &work, program: &program, licences: &licences, epoch, wheel_version };
    let paths = contents.packages()?.map(|path| path.display().to_string()).join("\n");
    shell::remove(&work)?;
    Ok(paths)
}

impl Contents<'_> {
    /// Writes the wheel, the npm package of the program's platform, and the npm package that selects a platform.
    pub(super) fn packages(&self) -> Result<[PathBuf; 3], String> {
        let platform = Platform::of(self.program)?;
        Ok([self.wheel(platform)?, self.npm_of_platform(platform)?, self.npm_selector()?])
    }

    /// The program is the wheel's script, so the command `ottla` starts no interpreter.
    fn wheel(&self, platform: Platform) -> Result<PathBuf, String> {
        let version = self.wheel_version;
        let source = self.root.join("packaging/python");
        let tree = self.work.join("wheel");
        let info = tree.join(format!("ottla-{version}.dist-info"));
        for file in ["ottla/__init__.py", "ottla/fixtures.py", "ottla/py.typed"] {
            shell::copy(&source.join(file), &tree.join(file), 0o644)?;
        }
        shell::copy(self.program, &tree.join(format!("ottla-{version}.data/scripts/ottla")), 0o755)?;
        shell::copy(&source.join("entry_points.txt"), &info.join("entry_points.txt"), 0o644)?;
        shell::write(
            &info.join("METADATA"),
            shell::read(&source.join("METADATA"))?.replace("@VERSION@", version),
            0o644,
        )?;
        shell::write(&info.join("licenses/licences.txt"), self.licences, 0o644)?;
        // The shipped program is static, so it runs with any C library. A given one may need those of this machine.
        let is_portable = self.options.binary.is_none() || platform.is_macos;
        let platforms = if is_portable { platform.portable_wheel_tags() } else { vec![platform.wheel_tag("linux")] };
        let head = "Wheel-Version: 1.0\nGenerator: xtask\nRoot-Is-Purelib: false\n".to_owned();
        let text = platforms.iter().fold(head, |text, platform| format!("{text}Tag: py3-none-{platform}\n"));
        shell::write(&info.join("WHEEL"), text, 0o644)?;
        let file = self.options.out.join(format!("ottla-{version}-py3-none-{}.whl", platforms.join(".")));
        run(Command::new("python3")
            .args([&source.join("pack.py"), &tree, &file])
            .arg(self.options.level().to_string()))?;
        Ok(file)
    }

    /// This package is whole, so it also works if it is installed alone under the name `ottla`.
    fn npm_of_platform(&self, platform: Platform) -> Result<PathBuf, String> {
        let name = format!("npm-{}", platform.node_name());
        let tree = self.work.join(&name).join("package");
        shell::copy(self.program, &tree.join("bin/ottla"), 0o755)?;
        shell::write(&tree.join("licences.txt"), self.licences, 0o644)?;
        let fields = json!({
            "name": npm_name(platform),
            "bin": { "ottla": "bin/ottla" },
            "os": [platform.node_os()],
            "cpu": [platform.node_cpu()],
        });
        self.npm(&name, "index.js", fields)
    }

    fn npm_selector(&self) -> Result<PathBuf, String> {
        let platforms: Value = Platform::ALL.into_iter().map(|platform| (npm_name(platform), VERSION)).collect();
        self.npm("npm", "select.js", json!({ "optionalDependencies": platforms }))
    }

    /// Packs the folder `name` for `npm install`, with `script` as its `index.js` and more `fields` in its manifest.
    fn npm(&self, name: &str, script: &str, mut fields: Value) -> Result<PathBuf, String> {
        let source = self.root.join("packaging/node");
        let outer = self.work.join(name);
        let tree = outer.join("package");
        shell::copy(&source.join(script), &tree.join("index.js"), 0o644)?;
        for file in ["index.d.ts", "README.md"] {
            shell::copy(&source.join(file), &tree.join(file), 0o644)?;
        }
        let manifest = shell::read(&source.join("package.json"))?;
        let mut manifest: Value = manifest.parse().map_err(|error| format!("read package.json: {error}"))?;
        manifest["version"] = json!(VERSION);
        for (field, value) in fields.as_object_mut().into_iter().flatten() {
            manifest[field] = value.take();
        }
        shell::write(&tree.join("package.json"), format!("{manifest:#}\n"), 0o644)?;
        archive::settle(&outer, self.epoch)?;
        let plain = self.work.join(format!("{name}.tar"));
        archive::tar(&outer, &plain, self.epoch)?;
        let file = self.options.out.join(format!("ottla-{VERSION}-{name}.tgz"));
        shell::copy(&archive::gzip(&plain, self.options.level())?, &file, 0o644)?;
        Ok(file)
    }
}

fn npm_name(platform: Platform) -> String {
    format!("@ottla/{}", platform.node_name())
}
