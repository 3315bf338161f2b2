//! The program that is shipped: linked statically, built reproducibly, and parted from its debug information.

use super::shell::{self, run};
use super::training::{ProfileChoice, ProgramTraining, check_hot_code, profile_path};
use super::{Options, archive};
use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The profile in `Cargo.toml`.
const PROFILE: &str = "shipped";
/// The optional parts that packages have.
pub(super) const FEATURES: &str = "--features=mongodb";
/// The packed relocations save two megabytes.
const FLAGS: [&str; 2] = ["-Ctarget-feature=+crt-static", "-Clink-arg=-Wl,--build-id,-z,pack-relative-relocs"];
/// Rust links with LLD only on x86-64.
const HAS_LLD: bool = cfg!(target_arch = "x86_64");
/// Folds equal functions, and keeps hot and cold functions in their own sections. GNU ld has neither option, but groups such functions too.
const LLD_FLAGS: &[&str] = if HAS_LLD { &["-Clink-arg=-Wl,--icf=all,-z,keep-text-section-prefix"] } else { &[] };
/// For the last step of the program with counters. Fat link-time optimization would need 18 GB there. rustc also keeps unused
/// functions with counters, and some of those name symbols that a static glibc lacks.
const COUNTING_LINK_FLAGS: &[&str] = &["-Clto=thin", "-Clink-arg=-Wl,--gc-sections"];

/// A program in two files.
pub(crate) struct Program {
    /// The program without symbols.
    pub(crate) stripped: PathBuf,
    /// Its symbols and line numbers, which debuggers find if the file lies beside the program.
    pub(crate) debug: PathBuf,
}

/// Writes `ottla` and `ottla.debug` to `dir`. Builds the program, unless one is given.
pub(crate) fn program(root: &Path, options: &Options, dir: &Path) -> Result<Program, String> {
    match (&options.binary, options.profile) {
        (Some(given), _) => split(given, dir),
        (None, Some(choice)) => split(&build_by_profile(root, choice, &options.out, dir)?, dir),
        (None, None) => split(&build(root, None, &[])?, dir),
    }
}

fn build_by_profile(root: &Path, choice: ProfileChoice, out: &Path, work: &Path) -> Result<PathBuf, String> {
    let epoch = archive::epoch(root)?;
    let profile = choice.path(out, epoch);
    if profile != profile_path(out, epoch) {
        eprintln!(
            "The profile {} of another commit is used, so the code that has changed since then has no counts. --release trains this commit.",
            profile.display()
        );
    } else if profile.exists() {
        eprintln!(
            "The profile {} is used. To train the program again, delete it and add --release.",
            profile.display()
        );
    } else {
        let training = ProgramTraining::prepare(root)?;
        eprintln!("There is no {}, so a program with counters is built and trained first.", profile.display());
        let counts = work.join("counts");
        let counting = build(root, Some(format!("-Cprofile-generate={}", counts.display())), COUNTING_LINK_FLAGS)?;
        training.measure(&counting, &counts, &profile)?;
    }
    let built = build(root, Some(format!("-Cprofile-use={}", profile.display())), &[])?;
    if HAS_LLD {
        check_hot_code(&built, &profile)?;
    }
    Ok(built)
}

fn split(built: &Path, dir: &Path) -> Result<Program, String> {
    let program = Program { stripped: dir.join("ottla"), debug: dir.join("ottla.debug") };
    shell::write(&program.debug, "", 0o644)?;
    run(Command::new("objcopy")
        .args(["--only-keep-debug", "--compress-debug-sections"])
        .args([built, &program.debug]))?;
    let link = format!("--add-gnu-debuglink={}", program.debug.display());
    run(Command::new("objcopy").args(["--strip-all", &link]).args([built, &program.stripped]))?;
    Ok(program)
}

/// Returns the target for which the program is built.
fn triple() -> String {
    format!("{}-unknown-linux-gnu", env::consts::ARCH)
}

pub(crate) fn target_folder(root: &Path) -> PathBuf {
    root.join(env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into()))
}

/// `link_flags` are no part of Cargo's profile, because the names of all functions depend on that, and must fit the counts.
fn build(root: &Path, profile_flag: Option<String>, link_flags: &[&str]) -> Result<PathBuf, String> {
    let target = target_folder(root);
    let home = env::var_os("CARGO_HOME").map(PathBuf::from).or_else(|| Some(env::home_dir()?.join(".cargo")));
    let home = home.ok_or("neither CARGO_HOME nor HOME is set")?;
    let sysroot = PathBuf::from(run(Command::new("rustc").args(["--print", "sysroot"]).current_dir(root))?.trim());
    // No path of this machine may reach the program. The last matching prefix counts.
    let mut places = vec![(root.to_owned(), "."), (target.clone(), "target"), (sysroot, "rust")];
    let registries = std::fs::read_dir(home.join("registry/src")).into_iter().flatten().flatten();
    places.extend(registries.map(|registry| (registry.path(), "crates")));
    let mapped = |flag: &str| -> Vec<String> {
        places.iter().map(|(path, name)| format!("{flag}={}={name}", path.display())).collect()
    };
    let mut flags: Vec<String> =
        FLAGS.iter().chain(LLD_FLAGS).map(|flag| (*flag).to_owned()).chain(profile_flag).collect();
    flags.extend(mapped("--remap-path-prefix"));
    let mut command = Command::new("cargo");
    command.args(["rustc", "--locked", "--package=ottla-cli", "--bin=ottla", FEATURES]);
    command.args(["--profile", PROFILE, "--target", &triple(), "--"]).args(link_flags);
    command.env("CARGO_ENCODED_RUSTFLAGS", flags.join("\x1f")).env("CFLAGS", mapped("-ffile-prefix-map").join(" "));
    // The allocator's C code has the day of its compilation in it.
    run(command.env("SOURCE_DATE_EPOCH", "0").env("CARGO_INCREMENTAL", "0").current_dir(root))?;
    Ok(target.join(triple()).join(PROFILE).join("ottla"))
}
