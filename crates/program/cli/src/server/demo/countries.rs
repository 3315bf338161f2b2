//! The demo's materialized view: the sales of each country.

use ottla_demo::Failure;
use ottla_host::Host;
use ottla_tools::connection::Properties;
use std::time::Duration;
use tokio::sync::oneshot;

/// Visitors write records of their own into the topic. Few commits keep the topics of the query small.
const SCRIPT: &str = "SET 'errors.tolerance' = 'all';
SET 'commit.interval.ms' = '5000';
CREATE MATERIALIZED VIEW IF NOT EXISTS `shop.countries` WITH (FORMAT='JSON') AS
  SELECT country, COUNT(*) AS `orders`, SUM(cents) AS `cents` FROM shop.orders GROUP BY country";
const SERVERS: [&str; 3] = ["bootstrap.servers", "schema.registry.url", "connect.url"];
/// The topic has its schema only after the first order.
const ATTEMPTS_MAX: usize = 10;
const ATTEMPT_PAUSE: Duration = Duration::from_secs(1);

/// Stores the query, given the addresses of the brokers, the registry and the worker. It stays when the demo ends.
pub(super) async fn store(host: &Host, addresses: [&str; 3]) -> Result<(), Failure> {
    let settings: Properties = SERVERS.map(str::to_owned).into_iter().zip(addresses.map(str::to_owned)).collect();
    for _ in 1..ATTEMPTS_MAX {
        if attempt(settings.clone()).await.is_ok() {
            return Ok(());
        }
        host.sleep(ATTEMPT_PAUSE).await;
    }
    attempt(settings).await
}

/// A session blocks its thread, and the demo ends without waiting for that thread.
async fn attempt(settings: Properties) -> Result<(), Failure> {
    let (sender, stored) = oneshot::channel();
    let work = move || drop(sender.send(ottla_tools::store_sql(&settings, SCRIPT).map_err(|why| why.to_string())));
    std::thread::Builder::new().name("demo-sql".to_owned()).spawn(work)?;
    Ok(stored.await??)
}
