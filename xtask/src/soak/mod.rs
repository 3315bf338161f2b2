//! Runs the suites that the gate has no time for. Each result is saved at once, so a run goes on where another was interrupted.

mod overview;
mod page;
mod program;
mod results;
mod suites;
#[cfg(test)]
mod tests;
mod totals;

use program::SoakProgram;
use results::{LatestResults, SuiteResult, counted_checks, counted_outcomes, due_suites, result_of};
use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use suites::{SoakSuite, all_suites};
use totals::SearchTotals;

const RESULTS: &str = "xtask/soak.json";
const PAGE: &str = "docs/internals/results.md";
const LOGS: &str = "target/soak";

/// The exit code of a suite that lacks its input. It gets no result.
const NOT_RUN: i32 = 77;
/// The time after which a suite fails, as `timeout` takes it.
const SUITE_TIME_MAX: &str = "3h";
/// The last lines that are shown of a suite that has failed.
const LINES_SHOWN: usize = 20;

/// The suites and their results in one working tree.
struct SoakRecord<'a> {
    root: &'a Path,
    program: SoakProgram<'a>,
    suites: Vec<SoakSuite>,
    results: LatestResults,
}

/// Runs the named suites, or else all that have no result for this commit. An error names those that have failed at this commit.
pub fn soak(root: &Path, words: &[&str]) -> Result<String, String> {
    let (program, words) = SoakProgram::parse(words)?;
    let (time_max, names) = match words {
        ["--hours", hours, names @ ..] => {
            let time = hours.parse().ok().and_then(|hours: f64| Duration::try_from_secs_f64(hours * 3600.0).ok());
            (time.ok_or_else(|| format!("--hours takes a number, and not {hours}"))?, names)
        }
        names => (Duration::MAX, names),
    };
    let mut record = SoakRecord { program, ..SoakRecord::of_lanes(root)? };
    let commit = tree_name(root)? + &program.label();
    let due = record.chosen(names, &commit)?;
    program.check(&due)?;
    if let Some(build) = program.build_command().filter(|_| due.iter().any(SoakSuite::is_lane)) {
        println!("== {build}");
        output(root, build)?;
    }
    record.run(&due, &commit, time_max)?;
    record.summary(&commit)
}

/// Writes the page of results without running a suite.
pub fn write_page(root: &Path) -> Result<(), String> {
    SoakRecord::of_lanes(root)?.save()
}

impl<'a> SoakRecord<'a> {
    fn of_lanes(root: &'a Path) -> Result<SoakRecord<'a>, String> {
        let lanes = output(root, "interop/run --list")?;
        SoakRecord::open(root, all_suites(&Vec::from_iter(lanes.lines())))
    }

    fn open(root: &'a Path, suites: Vec<SoakSuite>) -> Result<SoakRecord<'a>, String> {
        Ok(SoakRecord { root, program: SoakProgram::Release, suites, results: saved_results(root)? })
    }

    fn chosen(&self, names: &[&str], commit: &str) -> Result<Vec<SoakSuite>, String> {
        if names.is_empty() {
            return Ok(due_suites(&self.suites, &self.results, commit).into_iter().cloned().collect());
        }
        let named = |name: &&str| {
            let suite = self.suites.iter().find(|suite| suite.name == *name);
            suite.cloned().ok_or_else(|| format!("there is no suite {name}; {PAGE} lists them"))
        };
        names.iter().map(named).collect()
    }

    /// Begins no suite after `time_max`.
    fn run(&mut self, due: &[SoakSuite], commit: &str, time_max: Duration) -> Result<(), String> {
        let start = Instant::now();
        for (suite, number) in due.iter().zip(1..).take_while(|_| start.elapsed() < time_max) {
            println!("== {number} of {}, {}: {}", due.len(), suite.name, suite.command);
            let result = run_suite(self.root, suite, commit, self.program)?;
            // Another run may have saved the results of other suites meanwhile.
            let locked = File::open(self.root.join(LOGS)).and_then(|folder| folder.lock().map(|()| folder));
            let _locked = locked.map_err(|error| format!("lock {LOGS}: {error}"))?;
            self.results = saved_results(self.root)?;
            self.results.extend(result.map(|result| (suite.name.clone(), result)));
            self.save()?;
        }
        Ok(())
    }

    fn save(&self) -> Result<(), String> {
        let json = serde_json::to_string_pretty(&self.results).map_err(|error| error.to_string())? + "\n";
        for (name, text) in [(RESULTS, json), (PAGE, page::results_page(&self.suites, &self.results))] {
            // An interruption must not leave half of a file.
            let (path, partial) = (self.root.join(name), self.root.join(format!("{name}.partial")));
            fs::write(&partial, text)
                .and_then(|()| fs::rename(partial, path))
                .map_err(|error| format!("write {name}: {error}"))?;
        }
        Ok(())
    }

    fn summary(&self, commit: &str) -> Result<String, String> {
        let result = |suite| result_of(suite, &self.results).filter(|it| it.commit == commit);
        let counts = counted_outcomes(&Vec::from_iter(self.suites.iter().map(result)));
        let counts = format!("at {commit}, {counts}; see {PAGE}");
        let failed = self.suites.iter().filter(|suite| result(suite).is_some_and(|it| !it.has_passed));
        let failed = Vec::from_iter(failed.map(|suite| &*suite.name));
        if failed.is_empty() {
            Ok(counts)
        } else {
            Err(format!("{counts}\nto repeat the failed suites, name them: {}", failed.join(" ")))
        }
    }
}

fn saved_results(root: &Path) -> Result<LatestResults, String> {
    match fs::read(root.join(RESULTS)) {
        Ok(json) => serde_json::from_slice(&json).map_err(|error| format!("read {RESULTS}: {error}")),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(LatestResults::new()),
        Err(error) => Err(format!("read {RESULTS}: {error}")),
    }
}

fn suite_command(root: &Path, suite: &SoakSuite, program: SoakProgram<'_>) -> Command {
    let (line, binary) = program.command(root, suite);
    let mut command = Command::new("setpriv");
    // A suite ends with this process, because nobody would save its result.
    command.args(["--pdeathsig=TERM", "timeout"]);
    command.args(["--foreground", "--verbose", "--kill-after=2m", SUITE_TIME_MAX, "bash", "-c", &line]);
    // A program from the caller's environment would get the results of this commit.
    command.env_remove("OTTLA_BIN").envs(binary.map(|path| ("OTTLA_BIN", path)));
    // An unoptimized test of the soak can take longer than `.cargo/deadline` allows by default.
    command.env("OTTLA_TEST_SECONDS", "3600");
    command.current_dir(root).stdin(Stdio::null());
    command
}

/// Returns None for a suite that lacks its input. A suite whose filter matches no test fails.
fn run_suite(
    root: &Path,
    suite: &SoakSuite,
    commit: &str,
    program: SoakProgram<'_>,
) -> Result<Option<SuiteResult>, String> {
    let log = root.join(LOGS).join(format!("{}.log", suite.name));
    let (mut command, start) = (suite_command(root, suite, program), Instant::now());
    let status = fs::create_dir_all(root.join(LOGS))
        .and_then(|()| File::create(&log))
        .and_then(|file| command.stdout(file.try_clone()?).stderr(file).status());
    let status = status.map_err(|error| format!("start {}: {error}", suite.name))?;
    if status.code() == Some(NOT_RUN) {
        println!("not run, because its input is missing");
        return Ok(None);
    }
    let bytes = fs::read(&log).map_err(|error| format!("read {}: {error}", log.display()))?;
    let printed = String::from_utf8_lossy(&bytes);
    let checks = counted_checks(&printed);
    let has_passed = status.success() && checks.is_none_or(|[passed, _]| passed > 0);
    let lines: Vec<&str> = printed.lines().filter(|_| !has_passed).collect();
    lines[lines.len().saturating_sub(LINES_SHOWN)..].iter().for_each(|line| println!("   {line}"));
    println!("{}; its output is in {}", if has_passed { "passed" } else { "FAILED" }, log.display());
    Ok(Some(SuiteResult {
        commit: commit.to_owned(),
        time: output(root, "date -u '+%F %R'")?,
        command: suite.command.clone(),
        has_passed,
        counts: checks.map(|[passed, failed]| format!("{passed} of {}", passed + failed)).unwrap_or_default(),
        seconds: start.elapsed().as_secs(),
        totals: SearchTotals::of_output(&printed),
    }))
}

/// Returns the last commit that has changed more than the results, with a hash of the uncommitted changes if there are any.
fn tree_name(root: &Path) -> Result<String, String> {
    let paths = format!("-- . ':!{RESULTS}' ':!{PAGE}'");
    let commit = output(root, &format!("git log -1 --format=%h {paths}"))?;
    let changes = format!(
        "git diff HEAD {paths}; git ls-files --others --exclude-standard {paths} | git hash-object --stdin-paths"
    );
    if output(root, &changes)?.is_empty() {
        return Ok(commit);
    }
    Ok(format!("{commit}+{:.7}", output(root, &format!("({changes}) | git hash-object --stdin"))?))
}

/// Returns what a shell command prints, without the last line break.
fn output(root: &Path, command: &str) -> Result<String, String> {
    let done = Command::new("sh").args(["-c", command]).current_dir(root).output();
    let done = done.map_err(|error| format!("start {command}: {error}"))?;
    if !done.status.success() {
        return Err(format!("{command} has failed: {}", String::from_utf8_lossy(&done.stderr)));
    }
    Ok(String::from_utf8_lossy(&done.stdout).trim_end().to_owned())
}
