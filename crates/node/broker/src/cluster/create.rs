//! Creates topics that this broker's clients need, by sending CreateTopics to the active controller.

use super::Cluster;
use super::forward::{Forwarded, Forwardee};
use ottla_host::Monotonic;
use ottla_messages::api::ApiKey;
use ottla_messages::create_topics::{CreatableTopic, CreatableTopicConfig, CreateTopicsRequest, CreateTopicsResponse};
use ottla_messages::frame::{Head, read_response};
use ottla_metadata::controller::{NewTopic, Refusal};
use ottla_wire::frame::PREFIX;
use ottla_wire::{ApiVersion, Encoder, ErrorCode, Uuid};
use std::fmt::Display;
use std::net::IpAddr;
use std::time::Duration;

/// Maximum time that a response waits for the new topics to appear in this broker's image.
const SHOWN_MAX: Duration = Duration::from_millis(500);

/// A topic by name, and whether it was created.
pub(crate) type Created = (String, Result<(), Refusal>);

/// A client that needs a topic.
pub(crate) struct Asking<'a> {
    /// Principal of the client.
    pub(crate) principal: Forwardee,
    /// Address of the client.
    pub(crate) address: IpAddr,
    /// The client's `client.id`.
    pub(crate) client_id: &'a str,
}

impl Cluster {
    /// Creates topics and waits until they are in this broker's image. Returns the outcome for each topic.
    ///
    /// # Errors
    /// No controller responded in time.
    pub(crate) async fn create_topics(&self, topics: &[NewTopic], timeout: Duration) -> Result<Vec<Created>, Refusal> {
        let deadline = self.host.clock.monotonic() + timeout;
        let request = request(topics, timeout);
        let reply = self.controller.call(&request, deadline).await.map_err(|error| unanswered(&error))?;
        let response = reply.body().map_err(|error| unanswered(&error))?;
        Ok(self.created(response, deadline).await)
    }

    /// Creates one of the cluster's own topics unless it exists, and returns whether it was created.
    ///
    /// # Errors
    /// The controller refuses the topic, or no controller responded in time.
    pub(crate) async fn create_if_absent(&self, topic: NewTopic, timeout: Duration) -> Result<bool, Refusal> {
        match self.create_topics(&[topic], timeout).await?.into_iter().try_for_each(|(_, made)| made) {
            Err(refusal) if refusal.code == ErrorCode::TOPIC_ALREADY_EXISTS => Ok(false),
            created => created.map(|()| true),
        }
    }

    /// Like [`Cluster::create_topics`], for a client: the partitions are taken from its quota for changes of partitions (KIP-599).
    ///
    /// # Errors
    /// As [`Cluster::create_topics`].
    pub(crate) async fn create_topics_for(
        &self,
        client: Asking<'_>,
        topics: &[NewTopic],
        timeout: Duration,
    ) -> Result<Vec<Created>, Refusal> {
        let deadline = self.host.clock.monotonic() + timeout;
        let request = request(topics, timeout);
        let (api, version) = (ApiKey::CreateTopics, ApiVersion(ApiKey::CreateTopics.info().versions.max));
        let head = Head { api, version, correlation_id: 0, client_id: Some(client.client_id.into()) };
        let mut frame = Encoder::new();
        head.write(&mut frame, |out, version| request.encode(out, version)).map_err(|error| unanswered(&error))?;
        let frame = frame.into_parts().0;
        let forwarded = Forwarded { frame: &frame[PREFIX..], principal: client.principal, address: client.address };
        let response = self.forwarding.forward(&forwarded, deadline).await.map_err(|error| unanswered(&error))?;
        let (_, mut body) = read_response(&response, api, version).map_err(|error| unanswered(&error))?;
        let response = CreateTopicsResponse::decode(&mut body, version).map_err(|error| unanswered(&error))?;
        Ok(self.created(response, deadline).await)
    }

    /// Waits until the created topics are in this broker's image. Returns the outcome for each topic.
    async fn created(&self, response: CreateTopicsResponse<'_>, deadline: Monotonic) -> Vec<Created> {
        let mut ids = Vec::new();
        let mut outcomes = Vec::with_capacity(response.topics.len());
        for topic in response.topics {
            let outcome = match ErrorCode::from_code(topic.error_code) {
                ErrorCode::NONE => {
                    ids.push(topic.topic_id);
                    Ok(())
                }
                code => Err(Refusal { code, message: topic.error_message.map(Into::into) }),
            };
            outcomes.push((topic.name.into_owned(), outcome));
        }
        self.until_shown(&ids, deadline.min(self.host.clock.monotonic() + SHOWN_MAX)).await;
        outcomes
    }

    /// Waits until the topics are in this broker's image, or until `deadline`.
    async fn until_shown(&self, ids: &[Uuid], deadline: Monotonic) {
        let is_shown = || ids.iter().all(|id| self.image().topic_by_id(id).is_some());
        tokio::select! {
            biased;
            () = self.control.membership.until_shown(is_shown) => {}
            () = self.host.tasks.sleep_until(deadline) => {}
        }
    }
}

fn unanswered(error: &dyn Display) -> Refusal {
    Refusal::new(ErrorCode::REQUEST_TIMED_OUT, error.to_string())
}

fn request(topics: &[NewTopic], timeout: Duration) -> CreateTopicsRequest<'_> {
    CreateTopicsRequest {
        topics: topics.iter().map(creatable).collect(),
        timeout_ms: i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX),
        validate_only: false,
    }
}

fn creatable(topic: &NewTopic) -> CreatableTopic<'_> {
    let config = |(name, value): &'_ (String, Option<String>)| CreatableTopicConfig {
        name: name.clone().into(),
        value: value.clone().map(Into::into),
    };
    CreatableTopic {
        name: topic.name.as_str().into(),
        num_partitions: topic.partitions,
        replication_factor: topic.replication_factor,
        assignments: Vec::new(),
        configs: topic.configs.iter().map(config).collect(),
    }
}
