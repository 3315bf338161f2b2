//! The faults of `ottla --temporary`, which starts its brokers itself.

pub use crate::broker::WITHOUT_DELAYS;
pub use crate::script::{Place, Trick};

use crate::script::{Fault, Script};
use crate::{net, refusal};
use arc_swap::ArcSwap;
use ottla_host::Host;
use ottla_messages::api::ApiKey;
use ottla_metadata::Image;
use std::sync::Arc;

/// The metadata of a running broker.
pub type Metadata = Arc<ArcSwap<Image>>;

/// The faults of a cluster. A request meets them at whichever node it reaches.
#[derive(Clone, Default, Debug)]
pub struct Faults(Script);

impl Faults {
    /// Returns a host like `host` whose connections to `port` meet the faults.
    #[must_use]
    pub fn at_port(&self, host: Host, port: u16) -> Host {
        net::scripted(host, self.0.clone(), Some(port))
    }

    /// Looks up the ids of topics in the metadata of this broker from now on.
    pub fn follow(&self, metadata: Metadata) {
        self.0.follow(metadata);
    }

    /// Plans a trick for the next request of `api`. Returns None if such requests cannot be refused in that way.
    #[must_use]
    pub fn plan(&self, api: ApiKey, trick: Trick) -> Option<Fault> {
        let is_possible = match trick {
            Trick::Refuse(_) => refusal::is_known(api),
            Trick::RefusePartition(..) => refusal::partial::is_known(api),
            Trick::Delay(_) | Trick::Disconnect | Trick::Lose | Trick::Stall => true,
        };
        is_possible.then(|| self.0.plan(api, trick))
    }
}
