//! Produces the records of a request. All are encoded before the first is sent, so a wrong one writes nothing.

use super::topics::of_topic;
use crate::error::{
    FORBIDDEN, KAFKA_ERROR, NO_KEY_SCHEMA, NO_LOGIN, NO_VALUE_SCHEMA, RETRIABLE, RestError, TOO_LARGE, UNPROCESSABLE,
    WRONG_MEDIA_TYPE,
};
use crate::format::{Format, V2_MEDIA_TYPE};
use crate::request::{Answer, Call, Fields, Outcome, Parsed, Subjects, media_type};
use crate::state::{Outgoing, OutgoingHeaders, Room, Writer};
use ottla_client::data::Part;
use ottla_client::{Delivery, SendError};
use ottla_net::http::{StatusCode, disconnected, response};
use ottla_schema::client::Wanted;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;

const FIELDS: [&str; 5] = ["records", "key_schema", "key_schema_id", "value_schema", "value_schema_id"];
/// Most bytes of a request's encoded keys and values. The defaults of a schema can make them much larger than the body.
const ENCODED_BYTES_MAX: usize = 32 << 20;

/// Encodes the keys or the values of a request.
struct Encoder {
    part: Part,
    format: Format,
    writer: Option<Writer>,
}

/// The records of a request, ready for the producer.
struct Encoded {
    records: Vec<Outgoing>,
    key_schema_id: Option<i32>,
    value_schema_id: Option<i32>,
    /// The turn among the encoders, if a schema has made the records large.
    turn: Room,
}

pub(super) async fn produce(call: &Call) -> Outcome {
    let format = media_type(call.request.headers()).map_or(Some(Format::Binary), |given| Format::of_media_type(&given));
    let format = format.ok_or_else(|| RestError::new(WRONG_MEDIA_TYPE, "HTTP 415 Unsupported Media Type"))?;
    if call.fields()?.only(&FIELDS)?.objects("records")?.is_empty() {
        return Err(RestError::new(UNPROCESSABLE, "records must not be empty"));
    }
    let partition = call.optional("partition_id").map(|_| call.number("partition_id")).transpose()?;
    let encoding = Box::pin(encode_all(Subjects::of(call), call.body.clone(), format, partition));
    let Encoded { records, key_schema_id, value_schema_id, turn } = match format {
        Format::Registered(_) => call.service.parsers.run(disconnected(&call.request), encoding).await??,
        Format::Binary | Format::Json | Format::Text => encoding.await?,
    };
    let queued = queue(call, records).await?;
    drop(turn);
    let (status, offsets) = results(queued).await;
    let [key, value] = [key_schema_id, value_schema_id].map(Value::from);
    let json = format!(r#"{{"offsets":[{offsets}],"key_schema_id":{key},"value_schema_id":{value}}}"#);
    Ok(Answer::Raw(response(status, V2_MEDIA_TYPE, json)))
}

async fn encode_all(
    subjects: Subjects,
    body: Arc<Parsed>,
    format: Format,
    partition: Option<i32>,
) -> Result<Encoded, RestError> {
    let fields = Fields::of(&body)?;
    let keys = Encoder::new(&subjects, fields, Part::Key, format).await?;
    let values = Encoder::new(&subjects, fields, Part::Value, format).await?;
    let has_schemas = matches!(format, Format::Registered(_));
    let turn = match format {
        Format::Registered(format) => body.turn(&subjects.service.memory, format).await,
        Format::Binary | Format::Json | Format::Text => None,
    };
    let mut records = Vec::new();
    let mut bytes = 0;
    for record in fields.objects("records")? {
        let partition = record.only(&["key", "value", "partition"])?.get("partition")?.or(partition);
        let mut headers = Vec::new();
        let (key, value) = (keys.encode(record, &mut headers)?, values.encode(record, &mut headers)?);
        bytes += key.iter().chain(&value).map(Vec::len).sum::<usize>();
        if bytes > ENCODED_BYTES_MAX {
            let text = format!("The encoded records have more than {} MiB.", ENCODED_BYTES_MAX >> 20);
            return Err(RestError::new(TOO_LARGE, text));
        }
        records.push(Outgoing { partition, key, value, headers, timestamp: None });
        if has_schemas {
            // The work ends here if its client has left.
            tokio::task::yield_now().await;
        }
    }
    let turn = turn.filter(|_| body.is_outgrown_by(bytes));
    Ok(Encoded { records, key_schema_id: keys.id(), value_schema_id: values.id(), turn })
}

/// Hands the records to the producer in their order. The whole request fails only while none was queued.
async fn queue(call: &Call, records: Vec<Outgoing>) -> Result<Vec<Result<Delivery, SendError>>, RestError> {
    let sender = call.service.producers.sender(&call.user, call.name("topic_name")).await?;
    // Each of these errors has cost a wait for metadata, which the next record for that partition is spared.
    let (mut queued, mut refused) = (Vec::new(), BTreeMap::<Option<i32>, SendError>::new());
    for record in records {
        let result = match refused.get(&record.partition) {
            Some(error) => Err(error.clone()),
            None => sender.enqueue(&record).await,
        };
        let is_first = queued.is_empty();
        match &result {
            Err(SendError::Topic(error)) if is_first && of_topic(error.clone()).code != FORBIDDEN => {
                return Err(of_topic(error.clone()));
            }
            Err(SendError::NoPartition { .. }) if is_first && call.optional("partition_id").is_some() => {
                return Err(RestError::no_partition());
            }
            Err(error @ (SendError::Topic(_) | SendError::NoPartition { .. })) => {
                drop(refused.insert(record.partition, error.clone()))
            }
            Ok(_) | Err(_) => {}
        }
        queued.push(result);
    }
    Ok(queued)
}

/// Waits for the acknowledgements. The status is 200 unless the login or a right is missing.
async fn results(queued: Vec<Result<Delivery, SendError>>) -> (StatusCode, String) {
    let (mut status, mut offsets) = (StatusCode::OK, String::new());
    for delivery in queued {
        let result = match async { delivery?.await }.await {
            Ok(receipt) => {
                json!({"partition": receipt.partition, "offset": receipt.offset.unwrap_or(-1), "error_code": null, "error": null})
            }
            Err(error) => {
                let code = if error.is_final() { KAFKA_ERROR } else { RETRIABLE };
                let error = RestError::from(error);
                let is_denied = matches!(error.code, NO_LOGIN | FORBIDDEN);
                status = if is_denied { error.status() } else { status };
                json!({"partition": null, "offset": null, "error_code": if is_denied { error.code } else { code }, "error": error.message})
            }
        };
        offsets.extend([if offsets.is_empty() { "" } else { "," }, &result.to_string()]);
    }
    (status, offsets)
}

impl Encoder {
    async fn new(subjects: &Subjects, fields: Fields<'_>, part: Part, format: Format) -> Result<Encoder, RestError> {
        let wanted = match (format, fields.get(&format!("{part}_schema_id"))?, fields.get(&format!("{part}_schema"))?) {
            (Format::Registered(_), Some(id), None) => Wanted::Id(id),
            (Format::Registered(format), None, Some(text)) => Wanted::Text(format, text),
            (Format::Registered(_), Some(_), Some(_)) => {
                return Err(RestError::bad(format_args!("Use {part}_schema or {part}_schema_id, not both.")));
            }
            _ => return Ok(Encoder { part, format, writer: None }),
        };
        let writer = subjects.writer(part, None, &wanted).await?;
        Ok(Encoder { part, format, writer: Some(writer) })
    }

    fn id(&self) -> Option<i32> {
        self.writer.as_ref().map(|writer| writer.schema.id)
    }

    fn encode(&self, record: Fields<'_>, headers: &mut OutgoingHeaders) -> Result<Option<Vec<u8>>, RestError> {
        let (part, data) = (self.part, record.raw(&self.part.to_string()));
        match (&self.writer, self.format) {
            (Some(writer), _) => writer.encode(data, headers),
            (None, Format::Registered(_)) if !data.is_null() => {
                let code = if part == Part::Key { NO_KEY_SCHEMA } else { NO_VALUE_SCHEMA };
                Err(RestError::new(code, format_args!("Request includes {part}s but does not include {part} schema")))
            }
            (None, format) => format.encode(data),
        }
    }
}
