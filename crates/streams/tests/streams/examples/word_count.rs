//! The word count: each word of each line counts.

use super::{AT_LEAST_ONCE, EXACTLY_ONCE, Input, Program, Results, instance, prove};
use ottla_streams::Streams;

#[path = "../../../examples/word_count.rs"]
#[expect(dead_code, unreachable_pub, reason = "it is a program, whose instances have other settings here")]
mod example;

const WORDS: i64 = 7;

const PROGRAM: Program = Program {
    name: "word-count",
    instance: "examples::word_count::instance",
    inputs: &["lines"],
    outputs: &["word-counts"],
    rows: Vec::new,
    line: |line| Input::to("lines", None, words(line).join(" ")),
    later: |_| Vec::new(),
    note: |results, _, word, count| {
        let count = i64::from_be_bytes(count.try_into().unwrap());
        results.insert(String::from_utf8(word.to_vec()).unwrap(), count);
    },
    results: |lines| {
        let mut counts = Results::new();
        (0..lines).flat_map(words).for_each(|word| *counts.entry(word).or_default() += 1);
        counts
    },
};

/// Two words of a line: one that all lines have, and one of a few.
fn words(line: i64) -> [String; 2] {
    ["all".to_owned(), format!("word-{}", line % WORDS)]
}

#[test]
#[ignore = "it is an instance, which the other test starts and kills"]
fn instance() {
    instance::run(Streams::new(PROGRAM.name, example::topology().unwrap()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn words_are_counted_although_an_instance_is_killed() {
    prove(&PROGRAM, &[EXACTLY_ONCE, AT_LEAST_ONCE]).await;
}
