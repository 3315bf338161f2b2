//! A static quorum moves its voter set into the log, and then adds a voter.

use super::joining::voters;
use super::replicated::{until_whole, whole_cluster};
use super::{NAMES, SECOND, ask, format_for, start, start_with};
use ottla_messages::update_features::{FeatureUpdateKey, UpdateFeaturesRequest};
use ottla_raft::format::Quorum;
use ottla_sim::{Crash, Node, Sim, seeds};
use ottla_wire::ErrorCode;

/// Raises `kraft.version`, or only validates the change. Returns the broker's response.
async fn raise(sim: &Sim, client: &Node, validate_only: bool) -> (ErrorCode, String) {
    let any = ask(sim, client, NAMES[0]).await.expect("all is well");
    let update = FeatureUpdateKey {
        feature: "kraft.version".into(),
        max_version_level: 1,
        upgrade_type: 1,
        ..FeatureUpdateKey::default()
    };
    let request = UpdateFeaturesRequest { timeout_ms: 10_000, feature_updates: vec![update], validate_only };
    let reply = any.call(&request, None, sim.now() + 20 * SECOND).await.expect("it answers");
    let response = reply.body().expect("an answer is whole");
    (ErrorCode::from_code(response.error_code), response.error_message.unwrap_or_default().into_owned())
}

#[test]
fn voters_of_the_settings_get_into_the_log_and_another_one_joins() {
    for seed in seeds(2) {
        Sim::run(seed, async |sim: Sim| {
            let (nodes, client) = whole_cluster(&sim).await;
            let before = voters(&sim, &client, NAMES[0]).await;
            assert!(before.len() == 3 && before.values().all(|directory| directory.is_zero()), "{before:?}");
            // Each voter tells the leader its directory within seconds.
            sim.sleep(10 * SECOND).await;
            assert_eq!(raise(&sim, &client, true).await, (ErrorCode::NONE, String::new()), "seed {seed}");
            assert_eq!(voters(&sim, &client, NAMES[0]).await, before, "a trial changes nothing");
            assert_eq!(raise(&sim, &client, false).await, (ErrorCode::NONE, String::new()), "seed {seed}");
            assert_eq!(raise(&sim, &client, false).await, (ErrorCode::NONE, String::new()), "it is so already");
            let raised = voters(&sim, &client, NAMES[0]).await;
            assert!(raised.len() == 3 && raised.values().all(|directory| !directory.is_zero()), "{raised:?}");

            let fourth = sim.node("d");
            format_for(&fourth, 4, Quorum::Joining);
            let settings = vec![
                ("node.id", "4"),
                ("advertised.listeners", "PLAINTEXT://d:9092,BROKERS://d:9094"),
                ("controller.quorum.voters", ""),
                ("controller.quorum.bootstrap.servers", "a:9093,b:9093,c:9093"),
                ("controller.quorum.auto.join.enable", "true"),
            ];
            start_with(&fourth, 3, settings);
            let deadline = sim.now() + 60 * SECOND;
            while voters(&sim, &client, NAMES[0]).await.len() < 4 {
                assert!(sim.now() < deadline, "seed {seed}: the fourth has no vote after a minute");
                sim.sleep(SECOND).await;
            }

            // The voter set in the log also applies after a restart, although the settings still name three voters.
            for (node, id) in nodes.iter().zip(1..) {
                node.crash(Crash::Power);
                node.restart();
                start(node, id);
                sim.sleep(10 * SECOND).await;
                until_whole(&sim, &client).await;
            }
            let last = voters(&sim, &client, NAMES[0]).await;
            assert!(last.len() == 4 && raised.iter().all(|(id, directory)| last[id] == *directory), "{last:?}");
        });
    }
}
