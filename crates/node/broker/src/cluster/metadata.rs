//! Applies each new metadata image to the broker's partitions, then publishes it to clients.

use super::control::Control;
use super::news::{News, Newsstand};
use super::peer_leaders::{LaterLeaders, LeaderProbe};
use super::{MetadataError, refuse_unknown};
use crate::coordinators::{Coordinators, warn_of_bounds};
use crate::storage::{Abandoned, DiskBacklog, Storage};
use arc_swap::ArcSwap;
use ottla_host::Host;
use ottla_metadata::{ConfigResource, Delta, Image, concerns};
use ottla_wire::ids::BrokerId;
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot};

/// Components that apply an image before clients see it.
#[derive(Clone)]
pub(crate) struct Followers {
    /// The published image.
    pub(crate) shown: Arc<ArcSwap<Image>>,
    /// The partitions of this broker.
    pub(crate) storage: Arc<Storage>,
    /// Its coordinators.
    pub(crate) coordinators: Arc<Coordinators>,
}

/// A task that follows the newest image for as long as the node runs.
struct Follower {
    control: Arc<Control>,
    followers: Followers,
    newsstand: Arc<Newsstand>,
    /// The committed metadata, with `later_leaders` applied.
    image: Image,
    /// The leaders that other brokers have reported. Each is kept until the committed metadata reaches its epoch.
    later_leaders: LaterLeaders,
    stage: Stage,
    backlog: DiskBacklog,
}

/// How a new image is handled.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stage {
    /// The image is only published, because the broker does not host its partitions yet.
    Starting,
    /// The image is published and its settings are applied. This node has no broker role.
    Showing,
    /// The image is applied to the partitions, then published.
    Hosting,
}

type Done = oneshot::Sender<Result<(), MetadataError>>;

/// Starts applying images. Until the partitions are hosted, images are published immediately, because only controllers
/// send requests then.
pub(super) fn follow(
    host: &Host,
    control: &Arc<Control>,
    followers: Followers,
    newsstand: Arc<Newsstand>,
) -> HostOrder {
    let (order, hosting) = oneshot::channel();
    let (found, reported) = mpsc::channel(1);
    let probe = LeaderProbe::new(host, &followers.storage.settings(), control, &followers.shown, found);
    let follower = Follower {
        control: control.clone(),
        followers,
        newsstand,
        image: Image::default(),
        later_leaders: LaterLeaders::new(),
        stage: Stage::Starting,
        backlog: DiskBacklog::default(),
    };
    let both = async move {
        tokio::select! {
            biased;
            () = follower.run(hosting, reported) => {}
            () = probe.run() => {}
        }
    };
    host.tasks.spawn("metadata follower", Box::pin(both));
    HostOrder(order)
}

/// One-time trigger to host the partitions, with the leaders and leader epochs of the image at that time. A node
/// without the broker role drops it.
pub(crate) struct HostOrder(oneshot::Sender<Done>);

impl HostOrder {
    /// Waits until every partition of this broker is published and those of internal topics are open. The others open
    /// later.
    ///
    /// # Errors
    /// The metadata contains something unknown to this release, or metadata updates have ended.
    pub(crate) async fn give(self) -> Result<(), MetadataError> {
        let (done, opened) = oneshot::channel();
        let ended = || MetadataError::Quorum("it has stopped".into());
        self.0.send(done).map_err(|_| ended())?;
        opened.await.unwrap_or_else(|_| Err(ended()))
    }
}

impl Follower {
    async fn run(mut self, mut hosting: oneshot::Receiver<Done>, mut reported: mpsc::Receiver<LaterLeaders>) {
        let newsstand = self.newsstand.clone();
        let storage = self.followers.storage.clone();
        loop {
            tokio::select! {
                biased;
                order = &mut hosting, if self.stage == Stage::Starting => match order {
                    Ok(done) => {
                        // The order is taken only once, also if the start is refused.
                        self.stage = Stage::Showing;
                        // The receiver may have been dropped.
                        let _ = done.send(self.begin_hosting().await);
                    }
                    Err(_) => {
                        self.stage = Stage::Showing;
                        self.followers.storage.take_settings(&self.image);
                    }
                },
                delta = self.backlog.next_finished() => {
                    if self.apply_again(&delta).await.is_err() {
                        return self.control.end_following();
                    }
                }
                news = newsstand.next() => match news {
                    Ok(news) => {
                        if self.take(news).await.is_err() {
                            return self.control.end_following();
                        }
                    }
                    Err(_) => return self.control.end_following(),
                },
                Some(leaders) = reported.recv(), if self.stage == Stage::Hosting => {
                    if self.take_leaders(leaders).await.is_err() {
                        return self.control.end_following();
                    }
                }
                delta = storage.next_postponed() => {
                    if self.apply_again(&delta).await.is_err() {
                        return self.control.end_following();
                    }
                }
            }
        }
    }

    async fn begin_hosting(&mut self) -> Result<(), MetadataError> {
        refuse_unknown(&self.image)?;
        let unserved = concerns::unserved_tiering(&self.image, self.followers.storage.settings().tiering.as_ref());
        unserved.map_or(Ok(()), |reason| Err(MetadataError::Unusable(reason)))?;
        let file = self.control.rules().layers(&self.image).file;
        let overridden = file.and_then(|file| concerns::overridden_minimum(&self.image, file));
        for warning in concerns::look(&self.image).warnings.into_iter().chain(overridden) {
            tracing::warn!("{warning}");
        }
        let storage = self.followers.storage.clone();
        let rest = storage.begin(&self.image).await;
        let groups = self.image.all_configs().map(|(resource, _)| resource);
        warn_of_bounds(&self.control.rules().layers(&self.image), &self.image, groups);
        self.show();
        self.stage = Stage::Hosting;
        let opening = storage.clone().open_rest(rest);
        storage.host().tasks.spawn("partition opening", Box::pin(opening));
        Ok(())
    }

    /// Applies the delta to the partitions, and publishes the image.
    async fn take(&mut self, News { image, delta, last }: News) -> Result<(), Abandoned> {
        // A delta does not list registrations of controllers, which clients see too.
        let has_other_controllers = image.controllers().ne(self.image.controllers());
        self.image = image;
        self.later_leaders.retain(|(topic, index), later| self.image.advance_leader(*topic, *index, later).is_some());
        if !delta.is_empty() || has_other_controllers {
            if self.stage == Stage::Hosting {
                self.apply(&delta).await?;
                warn_of_bounds(&self.control.rules().layers(&self.image), &self.image, delta.configs.iter());
                if self.followers.storage.tier().is_none() {
                    let warnings = delta.configs.iter().filter_map(|topic| concerns::uncopied(&self.image, topic));
                    warnings.for_each(|warning| tracing::warn!("{warning}"));
                }
            } else {
                let has_settings = delta.configs.iter().any(|resource| resource.kind == ConfigResource::BROKER);
                if self.stage == Stage::Showing && has_settings {
                    self.followers.storage.take_settings(&self.image);
                }
                self.followers.shown.store(Arc::new(self.image.clone()));
            }
        }
        self.control.membership.has_followed(last);
        let leaves = |id: &BrokerId| self.image.broker(*id).is_some_and(|broker| broker.in_controlled_shutdown);
        // The heartbeat carries `cordoned.log.dirs`.
        let changes_settings = delta.configs.iter().any(|resource| resource.kind == ConfigResource::BROKER);
        if changes_settings || delta.brokers.iter().any(leaves) {
            self.control.membership.want_report();
        }
        Ok(())
    }

    /// Applies leaders that another broker has reported, and publishes the image.
    async fn take_leaders(&mut self, leaders: LaterLeaders) -> Result<(), Abandoned> {
        let node = self.followers.storage.settings().node_id;
        let mut delta = Delta::default();
        let mut resigned = 0;
        for ((topic, index), later) in leaders {
            if let Some(former) = self.image.advance_leader(topic, index, &later) {
                resigned += usize::from(former == node);
                delta.partitions.insert((topic, index));
                self.later_leaders.insert((topic, index), later);
            }
        }
        if resigned > 0 {
            tracing::warn!(
                partitions = resigned,
                "other brokers have taken over partitions of this broker, which reaches no controller and now sends \
                 clients to them; check the network to the controllers"
            );
        }
        self.apply(&delta).await
    }

    /// Applies a delta to the partitions, and publishes the image.
    async fn apply(&mut self, delta: &Delta) -> Result<(), Abandoned> {
        let storage = self.followers.storage.clone();
        self.control.membership.begin_applying(storage.host().clock.monotonic());
        storage.apply(&self.image, delta, &mut self.backlog).await?;
        self.show();
        self.control.membership.end_applying(self.backlog.since());
        Ok(())
    }

    /// Applies what has waited for a disk, and wakes the tasks that look for open partitions in each new image.
    async fn apply_again(&mut self, delta: &Delta) -> Result<(), Abandoned> {
        if self.followers.storage.registry().is_stopping() {
            // The directories may be closed already. The shutdown removes the logs of deleted topics before that.
            self.control.membership.end_applying(None);
            return Ok(());
        }
        self.apply(delta).await?;
        let membership = &self.control.membership;
        membership.has_followed(membership.followed());
        Ok(())
    }

    /// Lets coordinators and clients see the image, whose partitions are hosted.
    fn show(&self) {
        let image = Arc::new(self.image.clone());
        self.followers.coordinators.apply(&image);
        self.followers.shown.store(image);
    }
}
