//! What a decision about one group may read besides the group: settings, the cluster and the time.

use super::settings::{GroupSettings, Range};
use crate::machine::Now;
use ottla_metadata::{ConfigResource, Image};
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

/// The context of a decision about one group.
#[derive(Clone, Copy)]
pub struct DecisionContext<'a> {
    /// Id of the group.
    pub group: &'a Arc<str>,
    /// The broker's static settings.
    pub settings: &'a GroupSettings,
    /// The cluster.
    pub image: &'a Arc<Image>,
    /// The time.
    pub now: Now,
}

impl DecisionContext<'_> {
    /// Returns a setting of this group, or None if it is not set or has another type.
    #[must_use]
    pub fn group_setting<T: FromStr>(&self, name: &str) -> Option<T> {
        let resource = ConfigResource { kind: ConfigResource::GROUP, name: Arc::clone(self.group) };
        self.image.configs(&resource)?.get(name)?.trim().parse().ok()
    }

    /// Returns a setting of this group in milliseconds, capped by the broker's bounds, which may have changed since.
    #[must_use]
    pub fn group_duration(&self, name: &str, range: Range) -> Option<Duration> {
        self.group_setting(name).map(|ms| Duration::from_millis(ms).max(range.min).min(range.max))
    }

    /// Returns the dynamic setting of this broker, or else the dynamic default of the cluster.
    #[must_use]
    pub fn broker_setting<T: FromStr>(&self, name: &str) -> Option<T> {
        let resources = [ConfigResource::broker(self.settings.broker), ConfigResource::all_brokers()];
        let given = resources.iter().find_map(|resource| self.image.configs(resource)?.get(name));
        given?.trim().parse().ok()
    }

    /// Returns how long the first members of a classic group wait for others.
    #[must_use]
    pub fn initial_delay(&self) -> Duration {
        self.settings.initial_delay(self.image)
    }
}
