//! The handles that request handlers use, and the types of lower crates that these handles take and return.

pub(crate) use ottla_log::{FirstBatch, Guard, Origin, ReadError, Refusal, Rest, Slice, TimestampOffset};
pub(crate) use ottla_replica::{
    AppendError, FetchError, Partition, ReadLimit, ReadOptions, RequiredAcks, Ticket, Unavailable, Written,
};

pub(crate) mod groups {
    pub(crate) use ottla_coordinator::group::*;
    pub(crate) use ottla_coordinator::machine::Refused;
}

pub(crate) mod transactions {
    pub(crate) use ottla_coordinator::machine::Refused;
    pub(crate) use ottla_coordinator::transaction::{Fault, command::*};
}

pub(crate) use ottla_coordinator::share as share_states;

use crate::api::serving::Partitions;
use crate::cluster::Cluster;
use crate::coordinators::Coordinators;
use crate::security::access::Access;
use crate::shares::Shares;
use crate::storage::Storage;
use crate::tier::fetch::RemoteReader;
use crate::timings::Timings;
use ottla_host::Host;
use ottla_metadata::BrokerConfig;
use std::sync::Arc;

/// The broker as handlers see it. It has no logic: an operation is a method of the handle that owns its state.
pub(crate) struct RequestContext {
    pub(crate) host: Host,
    /// The settings at startup.
    pub(crate) config: Arc<BrokerConfig>,
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) partitions: Partitions,
    pub(crate) coordinators: Arc<Coordinators>,
    pub(crate) shares: Shares,
    pub(crate) access: Access,
    pub(crate) timings: Arc<Timings>,
}

impl RequestContext {
    /// Creates the handles of a broker with the partitions in `storage`.
    pub(crate) fn new(
        cluster: Arc<Cluster>,
        storage: Arc<Storage>,
        remote: Option<Arc<RemoteReader>>,
    ) -> RequestContext {
        let host = cluster.host.clone();
        let config = cluster.config.clone();
        let outgoing = cluster.control.outgoing();
        let coordinators = Arc::new(Coordinators::new(&host, &config, outgoing, &storage, &cluster.image_cell));
        RequestContext {
            shares: Shares::new(&cluster, &storage, &coordinators, remote.clone()),
            access: Access::new(&cluster),
            partitions: Partitions::new(&host, storage, remote, &config),
            timings: Arc::new(Timings::new(host.clock.wall())),
            host,
            config,
            cluster,
            coordinators,
        }
    }
}
