//! The schema with which a typed key or value is written.

use crate::pages::records::source;
use crate::pages::sections::guard;
use crate::services::registry::Registry;
use crate::visit::{PageContext, Problem};
use ottla_client::data::Part;
use ottla_schema::client::{CacheError, ClientError, Naming, SubjectVersion, Wanted};
use std::sync::Arc;

/// Returns the name of the parameter that names another subject than that of the topic.
pub(super) fn parameter(part: Part) -> &'static str {
    match part {
        Part::Key => "key_subject",
        Part::Value => "value_subject",
    }
}

/// Returns the subject that the URL names, or else the one that Confluent's serializers use by default.
pub(super) fn name(cx: &PageContext, topic: &str, part: Part) -> String {
    match cx.query(parameter(part)).trim() {
        "" => format!("{topic}-{part}"),
        chosen => chosen.to_owned(),
    }
}

/// Returns the latest version of the subject. None means that no registry is configured, or that the registry has stated
/// that the topic's own subject does not exist. Every doubt is an error, so that text never goes into a topic with a schema.
///
/// The caller has checked that the user may write to the topic. As for any producer, that is enough for the topic's own subject.
pub(super) async fn latest(cx: &PageContext, topic: &str, part: Part) -> Result<Option<Arc<SubjectVersion>>, Problem> {
    let is_chosen = !cx.query(parameter(part)).trim().is_empty();
    if is_chosen {
        guard::registry(cx).await?;
    }
    let searches = source::searches(cx)?;
    let Some((service, schemas)) = cx.cluster.config.services.registry.as_ref().zip(searches.schemas()) else {
        return Ok(None);
    };
    let subject = name(cx, topic, part);
    // The cache keeps the latest version for some seconds, and a person expects the one that was just registered.
    let listed = Registry { host: &cx.host, service }.latest(&subject).await?;
    let wanted = listed.as_ref().map_or(Wanted::Latest, |version| Wanted::Number(version.number));
    match Box::pin(schemas.writer((topic, part), Some(&Naming::Subject(subject.clone())), &wanted)).await {
        Ok(version) if listed.is_some() => Ok(Some(version)),
        Ok(_) | Err(CacheError::Registry(ClientError::Refused(_))) if listed.is_none() => {
            if is_chosen {
                Err(Problem::bad(format!("The registry has no subject {subject}.")))
            } else {
                Ok(None)
            }
        }
        Err(error @ CacheError::Registry(ClientError::Unavailable(_))) => {
            Err(Problem::unavailable(format!("The subject {subject} cannot be read: {error}.")))
        }
        result => {
            result.map(Some).map_err(|error| Problem::bad(format!("The subject {subject} cannot be used: {error}.")))
        }
    }
}
