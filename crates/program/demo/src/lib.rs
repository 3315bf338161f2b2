//! The small shop of `ottla --demo`. It uses only the public libraries, so each of its files is an example.
//!
//! ```text
//! checkout ─► shop.orders ─┬─► revenue (Streams) ─┬─► shop.revenue
//!                (Avro)    │                      └─► shop.emails ─► mailer (queue) ─► dlq.shop.emails
//!                          ├─► warehouse (a group that keeps up)
//!                          └─► reports (a group that lags)
//! ```
#![forbid(unsafe_code)]

mod checkout;
mod mailer;
mod readers;
mod records;
mod revenue;
mod stop;
mod topics;

use ottla_client::Client;
use ottla_registry::serde::use_registry;
use std::pin::pin;
use std::time::Duration;
use stop::Stop;
pub use topics::ORDERS;

/// The pause before a part that has failed starts again.
const RESTART_PAUSE: Duration = Duration::from_secs(5);
/// Time for the parts to commit their offsets at the end.
const STOP_MAX: Duration = Duration::from_secs(5);

/// Why the shop, or one of its parts, cannot go on.
pub type Failure = Box<dyn std::error::Error + Send + Sync>;

/// Runs the shop until `until` ends. It needs a tokio runtime, and blocks its thread while a schema is looked up.
/// `beside` begins when the topics exist, and is dropped at the end.
///
/// # Errors
/// The shop's topics cannot be created, or a topic with one of their names is not the shop's.
pub async fn run(
    brokers: &str,
    registry: &str,
    beside: impl Future<Output = ()>,
    until: impl Future<Output = ()>,
) -> Result<(), Failure> {
    use_registry(registry, &[])?;
    let mut until = pin!(until);
    let client = tokio::select! {
        biased;
        () = &mut until => return Ok(()),
        client = Box::pin(open(brokers)) => client?,
    };
    let stop = Stop::default();
    let mut parts = Box::pin(async {
        tokio::join!(
            keep_running("checkout", &stop, || checkout::run(&client, &stop)),
            keep_running("revenue", &stop, || revenue::run(brokers, &stop)),
            keep_running("warehouse", &stop, || readers::warehouse(&client, &stop)),
            keep_running("reports", &stop, || readers::reports(&client, &stop)),
            keep_running("mailer", &stop, || mailer::run(&client, &stop)),
        )
    });
    let ended = tokio::select! {
        biased;
        () = until => Ok(()),
        never = async { beside.await; std::future::pending().await } => never,
        _ = &mut parts => return Ok(()),
        failure = Box::pin(topics::until_replaced(&client)) => Err(failure),
    };
    stop.request();
    // A part that waits for a broker is dropped. Its group reads some records again after the next start.
    drop(tokio::time::timeout(STOP_MAX, parts).await);
    ended
}

async fn open(brokers: &str) -> Result<Client, Failure> {
    let config = Client::config().bootstrap(brokers).set("client.id", "shop");
    let client = config.set("allow.auto.create.topics", false).connect().await?;
    topics::create(&client).await?;
    Ok(client)
}

/// Starts a part again after each failure, such as a long outage of the brokers or the registry.
async fn keep_running<F: Future<Output = Result<(), Failure>>>(name: &str, stop: &Stop, part: impl Fn() -> F) {
    while let Err(error) = Box::pin(part()).await {
        if stop.is_requested() {
            return;
        }
        tracing::warn!(%error, "the demo's {name} has failed, and starts again in {RESTART_PAUSE:?}");
        if !stop.sleep(RESTART_PAUSE).await {
            return;
        }
    }
}
