//! How these pages reach records: the searches of the cluster, and the user's producer.

use crate::parts::PageAddress;
use crate::visit::{PageContext, Problem};
use ottla_client::{Producer, SendError};
use ottla_net::http::escape;
use ottla_schema::client::{RegistryClient, SchemaCache};
use ottla_search::display::Masks;
use ottla_search::{Audience, Cursor, Found, InputError, Limits, Query, SearchError, Searches, Start};
use ottla_wire::ErrorCode;
use std::sync::{Arc, OnceLock};

/// The parameters that decide how a record is read. Links to a record pass them on.
pub(super) const READING: [&str; 3] = ["key_format", "value_format", "isolation"];
/// The parameters that choose records.
pub(super) const CHOOSING: [&str; 7] = ["from", "at", "key", "filter", "partition", "partitions", "remote"];
/// Longest time that a page waits until a record is written.
const WRITE_TIMEOUT_MS: u32 = 30_000;
/// The topic's own limit decides.
const REQUEST_BYTES_MAX: u32 = 20 << 20;

impl From<InputError> for Problem {
    fn from(error: InputError) -> Problem {
        Problem::bad(error.to_string())
    }
}

impl From<SearchError> for Problem {
    fn from(error: SearchError) -> Problem {
        match error {
            SearchError::Invalid(error) => error.into(),
            SearchError::Kafka(error) => error.into(),
        }
    }
}

/// Returns the searches of this cluster.
pub(crate) fn searches(cx: &PageContext) -> Result<Arc<Searches>, Problem> {
    let kept = cx.cluster.kept::<OnceLock<Result<Arc<Searches>, String>>>();
    let make = || {
        let registry = cx.cluster.config.services.decoding.as_ref().map(RegistryClient::new).transpose();
        let registry = registry.map_err(|fault| fault.0)?;
        let masks = Masks::parse(&cx.options().masks).map_err(|error| error.to_string())?;
        let schemas = registry.map(|client| Arc::new(SchemaCache::new(&cx.host, client)));
        Ok(Arc::new(Searches::new(cx.host.clone(), masks, schemas)))
    };
    kept.get_or_init(make).clone().map_err(Problem::bad)
}

/// Reads the search in the URL.
pub(super) fn query(cx: &PageContext) -> Result<Query, Problem> {
    let query = Query::parse(cx.name(), &|name| cx.place.query.get(name).map(str::to_owned))?;
    Ok(Query { audience: Audience::People, stays_local: cx.query("remote") != "true", ..query })
}

/// Returns the search for exactly these offsets.
pub(super) fn query_of(cx: &PageContext, partition: i32, offset: i64) -> Result<Query, Problem> {
    let reading = |name: &str| READING.contains(&name).then(|| cx.query(name).to_owned());
    let rest = Some(Cursor(vec![(partition, offset..offset.saturating_add(1))]));
    let query = Query::parse(cx.name(), &reading)?;
    Ok(Query { start: Start::Oldest, partition: Some(partition), rest, audience: Audience::People, ..query })
}

/// Searches as the user.
pub(super) async fn find(cx: &PageContext, query: &Query, limits: Limits) -> Result<Found, Problem> {
    let found = Box::pin(searches(cx)?.find(&cx.client().await?, query, limits)).await?;
    cx.audit(format_args!("{} records", found.hits.len()));
    Ok(found)
}

/// Returns `link` with those of the named parameters that this page has.
pub(super) fn passing(place: &PageAddress, mut link: String, names: &[&str]) -> String {
    for name in names.iter().filter(|name| !place.parameter(name).is_empty()) {
        link.push(if link.contains('?') { '&' } else { '?' });
        link += &format!("{name}={}", escape(place.parameter(name)));
    }
    link
}

/// Starts an idempotent producer of the user.
pub(super) async fn producer(cx: &PageContext) -> Result<Producer, Problem> {
    let client = cx.client().await?;
    // The client may know a topic from before it grew or was created again.
    Box::pin(client.refresh_metadata()).await?;
    let config = client.producer().set("max.request.size", REQUEST_BYTES_MAX).set("linger.ms", 0);
    let config = config.set("request.timeout.ms", WRITE_TIMEOUT_MS / 2).set("delivery.timeout.ms", WRITE_TIMEOUT_MS);
    Ok(Box::pin(config.set("max.block.ms", WRITE_TIMEOUT_MS).start()).await?)
}

/// Returns the problem of a write. `done` states what was written before.
pub(super) fn write_problem(error: &SendError, done: &str) -> Problem {
    match error.code() {
        Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED) => Problem::forbidden(format!("{error}. {done}")),
        Some(_) | None if error.is_final() => Problem::bad(format!("{error}. {done}")),
        Some(_) | None => Problem::unavailable(format!("{error}. {done}Look at the topic before you try again.")),
    }
}
