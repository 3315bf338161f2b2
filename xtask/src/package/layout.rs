//! Lets LLVM's BOLT put the code that runs most side by side, by a profile of `ottla-bench train`.
//!
//! A broker runs hundreds of short functions between two system calls, so misses of the instruction cache take much of its time.

use super::shell::{self, run};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

const BOLT: &str = "llvm-bolt-22";
const MERGE: &str = "merge-fdata-22";
/// BOLT links it into the program that counts. It is in another package than BOLT.
const COUNTER_LIBRARY: &str = "/usr/lib/llvm-22/lib/libbolt_rt_instr.a";
/// A static program ignores `DT_INIT` and `DT_FINI`. Without them, BOLT starts and saves its counters by `.init_array` and `.fini_array`.
pub(super) const LINK_FLAG: &str = "-Clink-arg=-Wl,--emit-relocs,-init=none,-fini=none";
/// Only Rust and the allocator. BOLT cannot follow the assembly and the computed jumps of the other C libraries.
const FUNCTIONS: &str = "--funcs=_ZN.*,_R.*,_?mi_.*";
const LAYOUT: &str = "-reorder-blocks=ext-tsp -reorder-functions=cdsort -split-functions -split-all-cold -split-eh -jump-tables=move \
    -no-huge-pages -update-debug-sections -use-gnu-stack";

/// BOLT takes 15 GB while it adds its counters to the program.
const MEMORY_GB_MIN: u64 = 20;

/// The places and values of ELF's first program header.
const FIRST_HEADER: std::ops::Range<usize> = 64..120;
const PT_PHDR: u32 = 6;
const PT_GNU_STACK: u32 = 0x6474_e551;
const READ_WRITE: u32 = 6;

/// The tools for the layout, on a machine that has them.
pub(super) struct CodeLayout<'a> {
    root: &'a Path,
}

impl CodeLayout<'_> {
    /// Returns None, and says so, if the program has to keep the linker's layout.
    pub(super) fn find(root: &Path) -> Option<CodeLayout<'_>> {
        let has_tools = [BOLT, MERGE].iter().all(|tool| run(Command::new(tool).arg("--version")).is_ok())
            && Path::new(COUNTER_LIBRARY).exists();
        let facts = shell::read(Path::new("/proc/meminfo")).unwrap_or_default();
        let total_kb = facts.split_whitespace().nth(1).and_then(|total| total.parse::<u64>().ok());
        // The file is missing or says `max` if no container limits the memory.
        let limit =
            shell::read(Path::new("/sys/fs/cgroup/memory.max")).ok().and_then(|it| it.trim().parse::<u64>().ok());
        let usable_kb = total_kb.min(Some(limit.unwrap_or(u64::MAX) / 1024));
        if has_tools && usable_kb >= Some(MEMORY_GB_MIN * 1_000_000) && cfg!(target_arch = "x86_64") {
            return Some(CodeLayout { root });
        }
        eprintln!(
            "The program is not laid out by a profile, so it needs more CPU. That takes x86-64, {MEMORY_GB_MIN} GB of memory, and Debian's bolt-22 and libbolt-22-dev."
        );
        None
    }

    /// Returns the new program, which is in `work`. No two trainings give the same profile, so one that `out` has for this build is used.
    pub(super) fn apply(&self, built: &Path, work: &Path, out: &Path) -> Result<PathBuf, String> {
        let profile = out.join(format!("ottla-{:.16}.fdata", run(Command::new("sha256sum").arg(built))?));
        if !profile.exists() {
            eprintln!("There is no {}, so a new profile is measured.", profile.display());
            shell::write(&profile, self.measure(built, &work.join("training"))?, 0o644)?;
        }
        // BOLT copies its command line into the program, so that has no path of this machine.
        shell::copy(built, &work.join("linked"), 0o755)?;
        shell::copy(&profile, &work.join("profile"), 0o644)?;
        shell::write(&work.join("functions"), used_functions(&shell::read(&profile)?), 0o644)?;
        let files = ["linked", "-data=profile", "-funcs-file-no-regex=functions", "-o=laid-out"];
        run(Command::new(BOLT).args(files).args(LAYOUT.split(' ')).current_dir(work))?;
        Ok(work.join("laid-out"))
    }

    /// Completes the stripped program, and lets it repeat the training as a check.
    pub(super) fn finish(&self, stripped: &Path) -> Result<(), String> {
        let mut bytes = std::fs::read(stripped).map_err(|error| format!("read {}: {error}", stripped.display()))?;
        protect_stacks(&mut bytes)?;
        shell::write(stripped, bytes, 0o755)?;
        self.train(stripped)
    }

    /// Returns the profile of all processes of a training.
    fn measure(&self, built: &Path, folder: &Path) -> Result<String, String> {
        let counting = folder.join("ottla");
        shell::write(&counting, "", 0o755)?;
        let counts = format!("--instrumentation-file={}", folder.join("counts").display());
        let options = ["-instrument", &counts, "--instrumentation-file-append-pid", FUNCTIONS, "-o"];
        run(Command::new(BOLT).arg(built).args(options).arg(&counting))?;
        self.train(&counting)?;
        let files = folder.read_dir().map_err(|error| format!("list {}: {error}", folder.display()))?;
        run(Command::new(MERGE).args(files.flatten().map(|file| file.path()).filter(|path| *path != counting)))
    }

    fn train(&self, program: &Path) -> Result<(), String> {
        let words = ["run", "--locked", "--package=ottla-bench", "--", "train"];
        run(Command::new("cargo").args(words).env("OTTLA_BIN", program).current_dir(self.root)).map(drop)
    }
}

/// Returns a line for each function that has run. BOLT adds a copy of each function that it moves, so the others stay in place.
fn used_functions(profile: &str) -> String {
    let branches = profile.lines().filter(|line| !line.ends_with(" 0"));
    let sources: BTreeSet<&str> = branches.filter_map(|line| line.split(' ').nth(1)).collect();
    Vec::from_iter(sources).join("\n")
}

/// objcopy breaks a program whose table of headers BOLT has moved, so BOLT takes the entry `PT_GNU_STACK` for its code. Without that
/// entry, the stacks of threads would be executable. It gets the place of `PT_PHDR`, which only a dynamic linker reads.
fn protect_stacks(program: &mut [u8]) -> Result<(), String> {
    let header = program.get_mut(FIRST_HEADER).filter(|header| header.starts_with(&PT_PHDR.to_le_bytes()));
    let header =
        header.ok_or("the first header of the program is not PT_PHDR; has another linker than LLD built it?")?;
    header.fill(0);
    header[..8].copy_from_slice([PT_GNU_STACK, READ_WRITE].map(u32::to_le_bytes).as_flattened());
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::{protect_stacks, used_functions};

    #[test]
    fn only_functions_with_counted_branches_are_moved() {
        assert_eq!(
            used_functions("1 b 4 1 memcpy 0 0 10\n1 cold 0 1 cold 8 0 0\n1 a/1 0 1 b 0 0 3\n1 b 9 1 b 4 0 1"),
            "a/1\nb"
        );
    }

    #[test]
    fn only_the_header_of_the_table_becomes_that_of_the_stack() {
        let mut program = [[9; 64].as_slice(), &[6, 0, 0, 0], &[9; 60]].concat();
        protect_stacks(&mut program).unwrap();
        assert_eq!(program, [[9; 64].as_slice(), b"\x51\xe5\x74\x64\x06", &[0; 51], &[9; 8]].concat());
        assert!(protect_stacks(&mut program).is_err());
    }
}
