//! Opens the HTTP port of an application.

mod report;
mod rows;
mod stores;

use super::settings::Options;
use super::worker::Shared;
use super::{Running, Streams, StreamsError};
use crate::serve::{Access, Port, Shown, serve};
use ottla_host::Host;
use ottla_host::net::Listener;
use report::View;
use std::net::SocketAddr;
use std::sync::Arc;

pub(super) use report::{Counts, InputReport, TaskReport, ThreadReport};
pub(super) use stores::StoreReport;

const BACKLOG: u32 = 64;

impl Streams {
    /// Shows the application over HTTP: `/topology.svg`, `/tasks`, `/stores`, `/metrics` and `/ready`. Nothing can be
    /// changed there.
    ///
    /// An address that other machines reach needs a token (`ottla.http.token`), which requests send as
    /// `Authorization: Bearer …`.
    pub fn serve(self, address: &str) -> Streams {
        self.set("ottla.http.listener", address)
    }
}

impl Running {
    /// Returns the address of the HTTP port, which the system chooses if `serve` was given port 0.
    pub fn http_address(&self) -> Option<SocketAddr> {
        self.http
    }

    /// Returns how many records this instance has processed, also those of repartition topics. The count is up to a second old.
    pub fn processed(&self) -> u64 {
        self.shared.reports.lock().values().map(|thread| thread.counts.processed).sum()
    }

    /// Like [`Running::processed`], without the records of repartition topics.
    pub fn processed_from_sources(&self) -> u64 {
        self.shared.reports.lock().values().map(|thread| thread.counts.processed - thread.counts.repartitioned).sum()
    }

    /// Returns how many records operators have dropped: without a key, too late, or as the error handler decided.
    pub fn dropped(&self) -> u64 {
        self.shared.reports.lock().values().map(|thread| thread.counts.dropped).sum()
    }

    /// Returns how many offsets of the inputs this instance has passed because they were deleted, as by retention.
    pub fn deleted_unread(&self) -> u64 {
        self.shared.unread.load(std::sync::atomic::Ordering::Relaxed)
    }

    /// Returns the metrics of this instance in Prometheus' text format, under the names that Kafka Streams has for them.
    pub fn metrics(&self) -> String {
        View(self.shared.clone()).metrics()
    }
}

/// A port that listens, but is not served yet.
pub(super) struct Socket {
    listener: Box<dyn Listener>,
    access: Access,
    address: SocketAddr,
}

impl Socket {
    /// Opens the port, if there is one. An instance that does not say how others reach it is reached there, if that is one address.
    pub(super) fn open(host: &Host, options: &mut Options) -> Result<Option<Socket>, StreamsError> {
        let Some(address) = &options.http else { return Ok(None) };
        let (address, mut access) = Access::check(address, &options.http_token)?;
        access.hosts = options.http_hosts.split(',').chain([&*options.server]).map(str::to_owned).collect();
        let fault = |source| StreamsError::Port { address, source };
        let listener = host.net.listen(address, BACKLOG).map_err(fault)?;
        let address = listener.local_addr().map_err(fault)?;
        if options.server.is_empty() && !address.ip().is_unspecified() {
            options.server = address.to_string();
        }
        Ok(Some(Socket { listener, access, address }))
    }

    /// Begins to serve the port. Returns its address.
    pub(super) fn serve(self, shared: &Arc<Shared>) -> SocketAddr {
        let host = shared.host.clone();
        let port = Port { host: host.clone(), access: self.access, shown: Arc::new(View(shared.clone())) };
        host.tasks.spawn("http port", Box::pin(serve(port, self.listener)));
        self.address
    }
}
