//! Names that librdkafka has for Kafka's settings.

/// librdkafka's name and Kafka's.
const ALIASES: &[(&str, &str)] = &[
    ("metadata.broker.list", "bootstrap.servers"),
    ("request.required.acks", "acks"),
    ("queue.buffering.max.ms", "linger.ms"),
    ("compression.codec", "compression.type"),
    ("message.send.max.retries", "retries"),
    ("message.timeout.ms", "delivery.timeout.ms"),
    ("message.max.bytes", "max.request.size"),
    ("max.in.flight", "max.in.flight.requests.per.connection"),
    ("fetch.message.max.bytes", "max.partition.fetch.bytes"),
    ("fetch.wait.max.ms", "fetch.max.wait.ms"),
    ("sasl.mechanisms", "sasl.mechanism"),
    ("topic.metadata.refresh.interval.ms", "metadata.max.age.ms"),
    ("queue.buffering.max.kbytes", "buffer.memory"),
    ("auto.commit.enable", "enable.auto.commit"),
    ("ssl.ca.location", "ssl.truststore.location"),
    ("ssl.ca.pem", "ssl.truststore.certificates"),
    ("ssl.certificate.pem", "ssl.keystore.certificate.chain"),
    ("ssl.key.pem", "ssl.keystore.key"),
    ("sasl.oauthbearer.client.id", "sasl.oauthbearer.client.credentials.client.id"),
    ("sasl.oauthbearer.client.secret", "sasl.oauthbearer.client.credentials.client.secret"),
];

/// Returns Kafka's name and value for those of librdkafka; others stay as they are.
pub(super) fn translate(name: &str, value: String) -> (String, String) {
    let found = ALIASES.iter().find(|(alias, _)| *alias == name);
    (found.map_or(name, |(_, kafka)| kafka).to_owned(), kafka_value(name, value.trim()).unwrap_or(value))
}

/// Returns Kafka's value for one that only librdkafka understands.
fn kafka_value(name: &str, value: &str) -> Option<String> {
    Some(match (name, value) {
        ("queue.buffering.max.kbytes", kib) => kib.parse::<i64>().ok()?.saturating_mul(1024).to_string(),
        ("queue.buffering.max.ms" | "linger.ms", ms) if ms.contains('.') => ms.parse::<f64>().ok()?.ceil().to_string(),
        // Both mean "never".
        ("message.timeout.ms", "0") | ("topic.metadata.refresh.interval.ms", "-1") => i32::MAX.to_string(),
        ("auto.offset.reset", "smallest" | "beginning") => "earliest".to_owned(),
        ("auto.offset.reset", "largest" | "end") => "latest".to_owned(),
        ("auto.offset.reset", "error") => "none".to_owned(),
        ("ssl.ca.location", "probe") | ("ssl.endpoint.identification.algorithm", "none") => String::new(),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::translate;

    #[test]
    fn names_and_units_of_librdkafka_become_kafkas() {
        let translated = |name: &str, value: &str| translate(name, value.to_owned());
        assert_eq!(translated("queue.buffering.max.ms", "7"), ("linger.ms".into(), "7".into()));
        assert_eq!(translated("queue.buffering.max.kbytes", "2"), ("buffer.memory".into(), "2048".into()));
        assert_eq!(translated("queue.buffering.max.ms", "0.5").1, "1");
        assert_eq!(translated("message.timeout.ms", "0").1, "2147483647");
        assert_eq!(translated("auto.offset.reset", "smallest").1, "earliest");
        assert_eq!(translated("ssl.endpoint.identification.algorithm", "none").1, "");
        assert_eq!(translated("acks", "1"), ("acks".into(), "1".into()));
    }
}
