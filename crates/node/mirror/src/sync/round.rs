//! What the steps of one round share, and what they find.

use super::journal::Journal;
use crate::compare::BrokerServices;
use crate::inventory::{Inventory, Scope, Topic};
use crate::plan::points::Points;
use crate::plan::topics::Side;
use crate::registry::Registry;
use crate::settings::{Registries, RegistryAccess, Rules};
use crate::status::{Obstacle, SyncReport, Trouble, listed};
use ottla_client::{Admin, Client};
use ottla_host::{Host, Monotonic};
use ottla_metadata::Image;
use ottla_metadata::mirror::{Mirror, MirrorTopic};
use ottla_metadata::settings::describe::Configs;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

/// The most obstacles in a report, which has to fit into one record.
const OBSTACLES_MAX: usize = 500;
/// The timeout of a request to the own cluster.
const TIMEOUT_MS: u32 = 15_000;

/// What the sync task needs of the broker that it runs in.
#[derive(Clone)]
pub struct Site {
    /// Its clocks, sockets and tasks.
    pub host: Host,
    /// The settings of a client that logs in as the broker.
    pub client_settings: Configs,
    /// Returns its latest metadata.
    pub image: Arc<dyn Fn() -> Arc<Image> + Send + Sync>,
    /// Resolves the references to config providers in a mirror's settings.
    pub resolve: fn(&Mirror) -> Result<Mirror, Trouble>,
    /// Whether the brokers have their rights only because no ACL exists, so that a copied ACL could lock them out.
    pub relies_on_missing_acls: bool,
    /// Returns what it has now beside the metadata.
    pub services: Arc<dyn Fn() -> BrokerServices + Send + Sync>,
}

/// One round.
pub(super) struct Round<'a> {
    pub(super) site: &'a Site,
    pub(super) mirror: &'a Mirror,
    pub(super) rules: &'a Rules,
    /// Whether a tool waits for this round.
    pub(super) is_requested: bool,
    pub(super) here: Admin,
    pub(super) there: Admin,
    pub(super) source_client: &'a Client,
    pub(super) scope: Scope<'a>,
    /// The source's positions and topics. A whole round adds the other parts.
    pub(super) source: Inventory,
    pub(super) journal: &'a mut Journal,
    pub(super) points: &'a mut Points,
    /// When the offsets are copied again, if the round lasts that long.
    pub(super) offsets_due: Monotonic,
    /// The groups that have got offsets in further partitions since `source` was read.
    pub(super) grown_groups: BTreeSet<String>,
}

/// A topic here that is a copy of the source's.
pub(super) struct Copy {
    pub(super) name: String,
    pub(super) ours: Side,
    pub(super) source: Side,
    pub(super) settings: MirrorTopic,
}

/// What a round has to report.
#[derive(Clone, Default)]
pub(super) struct Findings {
    pub(super) obstacles: Vec<Obstacle>,
    pub(super) notes: Vec<String>,
    pub(super) lagging: Vec<Obstacle>,
    pub(super) groups: usize,
    pub(super) acls: usize,
    pub(super) quotas: usize,
    pub(super) schemas: usize,
}

impl Site {
    pub(super) async fn connect(&self) -> Result<Client, Trouble> {
        let config = Client::config().host(self.host.clone()).set("client.id", "ottla-mirror-sync");
        let config = config.set_all(&self.client_settings).set("default.api.timeout.ms", TIMEOUT_MS);
        Box::pin(config.connect()).await.map_err(|error| trouble_here(&error))
    }

    pub(super) async fn sleep(&self, time: Duration) {
        self.host.tasks.sleep_until(self.host.clock.monotonic() + time).await;
    }
}

impl Round<'_> {
    /// Returns a client of one of the two registries, if schemas are copied.
    pub(super) fn registry(&self, side: fn(&Registries) -> &RegistryAccess) -> Result<Option<Registry>, Trouble> {
        let access = self.rules.registries.as_ref().map(side);
        access.map(|access| Registry::new(&self.site.host, &self.mirror.settings, access)).transpose()
    }

    /// Returns the topics that this mirror copies or has paused. One whose original is gone is left out, and its leaders
    /// report that.
    pub(super) fn copies(&self) -> Vec<Copy> {
        let image = (self.site.image)();
        let own =
            MirrorTopic::all(&image).filter(|(_, topic)| topic.mirror == self.mirror.name && topic.state.is_copy());
        let copy = |(name, settings): (&str, MirrorTopic)| {
            let source = source_side(self.source.topics.get(name)?, None);
            let ours = our_side(&image, name).filter(|ours| ours.follows(&source))?;
            Some(Copy { name: name.to_owned(), ours, source, settings })
        };
        own.filter_map(copy).collect()
    }
}

/// Returns a topic of the source as the plans take it.
pub(super) fn source_side(topic: &Topic, mirror: Option<MirrorTopic>) -> Side {
    Side { id: topic.id, partitions: count(topic.partitions.len()), epoch: topic.leader_epoch(), mirror }
}

/// Returns a topic here as the plans take it.
pub(super) fn our_side(image: &Image, name: &str) -> Option<Side> {
    let topic = image.topic(name)?;
    let epoch = topic.partitions.values().map(|partition| partition.leader_epoch).min()?;
    Some(Side {
        id: topic.id,
        partitions: count(topic.partitions.len()),
        epoch,
        mirror: MirrorTopic::find(image, name),
    })
}

fn count(partitions: usize) -> i32 {
    i32::try_from(partitions).unwrap_or(i32::MAX)
}

impl Findings {
    pub(super) fn add(&mut self, other: Findings) {
        self.obstacles.extend(other.obstacles);
        self.notes.extend(other.notes);
        self.lagging.extend(other.lagging);
        self.groups += other.groups;
        self.acls += other.acls;
        self.quotas += other.quotas;
        self.schemas += other.schemas;
    }

    /// Adds a note that ends in a list of names, unless there are none.
    pub(super) fn note_names(&mut self, beginning: &str, names: &BTreeSet<String>) {
        if !names.is_empty() {
            self.notes.push(format!("{beginning}: {}.", listed(names)));
        }
    }

    pub(super) fn into_report(self) -> SyncReport {
        let Findings { mut obstacles, notes, mut lagging, groups, acls, quotas, schemas } = self;
        lagging.truncate(OBSTACLES_MAX);
        obstacles.sort();
        obstacles.dedup();
        if obstacles.len() > OBSTACLES_MAX {
            let cause = format!("There are {} more obstacles.", obstacles.len() - OBSTACLES_MAX);
            obstacles.truncate(OBSTACLES_MAX);
            obstacles.push(Trouble::new(cause, "They are named once these are gone.").of_mirror());
        }
        SyncReport { obstacles, notes, lagging, groups, acls, quotas, schemas, ..SyncReport::default() }
    }
}

/// Explains why a request to the own cluster has failed.
pub(super) fn trouble_here(error: &dyn Display) -> Trouble {
    let remedy = "Check the state of this cluster, and that the brokers' own login is a super user.";
    Trouble::new(format!("This cluster fails a request of the mirror: {error}."), remedy)
}
