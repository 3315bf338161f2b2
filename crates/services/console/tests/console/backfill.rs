//! The age of an open transaction, whose records carry old times.

use crate::site::Site;
use ottla_client::{NewRecord, Topic};
use ottla_health::facts::Facts;
use ottla_health::findings::{Kind, find};
use ottla_health::survey::Rounds;
use ottla_host::{Clock, Host, Monotonic, WallClock};
use std::sync::Arc;
use std::time::Duration;

/// A clock whose wall time is ahead by some ms.
struct LaterClock(Arc<dyn Clock>, i64);

impl Clock for LaterClock {
    fn monotonic(&self) -> Monotonic {
        self.0.monotonic()
    }

    fn wall(&self) -> WallClock {
        WallClock(self.0.wall().0 + self.1)
    }
}

/// Returns the evidence of a first round that finds an open transaction.
async fn evidence(site: &Site, ahead_ms: i64) -> Option<String> {
    let host = Host { clock: Arc::new(LaterClock(site.host.clock.clone(), ahead_ms)), ..site.host.clone() };
    let facts =
        Rounds::default().read(&host, &site.client, &Facts::default()).await.expect("the test's cluster responds");
    find(&facts).into_iter().find(|finding| finding.kind == Kind::TransactionBlocking).map(|finding| finding.evidence)
}

#[tokio::test]
async fn transaction_is_as_old_as_its_coordinator_says() {
    let site = Site::start().await;
    site.client.admin().create(Topic::named("open")).await.unwrap();
    let mut producer = site.client.transactional("tx").set("transaction.timeout.ms", 600_000).start().await.unwrap();
    let open = producer.begin().await.unwrap();
    open.send(NewRecord::to("open").timestamp(site.host.clock.wall().0 - 86_400_000).value("a")).await.unwrap();
    assert_eq!(evidence(&site, 0).await, None);
    site.broker.advance(Duration::from_secs(180));
    let found = evidence(&site, 180_000).await.unwrap();
    assert!(found.starts_with("In partition 0, it has been open for at least 3 min"), "{found}");
}
