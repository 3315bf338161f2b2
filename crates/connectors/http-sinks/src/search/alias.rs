//! Finds the index that has a document behind an alias. After a rollover, the alias itself leads only to the newest one.

use super::action::Action;
use super::cluster::Cluster;
use super::options::Options;
use crate::delivery::Setback;
use bytes::Bytes;
use hyper::{Method, StatusCode};
use ottla_net::http::escape;
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

/// The most documents that one request looks for.
const LOOKUPS_MAX: usize = 5000;
/// Unlike a search, it also sees documents that were written a moment ago.
const LOOKUP: &str = "/_mget?_source=false&filter_path=docs.found,docs.error.type";
const HIDDEN: &str = "the user may not read aliases. If the sink writes to an alias that rolls over, updates double \
    documents and deletes miss them. Allow the user to read the aliases";

/// The indexes behind an alias.
pub(super) struct Alias {
    /// It takes the documents that no other index has.
    newest: Address,
    older: Vec<Address>,
}

/// Where an action goes.
#[derive(Clone)]
pub(super) struct Address {
    pub(super) index: String,
    pub(super) routing: Option<String>,
}

#[derive(Deserialize)]
struct Lookups {
    docs: Vec<Lookup>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Lookup {
    found: bool,
    error: Json,
}

impl Alias {
    /// Returns None if the name is no alias, or if the server does not tell.
    pub(super) async fn read(cluster: &mut Cluster, options: &Options, name: &str) -> Result<Option<Alias>, Setback> {
        let reply = cluster.call(Method::GET, &format!("/{}/_alias", escape(name)), Bytes::new()).await?;
        if reply.is_passing() {
            return Err(cluster.setback(&reply));
        }
        if reply.status == StatusCode::FORBIDDEN {
            options.warnings.once(HIDDEN);
        }
        let indexes: Map<String, Json> = serde_json::from_slice(&reply.body).unwrap_or_default();
        let mut newest = None;
        let mut older = Vec::new();
        for (index, entry) in &indexes {
            let Some(alias) = entry["aliases"].get(name) else { continue };
            let address = Address { index: index.clone(), routing: alias["index_routing"].as_str().map(str::to_owned) };
            if alias["is_write_index"].as_bool().unwrap_or(indexes.len() == 1) {
                newest = Some(address);
            } else {
                older.push(address);
            }
        }
        match newest {
            None if !older.is_empty() => Err(Setback::later(format!("no write index is defined for the alias {name}"))),
            newest => Ok(newest.map(|newest| Alias { newest, older })),
        }
    }

    /// Directs each action to the indexes that have its document, or else to the newest. That one goes by its own name
    /// too, so that a rollover before the write does not lead the action past its document.
    pub(super) async fn direct(&self, cluster: &mut Cluster, actions: &mut [&mut Action]) -> Result<(), Setback> {
        let searched: Vec<&Address> = self.older.iter().chain(self.older.first().map(|_| &self.newest)).collect();
        for part in actions.chunks_mut((LOOKUPS_MAX / searched.len().max(1)).max(1)) {
            let wanted =
                part.iter().flat_map(|action| searched.iter().map(|address| address.of_document(action))).collect();
            let mut found = look_up(cluster, wanted).await?.into_iter();
            for action in part {
                action.addresses = searched.iter().filter(|_| found.next() == Some(true)).copied().cloned().collect();
                if action.addresses.is_empty() {
                    action.addresses.push(self.newest.clone());
                }
            }
        }
        Ok(())
    }
}

impl Address {
    fn of_document(&self, action: &Action) -> Json {
        let mut document = json!({"_index": self.index, "_id": action.id});
        if let Some(routing) = action.routing.as_deref().or(self.routing.as_deref()) {
            document["routing"] = routing.into();
        }
        document
    }
}

/// Returns for each document whether it exists. A closed or deleted index shows none to readers either.
async fn look_up(cluster: &mut Cluster, wanted: Vec<Json>) -> Result<Vec<bool>, Setback> {
    let count = wanted.len();
    if count == 0 {
        return Ok(Vec::new());
    }
    let body = Json::from_iter([("docs", wanted)]).to_string();
    let reply = cluster.call(Method::POST, LOOKUP, body.into()).await?;
    let lookups = serde_json::from_slice::<Lookups>(&reply.body).ok().filter(|lookups| lookups.docs.len() == count);
    let exists = |lookup: &Lookup| match lookup.error["type"].as_str() {
        None | Some("index_closed_exception" | "index_not_found_exception") => Ok(lookup.found),
        Some(error) => Err(Setback::later(format!("an index behind an alias cannot be read: {error:.100}"))),
    };
    lookups.ok_or_else(|| cluster.setback(&reply))?.docs.iter().map(exists).collect()
}
