//! A registry takes long for each response, and limits the rate of requests.

use super::scene::{SINGLE, Stage, TOPIC};
use super::site::SECOND;
use ottla_client::{At, Offsets};
use ottla_host::Host;
use ottla_net::http::{Handler, Request, Response, Server, StatusCode, response};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

const KEYS: &str =
    "topics.include=t schema.registry.url=http://registry:8081 target.schema.registry.url=http://registry:8082";

/// An empty registry that refuses every second request with status 429.
struct SlowRegistry {
    host: Host,
    requests: AtomicUsize,
}

impl Handler for SlowRegistry {
    async fn respond(&self, request: Request) -> Response {
        if self.requests.fetch_add(1, Ordering::Relaxed).is_multiple_of(2) {
            return response(StatusCode::TOO_MANY_REQUESTS, "application/json", "{}");
        }
        self.host.sleep(8 * SECOND).await;
        let is_list = ["/subjects", "/schemas"].contains(&request.uri().path());
        response(StatusCode::OK, "application/json", if is_list { "[]" } else { "{}" })
    }
}

#[test]
fn offsets_are_copied_at_their_interval_while_a_round_waits_for_a_registry() {
    Stage { keys: KEYS, ..SINGLE }.play(async |scene| {
        let host = scene.sim.node("registry").host();
        for address in ["0.0.0.0:8081", "0.0.0.0:8082"] {
            let socket = host.net.listen(address.parse().unwrap(), 16).unwrap();
            let registry = Arc::new(SlowRegistry { host: host.clone(), requests: AtomicUsize::new(0) });
            host.tasks.spawn("registry", Box::pin(Server::new(&host).serve(socket, registry)));
        }
        scene.east.write(TOPIC, &["a"; 12].join(", ")).await;
        scene.until_equal().await;
        for offset in 1..=12 {
            scene.east.admin.admin().alter(Offsets::of("g").topic(TOPIC, At::Offset(offset))).await.unwrap();
            scene.sleep(7).await;
            let copied = scene.west.admin.admin().describe(Offsets::of("g")).await.unwrap();
            assert_eq!(Vec::from_iter(copied.values().map(|committed| committed.offset)), [offset]);
        }
        scene.sleep(240).await;
        let report = scene.west.sync(&scene.east).await.unwrap();
        assert!(report.failure.is_none() && report.obstacles.is_empty() && report.groups == 1, "{report:?}");
        assert!(report.notes.iter().all(|note| !note.contains("offsets only here")), "{report:?}");
    });
}
