//! What shell scripts rely on: tools wait for brokers, print errors where Kafka's do, and take any input.

use super::process::Server;
use super::{Consumer, said, tool};
use ottla_testing::ports::ReservedPorts;
use std::fs::File;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::process::{Command, Stdio};
use tempfile::NamedTempFile;

fn file(text: &str) -> NamedTempFile {
    let mut file = NamedTempFile::new().unwrap();
    file.write_all(text.as_bytes()).unwrap();
    file
}

fn ottla(line: &str, address: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
    command.args(line.split(' ')).args(["--bootstrap-server", address]);
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

#[test]
fn tools_wait_for_a_broker_and_say_so_once() {
    let reserved = ReservedPorts::new(1);
    let address = reserved.address(0).to_string();
    let lines = [
        "topics --list",
        "verifiable-producer --topic a --max-messages 1",
        "console-consumer --topic a --from-beginning --max-messages 1",
    ];
    let waiting = lines.map(|line| {
        let mut running = Consumer(ottla(line, &address).spawn().unwrap());
        let (mut notes, mut first) = (BufReader::new(running.0.stderr.take().unwrap()), String::new());
        notes.read_line(&mut first).unwrap();
        assert!(first.starts_with("WARN Waiting for a broker") && first.contains(&address), "{line}: {first}");
        (running, notes)
    });
    let _server = Server::start_with(&[&format!("listeners=PLAINTEXT://{address},CONTROLLER://127.0.0.1:0")]);
    for (mut running, mut notes) in waiting {
        let mut rest = String::new();
        notes.read_to_string(&mut rest).unwrap();
        assert!(running.0.wait().unwrap().success() && !rest.contains("Waiting"), "{rest}");
    }
}

#[test]
fn tools_without_a_broker_fail_after_their_timeout() {
    // The port stays taken, so that no broker of another test gets it. Its connections are closed at once.
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || listener.incoming().for_each(drop));
    let short = file("default.api.timeout.ms=300");
    for (line, start) in [("topics --list", "topic command : "), ("acls --list", "ACL command: ")] {
        let done = ottla(line, &address).arg("--command-config").arg(short.path()).output().unwrap();
        let printed = String::from_utf8(done.stdout).unwrap();
        assert!(
            printed.starts_with(&format!("Error while executing {start}")) && printed.contains(&address),
            "{printed}"
        );
        assert_eq!(done.status.code(), Some(1));
    }
    for line in ["console-producer --topic a --max-block-ms 300", "console-consumer --topic a --timeout-ms 300"] {
        let done = ottla(line, &address).output().unwrap();
        let notes = String::from_utf8(done.stderr).unwrap();
        assert!(notes.contains(&address) && !notes.contains("60s"), "{notes}");
        assert_eq!(done.status.code(), Some(1));
    }
}

#[test]
fn topic_that_exists_is_reported_on_standard_output() {
    let server = Server::start_with(&[]);
    said(&server, "topics", &["-create", "-topic", "a"]);
    let done = tool(&server, "topics", &["--create", "--topic", "a"]).output().unwrap();
    assert_eq!(
        String::from_utf8(done.stdout).unwrap(),
        "Error while executing topic command : Topic 'a' already exists.\n"
    );
    assert_eq!(done.status.code(), Some(1));
}

#[test]
fn error_is_printed_once_where_both_outputs_meet() {
    let server = Server::start_with(&[]);
    let both = file("");
    let mut command = tool(&server, "topics", &["--delete", "--topic", "absent"]);
    command.stdout(both.reopen().unwrap()).stderr(File::options().append(true).open(both.path()).unwrap());
    assert_eq!(command.status().unwrap().code(), Some(1));
    assert_eq!(std::fs::read_to_string(both.path()).unwrap().matches("does not exist").count(), 1);
}

#[test]
fn interceptors_stop_producers_but_no_admin_tool() {
    let (server, shared) = (Server::start_with(&[]), file("interceptor.classes=com.example.Audit"));
    let path = shared.path().to_str().unwrap();
    said(&server, "topics", &["--list", "--command-config", path]);
    let done = tool(&server, "console-producer", &["--topic", "a", "--command-config", path]).output().unwrap();
    assert!(String::from_utf8(done.stderr).unwrap().contains("interceptor.classes") && !done.status.success());
}

#[test]
fn console_producer_takes_any_bytes_and_line_ends() {
    let server = Server::start_with(&[]);
    let mut child = tool(&server, "console-producer", &["--topic", "a"]).stdin(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(b"M\xfcller\r\n\nb\0\rlast").unwrap();
    assert!(child.wait().unwrap().success());
    let read = said(&server, "console-consumer", &["--topic", "a", "--from-beginning", "--max-messages", "4"]);
    assert_eq!(read, "M\u{fffd}ller\n\nb\0\nlast\n");
}
