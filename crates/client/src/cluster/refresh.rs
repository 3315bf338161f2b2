//! Keeping metadata fresh: one task asks, everyone else waits for its answers.

use super::metadata::Metadata;
use super::{Cluster, Lane, RequestError, within};
use ottla_host::BoxFuture;
use ottla_host::Monotonic;
use ottla_messages::metadata::{MetadataRequest, MetadataRequestTopic};
use ottla_wire::ErrorCode;
use ottla_wire::ids::LeaderEpoch;
use ottla_wire::version::Capability;
use std::sync::Arc;

/// Before Kafka 2.4, Metadata may have a stale leader epoch during a reassignment, for which the leader refuses every fetch
/// (KAFKA-9212). Those brokers also keep OffsetForLeaderEpoch from consumers, which send it only for a known epoch.
const RELIABLE_EPOCHS: Capability = Capability { since: 9 };

impl Cluster {
    /// Returns the latest image without waiting.
    pub(crate) fn metadata(&self) -> Arc<Metadata> {
        self.image.latest()
    }

    /// Has metadata asked for soon.
    pub(crate) fn refresh(&self) {
        self.wanted.notify_one();
    }

    /// Returns the first image that is newer than `version`.
    pub(crate) async fn newer_than(&self, version: u64) -> Arc<Metadata> {
        self.image.newer_than(version).await
    }

    /// Waits until these topics are known.
    pub(crate) async fn topics(&self, names: &[&str], deadline: Monotonic) -> Result<Arc<Metadata>, RequestError> {
        self.find(names, false, deadline).await
    }

    /// Like [`Cluster::topics`], but topics that do not exist are created where the brokers allow it.
    pub(crate) async fn topics_or_new(
        &self,
        names: &[&str],
        deadline: Monotonic,
    ) -> Result<Arc<Metadata>, RequestError> {
        self.find(names, true, deadline).await
    }

    fn find<'a>(
        &'a self,
        names: &'a [&'a str],
        may_create: bool,
        deadline: Monotonic,
    ) -> BoxFuture<'a, Result<Arc<Metadata>, RequestError>> {
        Box::pin(async move {
            let now = self.now();
            {
                let mut wishes = self.wishes.lock();
                names.iter().for_each(|name| wishes.touch(name, may_create, now));
            }
            let mut image = self.metadata();
            let mut failures = 0;
            while let Some(missing) = names.iter().find(|name| image.topic(name).is_none()) {
                self.refresh();
                let newer = within(&self.host, deadline, self.newer_than(image.version)).await;
                let Some(newer) = newer else {
                    let trouble = self.trouble.lock().clone();
                    return Err(trouble.unwrap_or_else(|| unknown(missing, image.errors.get(*missing).copied())));
                };
                image = newer;
                // Errors in older images may have passed by now.
                if let Some(code) = image.errors.get(*missing) {
                    let error = unknown(missing, Some(*code));
                    if !error.may_pass() {
                        return Err(error);
                    }
                    failures += 1;
                    self.wait_to_retry(failures, deadline, error).await?;
                }
            }
            Ok(image)
        })
    }

    /// Requests the metadata of these topics once, and returns the latest image. It lacks a topic that was not found.
    pub(crate) fn look_up<'a>(&'a self, names: &'a [&'a str]) -> BoxFuture<'a, Arc<Metadata>> {
        Box::pin(async move {
            let now = self.now();
            names.iter().for_each(|name| self.wishes.lock().touch(name, false, now));
            if let Err(error) = self.load().await {
                tracing::debug!(%error, "metadata cannot be had");
            }
            self.metadata()
        })
    }

    /// Keeps topics known until the watch is dropped.
    pub(crate) fn watch_topics<'n>(
        self: &Arc<Self>,
        names: impl IntoIterator<Item = &'n str>,
        may_create: bool,
    ) -> Watch {
        let names: Vec<Arc<str>> = names.into_iter().map(Into::into).collect();
        let now = self.now();
        {
            let mut wishes = self.wishes.lock();
            names.iter().for_each(|name| wishes.watch(name, may_create, now));
        }
        self.refresh();
        Watch { cluster: self.clone(), names: Some(names) }
    }

    /// Keeps every topic known until the watch is dropped.
    pub(crate) fn watch_all(self: &Arc<Self>) -> Watch {
        self.wishes.lock().watch_all();
        self.refresh();
        Watch { cluster: self.clone(), names: None }
    }

    /// Asks for metadata when it is wanted or old, for ever.
    pub(crate) fn keep_fresh(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut failures = 0;
            let mut known = self.now();
            loop {
                let old = self.now() + self.metadata_age_max;
                if failures == 0 {
                    within(&self.host, old, self.wanted.notified()).await;
                }
                // Those who wait for the same topic ask at once, and one answer serves them all.
                if failures > 0 || !self.wishes.lock().has_new() {
                    let until = self.now() + self.pause_after(failures.max(1));
                    within(&self.host, until, self.new_wish()).await;
                }
                match self.load().await {
                    Ok(()) => (failures, known) = (0, self.now()),
                    Err(error) => {
                        // Time without a question does not count.
                        known = if failures == 0 { self.now() } else { known };
                        failures += 1;
                        tracing::debug!(%error, failures, "metadata cannot be had");
                        if self.rebootstraps && self.now() >= known + self.rebootstrap_after {
                            tracing::warn!(%error, "no metadata for long: beginning again with bootstrap.servers");
                            self.rebootstrap();
                            known = self.now();
                        }
                    }
                }
            }
        })
    }

    /// Ends when a topic is wanted that was never asked for.
    async fn new_wish(&self) {
        loop {
            self.wanted.notified().await;
            if self.wishes.lock().has_new() {
                return;
            }
        }
    }

    /// Asks any broker for metadata once.
    pub(crate) async fn load(&self) -> Result<(), RequestError> {
        let loaded = self.try_load().await;
        *self.trouble.lock() = loaded.as_ref().err().cloned();
        loaded.inspect_err(|_| self.failed.notify_waiters())
    }

    /// Loads the first metadata. Brokers that are not up yet are tried again until `deadline`.
    pub(crate) fn bootstrap(&self, deadline: Monotonic) -> BoxFuture<'_, Result<(), RequestError>> {
        Box::pin(async move {
            let mut failures = 0_u32;
            loop {
                let error = match self.load().await {
                    Err(error) if error.may_pass() && self.now() < deadline => error,
                    ended => return ended,
                };
                if failures == 0 {
                    tracing::warn!(%error, "no bootstrap server is up: waiting for one");
                }
                failures = failures.saturating_add(1);
                self.wait_to_retry(failures, deadline, error).await?;
            }
        })
    }

    /// Returns the error of the next request for metadata that fails.
    pub(crate) async fn next_failure(&self) -> RequestError {
        loop {
            self.failed.notified().await;
            if let Some(error) = self.trouble.lock().clone() {
                return error;
            }
        }
    }

    async fn try_load(&self) -> Result<(), RequestError> {
        let image = self.metadata();
        let now = self.now();
        let question = self.wishes.lock().question(now, |name| image.topic(name).is_some());
        let connection = self.any(Lane::Short, self.answer_until(self.deadline())).await?;
        if self.seeks_controllers {
            return self.load_controllers(&connection).await;
        }
        if !question.to_create.is_empty() {
            let request = request(Some(&question.to_create), true);
            let reply = self.exchange(&connection, &request, None, self.deadline()).await?;
            self.take(&reply, false)?;
        }
        let request = request((!question.all).then_some(&question.names), false);
        let reply = self.exchange(&connection, &request, None, self.deadline()).await?;
        self.take(&reply, question.all)
    }

    /// Forgets all brokers and ends the connections to them: only the bootstrap servers are trusted now (KIP-1102). Batches,
    /// positions and memberships stay, and go on with the brokers that are found next.
    fn rebootstrap(&self) {
        self.nodes.end_all();
        self.coordinators.lock().clear();
        self.image.change(|image| Metadata { brokers: Default::default(), ..image.clone() });
    }

    pub(super) fn take(
        &self,
        reply: &crate::connection::Reply<ottla_messages::metadata::MetadataApi>,
        has_all: bool,
    ) -> Result<(), RequestError> {
        let api = ottla_messages::api::ApiKey::Metadata;
        let response = reply.body();
        let mut response =
            response.map_err(|error| RequestError::Unreadable { peer: "a broker".into(), api, error })?;
        if !reply.version().can(RELIABLE_EPOCHS) {
            let partitions = response.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
            partitions.for_each(|partition| partition.leader_epoch = LeaderEpoch::UNKNOWN.0);
        }
        if ErrorCode::from_code(response.error_code) == ErrorCode::REBOOTSTRAP_REQUIRED {
            // The broker has left the cluster.
            self.rebootstrap();
            let (subject, code) = ("the cluster".to_owned(), ErrorCode::REBOOTSTRAP_REQUIRED);
            return Err(RequestError::Refused { subject, code, message: None });
        }
        self.image.change(|image| {
            let mut next = image.merged(&response, has_all);
            let wishes = self.wishes.lock();
            next.retain(|name| wishes.wants(name));
            next
        });
        Ok(())
    }
}

pub(super) fn request(names: Option<&Vec<Arc<str>>>, allow_auto_topic_creation: bool) -> MetadataRequest<'_> {
    let topic = |name: &'_ Arc<str>| MetadataRequestTopic { name: Some(name.to_string().into()), ..Default::default() };
    // A name that no request can hold must not stop the metadata of all other topics.
    let fits = |name: &&Arc<str>| i16::try_from(name.len()).is_ok();
    let topics = names.map(|names| names.iter().filter(fits).map(topic).collect());
    MetadataRequest { topics, allow_auto_topic_creation, ..MetadataRequest::default() }
}

fn unknown(name: &str, code: Option<ErrorCode>) -> RequestError {
    let code = code.unwrap_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
    let message = (code == ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)
        .then(|| "it does not exist, and the brokers do not create it by themselves: create it first".to_owned());
    RequestError::Refused { subject: format!("topic {name}"), code, message }
}

/// Keeps topics in the metadata of a cluster. Dropping it ends that.
pub(crate) struct Watch {
    cluster: Arc<Cluster>,
    /// None for every topic.
    names: Option<Vec<Arc<str>>>,
}

impl Drop for Watch {
    fn drop(&mut self) {
        let mut wishes = self.cluster.wishes.lock();
        match &self.names {
            Some(names) => names.iter().for_each(|name| wishes.unwatch(name)),
            None => wishes.unwatch_all(),
        }
    }
}
