//! Envelope: a broker forwards a request of its client, which runs with the client's rights (KIP-590).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::own::{self, Served};
use crate::api::row::Table;
use crate::api::session::{ClientSession, Enveloped, ListenerKind};
use crate::cluster::Forwardee;
use crate::security::authentication::Identity;
use bytes::Bytes;
use ottla_host::Host;
use ottla_messages::api::ApiKey;
use ottla_messages::envelope::{EnvelopeRequest, EnvelopeResponse};
use ottla_metadata::acl::Resource;
use ottla_wire::{ApiVersion, Cursor, ErrorCode};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use tokio::sync::oneshot;

/// Returns the response to the enclosed request, or the reason why the envelope is rejected.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, EnvelopeRequest<'a>>,
    table: Table,
) -> EnvelopeResponse<'a> {
    match open(cx, &call, table).await {
        Ok(response) => {
            EnvelopeResponse { response_data: Some(response.to_vec().into()), ..EnvelopeResponse::default() }
        }
        Err(code) => EnvelopeResponse { error_code: code.code(), ..EnvelopeResponse::default() },
    }
}

async fn open(cx: &RequestContext, call: &Call<'_, EnvelopeRequest<'_>>, table: Table) -> Result<Bytes, ErrorCode> {
    if !call.may(cx, Resource::Cluster) {
        return Err(cx.access.cluster_denial());
    }
    let request = &call.request;
    let client = request.request_principal.as_deref().and_then(Forwardee::decode);
    let Forwardee { principal, is_by_token, groups } = client.ok_or(ErrorCode::PRINCIPAL_DESERIALIZATION_FAILURE)?;
    let ip = address(&request.client_host_address).ok_or(ErrorCode::INVALID_REQUEST)?;
    let key = check(table, &request.request_data)?;
    let addresses = (SocketAddr::new(ip, 0), call.peer.local);
    let (cx, listener) = (call.peer.cx.clone(), call.peer.listener.clone());
    let mut peer =
        ClientSession::new(cx, Identity { principal, is_by_token }, addresses, ListenerKind::Controller, listener);
    peer.envelope = Some(Enveloped { groups: groups.map(Arc::new) });
    let frame = Bytes::copy_from_slice(&request.request_data);
    let served = match key {
        // Operators and health need the state of the quorum most when the workers are saturated.
        ApiKey::DescribeQuorum => own::serve(table, Arc::new(peer), frame).await,
        _ => serve_as_client(&call.peer.cx.host, table, peer, frame).await,
    };
    match served {
        Ok(Served { is_misplaced: true, .. }) => Err(ErrorCode::NOT_CONTROLLER),
        Ok(Served { response, .. }) => Ok(response),
        Err(reason) => {
            tracing::warn!(%reason, client = %ip, broker = %call.peer.address, "a forwarded request cannot be served");
            Err(ErrorCode::INVALID_REQUEST)
        }
    }
}

/// Serves a request where clients are served. The envelope has arrived on a control thread, which heartbeats and the quorum need.
async fn serve_as_client(host: &Host, table: Table, peer: ClientSession, frame: Bytes) -> Result<Served, String> {
    let (mut sender, served) = oneshot::channel();
    let task = async move {
        tokio::select! {
            biased;
            // The broker has closed its connection.
            () = sender.closed() => {}
            outcome = own::serve(table, Arc::new(peer), frame) => drop(sender.send(outcome)),
        }
    };
    host.tasks.spawn_client("forwarded request", Arc::default(), Box::pin(task));
    served.await.unwrap_or_else(|_| Err("its task has ended".to_owned()))
}

/// Returns the API of the request in the envelope, if brokers forward that, and its version is served here.
fn check(table: Table, frame: &[u8]) -> Result<ApiKey, ErrorCode> {
    let mut start = Cursor::new(frame);
    let (Ok(key), Ok(version)) = (start.i16(), start.i16()) else { return Err(ErrorCode::INVALID_REQUEST) };
    let key = ApiKey::try_from(key).map_err(|_| ErrorCode::INVALID_REQUEST)?;
    if !table.iter().any(|row| row.key == key && row.is_forwarded()) {
        return Err(ErrorCode::INVALID_REQUEST);
    }
    let is_served = key.info().versions.contains(ApiVersion(version));
    if is_served { Ok(key) } else { Err(ErrorCode::UNSUPPORTED_VERSION) }
}

fn address(bytes: &[u8]) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(bytes).map(|octets| Ipv4Addr::from(octets).into());
    v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(|octets| Ipv6Addr::from(octets).into())).ok()
}

#[cfg(test)]
mod tests;
