//! Chooses the topics of a sink task, and reports if the task reads less than its config seems to ask for.

use crate::config::rows::SinkSettings;
use crate::{Done, Fault};
use ottla_client::ConsumerBuilder;
use ottla_connector::pattern;
use ottla_connector::waits::PATIENCE;
use ottla_host::Monotonic;
use std::sync::{Arc, OnceLock};

pub(super) struct Subscription {
    /// Set by the consumer if it is not known whether a topic matches.
    undecided: Arc<OnceLock<Fault>>,
    /// When a task without partitions logs that; None if it has done so.
    warning_due: Option<Monotonic>,
}

impl Subscription {
    pub(super) fn new(now: Monotonic) -> Subscription {
        Subscription { undecided: Arc::default(), warning_due: Some(now + PATIENCE) }
    }

    pub(super) fn choose_topics(&self, builder: ConsumerBuilder, settings: &SinkSettings) -> Done<ConsumerBuilder> {
        if settings.pattern.is_empty() {
            return Ok(builder.topics(settings.topics.iter().filter(|topic| !topic.is_empty())));
        }
        let pattern = pattern::whole("topics.regex", &settings.pattern).map_err(Fault::stuck)?;
        let undecided = self.undecided.clone();
        Ok(builder.topics_where(move |topic| {
            undecided.get().is_none()
                && pattern.matches(topic).unwrap_or_else(|error| {
                    undecided.get_or_init(|| Fault::Stuck(format!("topics.regex fails on the topic {topic}: {error}")));
                    false
                })
        }))
    }

    /// Fails if the pattern has failed, and warns once of each long time without partitions.
    pub(super) fn check(&mut self, now: Monotonic, partitions: usize) -> Done {
        if partitions > 0 {
            self.warning_due = Some(now + PATIENCE);
        } else if self.warning_due.take_if(|due| *due <= now).is_some() {
            tracing::warn!(
                "the task has no partition to read: no topic matches topics or topics.regex, tasks.max exceeds the \
                 number of partitions, or the group waits for a member"
            );
        }
        self.undecided.get().cloned().map_or(Ok(()), Err)
    }
}
