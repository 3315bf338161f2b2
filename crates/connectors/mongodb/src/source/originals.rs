//! Lists the collections that a copy reads.

use super::plan::{Original, Plan};
use crate::server::{INTERNAL_DATABASES, OFFSETS_COLLECTION, Server, Setback};
use futures_util::StreamExt;
use mongodb::bson::doc;
use mongodb::error::Error;

/// The work that the search in one name may take.
const STEPS_MAX: usize = 10_000_000;

/// Returns them sorted by name.
pub(super) async fn list(server: &Server, plan: &Plan) -> Result<Vec<Original>, Setback> {
    select(all(server, plan).await.map_err(|error| server.setback(&error))?, plan)
}

/// Returns those that the settings ask for, sorted by name.
pub(super) fn select(originals: Vec<Original>, plan: &Plan) -> Result<Vec<Original>, Setback> {
    let mut selected = Vec::new();
    let only = (!plan.collection.is_empty()).then(|| format!("{}.{}", plan.database, plan.collection));
    for original in originals.into_iter().filter(|original| only.as_ref().is_none_or(|only| *only == original.name)) {
        let mut steps = STEPS_MAX;
        match plan.copy_pattern.as_ref().map_or(Ok(true), |pattern| pattern.finds(&original.name, &mut steps)) {
            Ok(is_found) => selected.extend(is_found.then_some(original)),
            Err(_) => {
                let why = format!("startup.mode.copy.existing.namespace.regex takes too long for {}", original.name);
                return Err(Setback::Stuck(why));
            }
        }
    }
    selected.sort();
    Ok(selected)
}

async fn all(server: &Server, plan: &Plan) -> Result<Vec<Original>, Error> {
    // A change stream exists only for an ordinary collection.
    if !plan.collection.is_empty() {
        return Ok(vec![Original {
            name: format!("{}.{}", plan.database, plan.collection),
            is_sorted: plan.keeps_ids(),
            renamed_to: None,
        }]);
    }
    let databases = match plan.database.as_str() {
        "" => server.client.list_database_names().await?,
        one => vec![one.to_owned()],
    };
    let mut originals = Vec::new();
    for database in databases.iter().filter(|name| !INTERNAL_DATABASES.contains(&name.as_str())) {
        let command = doc! { "listCollections": 1, "nameOnly": true, "authorizedCollections": true };
        let mut listed = server.client.database(database).run_cursor_command(command).await?;
        while let Some(entry) = listed.next().await.transpose()? {
            let name = entry.get_str("name")?;
            if !name.starts_with("system.") && name != OFFSETS_COLLECTION {
                let is_sorted = plan.keeps_ids() && entry.get_str("type").is_ok_and(|kind| kind == "collection");
                originals.push(Original { name: format!("{database}.{name}"), is_sorted, renamed_to: None });
            }
        }
    }
    Ok(originals)
}
