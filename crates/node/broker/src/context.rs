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

use crate::access::Access;
use crate::cluster::Cluster;
use crate::coordinators::Coordinators;
use crate::serving::Partitions;
use crate::shares::Shares;
use crate::storage::Storage;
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
    pub(crate) fn new(host: Host, config: Arc<BrokerConfig>, storage: Arc<Storage>) -> RequestContext {
        let cluster = Arc::new(Cluster::new(&host, &config));
        let outgoing = cluster.control.outgoing();
        let coordinators = Arc::new(Coordinators::new(&host, &config, outgoing, &storage, &cluster.image_cell));
        RequestContext {
            shares: Shares::new(&cluster, &storage, &coordinators),
            access: Access::new(&cluster),
            partitions: Partitions::new(storage, &config),
            timings: Arc::new(Timings::new(host.clock.wall())),
            host,
            config,
            cluster,
            coordinators,
        }
    }
}
