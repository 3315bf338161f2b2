//! What keeps this broker's tier from working as it is set up, for the survey of health and for `ottla take-over`.

use super::{Tier, noted};
use ottla_guard::Standing;
use ottla_metadata::Image;
use ottla_metadata::tier_notes::PENDING;
use std::sync::atomic::Ordering;

/// Sentences in an outlook, which must fit into a string of the protocol.
const SENTENCES_MAX: usize = 30;

impl Tier {
    /// Returns the verdict of the store's guard.
    pub(super) fn standing(&self) -> Standing {
        self.guard.lock().as_ref().map_or(Standing::Unchecked, |guard| guard.standing().borrow().clone())
    }

    /// Returns what a take-over would lose, or after it the partitions that still take no records.
    pub(crate) fn outlook(&self) -> String {
        let sentences = match self.standing() {
            Standing::Stale if self.objects.archive().is_none() => Some(vec![
                "LocalTieredStorage saves no metadata and no manifests, so the owner's later records are lost."
                    .to_owned(),
            ]),
            Standing::Stale => self.losses.lock().clone(),
            Standing::Owner | Standing::Unguarded(_) => self.refusals(),
            Standing::Unchecked | Standing::Unknown(_) | Standing::Watching => None,
        };
        let Some(mut sentences) = sentences else { return PENDING.to_owned() };
        if sentences.len() > SENTENCES_MAX {
            let more = sentences.split_off(SENTENCES_MAX).len();
            sentences.push(format!("There are {more} more."));
        }
        sentences.join("\n")
    }

    fn refusals(&self) -> Option<Vec<String>> {
        let mut refusals = Vec::new();
        let mut is_pending = false;
        self.registry.each(|_, partition| {
            if partition.view().is_tiered() && partition.leads().is_ok() {
                is_pending |= self.is_undecided(partition);
                refusals.extend(self.refusal(partition));
            }
        });
        (!is_pending).then_some(refusals)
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
