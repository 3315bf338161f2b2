//! Finds the collections that were renamed during a copy. Under their old names they look empty, and so as if copied.

use super::originals;
use super::plan::{Original, Plan, time_of};
use super::query::Query;
use crate::server::{Server, Setback};
use mongodb::bson::{RawDocument, RawDocumentBuf};
use mongodb::error::Error;
use std::collections::BTreeMap;
use std::sync::Arc;

/// For the present name of each renamed collection, its name at the begin of the copy.
type Renames = BTreeMap<String, String>;

/// Returns the collections to copy that have another name than at `token`.
pub(super) async fn list(server: Server, plan: Arc<Plan>, token: RawDocumentBuf) -> Result<Vec<Original>, Setback> {
    let renames = read(&server, &plan, &token).await.map_err(|error| server.setback(&error))?;
    let renamed =
        renames.into_iter().map(|(present, name)| Original { name, is_sorted: false, renamed_to: Some(present) });
    originals::select(renamed.collect(), &plan)
}

/// Reads the change stream up to the time at which it is opened.
async fn read(server: &Server, plan: &Plan, token: &RawDocument) -> Result<Renames, Error> {
    let mut query = Query::begin(server, plan.watch_renames(token));
    let end = query.next().await?.and_then(|first| first.time());
    let mut renames = Renames::new();
    while let Some(response) = query.next().await? {
        for (from, to) in response.documents().filter_map(|event| name(event, "ns").zip(name(event, "to"))) {
            let first = renames.remove(&from).unwrap_or(from);
            renames.insert(to, first);
        }
        let reached = response.end_token().and_then(time_of);
        if reached.zip(end).map_or(response.is_taken(), |(reached, end)| reached >= end) {
            break;
        }
    }
    Ok(renames)
}

fn name(event: &RawDocument, field: &str) -> Option<String> {
    let namespace = event.get_document(field).ok()?;
    Some(format!("{}.{}", namespace.get_str("db").ok()?, namespace.get_str("coll").ok()?))
}
