//! Settings and topics that stop a start.

use ottla_client::{Client, Topic};
use ottla_registry::Registry;
use ottla_testing::Broker;

#[tokio::test]
async fn refusal_names_the_fault_and_the_remedy() {
    let broker = Broker::start().await;
    let admin = Client::connect(broker.address()).await.unwrap().admin();
    for (name, partitions, policy) in [("deleting", 1, "delete"), ("both", 1, "compact,delete"), ("wide", 2, "compact")]
    {
        admin.create(Topic::named(name).partitions(partitions).set("cleanup.policy", policy)).await.unwrap();
    }
    for (name, value, text) in [
        ("kafkastore.topic", "deleting", "--topic deleting --add-config cleanup.policy=compact"),
        ("kafkastore.topic", "both", "cleanup.policy=compact,delete"),
        ("kafkastore.topic", "wide", "2 partitions"),
        ("ottla.topic.replication.factor.min", "2", "INVALID_REPLICATION_FACTOR"),
        ("kafkastore.bootstrap.servers", &format!("SSL://{}", broker.address()), "kafkastore.security.protocol"),
        ("listeners", "127.0.0.1:0", "http://HOST:PORT"),
        ("listeners", "https://127.0.0.1:0", "ssl.keystore.location"),
        ("inter.instance.protocol", "https", "listeners has none"),
        ("authentication.method", "BASIC", "-Djava.security.auth.login.config"),
        ("authentication.method", "BEARER", "NONE, BASIC"),
        ("schema.registry.resource.extension.class", "a.Security", "a.Security: Java classes cannot run"),
        ("avro.compatibility.level", "sideways", "full_transitive"),
    ] {
        let error = Registry::local(broker.address(), &[(name, value)]).await.err().expect(value).to_string();
        assert!(error.contains(text), "{name}={value}: {error}");
    }
}
