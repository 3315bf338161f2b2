//! Whether the schema that a record names is registered under the subject of that record.

use super::connection::ClientError;
use super::naming::{Naming, split_context};
use super::schemas::RegistryClient;
use crate::frame::SchemaId;
use crate::value::Codec;
use ottla_client::data::Part;
use ottla_host::Host;
use ottla_net::http::escape;
use serde::Deserialize;

/// A version that has some schema.
#[derive(Deserialize)]
struct SchemaUse {
    subject: String,
}

/// The id that a GUID has in one context.
#[derive(Deserialize)]
struct ContextId {
    context: String,
    id: i32,
}

impl RegistryClient {
    /// Checks that the subject for `part` of `topic` has a version with this schema, which is not deleted.
    /// A produce request waits for the result, so a rate limit delays it no longer than one slow response would.
    #[doc(hidden)]
    pub async fn check_subject(
        &self,
        host: &Host,
        topic: &str,
        part: Part,
        naming: &Naming,
        id: SchemaId,
    ) -> Result<(), ClientError> {
        let mut check = Box::pin(self.find_subject(host, (topic, part), naming, id));
        loop {
            match host.within(self.settings.timeout, &mut check).await {
                Some(result) => return result,
                None if self.nodes().is_throttled(host) => {
                    return Err(ClientError::Unavailable("it limits the rate of requests with status 429".to_owned()));
                }
                None => {}
            }
        }
    }

    async fn find_subject(
        &self,
        host: &Host,
        (topic, part): (&str, Part),
        naming: &Naming,
        id: SchemaId,
    ) -> Result<(), ClientError> {
        let number = self.number_of(host, id).await?;
        let by_topic = naming.subject(topic, part, None);
        // With the subject, the registry finds the context in which a consumer would find the schema.
        let query = by_topic.as_ref().map(|subject| format!("?subject={}", escape(subject))).unwrap_or_default();
        // Karapace has no route that lists only the subjects.
        let target = format!("{}/versions{query}", SchemaId::Number(number).target());
        let uses: Vec<SchemaUse> = match self.connection.call(host, &target, None).await {
            Err(ClientError::Refused(_)) => Err(ClientError::Refused(format!("the registry has no schema {number}"))),
            found => found,
        }?;
        let wanted = match by_topic {
            Some(subject) => vec![subject],
            None => {
                let names = record_names(&Codec::new(self.schema_to_read(host, id).await?)?);
                names.iter().filter_map(|name| naming.subject(topic, part, Some(name))).collect()
            }
        };
        let has = |wanted: &str| uses.iter().any(|used| split_context(&used.subject).1 == split_context(wanted).1);
        let first = wanted
            .first()
            .ok_or_else(|| ClientError::Refused(format!("schema {number} has no record name for its subject")))?;
        if wanted.iter().any(|subject| has(subject)) || has(&self.followed(host, first).await?) {
            return Ok(());
        }
        Err(ClientError::Refused(format!("schema {number} is not registered under the subject {first:.500}")))
    }

    /// Returns the subject of which this one is an alias, or else itself.
    async fn followed(&self, host: &Host, subject: &str) -> Result<String, ClientError> {
        Ok(self.latest_version(host, subject).await?.map_or_else(|| subject.to_owned(), |latest| latest.subject))
    }

    async fn number_of(&self, host: &Host, id: SchemaId) -> Result<i32, ClientError> {
        let guid = match id {
            SchemaId::Number(number) => return Ok(number),
            SchemaId::Guid(guid) => guid,
        };
        let ids: Vec<ContextId> = self.connection.call(host, &(id.target() + "/ids"), None).await?;
        let own = ids.iter().find(|found| found.context.trim_start_matches('.') == self.context());
        own.map(|found| found.id).ok_or_else(|| ClientError::Refused(format!("the registry has no schema {guid:032x}")))
    }

    /// Returns the context in the URL, without its dot. The default context is empty.
    fn context(&self) -> &str {
        let named = self.settings.urls.first().and_then(|url| url.rsplit_once("/contexts/"));
        named.map_or("", |(_, context)| context.trim_matches(['.', ':', '/']))
    }
}

/// A Protobuf file is registered under the name of the message that is written, which may be any of its messages.
fn record_names(codec: &Codec) -> Vec<String> {
    let Codec::Protobuf(file) = codec else { return codec.record_name().into_iter().collect() };
    let own = file.parent_pool().all_messages().filter(|message| message.parent_file() == *file);
    own.map(|message| message.full_name().to_owned()).collect()
}
