//! Frames of requests and responses: length, header and body. The API and its version dictate both headers.

use crate::api::ApiKey;
use crate::header::{RequestHeader, ResponseHeader};
use ottla_wire::frame::PREFIX;
use ottla_wire::{ApiVersion, Cursor, DecodeError, EncodeError, Encoder};
use std::borrow::Cow;

/// Where the correlation id lies in a request frame: behind length, key and version.
const ID_AT: usize = PREFIX + 4;

/// The header of a request. Its response is laid out by it too.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Head<'a> {
    /// API of the request.
    pub api: ApiKey,
    /// Version of the request and of its response.
    pub version: ApiVersion,
    /// Number that the response repeats.
    pub correlation_id: i32,
    /// Name that the client has given itself.
    pub client_id: Option<Cow<'a, str>>,
}

/// Why the header of a request could not be read.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum HeadError {
    /// No API has this key.
    #[error("no API has the key {0}")]
    Api(i16),
    /// The API has no such version.
    #[error("{api} has no version {}", version.0)]
    Version {
        /// API of the request.
        api: ApiKey,
        /// Version as sent.
        version: ApiVersion,
    },
    /// The bytes are not a header.
    #[error("the header of a request cannot be read: {0}")]
    Decode(#[from] DecodeError),
}

impl<'a> Head<'a> {
    /// Reads the header of a request. `frame` has no length in front; the cursor is at the body.
    pub fn read(frame: &'a [u8]) -> Result<(Head<'a>, Cursor<'a>), HeadError> {
        let mut start = Cursor::new(frame);
        let (key, version) = (start.i16()?, ApiVersion(start.i16()?));
        let api = ApiKey::try_from(key).map_err(HeadError::Api)?;
        if !api.info().versions.contains(version) {
            return Err(HeadError::Version { api, version });
        }
        let mut cursor = Cursor::new(frame);
        let header = RequestHeader::decode(&mut cursor, api.info().request_header_version(version))?;
        Ok((Head { api, version, correlation_id: header.correlation_id, client_id: header.client_id }, cursor))
    }

    /// Appends a whole request frame, whose body `body` writes.
    pub fn write(
        &self,
        out: &mut Encoder,
        body: impl FnOnce(&mut Encoder, ApiVersion) -> Result<(), EncodeError>,
    ) -> Result<(), EncodeError> {
        let header = RequestHeader {
            request_api_key: self.api.into(),
            request_api_version: self.version.0,
            correlation_id: self.correlation_id,
            client_id: self.client_id.as_deref().map(Cow::Borrowed),
        };
        framed(out, |out| {
            header.encode(out, self.api.info().request_header_version(self.version))?;
            body(out, self.version)
        })
    }

    /// Appends the whole frame of the response to this request, whose body `body` writes.
    pub fn write_response(
        &self,
        out: &mut Encoder,
        body: impl FnOnce(&mut Encoder, ApiVersion) -> Result<(), EncodeError>,
    ) -> Result<(), EncodeError> {
        let header = ResponseHeader { correlation_id: self.correlation_id };
        framed(out, |out| {
            header.encode(out, self.api.info().response_header_version(self.version))?;
            body(out, self.version)
        })
    }
}

/// Gives a whole request frame another correlation id.
pub fn renumber(frame: &mut [u8], correlation_id: i32) {
    frame[ID_AT..ID_AT + 4].copy_from_slice(&correlation_id.to_be_bytes());
}

/// Reads the header of a response to a request of `api` in `version`. `frame` has no length in front. Returns the
/// correlation id and a cursor at the body.
pub fn read_response(frame: &[u8], api: ApiKey, version: ApiVersion) -> Result<(i32, Cursor<'_>), DecodeError> {
    let mut cursor = Cursor::new(frame);
    let header = ResponseHeader::decode(&mut cursor, api.info().response_header_version(version))?;
    Ok((header.correlation_id, cursor))
}

/// Writes a length and what `content` writes behind it.
fn framed(out: &mut Encoder, content: impl FnOnce(&mut Encoder) -> Result<(), EncodeError>) -> Result<(), EncodeError> {
    let (start, before) = (out.position(), out.total());
    out.i32(0);
    content(out)?;
    let length = out.total() - before - PREFIX;
    out.patch_i32(start, i32::try_from(length).map_err(|_| EncodeError::TooLong { length })?);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::{Head, HeadError, read_response, renumber};
    use crate::api::ApiKey;
    use crate::heartbeat::{HeartbeatRequest, HeartbeatResponse};
    use ottla_wire::frame::split;
    use ottla_wire::{ApiVersion, Encoder};

    fn head(api: ApiKey, version: i16) -> Head<'static> {
        Head { api, version: ApiVersion(version), correlation_id: 7, client_id: Some("test".into()) }
    }

    #[test]
    fn frames_written_one_after_the_other_read_back() {
        let request = HeartbeatRequest { group_id: "g".into(), ..HeartbeatRequest::default() };
        let mut heads = [head(ApiKey::Heartbeat, 3), head(ApiKey::Heartbeat, 4)];
        let mut out = Encoder::new();
        for head in &heads {
            head.write(&mut out, |out, version| request.encode(out, version)).unwrap();
        }
        let mut frames = out.into_parts().0;
        renumber(&mut frames, 9);
        heads[0].correlation_id = 9;
        let mut rest = &frames[..];
        for head in heads {
            let (read, mut body) = Head::read(split(&mut rest, 100).unwrap().unwrap()).unwrap();
            assert_eq!(read, head);
            assert_eq!(HeartbeatRequest::decode(&mut body, read.version), Ok(request.clone()));
            assert_eq!(body.remaining(), 0);
        }
        assert!(rest.is_empty());
    }

    #[test]
    fn response_has_the_header_of_its_version() {
        for (version, body_at) in [(3, 4), (4, 5)] {
            let mut out = Encoder::new();
            let response = HeartbeatResponse { error_code: 25, ..HeartbeatResponse::default() };
            head(ApiKey::Heartbeat, version)
                .write_response(&mut out, |out, version| response.encode(out, version))
                .unwrap();
            let frame = &out.bytes()[4..];
            let (id, mut body) = read_response(frame, ApiKey::Heartbeat, ApiVersion(version)).unwrap();
            assert_eq!((id, frame.len() - body.remaining()), (7, body_at));
            assert_eq!(HeartbeatResponse::decode(&mut body, ApiVersion(version)), Ok(response));
        }
    }

    #[test]
    fn unknown_api_and_version_are_named() {
        let refused_by = |frame: &[u8]| Head::read(frame).err();
        assert_eq!(refused_by(&[0, 4, 0, 0]), Some(HeadError::Api(4)));
        let refused = HeadError::Version { api: ApiKey::Heartbeat, version: ApiVersion(9) };
        assert_eq!(refused_by(&[0, 12, 0, 9]), Some(refused));
        assert_eq!(refused.to_string(), "Heartbeat has no version 9");
        assert!(matches!(refused_by(&[0, 12, 0]), Some(HeadError::Decode(_))));
    }
}
