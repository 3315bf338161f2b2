//! What the topics take that records are sent to.

use super::letter::Content;
use super::outcome::Obstacle;
use crate::admin::Admin;
use crate::admin::configs::Configs;
use crate::cluster::RequestError;
use crate::produce::SendError;
use ottla_wire::error::ErrorCode;

/// The largest record that is sent. Brokers read requests of up to 100 MiB by default.
pub(super) const RECORD_BYTES_MAX: usize = 96 << 20;
/// Upper bound of the bytes of a batch beside the content of its only record: framing and the headers of the redrive.
const FRAMING_BYTES: usize = 512;
/// Upper bound of the bytes that encode the lengths of a header.
const HEADER_BYTES: usize = 10;

/// The rules of a topic by which it refuses single records.
#[derive(Clone, Copy)]
pub(super) struct Rules {
    /// `max.message.bytes`; None if the user may not see it.
    batch_bytes_max: Option<usize>,
    is_compacted: bool,
}

impl Rules {
    pub(super) async fn of(admin: &Admin, topic: &str) -> Result<Rules, RequestError> {
        let settings = match admin.describe(Configs::topic(topic)).await {
            Err(error) if error.code() == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED) => Vec::new(),
            described => described?,
        };
        let value = |name: &str| settings.iter().find(|setting| setting.name == name)?.value.as_deref();
        Ok(Rules {
            batch_bytes_max: value("max.message.bytes").and_then(|text| text.parse().ok()),
            is_compacted: value("cleanup.policy").is_some_and(|policy| policy.contains("compact")),
        })
    }

    /// Returns whether the topic may refuse the record. Compression may shrink a record, and may add a sixth to it.
    pub(super) fn may_refuse(self, content: &Content) -> bool {
        let bytes = size(content) + size(content) / 6 + FRAMING_BYTES;
        self.lacks_key(content) || self.batch_bytes_max.is_none_or(|max| bytes > max.min(RECORD_BYTES_MAX))
    }

    /// Returns the refusal that a dry run expects. `letter` is the letter's name, which becomes a header.
    pub(super) fn expected_refusal(self, content: &Content, letter: &str) -> Option<Obstacle> {
        /// The header of a batch, the framing of a record, and the headers of the redrive without the letter's name.
        const USUAL_BYTES: usize = 61 + 10 + 32;
        if self.lacks_key(content) {
            return Some(Obstacle::Invalid);
        }
        let max = self.batch_bytes_max.unwrap_or(usize::MAX).min(RECORD_BYTES_MAX);
        (size(content) + letter.len() + USUAL_BYTES > max).then_some(Obstacle::TooLarge)
    }

    fn lacks_key(self, content: &Content) -> bool {
        self.is_compacted && content.key.is_none()
    }
}

fn size(content: &Content) -> usize {
    let length = |bytes: &Option<Vec<u8>>| bytes.as_ref().map_or(0, Vec::len);
    let headers = content.headers.iter().map(|(name, value)| name.len() + length(value) + HEADER_BYTES);
    length(&content.key) + length(&content.value) + headers.sum::<usize>()
}

/// Returns the reason if the error is about the record itself, so that no later attempt would write it.
pub(super) fn refusal(error: &SendError) -> Option<Obstacle> {
    if let SendError::TooLarge { .. } = error {
        return Some(Obstacle::TooLarge);
    }
    let SendError::Refused { code, .. } = error else { return None };
    match *code {
        ErrorCode::MESSAGE_TOO_LARGE | ErrorCode::RECORD_LIST_TOO_LARGE => Some(Obstacle::TooLarge),
        ErrorCode::INVALID_RECORD => Some(Obstacle::Invalid),
        _ => None,
    }
}
