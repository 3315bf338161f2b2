//! Time that a test moves ahead, and what the broker does by then.

use crate::client::{Client, run};
use ottla_testing::Broker;
use std::time::Duration;

#[test]
fn old_records_are_deleted_when_time_is_moved_ahead() {
    run(async |host| {
        let broker = Broker::start().await;
        let mut client = Client::connect(&host, &broker).await;
        client.create(&[("retention.ms", "86400000")]).await;
        client.produce().await.expect("a response");
        assert_eq!(client.start().await, 0);
        broker.advance(Duration::from_secs(2 * 86_400));
        client.until_start(1).await;
        assert_eq!(client.produce().await, Ok(vec![(0, 1); 2]));
    });
}
