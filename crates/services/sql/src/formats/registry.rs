//! Where schemas are registered: in a registry, or in the memory of a test.

use crate::error::SqlError;
use ottla_client::data::Part;
use ottla_connector::data::BadRecord;
use ottla_host::Host;
use ottla_net::http::{Failover, Method, Response, StatusCode, escape, request};
use ottla_schema::client::{ClientError, Definition, PartSchemaId, RegistryClient, SchemaId, WriteContract};
use ottla_schema::{Import, Schema};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

const DELETE_TIMEOUT: Duration = Duration::from_secs(30);

/// Why a key or a value cannot be read or written.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum CodecError {
    #[error(transparent)]
    Bad(#[from] BadRecord),
    /// The registry is down. The record may be fine, so it is never skipped.
    #[error("{0}")]
    Unavailable(String),
}

impl From<ClientError> for CodecError {
    fn from(error: ClientError) -> CodecError {
        match error {
            ClientError::Unavailable(_) => CodecError::Unavailable(error.to_string()),
            ClientError::Refused(why) => BadRecord(why).into(),
        }
    }
}

impl From<CodecError> for SqlError {
    fn from(error: CodecError) -> SqlError {
        SqlError::new(error)
    }
}

/// All calls block their thread.
pub(crate) trait SchemaStore: Send + Sync {
    /// Returns the schema that an id names in a part of a topic's records. Each schema context has its own ids.
    fn of_record(&self, topic: &str, id: PartSchemaId) -> Result<Schema, CodecError>;

    /// Like [`Self::of_record`], for a record that is no dead letter.
    fn by_id(&self, (topic, part): (&str, Part), id: SchemaId) -> Result<Schema, CodecError> {
        self.of_record(topic, PartSchemaId::new(part, id))
    }

    /// Returns the id of the newest schema for a part of a topic's records.
    fn latest(&self, topic: &str, part: Part) -> Result<Option<i32>, CodecError>;

    fn register(&self, topic: &str, part: Part, definition: Definition) -> Result<i32, CodecError>;

    /// Returns what a schema demands of writers.
    fn contract(&self, _at: (&str, Part), _id: i32) -> Result<WriteContract, CodecError> {
        Ok(WriteContract::default())
    }

    /// Deletes a subject softly, so that old records stay readable.
    fn delete(&self, topic: &str, part: Part) -> Result<(), CodecError>;
}

pub(crate) fn subject(topic: &str, part: Part) -> String {
    format!("{topic}-{part}")
}

pub(super) fn parsed(definition: &Definition) -> Result<Schema, CodecError> {
    let imports: Vec<Import> = definition.dependencies.iter().map(|it| it.schema.clone()).collect();
    Ok(Schema::parse(definition.format, &definition.text, &imports).map_err(ClientError::from)?)
}

/// A registry, or the lack of one.
pub(crate) struct RemoteSchemas {
    pub(crate) host: Host,
    pub(crate) client: Option<Arc<RegistryClient>>,
}

impl RemoteSchemas {
    /// Runs a request as a task of the host, because the caller's thread has no runtime.
    fn wait<T: Send + 'static, F: Future<Output = Result<T, ClientError>> + Send + 'static>(
        &self,
        request: impl FnOnce(Arc<RegistryClient>, Host) -> F,
    ) -> Result<T, CodecError> {
        let unavailable = |why: &str| CodecError::Unavailable(why.to_owned());
        let client = self.client.clone();
        let client = client.ok_or_else(|| unavailable("no schema registry is known; name it with --registry"))?;
        let request = Box::pin(request(client, self.host.clone()));
        let (sender, receiver) = std::sync::mpsc::sync_channel(1);
        self.host.tasks.spawn("schema lookup", Box::pin(async move { drop(sender.send(request.await)) }));
        Ok(receiver.recv().map_err(|_| unavailable("the process is stopping"))??)
    }
}

impl SchemaStore for RemoteSchemas {
    fn of_record(&self, topic: &str, id: PartSchemaId) -> Result<Schema, CodecError> {
        let topic = topic.to_owned();
        self.wait(|client, host| async move { Ok(client.fetch_in(&host, &topic, &id).await?.schema) })
    }

    fn latest(&self, topic: &str, part: Part) -> Result<Option<i32>, CodecError> {
        let subject = subject(topic, part);
        self.wait(|client, host| async move { client.latest_id(&host, &subject).await })
    }

    fn register(&self, topic: &str, part: Part, definition: Definition) -> Result<i32, CodecError> {
        let topic = topic.to_owned();
        self.wait(
            |client, host| async move { Ok(client.schema_to_write(&host, (&topic, part), &definition).await?.id) },
        )
    }

    fn contract(&self, (topic, part): (&str, Part), id: i32) -> Result<WriteContract, CodecError> {
        let topic = topic.to_owned();
        self.wait(|client, host| async move {
            Ok(client.fetch_in(&host, &topic, &PartSchemaId::new(part, SchemaId::Number(id))).await?.contract)
        })
    }

    fn delete(&self, topic: &str, part: Part) -> Result<(), CodecError> {
        let target = format!("/subjects/{}", escape(&subject(topic, part)));
        self.wait(|client, host| async move {
            let request = request(Method::DELETE, &target, String::new()).expect("the name of a topic fits a URL");
            let read = |_: &str, response: &Response| match response.status() {
                status if status.is_success() || status == StatusCode::NOT_FOUND => Ok(()),
                status => Err(format!("status {status}")),
            };
            let deleted = client.nodes().call(&host, &request, Failover::Always(DELETE_TIMEOUT), read).await;
            deleted.map_err(|error| ClientError::Unavailable(error.to_string()))
        })
    }
}

/// Schemas without a registry, and without its checks of compatibility. Lock order: a leaf.
#[derive(Default)]
pub(crate) struct MemorySchemas(Mutex<RegisteredSchemas>);

#[derive(Default)]
struct RegisteredSchemas {
    by_id: BTreeMap<i32, Definition>,
    latest: BTreeMap<String, i32>,
}

impl MemorySchemas {
    /// Makes a schema the latest of a subject, under this id or a new one.
    pub(crate) fn insert(&self, subject: String, id: Option<i32>, definition: Definition) -> i32 {
        let mut all = self.0.lock();
        let id = id.unwrap_or_else(|| all.by_id.last_key_value().map_or(1, |(last, _)| last + 1));
        all.by_id.insert(id, definition);
        all.latest.insert(subject, id);
        id
    }
}

impl SchemaStore for MemorySchemas {
    fn of_record(&self, _topic: &str, named: PartSchemaId) -> Result<Schema, CodecError> {
        let all = self.0.lock();
        let known = if let SchemaId::Number(number) = named.id { all.by_id.get(&number) } else { None };
        parsed(known.ok_or_else(|| BadRecord("a test has no registry, so it knows no schema with this id".to_owned()))?)
    }

    fn latest(&self, topic: &str, part: Part) -> Result<Option<i32>, CodecError> {
        Ok(self.0.lock().latest.get(&subject(topic, part)).copied())
    }

    fn register(&self, topic: &str, part: Part, definition: Definition) -> Result<i32, CodecError> {
        parsed(&definition)?.validate().map_err(ClientError::from)?;
        Ok(self.insert(subject(topic, part), None, definition))
    }

    fn delete(&self, topic: &str, part: Part) -> Result<(), CodecError> {
        self.0.lock().latest.remove(&subject(topic, part));
        Ok(())
    }
}
