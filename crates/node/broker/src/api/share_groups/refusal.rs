//! The checks and error texts that the APIs of share groups have in common.

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::context::groups::Fault;
use ottla_metadata::acl::Resource;
use ottla_wire::ErrorCode;
use std::borrow::Cow;

/// Checks that share groups are enabled, and that the caller is authorized for `group`.
pub(super) fn admit<R>(cx: &RequestContext, call: &Call<'_, R>, group: &str) -> Result<(), ErrorCode> {
    if cx.shares.version() == 0 {
        return Err(ErrorCode::UNSUPPORTED_VERSION);
    }
    if call.may(cx, Resource::Group(group)) { Ok(()) } else { Err(ErrorCode::GROUP_AUTHORIZATION_FAILED) }
}

/// An error code with its text, as the offset APIs return it.
pub(super) struct Refusal {
    pub(super) error_code: i16,
    pub(super) error_message: Option<Cow<'static, str>>,
}

impl Refusal {
    /// No error.
    pub(super) const NONE: Refusal = Refusal { error_code: 0, error_message: None };

    pub(super) fn new(code: ErrorCode, message: impl Into<Cow<'static, str>>) -> Refusal {
        Refusal { error_code: code.code(), error_message: Some(message.into()) }
    }
}

impl From<ErrorCode> for Refusal {
    fn from(code: ErrorCode) -> Refusal {
        Refusal::new(code, code.text())
    }
}

impl From<Fault> for Refusal {
    fn from(fault: Fault) -> Refusal {
        match fault {
            Fault::Refused(_) | Fault::NonEmptyGroup(_) => fault.code().into(),
            _ => Refusal::new(fault.code(), fault.to_string()),
        }
    }
}
