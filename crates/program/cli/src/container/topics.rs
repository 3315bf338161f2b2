//! `KAFKA_CREATE_TOPICS`: topics that a node creates when it has started.

use super::variables::{Settings, Variables};
use crate::connection;
use crate::failure::Failure;
use ottla_client::{Topic, Wait};
use ottla_wire::error::ErrorCode;

const VARIABLE: &str = "KAFKA_CREATE_TOPICS";
/// How long one attempt waits for the node's own listener, in ms.
const TIMEOUT_MS: &str = "15000";

/// One entry, `name:partitions:replicas[:cleanup.policy]`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Wanted {
    pub(super) name: String,
    partitions: i32,
    replicas: i16,
    policy: Option<String>,
}

/// Returns the topics of the variable. Commas separate them, unless `KAFKA_CREATE_TOPICS_SEPARATOR` has other characters.
pub(super) fn wanted(variables: &Variables) -> Result<Vec<Wanted>, Failure> {
    let separators = variables.raw("KAFKA_CREATE_TOPICS_SEPARATOR").filter(|text| !text.is_empty()).unwrap_or(",");
    let entries = variables.get(VARIABLE).unwrap_or_default().split(|letter| separators.contains(letter));
    let checked = |text| {
        entry(text).ok_or_else(|| {
            Failure::new(format!(
                "{VARIABLE}: {text:?} is not of the form name:partitions:replicas, such as orders:3:1"
            ))
        })
    };
    entries.map(str::trim).filter(|text| !text.is_empty()).map(checked).collect()
}

fn entry(text: &str) -> Option<Wanted> {
    let mut parts = text.splitn(4, ':').map(str::trim);
    let name = parts.next().filter(|name| !name.is_empty())?.to_owned();
    let partitions = parts.next()?.parse().ok().filter(|count| *count > 0)?;
    let replicas = parts.next()?.parse().ok().filter(|count| *count > 0)?;
    Some(Wanted { name, partitions, replicas, policy: parts.next().map(str::to_owned) })
}

/// Creates the topics that do not exist. Returns those that may succeed later, each with the reason. Blocks.
pub(super) fn create(client: &Settings, topics: Vec<Wanted>) -> Vec<(Wanted, String)> {
    let mut client = client.clone();
    client.insert("default.api.timeout.ms".to_owned(), TIMEOUT_MS.to_owned());
    client.insert("request.timeout.ms".to_owned(), TIMEOUT_MS.to_owned());
    let admin = match connection::admin_with(client.get("bootstrap.servers").map_or("", String::as_str), &client) {
        Ok(admin) => admin,
        Err(error) => return topics.into_iter().map(|topic| (topic, error.to_string())).collect(),
    };
    let mut later = Vec::new();
    for wanted in topics {
        let mut topic = Topic::named(&wanted.name).partitions(wanted.partitions).replicas(wanted.replicas);
        if let Some(policy) = &wanted.policy {
            topic = topic.set("cleanup.policy", policy);
        }
        match admin.create(topic).wait() {
            Ok(_) => tracing::info!(topic = wanted.name, "topic created for {VARIABLE}"),
            Err(error) => match error.code() {
                Some(ErrorCode::TOPIC_ALREADY_EXISTS) => {}
                // The other brokers may still be starting.
                Some(ErrorCode::INVALID_REPLICATION_FACTOR) => later.push((wanted, error.to_string())),
                _ if error.may_pass() => later.push((wanted, error.to_string())),
                _ => tracing::error!(topic = wanted.name, %error, "topic cannot be created: change {VARIABLE}"),
            },
        }
    }
    later
}

#[cfg(test)]
mod tests {
    use super::{Variables, Wanted, wanted};

    fn of(topics: &str, separator: &str) -> Result<Vec<Wanted>, String> {
        let all = [("KAFKA_CREATE_TOPICS", topics), ("KAFKA_CREATE_TOPICS_SEPARATOR", separator)];
        let variables = Variables::new(all.map(|(name, value)| (name.to_owned(), value.to_owned())).into());
        wanted(&variables).map_err(|error| error.to_string())
    }

    #[test]
    fn entries_have_partitions_replicas_and_perhaps_a_policy() {
        let orders = Wanted { name: "orders".into(), partitions: 3, replicas: 1, policy: None };
        let stock =
            |policy: &str| Wanted { name: "stock".into(), partitions: 1, replicas: 2, policy: Some(policy.into()) };
        assert_eq!(of("orders:3:1, stock:1:2:compact,", ""), Ok(vec![orders.clone(), stock("compact")]));
        assert_eq!(of("orders:3:1\nstock:1:2:compact,delete\n", "\n"), Ok(vec![orders, stock("compact,delete")]));
        assert_eq!(of("", ""), Ok(Vec::new()));
    }

    #[test]
    fn malformed_entry_is_named() {
        for text in ["orders", "orders:3", ":1:1", "orders:0:1", "orders:1:99999", "orders:many:1"] {
            assert!(of(&format!("good:1:1,{text}"), "").unwrap_err().contains(&format!("{text:?}")), "{text}");
        }
    }
}
