//! Requests without a connection of their own: from this node to its own controller, or inside an envelope.

use crate::api::audit;
use crate::api::call::{Outcome, Work};
use crate::api::context::RequestContext;
use crate::api::row::{Table, route};
use crate::api::session::{ClientSession, ListenerKind};
use crate::cluster::Handlers;
use crate::security::authentication::Identity;
use bytes::Bytes;
use ottla_host::BoxFuture;
use ottla_wire::frame::PREFIX;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Weak};

/// Serves this node's requests to its own controller.
pub(crate) struct Own {
    /// Weak, because the context owns the channels that own this value.
    cx: Weak<RequestContext>,
    table: Table,
}

impl Own {
    pub(crate) fn new(cx: &Arc<RequestContext>, table: Table) -> Own {
        Own { cx: Arc::downgrade(cx), table }
    }
}

impl Handlers for Own {
    fn serve(&self, frame: Bytes) -> BoxFuture<'static, Option<Bytes>> {
        let cx = self.cx.upgrade();
        let table = self.table;
        Box::pin(async move {
            let here = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
            let mut peer = ClientSession::new(
                cx?,
                Identity::ANONYMOUS,
                (here, here),
                ListenerKind::Controller,
                "this node".into(),
            );
            peer.is_this_node = true;
            match serve(table, Arc::new(peer), frame).await {
                Ok(Served { response, .. }) => Some(response),
                Err(reason) => {
                    tracing::warn!(%reason, "the controller of this node does not take a request");
                    None
                }
            }
        })
    }
}

/// The response to a request.
pub(crate) struct Served {
    /// Header and body.
    pub(crate) response: Bytes,
    /// The request needs the active controller, which is not this node.
    pub(crate) is_misplaced: bool,
}

/// Serves a frame without its length prefix, or returns why the connection of `peer` would be closed.
pub(crate) async fn serve(table: Table, peer: Arc<ClientSession>, frame: Bytes) -> Result<Served, String> {
    let work = Work { peer, slot: 0, frame, buffer: Vec::new(), stopwatch: None };
    let (_, row, version) = route(table, &work)?;
    if !row.key.info().versions.contains(version) {
        return Err(format!("{} is not served in version {}", row.key, version.0));
    }
    match audit::around(work, row, version, |work| row.serve(work, version)).await {
        Outcome::Answer(answer) if answer.cuts.is_empty() => {
            let is_misplaced = answer.is_misplaced;
            Ok(Served { response: Bytes::from(answer.bytes).slice(PREFIX..), is_misplaced })
        }
        Outcome::Answer(_) => Err(format!("an answer to {} has record data", row.key)),
        Outcome::Silence | Outcome::Detached(_) => Err(format!("{} has no answer", row.key)),
        Outcome::Close(reason) => Err(reason),
    }
}
