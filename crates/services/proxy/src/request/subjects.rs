//! The schemas with which a user writes to a topic. The registry knows only the proxy, so the user's rights are checked here.

use super::Call;
use crate::error::{BAD_SCHEMA, FORBIDDEN, RestError, SCHEMA_REFUSED};
use crate::state::{Naming, Service, Writer};
use ottla_client::data::Part;
use ottla_host::Monotonic;
use ottla_schema::Schema;
use ottla_schema::client::Wanted;
use ottla_schema::value::Codec;
use ottla_web::audit::{Activity, Actor, Event, Object, Outcome, address_of, outcome_of};
use ottla_web::login::User;
use ottla_web::{Right, Rights, topic_of_subject};
use parking_lot::Mutex;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

/// Time after which a stream asks the brokers for its user's rights again.
const RIGHTS_AGE_MAX: Duration = Duration::from_secs(5);

/// The subjects as one request sees them.
pub(crate) struct Subjects {
    pub(crate) service: Arc<Service>,
    user: Arc<User>,
    from: Option<IpAddr>,
    topic: String,
    /// With the time of their first use. A leaf lock.
    rights: Mutex<Option<(Monotonic, Arc<Rights>)>>,
}

impl Subjects {
    pub(crate) fn of(call: &Call) -> Subjects {
        let topic = call.name("topic_name").to_owned();
        let from = address_of(call.request.extensions());
        Subjects { service: call.service.clone(), user: call.user.clone(), from, topic, rights: Mutex::default() }
    }

    /// Returns the version to write with, for records in the form that the topic has.
    pub(crate) async fn writer(
        &self,
        part: Part,
        naming: Option<&Naming>,
        wanted: &Wanted,
    ) -> Result<Writer, RestError> {
        let mut writer = Box::pin(self.permitted(part, naming, wanted)).await?;
        writer.style = self.service.styles.of(&self.service.host, &self.user, &self.topic).await;
        Ok(writer)
    }

    /// Where ACLs hold, the user must be allowed to write the topic and to read the
    /// subject, and a schema is registered only under a subject of this topic.
    async fn permitted(&self, part: Part, naming: Option<&Naming>, wanted: &Wanted) -> Result<Writer, RestError> {
        let known_schemas = &self.service.known_schemas;
        let place = (self.topic.as_str(), part);
        if !self.service.has_authorizer(&self.user).await? {
            return self.register(part, naming, wanted).await;
        }
        if !self.rights().check(&self.topic, Right::Write).await? {
            return Err(RestError::new(FORBIDDEN, format_args!("Not authorized to access topics: [{}]", self.topic)));
        }
        let Some(subject) = self.subject(part, naming, wanted)? else {
            // The registry's error would name the record of a schema that the user may not know.
            let unknown = |error: RestError| match error.code {
                SCHEMA_REFUSED => RestError::new(SCHEMA_REFUSED, "The subject of this strategy has no such schema."),
                _ => error,
            };
            let writer = known_schemas.writer(place, naming, wanted).await.map_err(unknown)?;
            return self.check_readable(&writer.schema.subject).await.map(|()| writer);
        };
        if topic_of_subject(&subject) == Some(&self.topic) {
            return self.register(part, Some(&Naming::Subject(subject)), wanted).await;
        }
        self.check_readable(&subject).await?;
        match known_schemas.writer(place, Some(&Naming::Subject(subject)), wanted).await {
            Err(error) if error.code == SCHEMA_REFUSED && matches!(wanted, Wanted::Text(..)) => Err(RestError::new(
                FORBIDDEN,
                "Where ACLs hold, the proxy registers a schema only under a subject of its topic. Register it at the registry.",
            )),
            writer => writer,
        }
    }

    /// Returns a version, which is registered if its text is new. The audit then names the user, whom the registry does not see.
    async fn register(&self, part: Part, naming: Option<&Naming>, wanted: &Wanted) -> Result<Writer, RestError> {
        let Service { schemas, known_schemas, audit, .. } = &*self.service;
        let place = (self.topic.as_str(), part);
        match Box::pin(known_schemas.writer(place, naming, wanted)).await {
            Err(error) if error.code == SCHEMA_REFUSED && matches!(wanted, Wanted::Text(..)) => {}
            known => return known,
        }
        let written = Box::pin(schemas.writer(place, naming, wanted)).await;
        let (subject, detail, outcome) = match &written {
            Ok(Writer { schema, .. }) => {
                (Some(schema.subject.clone()), format!("version {}, id {}", schema.version, schema.id), Outcome::Done)
            }
            Err(error) => {
                let subject = self.subject(part, naming, wanted).ok().flatten();
                (subject, String::new(), outcome_of(error.status(), error.status().to_string()))
            }
        };
        let subject = subject.map(|name| Object::new("subject", name));
        audit.trail().record(Event {
            service: "proxy",
            action: "register schema".to_owned(),
            activity: Activity::Create,
            actor: Actor { from: self.from, ..self.user.actor() },
            objects: subject.into_iter().chain([Object::new("topic", &self.topic)]).collect(),
            detail,
            outcome,
            ..Event::default()
        });
        written
    }

    /// Returns the subject, or None if only the registry knows the record after which it is named.
    fn subject(&self, part: Part, naming: Option<&Naming>, wanted: &Wanted) -> Result<Option<String>, RestError> {
        let given = self.service.config.registry.as_ref();
        let class = given.and_then(|given| given.get(&format!("{part}.subject.name.strategy")));
        let prefix = match (naming, class.and_then(|class| class.trim().rsplit('.').next())) {
            (Some(Naming::Subject(subject)), _) => return Ok(Some(subject.clone())),
            (Some(Naming::ByRecord), _) | (None, Some("RecordNameStrategy")) => String::new(),
            (Some(Naming::ByTopicAndRecord), _) | (None, Some("TopicRecordNameStrategy")) => format!("{}-", self.topic),
            (Some(Naming::ByTopic) | None, _) => return Ok(Some(format!("{}-{part}", self.topic))),
        };
        let Wanted::Text(format, text) = wanted else { return Ok(None) };
        let invalid = |error: String| RestError::new(BAD_SCHEMA, format_args!("Invalid schema: {error}"));
        let schema = Schema::parse(*format, text, &[]).map_err(|error| invalid(error.to_string()))?;
        let codec = Codec::new(schema).map_err(|error| invalid(error.to_string()))?;
        Ok(codec.record_name().map(|name| prefix + &name))
    }

    /// All may read a subject without a topic, as at the registry.
    async fn check_readable(&self, subject: &str) -> Result<(), RestError> {
        let Some(topic) = topic_of_subject(subject) else { return Ok(()) };
        let denied = || RestError::new(FORBIDDEN, "This takes the right Read on the topic of the subject.");
        self.rights().check(topic, Right::Read).await?.then_some(()).ok_or_else(denied)
    }

    fn rights(&self) -> Arc<Rights> {
        let now = self.service.host.clock.monotonic();
        let mut kept = self.rights.lock();
        kept.take_if(|(since, _)| now.since(*since) >= RIGHTS_AGE_MAX);
        kept.get_or_insert_with(|| (now, Arc::new(Rights::of_user(self.user.clone())))).1.clone()
    }
}
