//! Reads signals from a topic.

use super::signal::Signal;
use crate::changes::config::Common;
use ottla_connector::client::{Client, Consumer, Start};
use ottla_connector::{Done, TopicPartition, background, host};
use tokio::sync::mpsc;

const SIGNALS_MAX: usize = 16;

/// The offset of a record, and its signal.
type Letter = (i64, Result<Signal, String>);

/// Its consumer ends when it is dropped.
pub(super) struct Inbox(mpsc::Receiver<Done<Letter>>);

impl Inbox {
    /// Starts at `next`, or else at the group's offset. Returns None unless the channel `kafka` is enabled.
    pub(super) async fn open(common: &Common, next: Option<i64>) -> Done<Option<Inbox>> {
        let rows = &common.rows;
        let is_enabled = rows.signal_channels.iter().any(|channel| channel == "kafka");
        let Some(servers) = rows.signal_servers.as_deref().filter(|_| is_enabled) else { return Ok(None) };
        let settings =
            common.given.iter().filter_map(|(name, value)| Some((name.strip_prefix("signal.consumer.")?, value)));
        let config = Client::config().host(host()).bootstrap(servers);
        let client = Box::pin(config.set_all(settings).connect()).await?;
        let mut consumer = Box::pin(client.consumer(&rows.signal_group).start_at(Start::Earliest).start()).await?;
        let topic = rows.signal_topic.clone().unwrap_or_else(|| format!("{}-signal", common.prefix));
        consumer.assign(&[TopicPartition::new(topic, 0)].into(), next.map_or(Start::Committed, Start::Offset));
        let ((sender, receiver), prefix) = (mpsc::channel(SIGNALS_MAX), common.prefix.clone());
        background(Box::pin(async move {
            tokio::select! {
                biased;
                () = sender.closed() => {}
                Err(fault) = forward(&mut consumer, &prefix, &sender) => drop(sender.send(Err(fault)).await),
            }
            if let Err(error) = consumer.close().await {
                tracing::debug!(%error, "the group's offset in the topic of signals is not committed");
            }
            client.close().await;
        }));
        Ok(Some(Inbox(receiver)))
    }

    /// Returns the next signal if one has arrived.
    pub(super) fn take(&mut self) -> Done<Option<Letter>> {
        self.0.try_recv().ok().transpose()
    }
}

/// Passes on the signals whose key is the connector's prefix.
async fn forward(consumer: &mut Consumer, prefix: &str, sender: &mpsc::Sender<Done<Letter>>) -> Done {
    while let Some(record) = consumer.next().await? {
        if record.key::<&str>().is_ok_and(|key| key == prefix) {
            let signal = serde_json::from_str(record.value::<&str>().unwrap_or_default());
            let letter = (record.offset, signal.map_err(|error| format!("it is no JSON with a type: {error}")));
            sender.send(Ok(letter)).await?;
        }
    }
    Ok(())
}
