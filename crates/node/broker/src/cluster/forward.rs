//! Forwards client requests that only the active controller can decide. They are sent unchanged, in an envelope that
//! identifies the client (KIP-590).

use super::channel::{ActiveController, NoAnswer};
use bytes::Bytes;
use ottla_host::Monotonic;
use ottla_messages::envelope::EnvelopeRequest;
use ottla_messages::records::security::DefaultPrincipalData;
use ottla_wire::{ApiVersion, DecodeError, EncodeError, Encoder, ErrorCode};
use std::borrow::Cow;
use std::net::IpAddr;

/// Version in which Kafka writes principals.
const PRINCIPAL_VERSION: ApiVersion = ApiVersion(DefaultPrincipalData::VERSIONS.max);

/// A request as its client sent it.
pub(crate) struct Forwarded<'a> {
    /// Header and body.
    pub(crate) frame: &'a [u8],
    /// Principal of the client's connection.
    pub(crate) principal: DefaultPrincipalData<'a>,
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

impl Forwarded<'_> {
    /// Returns the request in its envelope.
    pub(crate) fn envelope(&self) -> Result<EnvelopeRequest<'_>, EncodeError> {
        let mut principal = Encoder::new();
        principal.i16(PRINCIPAL_VERSION.0);
        self.principal.encode(&mut principal, PRINCIPAL_VERSION)?;
        let address = match self.address {
            IpAddr::V4(ip) => ip.octets().to_vec(),
            IpAddr::V6(ip) => ip.octets().to_vec(),
        };
        Ok(EnvelopeRequest {
            request_data: Cow::Borrowed(self.frame),
            request_principal: Some(Cow::Owned(principal.into_parts().0)),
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
