//! The files of tests, in the form of ksqlDB's test runner: `--@test: name` begins a test, and `--@expected.message: text` in it
//! says that one of its statements has to fail with that text. Statements before the first test of a file run before each later test.

use super::bench::TestBench;
use crate::functions::now_ms;
use crate::settings::SUM_TYPE;
use crate::syntax::parse;

const HOUR_MS: i64 = 3_600_000;
const HINT: &str =
    "The test passes with --ksqldb-time, whose rules of time and types of sums are not those of a cluster.";
const TEST: &str = "--@test:";
const EXPECTED_MESSAGE: &str = "--@expected.message:";

/// Runs the tests of several files.
#[derive(Default)]
pub struct TestRunner {
    /// The names of the files so far, each with its statements before its first test.
    setups: Vec<(String, String)>,
    has_ksqldb_time: bool,
}

/// The result of one test.
pub struct TestOutcome {
    /// Its name.
    pub name: String,
    /// Why it has failed, with the file and the line.
    pub failure: Option<String>,
}

impl TestRunner {
    /// Returns a runner that processes each row at once by Kafka Streams' rules of time. A row without a time has the time 0,
    /// and a sum has the type of its argument.
    pub fn with_ksqldb_time() -> TestRunner {
        TestRunner { has_ksqldb_time: true, ..TestRunner::default() }
    }

    /// Runs the tests of a file. One that has assertions but no `--@test:` is a single test.
    pub fn run(&mut self, file: &str, script: &str) -> Vec<TestOutcome> {
        let mut parts = vec![String::new()];
        for (number, line) in script.trim_start_matches('\u{feff}').lines().enumerate() {
            if line.trim_start().starts_with(TEST) {
                // The empty lines keep the numbers in errors right.
                parts.push("\n".repeat(number));
            }
            parts.last_mut().into_iter().for_each(|part| *part += &format!("{line}\n"));
        }
        let is_assertion = |statement: &crate::Statement<'_>| statement.text().to_uppercase().starts_with("ASSERT");
        if parts.len() > 1 || parse(&parts[0]).is_ok_and(|all| !all.iter().any(is_assertion)) {
            self.setups.push((file.to_owned(), parts.remove(0)));
        }
        let outcome = |test: &String| TestOutcome {
            name: directive(test, TEST).unwrap_or(file).to_owned(),
            failure: self.failure(file, test),
        };
        parts.iter().map(outcome).collect()
    }

    fn failure(&self, file: &str, test: &str) -> Option<String> {
        if self.has_ksqldb_time {
            return self.failure_on(ksqldb_bench(), file, test);
        }
        let failure = self.failure_on(cluster_bench(), file, test)?;
        Some(if self.failure_on(ksqldb_bench(), file, test).is_none() {
            format!("{}\n{HINT}", failure.trim_end())
        } else {
            failure
        })
    }

    fn failure_on(&self, mut bench: TestBench, file: &str, test: &str) -> Option<String> {
        let mut run = |file: &str, script: &str| {
            let ran = parse(script).and_then(|all| all.iter().try_for_each(|statement| bench.execute(statement)));
            ran.and_then(|()| bench.settle())
                .err()
                .map(|error| (error.to_string(), format!("{file}, {}", error.in_script(script))))
        };
        if let Some((_, shown)) = self.setups.iter().find_map(|(file, setup)| run(file, setup)) {
            return Some(shown);
        }
        match (run(file, test), directive(test, EXPECTED_MESSAGE)) {
            (Some((message, _)), Some(expected)) if message.contains(expected) => None,
            (Some((_, shown)), _) => Some(shown),
            (None, expected) => expected.map(|expected| format!("{file}: no statement has failed with \"{expected}\"")),
        }
    }
}

/// The clock begins at the full hour, so that the rows of a test fall into the same windows in each run.
fn cluster_bench() -> TestBench {
    let mut bench = TestBench::as_cluster();
    bench.clock_ms = Some(now_ms() / HOUR_MS * HOUR_MS);
    bench
}

fn ksqldb_bench() -> TestBench {
    let mut bench = TestBench::default();
    bench.settings.set(SUM_TYPE.name, Some("argument")).expect("the setting has this value");
    bench
}

fn directive<'a>(test: &'a str, start: &str) -> Option<&'a str> {
    test.lines().find_map(|line| line.trim_start().strip_prefix(start)).map(str::trim)
}
