//! Forwards client requests that only the active controller can decide. They are sent unchanged, in an envelope that
//! identifies the client (KIP-590).

use super::channel::{ActiveController, NoAnswer};
use bytes::Bytes;
use ottla_host::Monotonic;
use ottla_messages::envelope::EnvelopeRequest;
use ottla_messages::records::security::DefaultPrincipalData;
use ottla_metadata::acl::{Membership, Principal};
use ottla_wire::{ApiVersion, Cursor, DecodeError, EncodeError, Encoder, ErrorCode};
use std::borrow::Cow;
use std::net::IpAddr;

/// Version in which Kafka writes principals.
const PRINCIPAL_VERSION: ApiVersion = ApiVersion(DefaultPrincipalData::VERSIONS.max);
/// The tagged field of the principal that has the client's groups. Apache Kafka skips a tag that it does not know.
const GROUPS_TAG: u32 = 20_308;

/// A client as an envelope names it.
pub(crate) struct Forwardee {
    pub(crate) principal: Principal,
    /// Whether it has logged in with a delegation token.
    pub(crate) is_by_token: bool,
    /// None in the envelopes of Apache Kafka.
    pub(crate) groups: Option<Vec<Membership>>,
}

/// A request as its client sent it.
pub(crate) struct Forwarded<'a> {
    /// Header and body.
    pub(crate) frame: &'a [u8],
    /// Principal of the client's connection.
    pub(crate) principal: Forwardee,
    /// Address of the client.
    pub(crate) address: IpAddr,
}

/// Why a forwarded request has no response.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Unforwarded {
    #[error(transparent)]
    NoAnswer(#[from] NoAnswer),
    /// The controller rejected the envelope.
    #[error("the active controller refuses the envelope: {0}")]
    Refused(ErrorCode),
    /// The response cannot be read.
    #[error("the answer of the active controller cannot be read: {0}")]
    Unreadable(#[from] DecodeError),
}

impl Forwardee {
    /// Writes a version and [`DefaultPrincipalData`], as Kafka's default builder of principals does.
    fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        let mut out = Encoder::new();
        out.i16(PRINCIPAL_VERSION.0);
        out.string(true, self.principal.kind())?;
        out.string(true, self.principal.name())?;
        out.bool(self.is_by_token);
        out.uvarint(self.groups.is_some().into());
        if let Some(groups) = &self.groups {
            out.tagged(GROUPS_TAG, |out| {
                groups.iter().try_for_each(|membership| {
                    out.bool(membership.is_proven);
                    out.string(true, membership.group.name())
                })
            })?;
        }
        Ok(out.into_parts().0)
    }

    /// Reads the principal of an envelope. Returns None if it is malformed.
    pub(crate) fn decode(bytes: &[u8]) -> Option<Forwardee> {
        let mut cursor = Cursor::new(bytes.strip_prefix(&PRINCIPAL_VERSION.0.to_be_bytes())?);
        let principal = Principal::new(cursor.string(true, "type").ok()?, cursor.string(true, "name").ok()?);
        let mut client = Forwardee { principal, is_by_token: cursor.bool().ok()?, groups: None };
        let mut last = None;
        for _ in 0..cursor.tag_count().ok()? {
            let (GROUPS_TAG, mut field) = cursor.tag(&mut last).ok()? else { continue };
            let groups = client.groups.insert(Vec::new());
            while field.remaining() > 0 {
                field.spend(1, size_of::<Membership>()).ok()?;
                let is_proven = field.bool().ok()?;
                groups.push(Membership { is_proven, ..Membership::of(field.string(true, "group").ok()?) });
            }
        }
        Some(client)
    }
}

impl Forwarded<'_> {
    /// Returns the request in its envelope.
    pub(crate) fn envelope(&self) -> Result<EnvelopeRequest<'_>, EncodeError> {
        let address = match self.address {
            IpAddr::V4(ip) => ip.octets().to_vec(),
            IpAddr::V6(ip) => ip.octets().to_vec(),
        };
        Ok(EnvelopeRequest {
            request_data: Cow::Borrowed(self.frame),
            request_principal: Some(Cow::Owned(self.principal.encode()?)),
            client_host_address: Cow::Owned(address),
        })
    }
}

impl ActiveController {
    /// Forwards a client's request to the active controller. Returns the header and body of the response.
    pub(crate) async fn forward(&self, request: &Forwarded<'_>, deadline: Monotonic) -> Result<Bytes, Unforwarded> {
        let envelope = request.envelope().map_err(NoAnswer::from)?;
        let reply = self.call(&envelope, deadline).await?;
        let response = reply.body()?;
        match (ErrorCode::from_code(response.error_code), &response.response_data) {
            (ErrorCode::NONE, Some(Cow::Borrowed(data))) => Ok(reply.frame().slice_ref(data)),
            (ErrorCode::NONE, _) => Err(Unforwarded::Refused(ErrorCode::UNKNOWN_SERVER_ERROR)),
            (code, _) => Err(Unforwarded::Refused(code)),
        }
    }
}
