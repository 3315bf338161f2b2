use super::suites::SuitePurpose;
use super::*;
use std::path::PathBuf;

/// A working tree that is removed at the end of a test.
struct ScratchTree(PathBuf);

impl ScratchTree {
    fn new(test: &str) -> ScratchTree {
        let root = std::env::temp_dir().join(format!("ottla-soak-{test}-{}", std::process::id()));
        ["xtask", "docs/internals"].iter().for_each(|folder| fs::create_dir_all(root.join(folder)).unwrap());
        ScratchTree(root)
    }

    /// Runs the first due suites as a new process would, and returns their names with the summary.
    fn soak(&self, commit: &str, count: usize) -> (String, Result<String, String>) {
        let suite = |(name, command): (&str, &str)| SoakSuite {
            name: name.into(),
            command: command.into(),
            purpose: SuitePurpose::Rules,
        };
        let commands = [("a", "false"), ("b", "echo 3 passed, 0 failed"), ("c", "true"), ("d", "exit 77")];
        let mut record = SoakRecord::open(&self.0, commands.map(suite).into()).unwrap();
        let due = Vec::from_iter(record.chosen(&[], commit).unwrap().into_iter().take(count));
        record.run(&due, commit, Duration::MAX).unwrap();
        (due.into_iter().map(|suite| suite.name).collect(), record.summary(commit))
    }
}

impl Drop for ScratchTree {
    fn drop(&mut self) {
        _ = fs::remove_dir_all(&self.0);
    }
}

#[test]
fn soak_goes_on_after_a_failure_and_resumes_after_an_interruption() {
    let tree = ScratchTree::new("resumes");

    assert_eq!(tree.soak("one", 2).0, "ab");
    let (resumed, summary) = tree.soak("one", 9);

    assert_eq!(resumed, "cd");
    assert!(summary.unwrap_err().starts_with("at one, 2 passed, 1 failed, and 1 have not run"));
}

#[test]
fn two_runs_at_once_keep_the_results_of_both() {
    let tree = ScratchTree::new("both");
    let suites =
        ["a", "b"].map(|name| SoakSuite { name: name.into(), command: "true".into(), purpose: SuitePurpose::Rules });
    let open = || SoakRecord::open(&tree.0, suites.to_vec()).unwrap();
    let [mut first, mut second] = [open(), open()];

    first.run(&suites[..1], "one", Duration::MAX).unwrap();
    second.run(&suites[1..], "one", Duration::MAX).unwrap();

    assert!(open().summary("one").unwrap().starts_with("at one, 2 passed"));
}

#[test]
fn new_commit_begins_with_the_suites_that_have_no_result() {
    let tree = ScratchTree::new("order");
    _ = tree.soak("one", 2);

    assert_eq!(tree.soak("two", 9).0, "cdab");
}

#[test]
fn page_has_each_result_with_its_commit_and_says_what_has_not_run() {
    let tree = ScratchTree::new("page");
    _ = tree.soak("one", 2);

    let page = fs::read_to_string(tree.0.join(PAGE)).unwrap();

    for line in [
        "1 passed, 1 failed, and 2 have not run",
        "`a` | **failed** | one |",
        "`b` | passed (3 of 3) | one |",
        "Not run: `c`, `d`.",
    ] {
        assert!(page.contains(line), "{line} is not in {page}");
    }
}

fn result_at(commit: &str, time: &str, has_passed: bool, output: &str) -> SuiteResult {
    let (commit, time, totals) = (commit.to_owned(), time.to_owned(), SearchTotals::of_output(output));
    SuiteResult { commit, time, command: "true".into(), has_passed, counts: String::new(), seconds: 1, totals }
}

#[test]
fn overview_counts_only_failures_from_before_the_commit_with_the_most_results() {
    let seeds = "new seeds: 1, simulated milliseconds: 5400000\nnew seeds: 1, simulated milliseconds: 1800000\n";
    let results = [
        ("old", result_at("one", "1", true, seeds)),
        ("unmended", result_at("zero", "0", false, seeds)),
        ("worlds", result_at("two", "3", true, seeds)),
        (
            "bugs",
            result_at("two", "2", true, "A is caught by seed Some(4)\nB is caught by seed 0\nA is caught by seed 9"),
        ),
        ("broken", result_at("two", "4", false, "new seeds: 70\nC is caught by seed None")),
        ("fuzzer", result_at("three", "5", true, "Done 1200 runs in 301 second(s)\nDone 34 runs in 301 second(s)")),
    ];
    let suite = |name: &str| SoakSuite { name: name.into(), command: "true".into(), purpose: SuitePurpose::Rules };
    let suites = Vec::from_iter(results.iter().map(|(name, _)| suite(name)).chain([suite("new")]));

    let table = overview::overview_table(&suites, &results.map(|(name, it)| (name.to_owned(), it)).into());

    for row in [
        "| commit | two |",
        "| suites | Of 7, 2 passed on that commit, and 1 on later commits with fixes or on other builds. The latest run has failed for `unmended`, `broken` |",
        "| new seeds | 2 runs, with 2 simulated hours |",
        "| fuzzing | 1,234 inputs for 2 targets |",
        "| planted bugs | 2 were searched for and caught |",
        "| not run on this code | `old`, `unmended`, `new` |",
    ] {
        assert!(table.contains(row), "{row} is not in {table}");
    }
}

#[test]
fn suite_that_finds_no_test_fails() {
    let tree = ScratchTree::new("empty");
    let command = "echo 'test result: ok. 0 passed; 0 failed; 9 filtered out'".to_owned();

    let result = run_suite(
        &tree.0,
        &SoakSuite { name: "a".into(), command, purpose: SuitePurpose::Rules },
        "one",
        SoakProgram::Release,
    );

    assert!(!result.unwrap().unwrap().has_passed);
}

#[test]
fn given_program_must_be_ottla_and_runs_only_lanes() {
    let (program, _) = SoakProgram::parse(&["--binary", "the package=/bin/true", "java"]).unwrap();
    let suites = all_suites(&["java"]);

    assert!(program.check(&suites).unwrap_err().contains("without --binary"));
    assert!(program.check(&suites[..1]).unwrap_err().contains("is not the program"));
    assert_eq!(program.command(Path::new("."), &suites[0]).1, Some("/bin/true".into()));
    assert_eq!(program.label(), ", with the package");
}

#[test]
fn each_lane_is_a_suite_and_judges_from_outside_come_first() {
    let suites = all_suites(&["a-new-lane", "java", "kill9", "drill", "sql-short"]);
    let commands = |name: &str| Vec::from_iter(suites.iter().filter(|it| it.name == name).map(|it| &*it.command));

    assert_eq!(suites[0].name, "java");
    assert_eq!(commands("a-new-lane"), ["interop/run a-new-lane"]);
    assert_eq!(commands("kill9"), ["interop/run kill9"]);
    assert_eq!(commands("kill9-moved"), ["interop/run kill9 --rounds 20 --only move"]);
    assert!(commands("sql-short").is_empty());
    assert_eq!(commands("drill").len(), 1);
}

#[test]
fn results_are_no_change_of_the_tree() {
    let tree = ScratchTree::new("name");
    let commit = "git add -A && git -c user.name=a -c user.email=a@example.org -c commit.gpgsign=false commit -qm a";
    output(&tree.0, &format!("git init -q && echo 1 > code && {commit}")).unwrap();
    let clean = tree_name(&tree.0).unwrap();

    output(&tree.0, &format!("echo {{}} > {RESULTS} && {commit} && echo a > {PAGE}")).unwrap();
    assert_eq!(tree_name(&tree.0).unwrap(), clean);

    output(&tree.0, "echo 2 > new").unwrap();
    assert!(tree_name(&tree.0).unwrap().starts_with(&format!("{clean}+")));
}

#[test]
fn page_of_this_repository_shows_its_results() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let record = SoakRecord::of_lanes(root).unwrap();

    let is_current =
        fs::read_to_string(root.join(PAGE)).unwrap() == page::results_page(&record.suites, &record.results);

    assert!(is_current, "{PAGE} differs from {RESULTS} or from the suites; run `cargo xtask docs`");
}
