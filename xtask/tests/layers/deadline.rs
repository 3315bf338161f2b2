//! A test that hangs fails by its name.

use crate::sources::root;
use std::env;
use std::process::Command;

/// The test runs itself a second time, and hangs there.
#[test]
fn planted_hang_fails_by_name() {
    const NAME: &str = "deadline::planted_hang_fails_by_name";
    while env::var_os("PLANTED_HANG").is_some() {
        std::thread::park();
    }
    let mut runner = Command::new(root().join(".cargo/deadline"));
    runner.arg(env::current_exe().unwrap()).args([NAME, "--test-threads=1"]);
    let output = runner.env("PLANTED_HANG", "1").env("OTTLA_TEST_SECONDS", "10").output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(!output.status.success() && text.contains(&format!("Still running: test {NAME}")), "{text}");
}
