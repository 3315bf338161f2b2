//! A topic of one's own in whatever cluster there is.

use ottla_client::{Client, ConnectError, Consumer, NewRecord, Start, Topic, TopicPartition};
use ottla_testing::Broker;
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(60);

/// The protocols of groups, by a setting that selects each: the older one, and the newest that the cluster has.
pub(crate) const PROTOCOLS: [(&str, &str); 2] = [("group.protocol", "classic"), ("client.id", "newest")];

pub(crate) async fn within<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(PATIENCE, future).await.expect("it ends in time")
}

/// A client of the cluster that `KAFKA_URL` names, or else of a new broker, which lives as long as the test holds it.
pub(crate) async fn client() -> Result<(Client, Option<Broker>), ConnectError> {
    if std::env::var_os("KAFKA_URL").is_some() {
        return Ok((Client::from_env().await?, None));
    }
    let broker = Broker::with(&[("group.share.min.record.lock.duration.ms", "1000")]).await;
    Ok((Client::connect(broker.address()).await?, Some(broker)))
}

/// A topic and a group of the same name, which no other test has.
pub(crate) struct World {
    pub(crate) client: Client,
    pub(crate) topic: String,
    _broker: Option<Broker>,
}

impl World {
    pub(crate) async fn new(name: &str, partitions: i32) -> World {
        let (client, broker) = client().await.unwrap();
        let world = World { client, topic: name.to_owned(), _broker: broker };
        world.client.admin().create(Topic::named(name).partitions(partitions).replicas(1)).await.unwrap();
        world
    }

    pub(crate) fn place(&self, partition: i32) -> TopicPartition {
        TopicPartition::new(self.topic.as_str(), partition)
    }

    /// Writes numbers in their order.
    pub(crate) async fn write(&self, partition: i32, values: impl IntoIterator<Item = u32>) {
        let producer = self.client.producer().start().await.unwrap();
        for value in values {
            let value = value.to_string();
            drop(producer.enqueue(NewRecord::to(&self.topic).partition(partition).value(&value)).await.unwrap());
        }
        producer.close().await.unwrap();
    }

    /// Starts a member of the group.
    pub(crate) async fn join(&self, (name, value): (&str, &str)) -> Consumer {
        let builder = self.client.consumer(&self.topic).topics([self.topic.as_str()]).start_at(Start::Earliest);
        builder.set(name, value).start().await.unwrap()
    }
}

/// Reads `count` numbers, in the order in which they come.
pub(crate) async fn read(consumer: &mut Consumer, count: usize) -> Vec<u32> {
    let mut values = Vec::new();
    while values.len() < count {
        let record = within(consumer.next()).await.unwrap().unwrap();
        values.push(record.value::<&str>().unwrap().parse().unwrap());
    }
    values
}
