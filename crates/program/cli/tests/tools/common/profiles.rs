//! Which cluster a command reaches, and what it says about that.

use crate::process::Server;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

/// Returns both outputs of a line, whose first word is the name by which the program is called.
fn typed(home: &Path, line: &str) -> String {
    let (name, rest) = line.split_once(' ').unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
    command.arg0(name).args(rest.split(' ')).current_dir(home).env("XDG_CONFIG_HOME", home).env_remove("OTTLA_PROFILE");
    let done = command.output().unwrap();
    String::from_utf8([done.stderr, done.stdout].concat()).unwrap()
}

#[test]
fn profile_is_private_and_listed_without_secrets() {
    let home = tempfile::tempdir().unwrap();
    std::fs::write(home.path().join("a"), "bootstrap.servers=a:1\nssl.key.password=secret\nssl.keystore.location=a")
        .unwrap();
    typed(home.path(), "ottla profile add a --command-config a --registry http://ada:secret@r:1");
    let file = home.path().join("ottla/profiles/a.properties");
    assert_eq!(
        [&file, file.parent().unwrap()].map(|it| it.metadata().unwrap().permissions().mode() & 0o777),
        [0o600, 0o700]
    );
    assert!(std::fs::read_to_string(file).unwrap().contains("ssl.keystore.location=/"));
    let list = typed(home.path(), "ottla profile list");
    assert!(list.contains("http://r:1") && !list.contains("secret"), "{list}");
    assert!(typed(home.path(), "ottla profile add a").contains("--replace"));
    assert!(typed(home.path(), "ottla profile add ../a").contains("invalid value"));
}

#[test]
fn default_profile_is_named_by_changes_and_ignored_by_scripts() {
    let server = Server::start_with(&[]);
    let home = tempfile::tempdir().unwrap();
    let typed = |line: &str| typed(home.path(), &line.replace("BROKER", &server.address.to_string()));
    typed("ottla profile add staging --bootstrap-server BROKER");
    typed("ottla profile use staging");
    for (line, start) in [
        ("ottla topics --create --topic a", "Using the profile staging"),
        ("ottla --profile staging topics --list --topic a", "a\n"),
        ("ottla topics --create --topic b -bootstrap BROKER", "Created topic b."),
        ("ottla cluster unregister --id 9 -b BROKER --profile staging", "--profile cannot be used together"),
        ("kafka-transactions.sh list", "error: the following required arguments"),
        ("kafka-transactions.sh list --profile=staging", "TransactionalId"),
        ("ottla --profile other topics --list", "there is no profile other"),
        ("ottla --profile staging storage random-uuid", "--profile cannot be used without"),
        ("ottla profile remove staging", "staging is the default profile"),
    ] {
        let said = typed(line);
        assert!(said.starts_with(start), "{line}: {said}");
    }
}
