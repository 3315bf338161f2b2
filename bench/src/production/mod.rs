//! Measurements of clusters as production runs them: three nodes, three replicas, `acks=all`.

mod cluster;
pub(crate) mod defaults;
pub(crate) mod headline;
mod loads;
pub(crate) mod openmessaging;
pub(crate) mod plot;
pub(crate) mod replicated;
mod results;
mod stage;
pub(crate) mod train;
