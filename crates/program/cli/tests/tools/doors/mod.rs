//! Sends the same foreign origins, foreign hosts, missing rights and oversized bodies to every route of the registry, the
//! REST proxy, the console and Connect. The routes come from the servers' own tables.

mod house;

use house::{Door, House};

/// A word in all that a user without rights must not see.
const HIDDEN: &str = "zhidden";

/// Headers, the status with which every route refuses them, and words of that refusal.
const FOREIGN: [(&str, u16, &str); 6] = [
    ("Origin: http://other.example\r\n", 403, "page"),
    ("Origin: null\r\n", 403, "page"),
    ("Origin: http://127.0.0.1:1\r\n", 403, "page"),
    ("Host: other.example\r\n", 403, "allowed.hosts"),
    ("Host: localhost.example:1\r\nOrigin: http://localhost.example:1\r\n", 403, "allowed.hosts"),
    // The body is never sent, so a server that read it would not respond.
    ("Content-Length: 16777217\r\n", 413, "larger than"),
];

/// The routes of the registry and of Connect that a login without any right may use.
const FOR_ANY_USER: [&str; 15] = [
    "GET /",
    "POST /",
    "GET /health",
    "GET /schemas",
    "GET /schemas/types",
    "GET /schemas/guids/secret",
    "GET /schemas/guids/secret/ids",
    "GET /subjects",
    "GET /config",
    "GET /mode",
    "GET /contexts",
    "GET /v1/metadata/id",
    "GET /v1/metadata/version",
    "GET /metrics",
    // A consumer instance belongs to its user, and the brokers refuse its reads.
    "POST /consumers/secret",
];

/// Returns whether a route takes a stream of records, which has a limit for each record and none for the body.
fn is_stream(door: Door, line: &str) -> bool {
    door == Door::Proxy && line.starts_with("POST") && line.ends_with("/records")
}

#[test]
fn every_route_refuses_other_sites_and_oversized_bodies() {
    let house = House::open();
    let routes = house.routes();
    assert!(routes.len() > 300);
    for (door, line) in &routes {
        for (headers, status, words) in FOREIGN.iter().filter(|row| row.1 != 413 || !is_stream(*door, line)) {
            let own = format!("Origin: {}\r\n", house.url(*door));
            let got = house.send(*door, line, &[*headers, if *status == 413 { &*own } else { "" }].concat(), "");
            let is_refused = got.status == *status && got.text.to_lowercase().contains(words);
            assert!(
                is_refused && !got.text.contains("access-control-allow-origin"),
                "{door:?} {line} {headers}{got:?}"
            );
        }
    }
    let machine = ottla_host::real::host_name();
    for door in [Door::Registry, Door::Proxy, Door::Console, Door::Connect] {
        for name in ["localhost", "[::1]", "0.0.0.0", machine.trim(), "proxy.example"] {
            assert_eq!(house.send(door, "GET /", &format!("Host: {name}:1\r\n"), "").status, 200, "{door:?} {name}");
        }
        let got = house.send(door, "GET /", "Origin: http://ui.example\r\n", "");
        assert_eq!(got.text.contains("access-control-allow-origin: http://ui.example"), door != Door::Console);
    }
}

/// Returns whether a route changes more than records and the state of a consumer. A new one does, unless it is a GET.
fn is_change(door: Door, line: &str) -> bool {
    let only_looks =
        line == "POST /" || line.contains("/compatibility/") || line.ends_with("/validate") || line.ends_with("/tags");
    let looks_up = line.starts_with("POST") && line.ends_with("/subjects/secret-value");
    let is_of_records = door == Door::Proxy && (!line.contains("/v3/") || line.contains("/records"));
    !(line.starts_with("GET") || only_looks || looks_up || is_of_records)
}

#[test]
fn every_changing_route_gives_one_audit_event_and_so_does_its_refusal() {
    let house = House::open();
    let changes = house.routes().into_iter().filter(|(door, line)| is_change(*door, line));
    for (number, (door, line)) in changes.enumerate() {
        for (mark, origin) in
            [(format!("own-{number}"), house.url(door)), (format!("foreign-{number}"), "null".to_owned())]
        {
            let got = house.send(door, &line, &format!("Origin: {origin}\r\nX-Forwarded-For: {mark}\r\n"), "");
            let log = std::fs::read_to_string(house.path("log")).unwrap();
            let ending = format!("forwarded for {mark}\"");
            let [event] = Vec::from_iter(log.lines().filter(|it| it.contains(&ending)))[..] else {
                panic!("{door:?} {line} {mark}")
            };
            assert!(
                event.contains(&format!("audit of {door:?}").to_lowercase()) && event.contains("from=127.0.0.1"),
                "{event}"
            );
            assert_eq!(event.contains("result=\"done\""), got.status < 400, "{event}");
            assert!(event.contains("secret") || !line.contains("secret"), "{event}");
        }
    }
}

#[test]
fn every_route_of_a_secured_node_follows_the_acls() {
    let house = furnished();
    let (login, session) = (house.login("guest"), house.session("guest"));
    let own = format!("Origin: {}\r\n", house.url(Door::Console));
    for (door, line) in house.routes().into_iter().filter(|(_, line)| !line.contains(" /log")) {
        let is_console = door == Door::Console;
        let stranger = house.send(door, &line, if is_console { &own } else { "" }, "");
        assert!(stranger.status == 401 || stranger.text.contains("location: /login"), "{door:?} {line} {stranger:?}");
        let got = house.send(door, &line, if is_console { &session } else { &login }, "");
        let is_refused = match door {
            _ if FOR_ANY_USER.contains(&&*line.replace("/contexts/./", "/")) => true,
            // These show what the brokers grant, and Kafka lets every user make a token.
            Door::Console => line.starts_with("GET") || got.status >= 400 || line == "POST /access/new-token",
            Door::Proxy => line.starts_with("GET") || got.status >= 400 || line.contains(" /consumers/"),
            _ => got.status == 403 || got.status == 401,
        };
        assert!(is_refused && !got.text.contains(HIDDEN), "{door:?} {line} {got:?}");
    }
    assert!(house.send(Door::Console, "GET /schemas/secret-value", &house.session("admin"), "").text.contains(HIDDEN));
    assert!(house.send(Door::Console, "GET /connectors/secret", &house.session("admin"), "").text.contains(HIDDEN));
    let story = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/tools/doors/rights.txt");
    std::fs::read_to_string(story)
        .unwrap()
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
        .for_each(|line| check(&house, line));
    // The converter of the connector logs in at the registry, and its worker at the leader.
    std::fs::write(house.path(HIDDEN), "line\n").unwrap();
    let admin = house.login("admin");
    house.until("the connector has a schema", || {
        house.send(Door::Registry, "GET /subjects/lines-value/versions", &admin, "").status == 200
    });
}

/// Returns a secured house with users, and with a topic, a subject and a connector that are secret.
fn furnished() -> House {
    let house = House::secured();
    for topic in ["secret", "zhidden", "orders", "small"] {
        house.administer(&format!("topics --create --topic {topic}"));
    }
    house.administer(
        "acls --add --allow-principal User:writer --operation Write --topic orders --topic small --topic fresh",
    );
    house.administer("acls --add --allow-principal User:writer --operation Create --topic fresh");
    house
        .administer("acls --add --allow-principal User:reader --operation Read --topic orders --topic connect-configs");
    for user in ["writer", "reader", "guest"] {
        house.administer(&format!(
            "configs --alter --entity-type users --entity-name {user} --add-config SCRAM-SHA-512=[password={user}]"
        ));
    }
    house.until("the users exist", || house.send(Door::Registry, "GET /", &house.login("guest"), "").status == 200);
    let schema =
        r#"{"schema":"{\"type\":\"record\",\"name\":\"R\",\"fields\":[{\"name\":\"zhidden\",\"type\":\"int\"}]}"}"#;
    for subject in ["secret-value", "zhidden-value"] {
        check(&house, &format!("admin Registry POST /subjects/{subject}/versions {schema} => 200"));
    }
    let config = r#"{"connector.class":"FileStreamSource","file":"zhidden","topic":"lines"}"#;
    check(&house, &format!("admin SecondWorker PUT /connectors/secret/config {config} => 201"));
    house
}

/// Runs a line of `rights.txt`.
fn check(house: &House, line: &str) {
    let (request, expected) = line.split_once(" => ").unwrap();
    let words: Vec<&str> = request.splitn(5, ' ').collect();
    let doors = [Door::Registry, Door::Follower, Door::Proxy, Door::Connect, Door::SecondWorker];
    let door = doors.into_iter().find(|door| format!("{door:?}") == words[1]).unwrap();
    let target = format!("{} {}", words[2], words[3].replace('~', &format!("/v3/clusters/{}", house.cluster)));
    let got = house.send(door, &target, &house.login(words[0]), words.get(4).unwrap_or(&""));
    let (status, text) = expected.split_once(' ').unwrap_or((expected, ""));
    let has_text = text.strip_prefix('!').map_or(got.text.contains(text), |absent| !got.text.contains(absent));
    assert!(got.status.to_string() == status && has_text, "{line}\n{got:?}");
}
