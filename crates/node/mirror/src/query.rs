//! Questions that the sync task and the tools put to either cluster.

use crate::settings::Filter;
use ottla_client::admin::{
    self, ByPartition, ConfigKind, GroupListing, LogOffsets, Setting, SettingSource, ShareOffsets,
};
use ottla_client::{Admin, At, CallError, Committed, Groups, Offsets, RequestError, TopicPartition, pipelined};
use ottla_metadata::settings::describe::Configs;
use ottla_wire::ErrorCode;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Topics in one DescribeConfigs request.
const TOPICS_MAX: usize = 200;
/// The type of a share group.
pub(crate) const SHARE: &str = "share";

/// The offsets of one group.
pub type GroupOffsets = BTreeMap<TopicPartition, Committed>;

/// The settings of a topic or a group.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The values that are set for the topic or group itself.
    pub overrides: Configs,
    /// All values, also those from defaults.
    pub effective: Configs,
}

/// A group with its offsets. Those of a share group are its start offsets.
#[derive(Clone, Debug)]
pub struct Group {
    /// Its id.
    pub name: String,
    /// `classic`, `consumer`, `share` or `streams`. Empty before Kafka 3.8.
    pub kind: String,
    /// Whether it is known to have members.
    pub has_members: bool,
    /// Its offsets, or why they are unknown.
    pub offsets: Result<GroupOffsets, RequestError>,
}

/// Returns an offset for each partition, from the newest leader that a replica knows. A leader that names none counts as not
/// available.
///
/// # Errors
/// No broker responds.
pub async fn offsets(admin: &Admin, wanted: LogOffsets) -> Result<ByPartition<i64>, RequestError> {
    let mut offsets = ByPartition::new();
    for (place, found) in admin.describe(wanted.checked()).await? {
        let subject = format!("partition {place}");
        let absent = RequestError::Refused { subject, code: ErrorCode::OFFSET_NOT_AVAILABLE, message: None };
        offsets.insert(place, found.and_then(|found| found.map(|found| found.offset).ok_or(absent)));
    }
    Ok(offsets)
}

/// Returns the settings of each topic.
///
/// # Errors
/// No broker responds.
pub async fn topic_settings(
    admin: &Admin,
    topics: &[&str],
) -> Result<BTreeMap<String, Result<Settings, RequestError>>, RequestError> {
    settings(admin, ConfigKind::Topic, topics).await
}

pub(crate) async fn settings(
    admin: &Admin,
    kind: ConfigKind,
    names: &[&str],
) -> Result<BTreeMap<String, Result<Settings, RequestError>>, RequestError> {
    let mut found = BTreeMap::new();
    let wanted = |some: &[&str]| Vec::from_iter(some.iter().map(|&name| admin::Configs::of(kind, name)));
    let pages = pipelined(names.chunks(TOPICS_MAX).map(|some| admin.describe(wanted(some)))).await;
    for (some, page) in names.chunks(TOPICS_MAX).zip(pages) {
        for (&name, settings) in some.iter().zip(page?) {
            found.insert(name.to_owned(), settings.map(Settings::of));
        }
    }
    Ok(found)
}

impl Settings {
    /// Sorts described settings. Those without a value are left out.
    #[must_use]
    pub fn of(described: Vec<Setting>) -> Settings {
        let mut settings = Settings::default();
        for Setting { name, value, source, .. } in described {
            let Some(value) = value else { continue };
            if matches!(source, SettingSource::Topic | SettingSource::Group) {
                settings.overrides.insert(name.clone(), value.clone());
            }
            settings.effective.insert(name, value);
        }
        settings
    }
}

impl Group {
    fn of(listed: GroupListing, offsets: Result<GroupOffsets, RequestError>) -> Group {
        let has_members = !["", "empty", "dead", "unknown"].contains(&listed.state.to_lowercase().as_str());
        Group { name: listed.name, kind: listed.kind.to_lowercase(), has_members, offsets }
    }

    /// Returns whether it is a share group.
    #[must_use]
    pub fn is_share(&self) -> bool {
        self.kind == SHARE
    }
}

/// Returns the groups that a filter admits.
///
/// # Errors
/// A broker does not list its groups.
pub async fn groups(admin: &Admin, filter: &Filter) -> Result<Vec<Group>, RequestError> {
    if filter.admits_nothing() {
        return Ok(Vec::new());
    }
    let mut listed = admin.list(Groups::all()).await?;
    listed.retain(|group| filter.admits(&group.name));
    let (shares, others): (Vec<GroupListing>, Vec<GroupListing>) =
        listed.into_iter().partition(|group| group.kind.eq_ignore_ascii_case(SHARE));
    let wanted: Vec<Offsets> = others.iter().map(|group| Offsets::of(&group.name)).collect();
    let mut groups = Vec::new();
    for (group, offsets) in others.into_iter().zip(admin.describe(wanted).await?) {
        groups.push(Group::of(group, or_none(offsets)));
    }
    let starts = pipelined(shares.iter().map(|group| Box::pin(share_offsets(admin, &group.name)))).await;
    groups.extend(shares.into_iter().zip(starts).map(|(group, starts)| Group::of(group, starts)));
    Ok(groups)
}

/// Returns the start offsets of a share group.
///
/// # Errors
/// Its coordinator refuses or does not respond.
pub async fn share_offsets(admin: &Admin, group: &str) -> Result<GroupOffsets, RequestError> {
    let mut found = or_none(admin.describe(ShareOffsets::of(group)).await)?;
    // The stored start trails the last acknowledgement. A group without lag has finished all records below an earlier end.
    let idle: Vec<_> = found.iter().filter(|(_, found)| found.lag == Some(0)).map(|(place, _)| place.clone()).collect();
    let ends = offsets(admin, LogOffsets::of(idle, At::Latest).committed()).await?;
    if !ends.is_empty() {
        found = or_none(admin.describe(ShareOffsets::of(group)).await)?;
    }
    let mut starts = GroupOffsets::new();
    for (place, found) in found {
        let finished = ends.get(&place).and_then(|end| end.as_ref().ok()).filter(|_| found.lag == Some(0));
        let start = found.start.max(finished.copied());
        starts.extend(start.map(|offset| (place, Committed { offset, ..Committed::default() })));
    }
    Ok(starts)
}

/// Counts a group that does not exist as one without offsets.
pub(crate) fn or_none<T: Default>(found: Result<T, RequestError>) -> Result<T, RequestError> {
    match found {
        Err(error) if error.code() == Some(ErrorCode::GROUP_ID_NOT_FOUND) => Ok(T::default()),
        found => found,
    }
}

/// Returns whether a server lacks the API of a request.
#[must_use]
pub fn is_unsupported(error: &RequestError) -> bool {
    matches!(error, RequestError::NoAnswer(CallError::Unsupported { .. }))
        || error.code() == Some(ErrorCode::UNSUPPORTED_VERSION)
}
