//! One producer for each user, and the way of a request's records into it.

use crate::error::RestError;
use ottla_client::{Delivery, NewRecord, Producer, SendError};
use ottla_web::login::User;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use tokio::sync::OnceCell;

/// Replaces the default of a minute, which a request for a topic that does not exist would wait.
const BLOCK_MAX_MS: u32 = 10_000;

/// Names and values.
pub(crate) type OutgoingHeaders = Vec<(String, Option<Vec<u8>>)>;
type Slot = Arc<OnceCell<Producer>>;

/// The producers of the users that are logged in.
pub(crate) struct Producers {
    settings: BTreeMap<String, String>,
    slots: Mutex<Vec<(Weak<User>, Slot)>>,
}

/// A record whose key and value are encoded.
#[derive(Default)]
pub(crate) struct Outgoing {
    pub(crate) partition: Option<i32>,
    pub(crate) key: Option<Vec<u8>>,
    pub(crate) value: Option<Vec<u8>>,
    pub(crate) headers: OutgoingHeaders,
    pub(crate) timestamp: Option<i64>,
}

/// Hands records of one topic to a producer, in the order of the calls.
pub(crate) struct Sender {
    producer: Producer,
    topic: String,
}

impl Producers {
    pub(super) fn new(settings: &BTreeMap<String, String>) -> Producers {
        Producers { settings: settings.clone(), slots: Mutex::default() }
    }

    /// Returns a sender that writes as `user`.
    pub(crate) async fn sender(&self, user: &Arc<User>, topic: &str) -> Result<Sender, RestError> {
        let start = || {
            let config = user.client.producer().set("max.block.ms", BLOCK_MAX_MS);
            Box::pin(self.settings.iter().fold(config, |config, (name, value)| config.set(name, value)).start())
        };
        let producer = self.slot(user).get_or_try_init(start).await?.clone();
        Ok(Sender { producer, topic: topic.to_owned() })
    }

    fn slot(&self, user: &Arc<User>) -> Slot {
        let (mut slots, user) = (self.slots.lock(), Arc::downgrade(user));
        slots.retain(|(owner, _)| owner.strong_count() > 0);
        let known = slots.iter().find(|(owner, _)| owner.ptr_eq(&user)).map(|(_, slot)| slot.clone());
        known.unwrap_or_else(|| {
            let slot = Slot::default();
            slots.push((user, slot.clone()));
            slot
        })
    }
}

impl Sender {
    /// Queues a record. It counts as written only when the delivery ends well, which takes the broker's acknowledgement.
    pub(crate) async fn enqueue(&self, outgoing: &Outgoing) -> Result<Delivery, SendError> {
        let mut record = NewRecord::to(&self.topic).key(&outgoing.key).value(&outgoing.value);
        if let Some(partition) = outgoing.partition {
            record = record.partition(partition);
        }
        if let Some(timestamp) = outgoing.timestamp {
            record = record.timestamp(timestamp);
        }
        for (name, value) in &outgoing.headers {
            record = record.raw_header(name.as_bytes(), value.as_deref());
        }
        Box::pin(self.producer.enqueue(record)).await
    }
}
