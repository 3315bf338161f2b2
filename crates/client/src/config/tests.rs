//! Settings as users give them.

use super::{Given, SettingError, Settings, Source, admin, client, consumer, producer};
use ottla_host::real::RealDisk;
use ottla_host::setting::Effect;
use std::collections::BTreeSet;
use std::io::Write;
use std::time::Duration;

fn checked(name: &str, value: &str) -> Result<Settings, SettingError> {
    let mut given = Given::default();
    given.set(name, value);
    Settings::check(producer::ROWS, &given)
}

#[test]
fn every_row_has_a_name_of_its_own_a_valid_default_and_a_text() {
    for rows in [producer::ROWS, consumer::ROWS, admin::ROWS] {
        let mut names = BTreeSet::new();
        for row in client::ROWS.iter().chain(rows) {
            assert!(names.insert(row.name), "{} has two rows", row.name);
            assert!(!row.help().is_empty(), "{} is not explained", row.name);
            if let (Effect::Honoured, Some(default)) = (row.effect, row.default.text()) {
                row.check(default).unwrap();
            }
        }
    }
}

#[test]
fn values_are_checked_and_defaults_are_kafkas() {
    let settings = checked("queue.buffering.max.ms", "7").unwrap();
    assert_eq!(settings.ms(&producer::LINGER_MS), Duration::from_millis(7));
    assert!(settings.is_given(&producer::LINGER_MS) && !settings.is_given(&producer::BATCH_SIZE));
    assert_eq!(settings.bytes(&producer::BATCH_SIZE), 16_384);
    assert_eq!(settings.list(&client::BOOTSTRAP_SERVERS), ["localhost:9092"]);
    assert!(settings.flag(&producer::ENABLE_IDEMPOTENCE));
}

#[test]
fn wrong_and_refused_values_name_setting_and_remedy() {
    let error = |name, value| checked(name, value).unwrap_err().to_string();
    assert_eq!(error("acks", "2"), "Invalid value 2 for configuration acks: String must be one of: all, -1, 0, 1");
    let refused = error("partitioner.class", "com.example.Mine");
    assert!(refused.starts_with("partitioner.class=com.example.Mine"), "{refused}");
    assert!(refused.ends_with("partitioner(), or give each record its partition"), "{refused}");
}

#[test]
fn unknown_protocol_and_java_classes_of_a_login_are_refused() {
    assert!(checked("security.protocol", "plaintext").is_ok());
    assert!(checked("security.protocol", "TLS").is_err());
    assert!(checked("sasl.login.class", "com.example.Mine").is_err());
    let handler = "sasl.login.callback.handler.class";
    assert!(checked(handler, "com.example.Mine").is_err());
    let of_google = checked(handler, "com.google.cloud.hosted.kafka.auth.GcpLoginCallbackHandler").unwrap_err();
    assert!(of_google.to_string().contains("sasl.mechanism=PLAIN"));
    assert!(checked(handler, "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler").is_ok());
}

#[test]
fn settings_without_effect_here_and_those_of_other_clients_are_left_out() {
    for name in ["send.buffer.bytes", "session.timeout.ms", "no.such.setting"] {
        assert_eq!(checked(name, "1"), Ok(Settings::default()));
    }
}

#[test]
fn file_gives_settings_and_an_absent_one_is_named() {
    let disk = RealDisk::new();
    let mut file = tempfile::NamedTempFile::new().unwrap();
    write!(file, "bootstrap.servers = a:1\nlinger.ms: 3").unwrap();
    let given = Source::File(file.path().to_owned()).read(&disk).unwrap();
    let settings = Settings::check(producer::ROWS, &given).unwrap();
    assert_eq!((settings.text(&client::BOOTSTRAP_SERVERS), settings.number(&producer::LINGER_MS)), ("a:1".into(), 3));
    let saved: Vec<u8> = "bootstrap.servers=a:1\r\nlinger.ms=3\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    let mut other = tempfile::NamedTempFile::new().unwrap();
    other.write_all(&[&b"\xff\xfe"[..], &saved].concat()).unwrap();
    assert!(Source::File(other.path().to_owned()).read(&disk).unwrap() == given);
    let error = Source::File("/no/such/file".into()).read(&disk).unwrap_err().to_string();
    assert!(error.starts_with("cannot read the settings in /no/such/file"), "{error}");
}

#[test]
fn values_stay_out_of_debug_texts() {
    let mut given = Given::default();
    given.set("sasl.password", "secret");
    assert_eq!(format!("{given:?}"), r#"{"sasl.password"}"#);
}

#[test]
fn settings_of_librdkafka_that_cannot_be_honoured_stop_the_start() {
    let refused =
        [("enable.ssl.certificate.verification", "false"), ("ssl.crl.location", "a.crl"), ("partitioner", "mine")];
    for (name, value) in refused {
        assert!(checked(name, value).unwrap_err().to_string().contains(name));
    }
    assert!(checked("enable.ssl.certificate.verification", "true").is_ok());
}
