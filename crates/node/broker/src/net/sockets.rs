//! The sockets of the running connections, so that a producer can be released from a hung disk.
//!
//! A write to such a disk blocks the task of its connection, which then can neither respond nor close its socket. Responses
//! leave in order, so the producer's writes to other disks wait too. Another task therefore closes the socket once the partition
//! has another leader. No acknowledgement is sent, so the producer repeats its open requests as after any lost connection.

use crate::api::context::{Partition, RequestContext};
use crate::api::session::ClientSession;
use ottla_host::net::Stream;
use ottla_replica::fetch::PartitionId;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Weak};
use std::task::Poll;
use std::time::Duration;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The sockets by the numbers of their connections. Lock order: a leaf.
#[derive(Default)]
pub(crate) struct SocketList(Mutex<BTreeMap<u64, Weak<SharedSocket>>>);

/// A socket that another task can close.
struct SharedSocket {
    peer: Arc<ClientSession>,
    /// None once it is closed. Lock order: a leaf.
    stream: Mutex<Option<Box<dyn Stream>>>,
}

/// The socket of a connection. It is in the list for as long as this value lives.
pub(super) struct ListedSocket {
    list: Arc<SocketList>,
    shared: Arc<SharedSocket>,
}

impl ListedSocket {
    pub(super) fn new(list: &Arc<SocketList>, peer: &Arc<ClientSession>, stream: Box<dyn Stream>) -> ListedSocket {
        let shared = Arc::new(SharedSocket { peer: peer.clone(), stream: Mutex::new(Some(stream)) });
        list.0.lock().insert(peer.connection, Arc::downgrade(&shared));
        ListedSocket { list: list.clone(), shared }
    }

    /// Runs an operation on the stream, or fails if the socket is closed.
    pub(super) fn poll<T>(
        &self,
        operation: impl FnOnce(&mut dyn Stream) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        match &mut *self.shared.stream.lock() {
            Some(stream) => operation(&mut **stream),
            None => Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into())),
        }
    }

    /// See [`Stream::room_for`].
    pub(super) fn room_for(&self, bytes: usize) -> usize {
        self.shared.stream.lock().as_ref().map_or(bytes, |stream| stream.room_for(bytes))
    }
}

impl Drop for ListedSocket {
    fn drop(&mut self) {
        self.list.0.lock().remove(&self.shared.peer.connection);
    }
}

/// Closes the connections whose batches wait for a hung disk although the leader has moved, for as long as the broker runs.
pub(crate) async fn release_producers(cx: Arc<RequestContext>, list: Arc<SocketList>) {
    loop {
        cx.host.sleep(CHECK_INTERVAL).await;
        if cx.partitions.storage.hung_dirs().is_empty() {
            continue;
        }
        let sockets: Vec<_> = list.0.lock().values().cloned().collect();
        for socket in sockets.iter().filter_map(Weak::upgrade) {
            release(&cx, &socket);
        }
    }
}

fn release(cx: &RequestContext, socket: &SharedSocket) {
    let registry = cx.partitions.storage.registry();
    let open = |id: PartitionId| registry.by_id(id.topic)?.partition(id.index.0).cloned();
    let is_abandoned = |partition: &Arc<Partition>| partition.view().log_dir().is_hung() && partition.leads().is_err();
    let Some(partition) = socket.peer.writes.unstored().into_iter().filter_map(open).find(is_abandoned) else { return };
    // The lock is held for long only while the connection sends a file of the hung disk.
    if socket.stream.try_lock().and_then(|mut stream| stream.take()).is_some() {
        let (peer, partition) = (socket.peer.address, partition.view().name());
        tracing::warn!(%peer, %partition, "connection closed by us: its write waits for a hung disk, and the leader has moved");
    }
}
