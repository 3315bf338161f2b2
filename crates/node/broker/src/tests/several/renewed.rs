//! The connections that brokers open to each other follow changed `ssl.*` settings.

use super::replicated::{create, is_whole, until_whole};
use super::throttled::set;
use super::{NAMES, SECOND, ask, format_disk, start_with};
use ottla_metadata::ConfigResource;
use ottla_sim::Sim;

const NODE: &str = include_str!("../../../../../base/net/tests/data/version-1.pem");
const AUTHORITY: &str = include_str!("../../../../../base/net/tests/data/ca.pem");
const OTHER_AUTHORITY: &str = include_str!("../../../../../base/net/tests/data/other-ca.pem");

#[test]
fn followers_reach_their_leaders_once_they_trust_them() {
    Sim::run(1, async |sim: Sim| {
        let (key, certificate) = NODE.split_at(NODE.find("-----BEGIN CERTIFICATE").unwrap());
        let settings = [
            ("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,BROKERS:SSL,CONTROLLER:PLAINTEXT"),
            ("ssl.keystore.key", key),
            ("ssl.keystore.certificate.chain", certificate),
            ("ssl.truststore.certificates", OTHER_AUTHORITY),
            ("replica.lag.time.max.ms", "2000"),
        ];
        let (nodes, client) = (NAMES.map(|name| sim.node(name)), sim.node("client"));
        for (node, id) in nodes.iter().zip(1..) {
            format_disk(node, id);
            start_with(node, id, settings.into());
        }
        create(&sim, &client).await;
        // Followers that cannot fetch leave the ISR meanwhile.
        sim.sleep(6 * SECOND).await;
        assert!(!is_whole(&sim, &client, NAMES[0]).await);
        for (name, id) in NAMES.into_iter().zip(["1", "2", "3"]) {
            let trust = ("listener.name.brokers.ssl.truststore.certificates", AUTHORITY);
            let broker = ask(&sim, &client, name).await.unwrap();
            set(&sim, &broker, (ConfigResource::BROKER, id), [trust, ("ssl.endpoint.identification.algorithm", "")])
                .await;
        }
        until_whole(&sim, &client).await;
    });
}
