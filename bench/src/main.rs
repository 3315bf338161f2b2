//! The program `ottla-bench`.

use std::process::ExitCode;

#[cfg(target_os = "linux")]
fn main() -> ExitCode {
    ottla_bench::main()
}

#[cfg(not(target_os = "linux"))]
fn main() -> ExitCode {
    eprintln!("ottla-bench runs only on Linux, because it needs epoll, sendfile and /proc");
    ExitCode::FAILURE
}
