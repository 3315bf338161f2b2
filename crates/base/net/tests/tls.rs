//! Stores that other programs have made, and certificates that change.
#![expect(clippy::unwrap_used, reason = "a test fails by unwrap")]

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_host::clock::{Clock, Monotonic, WallClock};
use ottla_host::{Host, Runtime};
use ottla_net::tls::{Authority, BETWEEN_NODES, ClientTls, NodeChecks, Renewed, ServerTls, TlsError, TlsSettings};
use std::future::poll_fn;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// A store that keytool has made with the passwords `store-secret` and `key-secret`. It has a key and a trusted certificate,
/// which are valid until 2126.
const JKS: &str = "\
    /u3+7QAAAAIAAAACAAAAAgABYgAAAaKevVtJAAVYLjUwOQAAATUwggExMIHYoAMCAQICCQDsKdd7GWDiuTAKBggqhkjOPQQDAjAMMQowCAYDVQ\
    QDEwFhMCAXDTI2MTIyMjE3MTIxNFoYDzIxMjYxMTI4MTcxMjE0WjAMMQowCAYDVQQDEwFhMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEEi5G\
    b/UbJ4jhZUfdhLLsuu8q7B+hMbp+AWlH2A4UVWlPbNncf+CQG0quTPBEK1E0Xb/oiWrCG8Vh/poX+Kr5Q6MhMB8wHQYDVR0OBBYEFORYwQ+4Ir\
    MXIOmMIiOUCsWDd0ODMAoGCCqGSM49BAMCA0gAMEUCIQCLuXAXFSB/h1l/zyJPnJwSM7YCZ1Ri8dwpB5O+ETLB4wIgVatUGe2L2QkkyhIdcS+p\
    QZFBNjJMU/H1mcOVEz0gOGUAAAABAAFhAAABop69ScUAAAB/MH0wDgYKKwYBBAEqAhEBAQUABGvsvjyfTly5Sr5EA2PaAzXQJ2E34bRtUUJ+wb\
    OMo4JuKazXdRrGfQGj9w+1M7AyBxDcpzbgCsijL50fHEAm/Wy/4eMQZr9VjDq5QE8HDcgtC2obRFUZ3JBkMK0JzlSPUD1sGt7YJHL343oigwAA\
    AAEABVguNTA5AAABNTCCATEwgdigAwIBAgIJAOwp13sZYOK5MAoGCCqGSM49BAMCMAwxCjAIBgNVBAMTAWEwIBcNMjYxMjIyMTcxMjE0WhgPMj\
    EyNjExMjgxNzEyMTRaMAwxCjAIBgNVBAMTAWEwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAAQSLkZv9RsniOFlR92Esuy67yrsH6Exun4BaUfY\
    DhRVaU9s2dx/4JAbSq5M8EQrUTRdv+iJasIbxWH+mhf4qvlDoyEwHzAdBgNVHQ4EFgQU5FjBD7gisxcg6YwiI5QKxYN3Q4MwCgYIKoZIzj0EAw\
    IDSAAwRQIhAIu5cBcVIH+HWX/PIk+cnBIztgJnVGLx3CkHk74RMsHjAiBVq1QZ7YvZCSTKEh1xL6lBkUE2MkxT8fWZw5UTPSA4Zfkoeek3CuHq\
    r7Ift+shr0crVTC+";

/// A clock that stands still until it is moved.
#[derive(Default)]
struct Still(AtomicU64);

impl Clock for Still {
    fn monotonic(&self) -> Monotonic {
        Monotonic(self.0.load(Ordering::Relaxed))
    }

    fn wall(&self) -> WallClock {
        WallClock(1_800_000_000_000)
    }
}

fn host(runtime: &Runtime) -> (Host, Arc<Still>) {
    let clock = Arc::new(Still::default());
    (Host { clock: clock.clone(), ..runtime.host() }, clock)
}

fn settings(given: &[(&str, &str)]) -> Result<TlsSettings, TlsError> {
    TlsSettings::read(&|name| given.iter().find(|(known, _)| *known == name).map(|(_, text)| (*text).to_owned()))
}

/// Opens the store at `path` as that of a server which demands certificates, and returns when its own one ends.
fn open(host: &Host, path: &Path, more: &[(&str, &str)]) -> Result<WallClock, String> {
    let path = path.to_str().unwrap();
    let own = [("ssl.keystore.location", path), ("ssl.truststore.location", path), ("ssl.client.auth", "required")];
    let settings = settings(&[&own, more].concat()).map_err(|error| error.to_string())?;
    let opened = ServerTls::open(&*host.disk, &settings).map_err(|error| error.to_string())?;
    Ok(opened.expires().unwrap())
}

#[test]
fn java_stores_are_opened_by_their_passwords() {
    let runtime = Runtime::start(1).unwrap();
    let (host, _) = host(&runtime);
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("a.jks");
    std::fs::write(&file, STANDARD.decode(JKS).unwrap()).unwrap();
    let passwords =
        |store, key| [("ssl.keystore.password", store), ("ssl.truststore.password", store), ("ssl.key.password", key)];
    assert_eq!(open(&host, &file, &passwords("store-secret", "key-secret")), Ok(WallClock(4_951_559_534_000)));
    let error = open(&host, &file, &passwords("store-secret", "guessed")).unwrap_err();
    assert!(error.contains("ssl.key.password") && !error.contains("guessed"), "{error}");
    let error = open(&host, &file, &passwords("guessed", "key-secret")).unwrap_err();
    assert!(error.contains("a.jks") && error.contains("password is wrong"), "{error}");
    std::fs::write(&file, &STANDARD.decode(JKS).unwrap()[..700]).unwrap();
    assert!(open(&host, &file, &[("ssl.key.password", "key-secret")]).is_err());
}

#[test]
fn pkcs12_stores_are_opened_by_their_passwords() {
    use p12_keystore::{Certificate, KeyStore, KeyStoreEntry, PrivateKey, PrivateKeyChain};
    let runtime = Runtime::start(1).unwrap();
    let (host, clock) = host(&runtime);
    let node = Authority::new("ca", clock.wall()).unwrap().sign("node", &[], clock.wall(), 1).unwrap();
    let der = |pem: &str| {
        let digits: String = pem.lines().filter(|line| !line.starts_with('-')).collect();
        STANDARD.decode(digits).unwrap()
    };
    let chain = [Certificate::from_der(&der(&node.certificate)).unwrap()];
    let key = PrivateKey::from_der(&der(&node.key)).unwrap();
    let mut store = KeyStore::new();
    store.add_entry("node", KeyStoreEntry::PrivateKeyChain(PrivateKeyChain::new("1", key, chain)));
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("a.p12");
    let writer = store.writer("secret").encryption_iterations(1000).mac_iterations(1000);
    std::fs::write(&file, writer.write().unwrap()).unwrap();
    let passwords = |text| [("ssl.keystore.password", text), ("ssl.truststore.password", text)];
    assert_eq!(open(&host, &file, &passwords("secret")), Ok(WallClock(clock.wall().0 + 86_400_000)));
    assert!(open(&host, &file, &passwords("guessed")).unwrap_err().contains("password is wrong"));
}

#[test]
fn changed_certificate_is_read_and_a_damaged_one_is_not_taken() {
    let runtime = Runtime::start(1).unwrap();
    let (host, clock) = host(&runtime);
    let authority = Authority::new("ca", clock.wall()).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("node.pem");
    let sign = |days| {
        let node = authority.sign("node", &[], clock.wall(), days).unwrap();
        std::fs::write(&file, node.certificate + &node.key).unwrap();
    };
    sign(1);
    let server = Renewed::server(settings(&[("ssl.keystore.location", file.to_str().unwrap())]).unwrap());
    let days = || (server.get(&host).unwrap().expires().unwrap().0 - clock.wall().0) / 86_400_000;
    let later = || clock.0.fetch_add(Duration::from_secs(10).as_nanos() as u64, Ordering::Relaxed);
    assert_eq!(days(), 1);
    std::fs::write(&file, "-----BEGIN").unwrap();
    later();
    assert_eq!(days(), 1);
    assert!(server.refused_renewal(&host).is_some());
    sign(300);
    assert_eq!(days(), 1, "the file is not looked at for each connection");
    later();
    assert_eq!(days(), 300);
}

#[test]
fn renewal_that_other_nodes_would_refuse_is_not_taken() {
    let runtime = Runtime::start(1).unwrap();
    let (host, clock) = host(&runtime);
    let [own, foreign] = ["own", "foreign"].map(|name| Authority::new(name, clock.wall()).unwrap());
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("node.pem");
    let keystore = ("ssl.keystore.location", file.to_str().unwrap());
    let checks = NodeChecks { is_client: true, keeps_subject: true, host: Some("one".to_owned()) }.text();
    let given =
        settings(&[keystore, ("ssl.truststore.certificates", &own.certificate), (BETWEEN_NODES, &checks)]).unwrap();
    let server = Renewed::server(given.clone());
    let client = Renewed::client(given.clone());
    let renewals = [
        (&foreign, "node", "one", ""),
        (&foreign, "node", "two", "not valid for name"),
        (&foreign, "node", "one", ""),
        (&own, "node", "one", ""),
        (&foreign, "node", "one", "not trusted"),
        (&own, "Node", "one", "subject has changed"),
        (&own, "node", "one", ""),
    ];
    for (days, (authority, subject, name, reason)) in (1..).zip(renewals) {
        let node = authority.sign(subject, &[name.to_owned()], clock.wall(), days).unwrap();
        // Each version has another length, because their times of change can be equal.
        std::fs::write(&file, node.certificate + &node.key + &"\n".repeat(100 * days as usize)).unwrap();
        let previewed = server.preview(&host, given.clone()).err();
        for refusal in [previewed, server.refused_renewal(&host), client.refused_renewal(&host)] {
            let text = refusal.map(|error| error.to_string()).unwrap_or_default();
            assert!(text.contains(reason) && text.is_empty() == reason.is_empty(), "{days}: {text}");
        }
        let served_days = (server.get(&host).unwrap().expires().unwrap().0 - clock.wall().0) / 86_400_000;
        assert_eq!(served_days == days, reason.is_empty());
    }
}

#[test]
fn chain_expires_with_its_intermediate() {
    let runtime = Runtime::start(1).unwrap();
    let expiry = |edge| open(&runtime.host(), Path::new(&data(edge)), &[]).unwrap().0;
    assert!(expiry("edges/by-middle") - expiry("edges/by-middle-expired") > 36_000 * 86_400_000);
}

#[test]
fn disabled_protocols_may_be_listed_beside_a_current_one() {
    let enabled = |protocols| settings(&[("ssl.enabled.protocols", protocols)]).unwrap();
    assert!(enabled("TLSv1.2,TLSv1.1,TLSv1") == enabled("TLSv1.2"));
}

#[test]
fn settings_that_cannot_be_kept_to_are_named() {
    let runtime = Runtime::start(1).unwrap();
    let (host, _) = host(&runtime);
    for (name, value) in [
        ("ssl.enabled.protocols", "TLSv1.1"),
        ("ssl.client.auth", "perhaps"),
        ("ssl.keystore.type", "BCFKS"),
        ("ssl.trustmanager.algorithm", "Spiffe"),
        ("ssl.engine.factory.class", "com.example.Mine"),
        ("ssl.endpoint.identification.algorithm", "ldaps"),
    ] {
        let error = settings(&[(name, value)]).err().unwrap().to_string();
        assert!(error.contains(name) && error.contains(value), "{error}");
    }
    let error = settings(&[("ssl.keystore.key", "x")]).err().unwrap().to_string();
    assert!(error.contains("ssl.keystore.certificate.chain"), "{error}");
    let open =
        |given: &[(&str, &str)]| ServerTls::open(&*host.disk, &settings(given).unwrap()).err().unwrap().to_string();
    assert!(open(&[]).contains("ssl.keystore.location"));
    assert!(open(&[("ssl.cipher.suites", "TLS_RSA_WITH_NULL_MD5")]).contains("ssl.cipher.suites"));
}

/// Returns the path of a file that `data/make` has made.
fn data(name: &str) -> String {
    let ending = if name.contains('.') { "" } else { ".pem" };
    format!("{}/tests/data/{name}{ending}", env!("CARGO_MANIFEST_DIR"))
}

/// Connects a client and a server that have these key stores and trust `authority`. Returns the subjects that the client
/// and the server see. Host names are checked only if `more` demands it.
fn shake_hands([client, server, authority]: [&str; 3], more: &[(&str, &str)]) -> [Result<String, String>; 2] {
    let runtime = Runtime::start(1).unwrap();
    let host = runtime.host();
    let of = |own| {
        let stores = [("ssl.keystore.location", &*data(own)), ("ssl.truststore.location", &*data(authority))];
        let rules = [("ssl.client.auth", "required"), ("ssl.endpoint.identification.algorithm", "")];
        settings(&[more, &stores, &rules].concat()).unwrap()
    };
    let client = ClientTls::open(&*host.disk, &of(client)).unwrap();
    let server = ServerTls::open(&*host.disk, &of(server)).unwrap();
    runtime.block_on(async {
        let mut listener = host.net.listen(([127, 0, 0, 1], 0).into(), 1).unwrap();
        let near = host.net.connect("127.0.0.1", listener.local_addr().unwrap().port()).await.unwrap();
        let far = poll_fn(|task| listener.poll_accept(task)).await.unwrap();
        let (near, far) = tokio::join!(client.connect(near, "node"), server.accept(far));
        [near, far].map(|end| end.map(|stream| stream.subject().unwrap()).map_err(|error| error.to_string()))
    })
}

fn assert_connects(stores: [&str; 3]) {
    for version in ["TLSv1.2", "TLSv1.3"] {
        let subjects = shake_hands(stores, &[("ssl.enabled.protocols", version), ("ssl.key.password", "secret")]);
        assert_eq!(subjects.map(Result::unwrap), ["CN=node", "CN=node"], "{version}");
    }
}

#[test]
fn version_1_certificate_names_its_host_by_the_common_name() {
    assert_connects(["version-1", "version-1", "ca"]);
    let [client, _] =
        shake_hands(["version-1", "version-1", "ca"], &[("ssl.endpoint.identification.algorithm", "https")]);
    assert_eq!(client.unwrap(), "CN=node");
}

#[test]
fn version_1_certificate_is_refused_if_expired_or_signed_by_a_namesake_of_the_authority() {
    for (wrong, reason) in [("version-1-expired", "has expired on"), ("version-1-other", "signed by another key")] {
        let [_, server] = shake_hands([wrong, "version-1", "ca"], &[]);
        let [client, _] = shake_hands(["version-1", wrong, "ca"], &[]);
        for error in [server, client].map(Result::unwrap_err) {
            assert!(error.contains(reason), "{error}");
        }
    }
}

#[test]
fn certificate_of_a_client_in_the_truststore_admits_only_that_client() {
    let seen = |client| shake_hands([client, "edges/by-ca", "edges/trusted.crt"], &[])[1].clone();
    assert_eq!(seen("edges/pinned-signed").unwrap(), "CN=bob");
    let error = seen("edges/by-pinned-signed").unwrap_err();
    assert!(error.contains(r#""CN=bob" has signed another certificate, but is no authority"#), "{error}");
}

#[test]
fn client_shows_the_key_of_the_authority_that_the_server_names() {
    for (server, trusted, subject) in [("version-1", "ca", "CN=node"), ("edges/by-ca", "edges/trusted.crt", "CN=admin")]
    {
        let [_, seen] = shake_hands(["two-keys.jks", server, trusted], &[("ssl.keystore.password", "secret")]);
        assert_eq!(seen.unwrap(), subject);
    }
}

#[test]
fn changed_certificate_is_compared_by_its_subject_and_its_hosts() {
    let runtime = Runtime::start(1).unwrap();
    let open = |edge| {
        let settings = settings(&[("ssl.keystore.location", &data(&format!("edges/{edge}")))]).unwrap();
        ServerTls::open(&*runtime.host().disk, &settings).unwrap()
    };
    let former = open("by-ca");
    let kept = ["constrained-within", "pinned-signed", "address-named"]
        .map(open)
        .map(|new| [new.keeps_subjects_of(&former), new.keeps_hosts_of(&former)]);
    assert_eq!(kept, [[true, true], [false, true], [true, false]]);
}

#[test]
fn keys_that_are_encrypted_for_java_are_opened() {
    assert_connects(["PBE-SHA1-3DES", "aes-256-cbc", "other-ca"]);
}

#[test]
fn keys_and_authorities_on_p521_are_used() {
    assert_connects(["p521", "p521", "p521-ca"]);
}

#[test]
fn error_about_a_key_names_the_file_and_the_kind() {
    let runtime = Runtime::start(1).unwrap();
    let mixed = tempfile::NamedTempFile::new().unwrap();
    let both = ["version-1", "ca"].map(|name| std::fs::read_to_string(data(name)).unwrap()).concat();
    std::fs::write(&mixed, format!("\u{feff}{}", both.replace('\n', "\r\n"))).unwrap();
    for (path, reason) in [
        (data("rsa-1024"), "(RSA of 1024 bits) is not supported"),
        (data("ed448"), "(Ed448) is not supported"),
        (data("PBE-SHA1-3DES"), "cannot be decrypted by ssl.key.password"),
        (mixed.path().display().to_string(), "does not belong to its first certificate (CN=node, RSA of 2048 bits)"),
    ] {
        let error = open(&runtime.host(), Path::new(&path), &[("ssl.key.password", "guessed")]).unwrap_err();
        assert!(error.contains(&path) && error.contains(reason), "{error}");
    }
}
