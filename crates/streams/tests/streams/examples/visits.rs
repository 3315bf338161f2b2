//! The visits: users come again and again, and each visit is written once, when it is over.

use super::{EXACTLY_ONCE, Input, Program, Results, instance, prove};
use ottla_streams::Streams;
use std::sync::LazyLock;
use std::time::{SystemTime, UNIX_EPOCH};

#[path = "../../../examples/visits.rs"]
#[expect(dead_code, unreachable_pub, reason = "it is a program, whose instances have other settings here")]
mod example;

const USERS: i64 = 200;
const PAGES: i64 = 3;
/// Users whose clicks only move the time on.
const TICKS: i64 = 40;
/// Clicks of all users' visits at one time.
const ROUND: i64 = USERS * PAGES;
/// Longer than the silence that ends a visit and the time for late clicks.
const ROUND_MS: i64 = 40 * 60_000;

/// Brokers refuse records of the future, and delete those of long ago.
static START_MS: LazyLock<i64> = LazyLock::new(|| {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    i64::try_from(now.as_millis()).unwrap() - 20 * 60 * 60_000
});

const PROGRAM: Program = Program {
    name: "visits",
    instance: "examples::visits::instance",
    inputs: &["clicks"],
    outputs: &["visits"],
    rows: Vec::new,
    line: |line| {
        let (user, page) = (line % USERS, line / USERS);
        click(line, format!("user{user}"), &format!("page{page}"))
    },
    later: |lines| {
        // Other users, some of each partition, whose visits are not over.
        (0..TICKS).map(|user| click(lines - 1, format!("tick{user}"), &now())).collect()
    },
    note: |results, _, session, visit| {
        let user = String::from_utf8_lossy(&session[..session.len() - 16]);
        if user.starts_with("user") {
            *results.entry(format!("{user} {}", String::from_utf8_lossy(visit))).or_default() += 1;
        }
    },
    results: |lines| {
        // The visits of a round are over when the next round has begun.
        let visits = (0..(lines - 1) / ROUND).flat_map(|round| (0..USERS).map(move |user| (visit(round, user), 1)));
        visits.collect::<Results>()
    },
};

fn click(line: i64, user: String, page: &str) -> Input {
    let timestamp = Some(*START_MS + line / ROUND * ROUND_MS + line % ROUND);
    Input { timestamp, ..Input::to("clicks", Some(user), format!(r#"{{"page":"{page}"}}"#)) }
}

fn now() -> String {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis().to_string()
}

fn visit(round: i64, user: i64) -> String {
    let pages: Vec<String> = (0..PAGES).map(|page| format!(r#""page{}""#, round * PAGES + page)).collect();
    format!(r#"user{user} {{"pages":[{}]}}"#, pages.join(","))
}

#[test]
#[ignore = "it is an instance, which the other test starts and kills"]
fn instance() {
    instance::run(Streams::new(PROGRAM.name, example::topology().unwrap()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_visit_is_written_once_although_an_instance_is_killed() {
    prove(&PROGRAM, &[EXACTLY_ONCE]).await;
}
