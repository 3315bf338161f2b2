use super::roster::Address;
use crate::arguments::{Command, parse};
use crate::{configuration, properties};
use ottla_net::tls::certified_hosts;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

fn secure(dir: &Path, line: &str) -> Result<(), String> {
    let words = ["ottla", "secure", "--dir", dir.to_str().unwrap()].into_iter().chain(line.split(' '));
    let Some(Command::Secure(arguments)) = parse(words.map(Into::into)).map_err(|error| format!("{error:?}"))?.command
    else {
        panic!("another command");
    };
    super::run(&arguments).map_err(|failure| failure.to_string())
}

fn value(dir: &Path, file: &str, name: &str) -> String {
    properties::read(&dir.join(file)).unwrap().remove(name).unwrap()
}

#[test]
fn folder_has_a_configuration_that_is_accepted_and_is_not_replaced() {
    let outer = tempfile::tempdir().unwrap();
    let dir = outer.path().join("Jörg's \\ new");
    secure(&dir, "--host kafka1").unwrap();
    let file = dir.join("server.properties");
    let config = configuration::load(&file, &[]).unwrap();
    assert_eq!(config.listeners.iter().filter(|listener| listener.protocol.has_tls()).count(), 3);
    assert!(Path::new(&config.log_dirs[0]).join("meta.properties").exists());
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o077, 0);
    assert!(secure(&dir, "--host kafka1").unwrap_err().contains("make the folder"));
}

#[test]
fn machines_share_a_cluster_and_none_gets_the_key_of_the_authority() {
    let outer = tempfile::tempdir().unwrap();
    let dir = outer.path().join("new");
    secure(&dir, "--nodes a,B,c,d").unwrap();
    secure(&dir, "--join e,[::1]:19092").unwrap();
    for (id, name) in (1..).zip(["a", "b", "c", "d", "e", "--1-19092"]) {
        let machine = dir.join(name);
        assert_eq!(value(&machine, "data/meta.properties", "node.id"), id.to_string());
        assert_eq!(
            value(&machine, "data/meta.properties", "cluster.id"),
            value(&dir, "cluster.properties", "cluster.id")
        );
        let config = configuration::load(&machine.join("server.properties"), &[]).unwrap();
        assert_eq!((config.roles.controller, config.warnings), (id <= 3, Vec::new()));
        let secret = value(&machine, "connect-distributed.properties", "ottla.login.node.secret");
        assert_eq!(secret, value(&dir, "a/server.properties", "schema.registry.ottla.login.node.secret"));
        assert!(!machine.join("ca.key").exists() && !machine.join("admin.properties").exists());
    }
}

#[test]
fn replacement_keeps_the_id_and_gets_a_new_directory_id() {
    let outer = tempfile::tempdir().unwrap();
    let dir = outer.path().join("new");
    secure(&dir, "--nodes a,b,c").unwrap();
    let former = value(&dir, "b/data/meta.properties", "directory.id");
    assert!(secure(&dir, "--join b").unwrap_err().contains("remove that folder first"));
    fs::remove_dir_all(dir.join("b")).unwrap();
    secure(&dir, "--join b").unwrap();
    assert_eq!(value(&dir, "b/data/meta.properties", "node.id"), "2");
    assert_ne!(value(&dir, "b/data/meta.properties", "directory.id"), former);
}

#[test]
fn single_machine_is_joined_and_renewed_with_all_its_names() {
    let outer = tempfile::tempdir().unwrap();
    let dir = outer.path().join("new");
    secure(&dir, "--host kafka1 --host 127.0.0.7 --host alias").unwrap();
    let former = fs::read_to_string(dir.join("node.pem")).unwrap();
    secure(&dir, "--join kafka2").unwrap();
    secure(&dir, "--renew").unwrap();
    let renewed = fs::read_to_string(dir.join("node.pem")).unwrap();
    assert_ne!(renewed, former);
    assert_eq!(certified_hosts(&renewed).unwrap(), ["127.0.0.1", "127.0.0.7", "alias", "kafka1", "localhost"]);
    assert_eq!(value(&dir, "kafka2/server.properties", "controller.quorum.bootstrap.servers"), "kafka1:9093");
    assert!(secure(&dir, "--join kafka1").unwrap_err().contains("only controller"));
    for file in ["server.properties", "kafka2/server.properties"] {
        assert_eq!(
            value(&dir, file, "offsets.topic.replication.factor"),
            "1",
            "two brokers cannot hold the default of 3"
        );
    }
}

#[test]
fn cluster_on_loopback_is_joined_only_from_this_machine() {
    let outer = tempfile::tempdir().unwrap();
    let dir = outer.path().join("new");
    secure(&dir, "--host localhost").unwrap();
    assert!(secure(&dir, "--join kafka2").unwrap_err().contains("cannot reach a controller on loopback"));
    secure(&dir, "--join localhost:19092").unwrap();
}

#[test]
fn wrong_input_leaves_no_folder() {
    let outer = tempfile::tempdir().unwrap();
    let dir = outer.path().join("new");
    for (line, text) in
        [("--nodes a,b,A", "overlap"), ("--nodes a:9092,a:9094", "overlap"), ("--renew", "ca.key in it")]
    {
        assert!(secure(&dir, line).unwrap_err().contains(text), "{line}");
    }
    assert!(secure(&dir, "--nodes a --host b").is_err() && !dir.exists());
    for text in ["", "..", "../a", "a/b", "a:0", "a:65535", "a:b", "a b", "a\nnode.id=7"] {
        assert!(text.parse::<Address>().is_err(), "{text}");
    }
}

#[test]
fn key_of_another_authority_is_refused() {
    let outer = tempfile::tempdir().unwrap();
    let [one, other] = ["one", "other"].map(|name| outer.path().join(name));
    secure(&one, "--nodes a").and_then(|()| secure(&other, "--nodes a")).unwrap();
    fs::copy(other.join("ca.key"), one.join("ca.key")).unwrap();
    assert!(secure(&one, "--join b").unwrap_err().contains("does not belong to"));
}

#[test]
fn host_may_have_a_port_and_a_refused_one_leaves_no_folder() {
    let outer = tempfile::tempdir().unwrap();
    let dir = outer.path().join("made");
    for wrong in ["--host 0.0.0.0", "--nodes 0.0.0.0", "--host a:x", "--host a:1 --host b:2", "--host a,b"] {
        assert!(secure(&dir, wrong).is_err() && !dir.exists(), "{wrong}");
    }
    secure(&dir, "--host kafka1:19092 --host *.example.com").unwrap();
    let settings = fs::read_to_string(dir.join("server.properties")).unwrap();
    assert!(settings.contains("advertised.listeners=CLIENTS://kafka1:19092,BROKERS://kafka1:19094,"), "{settings}");
}
