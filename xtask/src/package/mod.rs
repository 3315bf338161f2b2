//! `cargo xtask package`: the tar.gz, the deb, the rpm, the wheel and the npm packages, with checksums and licences.
//! Two builds of a commit with the same profile are equal.

pub(crate) mod archive;
pub(crate) mod binary;
mod for_tests;
mod formats;
pub(crate) mod licences;
mod manual;
mod platform;
pub(crate) mod shell;
mod training;
mod version;

pub use for_tests::test_packages;

use binary::Program;
use for_tests::Contents;
use std::path::{Path, PathBuf};
use std::process::Command;
use training::ProfileChoice;

/// The version of the workspace.
pub(crate) const VERSION: &str = env!("CARGO_PKG_VERSION");

const OPTIONS: &str = "[--binary PATH | --release | --no-training] [--out DIRECTORY]";

/// The options of a task that ships the program.
pub(crate) struct Options {
    /// `--binary`: a program to ship in place of a new build. It is compressed quickly.
    pub(crate) binary: Option<PathBuf>,
    /// None with `--no-training`, which builds the program once and without a profile.
    profile: Option<ProfileChoice>,
    /// `--out`: the folder of the results, as an absolute path.
    pub(crate) out: PathBuf,
}

/// What all formats are made from.
struct Release<'a> {
    root: &'a Path,
    out: PathBuf,
    /// Holds the trees until they are packed.
    work: PathBuf,
    program: Program,
    manual: String,
    licences: String,
    epoch: u64,
    /// The level of gzip.
    level: u8,
}

impl Options {
    /// Reads the words of [`OPTIONS`].
    pub(crate) fn parse(root: &Path, words: &[&str]) -> Result<Options, String> {
        let latest = Some(ProfileChoice::Latest);
        let mut options = Options { binary: None, profile: latest, out: root.join("target/package") };
        let usage = || format!("{}: the options are {OPTIONS}", words.join(" "));
        let absolute = |path: Option<&&str>| {
            let path = path.ok_or_else(usage)?;
            std::path::absolute(path).map_err(|error| format!("find {path:?}: {error}"))
        };
        let mut rest = words.iter();
        while let Some(word) = rest.next() {
            let has_program = options.binary.is_some() || options.profile != latest;
            match *word {
                "--binary" if !has_program => options.binary = Some(absolute(rest.next())?),
                "--release" if !has_program => options.profile = Some(ProfileChoice::OfThisCommit),
                "--no-training" if !has_program => options.profile = None,
                "--out" => options.out = absolute(rest.next())?,
                _ => return Err(usage()),
            }
        }
        Ok(options)
    }

    /// Returns the level of compression.
    fn level(&self) -> u8 {
        if self.binary.is_some() { 1 } else { 9 }
    }
}

impl Release<'_> {
    /// Returns the name of the tar.gz and of its folder.
    fn name() -> String {
        format!("ottla-{VERSION}-linux-{}", std::env::consts::ARCH)
    }
}

/// Builds all packages and returns their checksums and the program's size.
pub fn package(root: &Path, words: &[&str]) -> Result<String, String> {
    let options = Options::parse(root, words)?;
    // A missing program must not show up only after the long build.
    for program in ["objcopy", "dpkg-deb", "rpmbuild", "python3"] {
        shell::run(Command::new(program).arg("--version"))?;
    }
    let wheel_version = &version::for_wheel(VERSION)?;
    let (epoch, licences) = (archive::epoch(root)?, licences::text(root)?);
    let level = options.level();
    let work = options.out.join("package.partial");
    shell::remove(&work)?;
    let program = binary::program(root, &options, &work)?;
    let manual = manual::page(root, &program.stripped)?;
    let contents = Contents {
        root,
        options: &options,
        work: &work,
        program: &program.stripped,
        licences: &licences,
        epoch,
        wheel_version,
    };
    let [wheel, npm, selector] = contents.packages()?;
    let release = Release { root, out: options.out, work, program, manual, licences, epoch, level };
    let (debug, list) = (release.out.join(format!("{}.debug", Release::name())), release.out.join("licences.txt"));
    shell::copy(&release.program.debug, &debug, 0o644)?;
    shell::write(&list, &release.licences, 0o644)?;
    let tree = release.system_tree()?;
    let files = [release.tarball()?, release.rpm(&tree)?, release.deb(&tree)?, wheel, npm, selector, debug, list];
    let names = files.iter().filter_map(|file| file.file_name());
    let sums = shell::run(Command::new("sha256sum").args(names).current_dir(&release.out))?;
    shell::write(&release.out.join("SHA256SUMS"), &sums, 0o644)?;
    let bytes = shell::size(&release.program.stripped)?;
    shell::remove(&release.work)?;
    Ok(format!("{sums}in {}; the program has {bytes} bytes", release.out.display()))
}
