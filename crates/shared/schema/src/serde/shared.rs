//! The registry of this process, and what each type has learned from it.
//!
//! It is a static, because a format belongs to a type: `Encode` and `Decode` have no parameter that could carry it.

use crate::Schema;
use crate::client::{ClientError, Definition, Registered, RegistryClient, SchemaId};
use ottla_client::data::{DataFault, Part};
use ottla_client::{DataError, Encoded, Place};
use ottla_host::real::Runtime;
use ottla_host::{CollectTree, Host};
use parking_lot::RwLock;
use std::any::{Any, TypeId, type_name};
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

/// Why a value cannot be encoded or decoded.
pub(super) type Failure = Box<dyn std::error::Error + Send + Sync>;
type Prepared = Arc<dyn Any + Send + Sync>;

static SHARED: OnceLock<Shared> = OnceLock::new();

struct Shared {
    client: RegistryClient,
    /// Requests have a thread of their own, because the caller blocks and may be the only thread of its runtime.
    runtime: Runtime,
    /// By Rust type and use, then by topic. No other lock is taken while this one is held.
    prepared: RwLock<BTreeMap<(TypeId, Use), BTreeMap<String, Prepared>>>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Use {
    WriteKey,
    WriteValue,
    #[cfg(feature = "avro")]
    Read(crate::client::PartSchemaId),
    #[cfg(feature = "avro")]
    ReadCopy,
}

/// Why [`use_registry`] has failed.
#[derive(thiserror::Error)]
#[error("{0}")]
pub struct SetupError(String);

/// Names the registry for all keys and values of this process. `settings` are those of Confluent's serializers.
///
/// # Errors
/// A setting is wrong, or the process has a registry already.
pub fn use_registry(url: &str, settings: &[(&str, &str)]) -> Result<(), SetupError> {
    let given = settings.iter().copied().chain([("schema.registry.url", url)]);
    let given = given.map(|(name, value)| (name.to_owned(), value.to_owned())).collect_tree();
    let client = RegistryClient::new(&given).map_err(|fault| SetupError(fault.0))?;
    let runtime = Runtime::start(1).map_err(|error| SetupError(format!("cannot start a thread: {error}")))?;
    SHARED.set(Shared { client, runtime, prepared: RwLock::default() }).map_err(|second| {
        second.runtime.abandon();
        SetupError("use_registry was called before; a process has one schema registry".to_owned())
    })
}

/// Returns what `prepare` has made of the schema with which `T` is written at this place.
pub(super) fn writer<T: 'static, W: Any + Send + Sync>(
    at: &Place<'_>,
    define: impl FnOnce() -> Result<Definition, Failure>,
    prepare: impl FnOnce(Registered) -> Result<W, Failure>,
) -> Result<Arc<W>, Failure> {
    let key = (TypeId::of::<T>(), if at.part == Part::Key { Use::WriteKey } else { Use::WriteValue });
    once(key, at.topic, |shared| {
        let (topic, part, own) = (at.topic.to_owned(), at.part, define()?);
        if topic.is_empty() {
            return prepare(Registered { id: 0, schema: unregistered(&own)? });
        }
        prepare(shared.wait(|host| async move { shared.client.schema_to_write(&host, (&topic, part), &own).await })??)
    })
}

/// Returns what `prepare` has made of a schema for reading `T`.
#[cfg(feature = "avro")]
pub(super) fn reader<T: 'static, R: Any + Send + Sync>(
    (at, id): (&Place<'_>, SchemaId),
    define: impl FnOnce() -> Result<Definition, Failure>,
    prepare: impl FnOnce(Schema) -> Result<R, Failure>,
) -> Result<Arc<R>, Failure> {
    if at.topic.is_empty() {
        return once((TypeId::of::<T>(), Use::ReadCopy), "", |_| prepare(unregistered(&define()?)?));
    }
    once((TypeId::of::<T>(), Use::Read(crate::client::PartSchemaId::new(at.part, id))), at.topic, |shared| {
        let topic = at.topic.to_owned();
        let part = at.part;
        prepare(shared.wait(|host| async move { shared.client.schema_of_record(&host, (&topic, part), id).await })??)
    })
}

/// Returns the schema for a value that is only copied. Its bytes reach no topic, so no subject gets the schema.
fn unregistered(own: &Definition) -> Result<Schema, Failure> {
    let imports: Vec<_> = own.dependencies.iter().map(|dependency| dependency.schema.clone()).collect();
    Ok(Schema::parse(own.format, &own.text, &imports)?)
}

fn once<P: Any + Send + Sync>(
    key: (TypeId, Use),
    topic: &str,
    prepare: impl FnOnce(&'static Shared) -> Result<P, Failure>,
) -> Result<Arc<P>, Failure> {
    let shared = SHARED.get().ok_or("no schema registry is named; call ottla_registry::serde::use_registry first")?;
    let known = shared.prepared.read().get(&key).and_then(|topics| topics.get(topic).cloned());
    if let Some(known) = known.and_then(|known| known.downcast().ok()) {
        return Ok(known);
    }
    let prepared = Arc::new(prepare(shared)?);
    shared.prepared.write().entry(key).or_default().insert(topic.to_owned(), prepared.clone());
    Ok(prepared)
}

impl Shared {
    fn wait<F: Future<Output: Send> + Send + 'static>(
        &self,
        request: impl FnOnce(Host) -> F,
    ) -> Result<F::Output, Failure> {
        let (host, (sender, receiver)) = (self.runtime.host(), std::sync::mpsc::sync_channel(1));
        let request = request(host.clone());
        host.tasks.spawn("schema lookup", Box::pin(async move { drop(sender.send(request.await)) }));
        Ok(receiver.recv()?)
    }
}

/// Calls `write`, and removes what it has appended if it fails.
pub(super) fn encode<T>(
    at: &Place<'_>,
    out: &mut Vec<u8>,
    write: impl FnOnce(&mut Vec<u8>) -> Result<(), Failure>,
) -> Result<Encoded, DataError> {
    let start = out.len();
    write(out).map(|()| Encoded::Bytes).map_err(|failure| {
        out.truncate(start);
        at.error(fault::<T>("written from", &failure))
    })
}

/// Calls `read` with the id of the schema and the bytes behind it.
pub(super) fn decode<T>(
    at: &Place<'_>,
    bytes: Option<&[u8]>,
    read: impl FnOnce(SchemaId, &[u8]) -> Result<T, Failure>,
) -> Result<T, DataError> {
    let mut bytes = bytes.ok_or_else(|| at.error(DataFault::Null { type_name: type_name::<T>() }))?;
    let value = SchemaId::read(&mut bytes).map_err(Failure::from).and_then(|id| read(id, bytes));
    value.map_err(|failure| at.error(fault::<T>("read as", &failure)))
}

fn fault<T>(verb: &str, failure: &Failure) -> DataFault {
    match failure.downcast_ref() {
        Some(ClientError::Unavailable(_)) => DataFault::unavailable(failure),
        Some(ClientError::Refused(_)) | None => {
            DataFault::Other(format!("cannot be {verb} {}: {failure}", type_name::<T>()))
        }
    }
}

/// An error that `main` returns is printed with `Debug`.
impl std::fmt::Debug for SetupError {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str(&self.0)
    }
}
