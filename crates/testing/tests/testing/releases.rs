//! A broker that speaks as an older release of Kafka does.

use crate::client::{Client, run};
use ottla_messages::api::VersionRange;
use ottla_testing::{ApiKey, Broker};

#[test]
fn clients_find_only_the_versions_of_the_release() {
    run(async |host| {
        for (release, produce, groups) in [("3.0", 9, None), ("3.7", 10, Some(0)), ("4.1", 13, Some(1))] {
            let broker = Broker::speaking(release).await;
            let mut client = Client::connect(&host, &broker).await;
            let versions = |api| client.connection().versions(api).map(|versions: VersionRange| versions.max);
            assert_eq!(versions(ApiKey::Produce), Some(produce), "{release}");
            assert_eq!(versions(ApiKey::ConsumerGroupHeartbeat), groups, "{release}");
            client.create(&[]).await;
            assert_eq!(client.produce().await, Ok(vec![(0, 0); 2]), "{release}");
        }
    });
}

#[test]
#[should_panic(expected = "Kafka 2.0")]
fn unknown_release_is_named() {
    run(async |_| Broker::speaking("2.0").await);
}
