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

impl Restore {
    /// Returns a sentence for each topic that does not get tiered storage.
    pub(super) async fn create_topics(&mut self) -> Result<Vec<String>, BackupError> {
        let admin = self.client.admin();
        admin.alter(Configs::all_brokers().set(&mirror::key(&self.mirror, BACKUP), self.archive.location())).await?;
        self.renew_states().await?;
        let mut notes = Vec::new();
        for (name, topic) in self.topics.iter_mut().filter(|(_, topic)| topic.state.is_none()) {
            let plain = creation(name, topic, &self.mirror);
            let tiered = plain.clone().set_all(&topic.settings.tiering);
            match admin.create(tiered).await {
                Err(error) if error.code() == Some(ErrorCode::INVALID_CONFIG) => {
                    create_plain(&admin, plain).await?;
                    notes.push(format!("{name} has no tiered storage: {error}"));
                }
                created => created.map(drop)?,
            }
            topic.state = Some(State::Draining);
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
        for (name, topic) in self.topics.iter_mut().filter(|(_, topic)| topic.state.is_some_and(State::is_copy)) {
            let last =
                topic.settings.last.iter().fold(Configs::topic(name), |configs, (key, value)| configs.set(key, value));
            admin.alter(last.set(STATE, State::Stopping)).await?;
            topic.state = Some(State::Stopping);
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
        for (found, settings) in Box::pin(mirror_topics(&admin)).await? {
            if settings.mirror == self.mirror && settings.state.is_copy() {
                admin.delete(Topic::named(found.name)).await?;
            }
        }
        self.remove_mirror().await
    }

    async fn remove_mirror(&self) -> Result<(), BackupError> {
        Ok(self.client.admin().alter(Configs::all_brokers().unset(&mirror::key(&self.mirror, BACKUP))).await?)
    }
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
