//! Creates the topics of a restore as those of a mirror, and stops them when they are whole.
//!
//! They drain meanwhile, so that no client works with a part of their records. The stop aborts their open transactions, and
//! makes their logs forget the original's producers.

use super::plan::{NewTopic, Restore};
use crate::error::BackupError;
use ottla_client::admin::Configs;
use ottla_client::{Admin, RequestError, Topic};
use ottla_metadata::mirror::{self, BACKUP, MirrorTopic, STATE, State};
use ottla_mirror::overview::mirror_topics;
use ottla_wire::ErrorCode;
use ottla_wire::ids::LeaderEpoch;

/// The most metadata records that one request causes. The controller takes 10,000.
const RECORDS_MAX: usize = 2_000;
/// The records of a topic beside those of its partitions: one for each of its settings.
const TOPIC_RECORDS: usize = 40;

impl Restore {
    /// Returns a sentence for each topic that does not get tiered storage.
    pub(super) async fn create_topics(&mut self) -> Result<Vec<String>, BackupError> {
        let admin = self.client.admin();
        admin.alter(Configs::all_brokers().set(&mirror::key(&self.mirror, BACKUP), self.archive.location())).await?;
        self.renew_states().await?;
        let mut notes = Vec::new();
        for page in pages(self.topics.iter_mut().filter(|(_, topic)| topic.state.is_none())) {
            let tiered =
                page.iter().map(|(name, topic)| creation(name, topic, &self.mirror).set_all(&topic.settings.tiering));
            let results = admin.create(Vec::from_iter(tiered)).await?;
            for ((name, topic), result) in page.into_iter().zip(results) {
                match result {
                    Err(error) if error.code() == Some(ErrorCode::INVALID_CONFIG) => {
                        create_plain(&admin, creation(name, topic, &self.mirror)).await?;
                        notes.push(format!("{name} has no tiered storage: {error}"));
                    }
                    created => created.map(drop)?,
                }
                topic.state = Some(State::Draining);
            }
        }
        Ok(notes)
    }

    /// Reads the states of the topics that belong to this restore.
    async fn renew_states(&mut self) -> Result<(), BackupError> {
        for (found, settings) in Box::pin(mirror_topics(&self.client.admin())).await? {
            if let Some(topic) = self.topics.get_mut(&found.name).filter(|_| settings.mirror == self.mirror) {
                topic.state = topic.state.max(Some(settings.state));
            }
        }
        Ok(())
    }

    /// Fails with a retriable error until all topics take writes.
    pub(super) async fn open_topics(&mut self) -> Result<(), BackupError> {
        let admin = self.client.admin();
        for page in pages(self.topics.iter_mut().filter(|(_, topic)| topic.state.is_some_and(State::is_copy))) {
            let results = admin.alter(Vec::from_iter(page.iter().map(|(name, topic)| opening(name, topic)))).await?;
            let mut failure = Ok(());
            for ((_, topic), result) in page.into_iter().zip(results) {
                match result {
                    Ok(()) => topic.state = Some(State::Stopping),
                    Err(error) => failure = failure.and(Err(error)),
                }
            }
            failure?;
        }
        self.renew_states().await?;
        if let Some((name, _)) = self.topics.iter().find(|(_, topic)| topic.state != Some(State::Stopped)) {
            let message = Some("Its records are back, and it takes writes once its replicas have them.".to_owned());
            return Err(RequestError::Refused {
                subject: format!("topic {name}"),
                code: ErrorCode::NOT_ENOUGH_REPLICAS,
                message,
            }
            .into());
        }
        self.remove_mirror().await
    }

    /// Deletes the topics that this restore has created. No client has written to them.
    pub(super) async fn undo(&self) -> Result<(), BackupError> {
        let admin = self.client.admin();
        let mut own = Box::pin(mirror_topics(&admin)).await?;
        own.retain(|(_, settings)| settings.mirror == self.mirror && settings.state.is_copy());
        let own: Vec<Topic> = own.into_iter().map(|(found, _)| Topic::named(found.name)).collect();
        for page in own.chunks(RECORDS_MAX) {
            admin.delete(page.to_vec()).await?.into_iter().collect::<Result<(), RequestError>>()?;
        }
        self.remove_mirror().await
    }

    async fn remove_mirror(&self) -> Result<(), BackupError> {
        Ok(self.client.admin().alter(Configs::all_brokers().unset(&mirror::key(&self.mirror, BACKUP))).await?)
    }
}

/// Divides topics into the parts that one request creates or changes.
fn pages<'a>(topics: impl Iterator<Item = (&'a String, &'a mut NewTopic)>) -> Vec<Vec<(&'a String, &'a mut NewTopic)>> {
    let mut pages: Vec<Vec<_>> = Vec::new();
    let mut records = 0;
    for (name, topic) in topics {
        let own = topic.saved.spans.len() + TOPIC_RECORDS;
        records += own;
        match pages.last_mut() {
            Some(page) if records <= RECORDS_MAX => page.push((name, topic)),
            Some(_) | None => {
                records = own;
                pages.push(vec![(name, topic)]);
            }
        }
    }
    pages
}

fn opening(name: &str, topic: &NewTopic) -> Configs {
    let last = topic.settings.last.iter().fold(Configs::topic(name), |configs, (key, value)| configs.set(key, value));
    last.set(STATE, State::Stopping)
}

fn creation(name: &str, topic: &NewTopic, mirror: &str) -> Topic {
    let epoch = topic.saved.spans.iter().map(|span| span.epoch).max().unwrap_or(0);
    let mut settings = MirrorTopic::start(mirror, LeaderEpoch(epoch), None);
    settings.insert(STATE.to_owned(), State::Draining.to_string());
    let new = Topic::named(name).partitions(topic.saved.spans.len() as i32).replicas(topic.saved.replicas as i16);
    new.set_all(&settings).set_all(&topic.settings.first)
}

async fn create_plain(admin: &Admin, topic: Topic) -> Result<(), BackupError> {
    match admin.create(topic).await {
        Err(error) if error.code() == Some(ErrorCode::INVALID_CONFIG) => Err(BackupError::Refused(format!(
            "the cluster refuses a restored topic, as Apache Kafka does; all nodes must run Ottla: {error}"
        ))),
        created => Ok(created.map(drop)?),
    }
}
