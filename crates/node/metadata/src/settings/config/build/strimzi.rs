//! Reads the settings of Strimzi's quota plug-in.

use std::collections::BTreeSet;
use std::str::FromStr;
use std::time::Duration;

use ottla_host::setting::Fault;

use super::Given;
use crate::settings::config::strimzi::{QUOTA_CALLBACK, SpaceFloor, StaticQuotas, StorageQuota};

const EXCLUDED: &str = "client.quota.callback.static.excluded.principal.name.list";
const BYTES: &str = "client.quota.callback.static.storage.per.volume.limit.min.available.bytes";
const RATIO: &str = "client.quota.callback.static.storage.per.volume.limit.min.available.ratio";
const VALIDITY: &str = "client.quota.callback.static.throttle.factor.validity.duration";

/// Returns None unless the settings name the plug-in.
pub(super) fn static_quotas(read: &Given<'_>) -> Result<Option<StaticQuotas>, Fault> {
    if read.text("client.quota.callback.class").as_deref() != Some(QUOTA_CALLBACK) {
        return Ok(None);
    }
    let mut excluded = BTreeSet::new();
    for principal in read.text(EXCLUDED).unwrap_or_default().split(';').map(str::trim).filter(|it| !it.is_empty()) {
        let name = principal.strip_prefix("User:");
        excluded
            .insert(name.ok_or_else(|| Fault(format!("{EXCLUDED}: {principal} has to begin with User:")))?.to_owned());
    }
    Ok(Some(StaticQuotas {
        produce: optional(read, "client.quota.callback.static.produce"),
        fetch: optional(read, "client.quota.callback.static.fetch"),
        request: optional(read, "client.quota.callback.static.request"),
        excluded,
        storage: storage(read)?,
    }))
}

fn storage(read: &Given<'_>) -> Result<Option<StorageQuota>, Fault> {
    let floor = match (optional(read, BYTES), optional(read, RATIO)) {
        (Some(_), Some(_)) => return Err(Fault(format!("{BYTES} and {RATIO} exclude each other: remove one"))),
        (Some(bytes), None) => SpaceFloor::Bytes(bytes),
        (None, Some(ratio)) => SpaceFloor::Ratio(ratio),
        (None, None) => return Ok(None),
    };
    let validity = read.text(VALIDITY).and_then(|text| ottla_java::duration::parse(&text));
    let validity = validity.ok_or_else(|| Fault(format!("{VALIDITY} has to be a duration such as PT5M")))?;
    let interval = Duration::from_secs(read.unsigned("client.quota.callback.static.storage.check-interval"));
    let fallback_factor = optional(read, "client.quota.callback.static.throttle.factor.fallback").unwrap_or(1.0);
    Ok((!interval.is_zero()).then_some(StorageQuota { floor, interval, validity, fallback_factor }))
}

fn optional<T: FromStr>(read: &Given<'_>, name: &'static str) -> Option<T> {
    read.text(name)?.parse().ok()
}
