//! A version as responses show it.

use super::RestError;
use super::call::Call;
use super::evolution::parse_stored;
use crate::record::{Guid, Metadata, Reference, RuleSet, Version};
use ottla_schema::Format;
use serde::Serialize;
use std::borrow::Cow;

/// Each route clears the fields that its response lacks.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct View<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) subject: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) id: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) version: Option<i32>,
    pub(super) guid: Guid,
    pub(super) schema_type: Format,
    #[serde(skip_serializing_if = "<[Reference]>::is_empty")]
    pub(super) references: Cow<'a, [Reference]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) metadata: Option<&'a Metadata>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) rule_set: Option<&'a RuleSet>,
    pub(super) schema: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) max_id: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) aliases: Option<&'a Vec<&'a str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) ts: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) deleted: Option<bool>,
}

impl<'a> View<'a> {
    pub(super) fn stored(version: &'a Version) -> View<'a> {
        View {
            subject: Some(&version.subject),
            id: Some(version.id),
            version: Some(version.number),
            guid: version.guid,
            schema_type: version.schema_type,
            references: Cow::Borrowed(&version.references),
            metadata: version.metadata.as_deref(),
            rule_set: version.rule_set.as_deref(),
            schema: Cow::Borrowed(&version.schema),
            max_id: None,
            aliases: None,
            ts: Some(version.timestamp_ms),
            deleted: Some(version.deleted),
        }
    }

    /// Shows a version as the parameters `format` and `referenceFormat` request.
    pub(super) fn formatted(call: &Call<'_>, version: &'a Version) -> Result<View<'a>, RestError> {
        let (mut view, format) = (View::stored(version), call.parameter("format").trim());
        if !call.parameter("findTags").is_empty() {
            return Err(RestError::Unsupported("findTags"));
        }
        if !format.is_empty()
            && let Some(text) = parse_stored(call, version)?.formatted(format)
        {
            view.schema = text.into();
        }
        if call.parameter("referenceFormat") == "qualified" {
            view.references.to_mut().iter_mut().for_each(|reference| reference.subject = version.target(reference).0);
        }
        Ok(view)
    }
}
