//! The short form of fuzzing, for every test run: each target over its seeds and over mutations of them.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

use ottla_fuzz::{IS_ACCEPTED, Mutator, TARGETS, Target};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Mutations of each target; `OTTLA_FUZZ_ROUNDS` sets another number.
const ROUNDS: u64 = 1_000;
/// These targets take milliseconds for an input, and get a twentieth of the rounds. Each reports the inputs that it accepts.
const COSTLY: [&str; 8] = [
    "tls_records",
    "key_store",
    "certificate_path",
    "schema_avro",
    "schema_json",
    "schema_protobuf",
    "iceberg_manifest",
    "json_scanners",
];
/// The most accepted inputs that are mutated further, and their greatest length.
const GROWN_MAX: usize = 200;
const GROWN_BYTES_MAX: usize = 8 << 10;

fn folder(target: &str) -> PathBuf {
    Path::new("seeds").join(target)
}

fn seeds(target: &str) -> Vec<Vec<u8>> {
    let mut paths: Vec<_> = fs::read_dir(folder(target)).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    let kept = paths.iter().map(|path| fs::read(path).unwrap());
    let made = ottla_fuzz::message_seeds().into_iter().filter(|_| target == "message").map(|(_, seed)| seed);
    kept.chain(made).chain(ottla_fuzz::case_seeds(target)).collect()
}

fn number(variable: &str) -> Option<u64> {
    std::env::var(variable).ok().map(|text| text.parse().unwrap())
}

/// Returns the numbers of the rounds, for `OTTLA_FUZZ_SECONDS` if that is set.
fn rounds(target: &str) -> impl Iterator<Item = u64> {
    let count = number("OTTLA_FUZZ_ROUNDS").unwrap_or(ROUNDS) / if COSTLY.contains(&target) { 20 } else { 1 };
    let end = number("OTTLA_FUZZ_SECONDS").map(|seconds| Instant::now() + Duration::from_secs(seconds));
    (0..).take_while(move |round| end.map_or(*round < count, |end| Instant::now() < end))
}

fn run((name, call): &Target) {
    let mut pool = seeds(name);
    let given = pool.len();
    assert!(given >= 2, "{name} has seeds");
    pool.iter().for_each(|seed| call(seed));
    let mut outcomes = BTreeMap::<&str, usize>::new();
    for round in rounds(name) {
        let input = Mutator::new(round).mutated(if round % 2 == 0 { &pool[..given] } else { &pool });
        IS_ACCEPTED.set(false);
        *outcomes.entry("inputs").or_default() += 1;
        if std::panic::catch_unwind(|| call(&input)).is_err() {
            println!("{name} fails on round {round}: {}", input.escape_ascii());
            *outcomes.entry("failed").or_default() += 1;
        } else if IS_ACCEPTED.get() {
            *outcomes.entry("accepted").or_default() += 1;
            pool.extend((input.len() <= GROWN_BYTES_MAX).then_some(input));
            if pool.len() > given + GROWN_MAX {
                pool.remove(given);
            }
        }
    }
    println!("{name}: {outcomes:?}");
    assert!(!outcomes.contains_key("failed"), "{name} has failed");
    assert!(outcomes.contains_key("accepted") || !COSTLY.contains(name), "no mutation passes the parser of {name}");
}

#[test]
fn every_target_stands_its_seeds_and_mutations_of_them() {
    match std::env::var("OTTLA_FUZZ_TARGET") {
        Ok(wanted) => run(TARGETS.iter().find(|(name, _)| *name == wanted).expect("OTTLA_FUZZ_TARGET names a target")),
        Err(_) => TARGETS.iter().for_each(run),
    }
}

#[test]
fn every_target_has_a_program() {
    for (name, _) in TARGETS {
        let program = Path::new(env!("CARGO_MANIFEST_DIR")).join("targets").join(format!("{name}.rs"));
        assert!(fs::read_to_string(program).unwrap().contains(&format!("ottla_fuzz::{name}(data)")));
    }
}
