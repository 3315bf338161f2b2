//! What keeps this broker's tier from working as it is set up, for the survey of health.

use super::{Tier, noted};
use ottla_guard::Standing;
use ottla_metadata::Image;
use std::sync::atomic::Ordering;

impl Tier {
    /// Returns the verdict of the store's guard.
    pub(super) fn standing(&self) -> Standing {
        self.guard.lock().as_ref().map_or(Standing::Unchecked, |guard| guard.standing().borrow().clone())
    }

    /// Returns a line for each trouble. Its first word is its kind.
    pub(crate) fn troubles(&self, image: &Image) -> Vec<String> {
        let of_guard = match self.standing() {
            _ if self.fenced.load(Ordering::Relaxed) => Some("succeeded".to_owned()),
            Standing::Stale => Some("stale".to_owned()),
            Standing::Watching => Some("watching".to_owned()),
            Standing::Unguarded(why) => Some(format!("unguarded {why}")),
            Standing::Unchecked | Standing::Unknown(_) | Standing::Owner => None,
        };
        let mut shorter = None;
        self.registry.each_topic(|topic| {
            let own = topic.tier_rules;
            if shorter.is_none() && own.tiering.is_some() && noted::agreed(image, &topic.name, own) != own {
                shorter = Some(format!("retention {}", topic.name));
            }
        });
        [of_guard, self.intake.first_hold().map(|why| format!("held {why}")), shorter].into_iter().flatten().collect()
    }
}
