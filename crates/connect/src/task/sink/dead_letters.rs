//! Writes skipped records, as they were consumed, to the topic for dead letters (KIP-298, KIP-610).

use crate::Done;
use crate::config::clients::Role;
use crate::config::rows::SinkSettings;
use crate::task::job::Job;
use crate::task::reports::Refusal;
use ottla_client::{NewRecord, Producer, Record as Raw, SendError, Topic};

const EXCEPTION: &str = "org.apache.kafka.connect.errors.DataException";
/// A longer reason could make the dead letter too large to write.
const REASON_BYTES_MAX: usize = 4096;

pub(super) struct DeadLetters<'a> {
    job: &'a Job,
    id: u32,
    producer: Producer,
    topic: String,
    has_context: bool,
}

impl<'a> DeadLetters<'a> {
    /// Creates the topic if it is missing. Returns None if the sink has none.
    pub(super) async fn start(job: &'a Job, id: u32, settings: &SinkSettings) -> Done<Option<DeadLetters<'a>>> {
        let topic = settings.dead_topic.clone();
        if topic.is_empty() {
            return Ok(None);
        }
        let created =
            job.ensure_topic(&topic, Topic::named(&topic).partitions(1).replicas(settings.dead_replicas)).await;
        created.map_err(|fault| {
            fault.map(|text| format!("{text}. See errors.deadletterqueue.topic.replication.factor"))
        })?;
        let client_id = format!("connector-dlq-producer-{}-{id}", job.common.name);
        let producer = job.client(Role::Producer, &[("client.id", client_id)]).await?.producer().start().await?;
        Ok(Some(DeadLetters { job, id, producer, topic, has_context: settings.has_context }))
    }

    /// Returns when all are acknowledged.
    pub(super) async fn write(&self, bad: &[(Raw<'_>, Refusal)]) -> Result<(), SendError> {
        for (raw, refusal) in bad {
            let context = self.has_context.then(|| self.context(raw, refusal));
            let mut letter = NewRecord::to(&self.topic).key(raw.key).value(raw.value);
            if raw.timestamp >= 0 {
                letter = letter.timestamp(raw.timestamp);
            }
            letter = raw.headers.iter().fold(letter, |letter, header| letter.raw_header(header.key, header.value));
            letter = context.iter().flatten().fold(letter, |letter, (name, value)| letter.header(name, value));
            drop(self.producer.enqueue(letter).await?);
        }
        self.producer.flush().await
    }

    fn context(&self, raw: &Raw<'_>, refusal: &Refusal) -> [(&'static str, String); 10] {
        let mut why = self.job.context.hide(&refusal.why);
        why.truncate(why.floor_char_boundary(REASON_BYTES_MAX));
        [
            ("__connect.errors.topic", raw.topic.to_owned()),
            ("__connect.errors.partition", raw.partition.to_string()),
            ("__connect.errors.offset", raw.offset.to_string()),
            ("__connect.errors.connector.name", self.job.common.name.clone()),
            ("__connect.errors.task.id", self.id.to_string()),
            ("__connect.errors.stage", refusal.stage.to_owned()),
            ("__connect.errors.class.name", refusal.class.to_owned()),
            ("__connect.errors.exception.class.name", EXCEPTION.to_owned()),
            ("__connect.errors.exception.message", why.clone()),
            ("__connect.errors.exception.stacktrace", format!("{EXCEPTION}: {why}")),
        ]
    }
}
