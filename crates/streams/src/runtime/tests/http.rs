//! The HTTP ports of two instances.

use super::{Bench, Running};
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};

const WORDS: [&str; 6] = ["a", "b", "c", "d", "e", "f"];

/// An answer: its status, where it leads, and its text.
struct Answer {
    status: u16,
    location: Option<String>,
    body: String,
}

fn get(address: SocketAddr, path: &str) -> Answer {
    get_as(address, "localhost", path)
}

fn get_as(address: SocketAddr, host: &str, path: &str) -> Answer {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(std::time::Duration::from_secs(60))).unwrap();
    write!(stream, "GET {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n").unwrap();
    let mut text = String::new();
    stream.read_to_string(&mut text).unwrap();
    let (head, body) = text.split_once("\r\n\r\n").unwrap();
    let status = head.split(' ').nth(1).unwrap().parse().unwrap();
    let location = head.lines().find_map(|line| line.strip_prefix("location: ")).map(str::to_owned);
    Answer { status, location, body: body.to_owned() }
}

/// Asks until no task moves.
fn settled(address: SocketAddr, path: &str) -> Answer {
    loop {
        let answer = get(address, path);
        if answer.status != 503 {
            return answer;
        }
        assert!(answer.body.ends_with("try again\n") || answer.body.contains("try again, or add stale=true"));
        std::thread::yield_now();
    }
}

fn serving(bench: &Bench, standbys: usize) -> (Running, SocketAddr) {
    let running = bench.streams().serve("127.0.0.1:0").set("num.standby.replicas", standbys).start().unwrap();
    let address = running.http_address().unwrap();
    (running, address)
}

#[test]
fn port_without_a_token_refuses_a_foreign_host() {
    let bench = Bench::new();
    let streams = bench.streams().serve("127.0.0.1:0").set("application.server", "app.example:80");
    let running = streams.set("ottla.allowed.hosts", "a.example, b.example").start().unwrap();
    let status = |host| get_as(running.http_address().unwrap(), host, "/stores").status;
    assert_eq!(["localhost:1", "app.example", "b.example", "foreign.example"].map(status), [200, 200, 200, 403]);
}

#[test]
fn a_key_of_another_instance_is_found_through_a_redirect() {
    let bench = Bench::new();
    let [(first, one), (second, other)] = [serving(&bench, 0), serving(&bench, 0)];
    bench.say(&WORDS.join(" "));
    WORDS.iter().for_each(|word| bench.wait_for(word, 1));
    // Each key is at home on one of them, and neither has all of them.
    loop {
        let mut redirects = [0, 0];
        for word in WORDS {
            let path = format!("/stores/counts/{word}");
            for (asked, (address, next)) in [(one, other), (other, one)].into_iter().enumerate() {
                let answer = settled(address, &path);
                if answer.status == 307 {
                    assert_eq!(answer.location.unwrap(), format!("http://{next}{path}"));
                    redirects[asked] += 1;
                }
            }
        }
        if redirects[0] > 0 && redirects[1] > 0 && redirects[0] + redirects[1] == WORDS.len() {
            break;
        }
    }
    for word in WORDS {
        let path = format!("/stores/counts/{word}");
        let mut answer = settled(one, &path);
        if answer.status == 307 {
            answer = settled(other, &path);
        }
        assert_eq!(answer.status, 200, "{}", answer.body);
        assert!(answer.body.contains(&format!(r#""key": "{word}""#)), "{}", answer.body);
    }
    first.close().unwrap();
    second.close().unwrap();
}

#[test]
fn a_standby_answers_if_rows_may_be_old() {
    let bench = Bench::new();
    let [(first, one), (second, other)] = [serving(&bench, 1), serving(&bench, 1)];
    bench.say(&WORDS.join(" "));
    WORDS.iter().for_each(|word| bench.wait_for(word, 1));
    for word in WORDS {
        let path = format!("/stores/counts/{word}?stale=true");
        while get(one, &path).status != 200 || get(other, &path).status != 200 {
            std::thread::yield_now();
        }
    }
    for running in [&first, &second] {
        let counts = running.store::<String, i64>("counts").unwrap().stale();
        let has_all = || WORDS.iter().all(|word| matches!(counts.get(&(*word).to_owned()), Ok(Some(1))));
        while !has_all() {
            std::thread::yield_now();
        }
    }
    first.close().unwrap();
    second.close().unwrap();
}

#[test]
fn a_request_is_not_led_to_an_address_that_all_instances_have() {
    let bench = Bench::new();
    let start = || bench.streams().serve("127.0.0.1:0").set("application.server", "same:80").start().unwrap();
    let instances = [start(), start()];
    bench.say(&WORDS.join(" "));
    WORDS.iter().for_each(|word| bench.wait_for(word, 1));
    let address = instances[0].http_address().unwrap();
    let is_unnamed = |word: &&str| {
        let answer = settled(address, &format!("/stores/counts/{word}"));
        assert!(answer.location.is_none());
        answer.status == 404 && answer.body.contains("an application.server of its own")
    };
    while !WORDS.iter().any(&is_unnamed) {}
    instances.into_iter().for_each(|running| running.close().unwrap());
}
