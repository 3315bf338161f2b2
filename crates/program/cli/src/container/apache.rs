//! The rules of `apache/kafka` and `confluentinc/cp-kafka`: each `KAFKA_*` variable is a setting.

use super::sources::Sources;
use super::variables::{Settings, items, pasted};
use crate::failure::Failure;
use std::path::Path;

const SECRETS: &str = "/etc/kafka/secrets";

/// Variables that configure Java, the log or the start. The names lack `KAFKA_`.
const NO_SETTINGS: [&str; 11] = [
    "VERSION",
    "OPTS",
    "HEAP_OPTS",
    "JVM_PERFORMANCE_OPTS",
    "GC_LOG_OPTS",
    "DEBUG",
    "HOME",
    "PORT",
    "DATA_DIRS",
    "CREATE_TOPICS",
    "INITIAL_CONTROLLERS",
];
/// Families of such variables, and of those for programs that only Confluent's images have.
const NO_SETTINGS_PREFIXES: [&str; 6] =
    ["JMX_", "LOG4J_", "TOOLS_LOG4J_", "CREATE_TOPICS_", "REST_", "CONFLUENT_SUPPORT_"];

/// A variable that names a file in the directory of secrets, and the setting that gets the file's path or content.
struct Secret {
    variable: &'static str,
    setting: &'static str,
}

const KEYSTORE: Secret = Secret { variable: "KAFKA_SSL_KEYSTORE_FILENAME", setting: "ssl.keystore.location" };
const STORE_SECRETS: [Secret; 5] = [
    KEYSTORE,
    Secret { variable: "KAFKA_SSL_KEY_CREDENTIALS", setting: "ssl.key.password" },
    Secret { variable: "KAFKA_SSL_KEYSTORE_CREDENTIALS", setting: "ssl.keystore.password" },
    Secret { variable: "KAFKA_SSL_TRUSTSTORE_FILENAME", setting: "ssl.truststore.location" },
    Secret { variable: "KAFKA_SSL_TRUSTSTORE_CREDENTIALS", setting: "ssl.truststore.password" },
];

/// Returns the mounted file's settings with the variables over them, or the default file's if there are none.
pub(super) fn settings(sources: &Sources<'_>) -> Result<Settings, Failure> {
    let mut settings = sources.properties(&sources.mounted_file)?.unwrap_or_default();
    for (rest, value) in sources.variables.below("KAFKA_").filter(|(rest, value)| is_setting(rest, value)) {
        settings.insert(setting_name(rest), pasted(&format!("KAFKA_{rest}"), value)?);
    }
    let advertised = sources.variables.get("KAFKA_ADVERTISED_LISTENERS");
    if let Some(advertised) = advertised {
        if sources.variables.get("KAFKA_PROCESS_ROLES") == Some("controller") {
            return Err(Failure::new("KAFKA_ADVERTISED_LISTENERS is not supported on a KRaft controller."));
        }
        if sources.variables.get("KAFKA_LISTENERS").is_none() {
            settings.insert("listeners".to_owned(), on_all_addresses(advertised));
        }
    }
    add_secrets(sources, advertised.is_some_and(|listeners| listeners.contains("SSL://")), &mut settings)?;
    if settings.is_empty() {
        return Ok(sources.properties(&sources.default_file)?.unwrap_or_default());
    }
    Ok(settings)
}

fn is_setting(rest: &str, value: &str) -> bool {
    let is_unset_list = ["LISTENERS", "ADVERTISED_LISTENERS"].contains(&rest) && value.trim().is_empty();
    !(rest.is_empty()
        || is_unset_list
        || NO_SETTINGS.contains(&rest)
        || NO_SETTINGS_PREFIXES.iter().any(|prefix| rest.starts_with(prefix))
        || STORE_SECRETS.iter().any(|secret| secret.variable.strip_prefix("KAFKA_") == Some(rest)))
}

/// `A_B` is `a.b`, `A__B` is `a_b`, and `A___B` is `a-b`.
pub(super) fn setting_name(rest: &str) -> String {
    rest.to_lowercase().replace('_', ".").replace("...", "-").replace("..", "_")
}

/// Returns the listeners with 0.0.0.0 in place of their hosts. A malformed one stays, for the broker to refuse.
fn on_all_addresses(listeners: &str) -> String {
    let open = |listener: &str| {
        let (name, address) = listener.split_once("://")?;
        Some(format!("{name}://0.0.0.0:{}", address.rsplit_once(':')?.1))
    };
    items(listeners).map(|listener| open(listener).unwrap_or_else(|| listener.to_owned())).collect::<Vec<_>>().join(",")
}

/// Sets the stores and their passwords from the directory of secrets.
///
/// Kafka's image looks at a secret only if a listener's name ends in SSL, and at the truststore only if clients show
/// certificates. Other secrets therefore never replace a setting or stop the start.
fn add_secrets(sources: &Sources<'_>, has_ssl: bool, settings: &mut Settings) -> Result<(), Failure> {
    let client_auth = sources.variables.get("KAFKA_SSL_CLIENT_AUTH").unwrap_or_default();
    for Secret { variable, setting } in STORE_SECRETS {
        let Some(name) = sources.variables.get(variable) else { continue };
        let is_demanded = has_ssl && (!setting.contains("truststore") || client_auth.contains("requ"));
        let file = format!("{SECRETS}/{name}");
        let value = match sources.files.exists(Path::new(&file)) {
            false => Err(Failure::new(format!("{file} file does not exist: mount it, or change {variable}"))),
            true if setting.ends_with(".location") => Ok(file),
            true => sources.files.read(Path::new(&file)).and_then(|text| pasted(variable, &text)),
        };
        if is_demanded || (value.is_ok() && !settings.contains_key(setting)) {
            settings.insert(setting.to_owned(), value?);
        }
    }
    let is_key = |name: &String| name.ends_with(KEYSTORE.setting) || name.ends_with("ssl.keystore.key");
    if has_ssl && !settings.keys().any(is_key) {
        let variable = KEYSTORE.variable;
        return Err(Failure::new(format!("{variable} environment variable not set: name a keystore in {SECRETS}")));
    }
    Ok(())
}
