//! Measures the profile by which the compiler optimizes the program, and puts the code that runs most side by side.
//!
//! A broker runs hundreds of short functions between two system calls, so misses of the instruction cache take much of its time.

use super::shell::run;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The profile by which a build is optimized.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum ProfileChoice {
    /// The default. Training needs a second build of the whole program, and the hot code seldom changes.
    Latest,
    /// `--release`: no function of a published program may lack its counts.
    OfThisCommit,
}

impl ProfileChoice {
    /// Returns the profile in `out` for a commit with this time. The program must be trained if that file does not exist.
    /// No two trainings give the same profile, so the commit's own profile always comes first.
    pub(super) fn path(self, out: &Path, epoch: u64) -> PathBuf {
        let own = profile_path(out, epoch);
        if self == ProfileChoice::OfThisCommit || own.exists() {
            return own;
        }
        let epoch_of = |file: PathBuf| {
            let epoch = file.file_stem()?.to_str()?.rsplit('-').next()?.parse().ok()?;
            (file == profile_path(out, epoch)).then_some(epoch)
        };
        let files = std::fs::read_dir(out).into_iter().flatten().flatten();
        files.filter_map(|file| epoch_of(file.path())).max().map_or(own, |latest| profile_path(out, latest))
    }
}

/// Returns the file for the profile of a commit with this time.
pub(super) fn profile_path(out: &Path, epoch: u64) -> PathBuf {
    out.join(format!("ottla-{}-{epoch}.profdata", std::env::consts::ARCH))
}

/// The tools that turn a training into a profile.
pub(super) struct ProgramTraining<'a> {
    root: &'a Path,
    merger: PathBuf,
}

impl<'a> ProgramTraining<'a> {
    /// Finds the `llvm-profdata` of the compiler's LLVM, because other versions cannot read the counts.
    pub(super) fn prepare(root: &'a Path) -> Result<ProgramTraining<'a>, String> {
        let rustc = |option: &str| run(Command::new("rustc").args([option, "--verbose"]).current_dir(root));
        let of_rustup = Path::new(rustc("--print=target-libdir")?.trim()).with_file_name("bin/llvm-profdata");
        let version = rustc("--version")?;
        let major = llvm_major(&version).ok_or_else(|| format!("rustc names no version of LLVM: {version}"))?;
        let mut mergers = [of_rustup, PathBuf::from(format!("llvm-profdata-{major}"))].into_iter();
        let merger = mergers.find(|merger| run(Command::new(merger).arg("--version")).is_ok()).ok_or_else(|| {
            format!(
                "llvm-profdata of LLVM {major} is missing: run `rustup component add llvm-tools`, or install the package \
                 llvm-{major}. --no-training builds a program without a profile, which needs more CPU"
            )
        })?;
        Ok(ProgramTraining { root, merger })
    }

    /// Lets a program that writes its counts to the folder `counts` run `ottla-bench train`, and merges them into `profile`.
    pub(super) fn measure(&self, counting: &Path, counts: &Path, profile: &Path) -> Result<(), String> {
        let mut training = Command::new("cargo");
        training.args(["run", "--locked", "--package=ottla-bench", "--", "train"]).current_dir(self.root);
        run(training.env("OTTLA_BIN", counting).env_remove("LLVM_PROFILE_FILE"))?;
        run(Command::new(&self.merger).args(["merge", "--output"]).arg(profile).arg(counts)).map(drop)
    }
}

/// Fails if the compiler has found no hot function, because it ignores a profile of other code in silence.
/// Only LLD keeps the section of those functions apart.
pub(super) fn check_hot_code(program: &Path, profile: &Path) -> Result<(), String> {
    let sections = run(Command::new("readelf").args(["--sections", "--wide"]).arg(program))?;
    if sections.split_whitespace().any(|word| word == ".text.hot") {
        return Ok(());
    }
    Err(format!(
        "the profile {} fits no function of the program; delete it, and build with --release",
        profile.display()
    ))
}

/// Returns the major version of LLVM from the output of `rustc --version --verbose`.
fn llvm_major(version: &str) -> Option<&str> {
    version.lines().find_map(|line| line.strip_prefix("LLVM version: "))?.split('.').next()
}

#[cfg(test)]
mod tests {
    use super::{check_hot_code, llvm_major, profile_path};
    use crate::package::{Options, shell};
    use std::path::Path;

    #[test]
    fn only_a_release_trains_although_another_commit_has_a_profile() {
        let out = std::env::temp_dir().join(format!("ottla-profiles-{}", std::process::id()));
        let chosen = |words: &[&str], epoch| Options::parse(&out, words).unwrap().profile.unwrap().path(&out, epoch);
        assert_eq!(chosen(&[], 30), profile_path(&out, 30));
        for file in [profile_path(&out, 9), profile_path(&out, 20), out.join("ottla-other-25.profdata")] {
            shell::write(&file, "", 0o644).unwrap();
        }

        assert_eq!(chosen(&[], 30), profile_path(&out, 20));
        assert_eq!(chosen(&[], 9), profile_path(&out, 9));
        assert_eq!(chosen(&["--out", "a", "--release"], 30), profile_path(&out, 30));
        shell::remove(&out).unwrap();
    }

    #[test]
    fn options_name_one_way_to_the_program() {
        let parsed = |words: &[&str]| Options::parse(Path::new("."), words).map(|options| options.profile);

        assert_eq!(parsed(&["--no-training", "--out", "a"]), Ok(None));
        assert!(parsed(&["--release", "--no-training"]).is_err() && parsed(&["--binary", "a", "--release"]).is_err());
        assert!(parsed(&["--out"]).is_err());
    }

    #[test]
    fn merger_has_the_major_version_of_the_compilers_llvm() {
        assert_eq!(llvm_major("rustc 1.95.0\nrelease: 1.95.0\nLLVM version: 22.1.2\n"), Some("22"));
        assert_eq!(llvm_major("rustc 1.95.0\n"), None);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn program_without_a_profile_is_refused() {
        let error = check_hot_code(&std::env::current_exe().unwrap(), Path::new("old.profdata")).unwrap_err();
        assert!(error.starts_with("the profile old.profdata fits no function"), "{error}");
    }
}
