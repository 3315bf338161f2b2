//! The program that is shipped: linked statically, built reproducibly, and parted from its debug information.

use super::Options;
use super::layout::{self, CodeLayout};
use super::shell::{self, run};
use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The profile in `Cargo.toml`.
const PROFILE: &str = "shipped";
/// The optional parts that packages have.
pub(super) const FEATURES: &str = "--features=mongodb";
const FLAGS: [&str; 2] = ["-Ctarget-feature=+crt-static", "-Clink-arg=-Wl,--build-id"];
/// It saves two megabytes. BOLT breaks a static program that has it.
const PACKED_RELOCATIONS: &str = "-Clink-arg=-Wl,-z,pack-relative-relocs";
/// Folds equal functions. Only LLD has this option, and Rust links with LLD only on x86-64. GNU ld refuses the option.
const LLD_FLAGS: &[&str] = if cfg!(target_arch = "x86_64") { &["-Clink-arg=-Wl,--icf=all"] } else { &[] };

/// A program in two files.
pub(crate) struct Program {
    /// The program without symbols.
    pub(crate) stripped: PathBuf,
    /// Its symbols and line numbers, which debuggers find if the file lies beside the program.
    pub(crate) debug: PathBuf,
}

/// Writes `ottla` and `ottla.debug` to `dir`. Builds the program, unless one is given.
pub(crate) fn program(root: &Path, options: &Options, dir: &Path) -> Result<Program, String> {
    if let Some(given) = &options.binary {
        return split(given, dir);
    }
    let Some(layout) = CodeLayout::find(root) else { return split(&build(root, PACKED_RELOCATIONS)?, dir) };
    let program = split(&layout.apply(&build(root, layout::LINK_FLAG)?, dir, &options.out)?, dir)?;
    layout.finish(&program.stripped).map(|()| program)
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

fn build(root: &Path, link_flag: &str) -> Result<PathBuf, String> {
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
        FLAGS.iter().chain(LLD_FLAGS).chain([&link_flag]).map(|flag| (*flag).to_owned()).collect();
    flags.extend(mapped("--remap-path-prefix"));
    let mut command = Command::new("cargo");
    command.args([
        "build",
        "--locked",
        "--package",
        "ottla-cli",
        FEATURES,
        "--profile",
        PROFILE,
        "--target",
        &triple(),
    ]);
    command.env("CARGO_ENCODED_RUSTFLAGS", flags.join("\x1f")).env("CFLAGS", mapped("-ffile-prefix-map").join(" "));
    // The allocator's C code has the day of its compilation in it.
    run(command.env("SOURCE_DATE_EPOCH", "0").env("CARGO_INCREMENTAL", "0").current_dir(root))?;
    Ok(target.join(triple()).join(PROFILE).join("ottla"))
}
