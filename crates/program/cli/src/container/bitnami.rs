//! The rules of `bitnami/kafka`: `KAFKA_CFG_*` variables are settings, and others describe certificates and users.

use super::single::ONE_REPLICA;
use super::sources::{BITNAMI_FILE, Sources};
use super::variables::{Settings, items, pasted, set_default};
use crate::failure::Failure;
use ottla_host::java::SystemProperties;
use ottla_metadata::settings::SecurityProtocol;
use std::path::Path;

/// Names after `KAFKA_` that mean the same as after `KAFKA_CFG_`, and win.
const ALIASES: &str = "ADVERTISED_LISTENERS AUTO_CREATE_TOPICS_ENABLE BROKER_ID CONTROLLER_QUORUM_VOTERS \
    DEFAULT_REPLICATION_FACTOR DELETE_TOPIC_ENABLE INTER_BROKER_LISTENER_NAME LISTENERS LISTENER_SECURITY_PROTOCOL_MAP \
    LOG_DIRS LOG_FLUSH_INTERVAL_MESSAGES LOG_FLUSH_INTERVAL_MS LOG_RETENTION_BYTES LOG_RETENTION_HOURS LOG_SEGMENT_BYTES \
    MESSAGE_MAX_BYTES NODE_ID NUM_IO_THREADS NUM_NETWORK_THREADS NUM_PARTITIONS NUM_RECOVERY_THREADS_PER_DATA_DIR \
    OFFSETS_TOPIC_REPLICATION_FACTOR PROCESS_ROLES SOCKET_RECEIVE_BUFFER_BYTES SOCKET_REQUEST_MAX_BYTES \
    SOCKET_SEND_BUFFER_BYTES SSL_ENDPOINT_IDENTIFICATION_ALGORITHM TRANSACTION_STATE_LOG_MIN_ISR \
    TRANSACTION_STATE_LOG_REPLICATION_FACTOR ZOOKEEPER_CONNECT";
/// Older names after `KAFKA_`, and the names after `KAFKA_CFG_` that they stand for.
const RENAMED: [(&str, &str); 3] =
    [("LOGS_DIRS", "LOG_DIRS"), ("SEGMENT_BYTES", "LOG_SEGMENT_BYTES"), ("MAX_MESSAGE_BYTES", "MESSAGE_MAX_BYTES")];
const CERTIFICATE_DIRS: [&str; 2] = ["/bitnami/kafka/config/certs", "/opt/bitnami/kafka/config/certs"];
const PASSWORDS: [&str; 3] = ["KAFKA_CLIENT_PASSWORDS", "KAFKA_INTER_BROKER_PASSWORD", "KAFKA_CONTROLLER_PASSWORD"];
const MECHANISMS: &str = "sasl.enabled.mechanisms";
const DEFAULT_MECHANISMS: &str = "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512";

/// A user's name and password.
type User = (String, String);

/// A listener with SASL, and who may log in there.
struct Logins {
    /// `listener.name.NAME.`
    prefix: String,
    mechanisms: String,
    users: Vec<User>,
    /// The user as which this node logs in to the same listener of others.
    own: Option<User>,
}

/// Returns the settings. A mounted file replaces all variables.
pub(super) fn settings(sources: &Sources<'_>) -> Result<Settings, Failure> {
    if let Some(mounted) = sources.properties(BITNAMI_FILE.as_ref())? {
        return Ok(mounted);
    }
    let mut settings = given(sources)?;
    for name in ONE_REPLICA {
        set_default(&mut settings, name, "1");
    }
    let listeners = listeners(&settings);
    if listeners.iter().any(|(_, protocol)| protocol.has_tls()) {
        add_stores(sources, &mut settings)?;
    }
    for (name, _) in listeners.iter().filter(|(_, protocol)| protocol.has_tls()) {
        if let Some(demand) = sources.variables.get(&format!("KAFKA_TLS_{name}_CLIENT_AUTH")) {
            set_default(&mut settings, &format!("{}ssl.client.auth", prefix(name)), demand);
        }
    }
    for logins in logins(sources, &settings)? {
        set_default(&mut settings, MECHANISMS, DEFAULT_MECHANISMS);
        add_logins(&logins, &mut settings);
    }
    Ok(settings)
}

/// Returns the users that a new cluster begins with, as `--add-scram` takes them.
pub(super) fn scram_users(sources: &Sources<'_>) -> Result<Vec<String>, Failure> {
    let mut arguments = Vec::new();
    if sources.files.exists(BITNAMI_FILE.as_ref()) {
        return Ok(arguments);
    }
    for logins in logins(sources, &given(sources)?)? {
        for mechanism in items(&logins.mechanisms).filter(|mechanism| mechanism.starts_with("SCRAM")) {
            for (name, password) in &logins.users {
                let argument = format!("{mechanism}=[name={name},password={password}]");
                if !arguments.contains(&argument) {
                    arguments.push(argument);
                }
            }
        }
    }
    Ok(arguments)
}

/// Returns the value of one of Bitnami's own variables, or the content of the file that `NAME_FILE` names.
pub(super) fn variable(sources: &Sources<'_>, name: &str) -> Result<Option<String>, Failure> {
    match sources.variables.get(&format!("{name}_FILE")) {
        Some(file) => Ok(Some(sources.files.read(file.as_ref())?.trim_end_matches('\n').to_owned())),
        None => Ok(sources.variables.get(name).map(str::to_owned)),
    }
}

fn given(sources: &Sources<'_>) -> Result<Settings, Failure> {
    let aliases = RENAMED.into_iter().chain(ALIASES.split(' ').map(|name| (name, name)));
    let aliased = aliases.filter_map(|(alias, rest)| Some((rest, sources.variables.raw(&format!("KAFKA_{alias}"))?)));
    let mut settings = Settings::new();
    for (rest, value) in sources.variables.below("KAFKA_CFG_").chain(aliased) {
        let name = rest.to_lowercase().replace('_', ".");
        let name = name.replace("sasl.ssl", "sasl_ssl").replace("sasl.plaintext", "sasl_plaintext");
        settings.insert(name, pasted(&format!("KAFKA_CFG_{rest}"), value)?);
    }
    Ok(settings)
}

fn prefix(listener: &str) -> String {
    format!("listener.name.{}.", listener.to_lowercase())
}

/// Returns the names and protocols of the node's listeners, and of the controllers' listener.
fn listeners(settings: &Settings) -> Vec<(String, SecurityProtocol)> {
    let listed = |name: &str| items(settings.get(name).map_or("", String::as_str));
    let mut found: Vec<(String, SecurityProtocol)> = Vec::new();
    for item in listed("listeners").chain(listed("controller.listener.names")) {
        let name = item.split(':').next().unwrap_or_default().to_uppercase();
        let mut pairs = listed("listener.security.protocol.map").filter_map(|pair| pair.split_once(':'));
        let mapped = pairs.find(|(key, _)| key.trim().eq_ignore_ascii_case(&name)).map(|(_, protocol)| protocol);
        let protocol = SecurityProtocol::of_name(&mapped.unwrap_or(&name).trim().to_uppercase());
        if found.iter().all(|(known, _)| *known != name) {
            found.extend(protocol.map(|protocol| (name, protocol)));
        }
    }
    found
}

/// Sets the stores from the files that have Bitnami's names. The broker refuses a listener that has no key afterwards.
fn add_stores(sources: &Sources<'_>, settings: &mut Settings) -> Result<(), Failure> {
    let find = |name: &str| {
        let mut paths = CERTIFICATE_DIRS.iter().map(|dir| format!("{dir}/kafka.{name}"));
        paths.find(|path| sources.files.exists(Path::new(path)))
    };
    let kind = variable(sources, "KAFKA_TLS_TYPE")?.unwrap_or_else(|| "JKS".to_owned()).to_uppercase();
    let client_auth = variable(sources, "KAFKA_TLS_CLIENT_AUTH")?;
    set_default(settings, "ssl.client.auth", client_auth.as_deref().unwrap_or("required"));
    set_default(settings, "ssl.keystore.type", &kind);
    set_default(settings, "ssl.truststore.type", &kind);
    let named = sources.variables.get("KAFKA_TLS_TRUSTSTORE_FILE").map(str::to_owned);
    if let Some(path) = named.or_else(|| find(&format!("truststore.{}", kind.to_lowercase()))) {
        set_default(settings, "ssl.truststore.location", &path);
    }
    let mut protected = vec!["ssl.key.password"];
    if kind == "PEM" {
        for (name, file) in [("ssl.keystore.key", "keystore.key"), ("ssl.keystore.certificate.chain", "keystore.pem")] {
            let Some(path) = find(file) else { continue };
            set_default(settings, name, &sources.files.read(path.as_ref())?);
        }
    } else if let Some(path) = find("keystore.jks") {
        set_default(settings, "ssl.keystore.location", &path);
        protected.extend(["ssl.keystore.password", "ssl.truststore.password"]);
    }
    if let Some(password) = variable(sources, "KAFKA_CERTIFICATE_PASSWORD")? {
        protected.into_iter().for_each(|name| set_default(settings, name, &password));
    }
    Ok(())
}

/// Returns the JAAS file that `KAFKA_OPTS` names.
fn jaas_file(sources: &Sources<'_>) -> Option<String> {
    let options = SystemProperties::parse(sources.variables.get("KAFKA_OPTS")?);
    let path = options.get("java.security.auth.login.config")?.trim_start_matches('=');
    Some(path.trim_start_matches("file://").trim_start_matches("file:").to_owned())
}

/// Returns whether the variables take the place of a JAAS file. Bitnami's image writes the file from them unless it is mounted.
fn replaces(sources: &Sources<'_>, file: &str) -> bool {
    let is_set =
        |name: &&str| [(*name).to_owned(), format!("{name}_FILE")].iter().any(|it| sources.variables.get(it).is_some());
    !sources.files.exists(file.as_ref()) && PASSWORDS.iter().any(is_set)
}

/// Returns a warning if the variables take the place of a JAAS file, whose mount may have been forgotten.
pub(super) fn jaas_warning(sources: &Sources<'_>) -> Option<String> {
    let file = jaas_file(sources).filter(|file| replaces(sources, file))?;
    Some(format!("{file} of KAFKA_OPTS does not exist, so the users are those of KAFKA_CLIENT_USERS and the like"))
}

/// Returns the listeners with SASL whose logins are neither in the settings nor in a JAAS file.
fn logins(sources: &Sources<'_>, settings: &Settings) -> Result<Vec<Logins>, Failure> {
    let mut all = Vec::new();
    if jaas_file(sources).is_some_and(|file| !replaces(sources, &file)) {
        return Ok(all);
    }
    let text = |name: &str, default: &'static str| settings.get(name).map_or(default, String::as_str);
    for (name, _) in listeners(settings).into_iter().filter(|(_, protocol)| protocol.has_sasl()) {
        let prefix = prefix(&name);
        if settings.keys().any(|key| key.starts_with(&prefix) && key.ends_with(".sasl.jaas.config")) {
            continue;
        }
        let is_among = |names: &str| items(names).any(|other| other.eq_ignore_ascii_case(&name));
        let mut mechanisms = text(&format!("{prefix}{MECHANISMS}"), "");
        let (mut users, mut own) = (Vec::new(), None);
        if is_among(text("controller.listener.names", "CONTROLLER")) {
            mechanisms = text("sasl.mechanism.controller.protocol", "PLAIN");
            own = Some(node_user(sources, "CONTROLLER", "controller_user")?);
        } else {
            users = clients(sources)?;
            if is_among(text("inter.broker.listener.name", "INTERNAL")) {
                own = Some(node_user(sources, "INTER_BROKER", "user")?);
            }
        }
        users.extend(own.clone());
        if users.is_empty() {
            return Err(no_password("KAFKA_CLIENT_PASSWORDS"));
        }
        let mechanisms = if mechanisms.is_empty() { text(MECHANISMS, DEFAULT_MECHANISMS) } else { mechanisms };
        all.push(Logins { prefix, mechanisms: mechanisms.to_owned(), users, own });
    }
    Ok(all)
}

fn clients(sources: &Sources<'_>) -> Result<Vec<User>, Failure> {
    let Some(passwords) = variable(sources, "KAFKA_CLIENT_PASSWORDS")? else { return Ok(Vec::new()) };
    let names = variable(sources, "KAFKA_CLIENT_USERS")?.unwrap_or_else(|| "user".to_owned());
    let words = |list: &str| items(&list.replace([';', ' '], ",")).map(str::to_owned).collect::<Vec<_>>();
    let (names, passwords) = (words(&names), words(&passwords));
    if names.len() != passwords.len() {
        return Err(Failure::new("KAFKA_CLIENT_PASSWORDS needs one password for each user of KAFKA_CLIENT_USERS"));
    }
    Ok(names.into_iter().zip(passwords).collect())
}

fn node_user(sources: &Sources<'_>, role: &str, default_name: &str) -> Result<User, Failure> {
    let name = variable(sources, &format!("KAFKA_{role}_USER"))?.unwrap_or_else(|| default_name.to_owned());
    let password = format!("KAFKA_{role}_PASSWORD");
    Ok((name, variable(sources, &password)?.ok_or_else(|| no_password(&password))?))
}

/// Bitnami's image has a default password that everybody knows. This image has none.
fn no_password(variable: &str) -> Failure {
    Failure::new(format!("a listener uses SASL, and there is no default password: set {variable} or {variable}_FILE"))
}

fn add_logins(logins: &Logins, settings: &mut Settings) {
    let quoted = |text: &str| format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""));
    let own =
        logins.own.iter().map(|(name, password)| format!(" username={} password={}", quoted(name), quoted(password)));
    let own: String = own.collect();
    let users: String =
        logins.users.iter().map(|(name, password)| format!(" user_{name}={}", quoted(password))).collect();
    set_default(settings, &format!("{}{MECHANISMS}", logins.prefix), &logins.mechanisms);
    for mechanism in items(&logins.mechanisms) {
        let module = match mechanism {
            "PLAIN" => format!("plain.PlainLoginModule required{own}{users}"),
            _ if mechanism.starts_with("SCRAM") => format!("scram.ScramLoginModule required{own}"),
            _ => continue,
        };
        let name = format!("{}{}.sasl.jaas.config", logins.prefix, mechanism.to_lowercase());
        settings.insert(name, format!("org.apache.kafka.common.security.{module};"));
    }
}
