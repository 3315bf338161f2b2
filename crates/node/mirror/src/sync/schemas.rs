//! Copies schemas, and remembers which contexts of the registry here are in the mode IMPORT for that.

use super::interlude::beside;
use super::journal::Journal;
use super::round::{Round, Site};
use crate::copy::{Importer, reopen};
use crate::inventory::Inventory;
use crate::registry::Registry;
use crate::settings::Rules;
use crate::status::{IMPORTING, Trouble};
use ottla_metadata::mirror::Mirror;

/// Makes the registry here follow the source's. Returns what it has refused.
pub(super) async fn copy(
    round: &mut Round<'_>,
    importer: &mut Importer,
    ours: &Inventory,
) -> Result<Vec<Trouble>, Trouble> {
    let Some((wanted, ours)) = round.source.schemas.clone().zip(ours.schemas.as_ref()) else { return Ok(Vec::new()) };
    let Some(target) = round.registry(|both| &both.target)? else { return Ok(Vec::new()) };
    wanted.contexts().into_iter().for_each(|context| round.journal.remember(IMPORTING, context, &true));
    round.journal.flush().await?;
    beside(round, Box::pin(importer.copy(&target, &wanted, ours))).await
}

/// Lets the registry here take new schemas again.
pub(super) async fn release(site: &Site, mirror: &Mirror, rules: &Rules, journal: &mut Journal) -> Result<(), Trouble> {
    let Some(registries) = &rules.registries else { return Ok(()) };
    for context in journal.all::<bool>(IMPORTING).into_keys() {
        let target = Registry::new(&site.host, &mirror.settings, &registries.target)?;
        Box::pin(reopen(&target, &context)).await.map_err(|trouble| {
            let cause = format!("The registry here takes no new schemas, as it still imports. {}", trouble.cause);
            Trouble::new(cause, trouble.remedy)
        })?;
        journal.forget(IMPORTING, &context);
    }
    journal.flush().await
}
