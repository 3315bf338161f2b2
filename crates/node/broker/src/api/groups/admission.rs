//! Authorization and member identity, shared by the requests of group members.

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::context::groups::classic::Identity;
use crate::api::context::groups::command::Client;
use ottla_metadata::acl::Resource;
use ottla_wire::ErrorCode;
use std::fmt::Write;
use std::net::IpAddr;
use std::sync::Arc;

/// Checks that the caller is authorized for the group `id`, and that the id is not empty.
pub(crate) fn admit<R>(cx: &RequestContext, call: &Call<'_, R>, id: &str) -> Result<(), ErrorCode> {
    if !call.may(cx, Resource::Group(id)) {
        return Err(ErrorCode::GROUP_AUTHORIZATION_FAILED);
    }
    if id.is_empty() { Err(ErrorCode::INVALID_GROUP_ID) } else { Ok(()) }
}

/// Returns the caller's client id and host, as groups store them.
pub(crate) fn client<R>(call: &Call<'_, R>) -> Client {
    Client { id: Arc::from(call.client_id), host: host(call.peer.address.ip().to_canonical()).into() }
}

/// Builds a member's identity.
pub(crate) fn identity(member_id: &str, instance_id: Option<&str>) -> Identity {
    Identity { member_id: Arc::from(member_id), instance_id: instance_id.map(Arc::from) }
}

/// Returns an address as Java prints it: a slash first, IPv6 in full.
fn host(address: IpAddr) -> String {
    match address {
        IpAddr::V4(address) => format!("/{address}"),
        IpAddr::V6(address) => {
            let mut text = String::new();
            for segment in address.segments() {
                let sign = if text.is_empty() { '/' } else { ':' };
                write!(text, "{sign}{segment:x}").expect("a string takes what is written to it");
            }
            text
        }
    }
}

#[cfg(test)]
mod tests {
    use super::host;

    #[test]
    fn addresses_look_like_java_prints_them() {
        assert_eq!(host("127.0.0.1".parse().unwrap()), "/127.0.0.1");
        assert_eq!(host("::1".parse().unwrap()), "/0:0:0:0:0:0:0:1");
    }
}
