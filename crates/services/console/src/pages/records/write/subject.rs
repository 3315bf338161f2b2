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
    let Some(listed) = (Registry { host: &cx.host, service }).latest(&subject).await? else {
        return if is_chosen { Err(missing(cx, &subject)) } else { Ok(None) };
    };
    let naming = Naming::Subject(subject.clone());
    let version = Box::pin(schemas.writer((topic, part), Some(&naming), &Wanted::Number(listed.number))).await;
    version.map(Some).map_err(|error| {
        let text = format!("The subject {subject} cannot be used: {error}.");
        let is_outage = matches!(error, CacheError::Registry(ClientError::Unavailable(_)));
        if is_outage { Problem::unavailable(text) } else { Problem::bad(text) }
    })
}

pub(super) fn missing(cx: &PageContext, subject: &str) -> Problem {
    if cx.cluster.config.services.registry.is_none() {
        return Problem::bad(
            "No schema registry is configured. Set ottla.console.schema.registry.url, or choose a format.",
        );
    }
    Problem::bad(format!("The registry has no subject {subject}. Name another subject, or choose a format."))
}
