//! What a worker does now and then beside its tasks: it deletes records and state that nobody needs any more.

use crate::runtime::engine::Engine;
use crate::runtime::worker::Shared;
use crate::stores::StateError;
use ottla_client::admin::Records;
use ottla_host::Monotonic;

/// When the next time has come.
pub(in crate::runtime) struct Upkeep {
    purge_at: Monotonic,
    clean_at: Monotonic,
}

impl Upkeep {
    pub(in crate::runtime) fn new(now: Monotonic) -> Upkeep {
        Upkeep { purge_at: now, clean_at: now }
    }

    /// Deletes the records of repartition topics that are processed and committed, as no other group reads them. It is called
    /// right behind a commit.
    pub(in crate::runtime) fn purge(&mut self, shared: &Shared, engine: &Engine) {
        let Shared { host, common, options, .. } = shared;
        let now = host.clock.monotonic();
        if now < self.purge_at {
            return;
        }
        self.purge_at = now + options.purge_interval;
        let mut records = None;
        for (place, committed) in engine.offsets(true) {
            if common.shape.internal.iter().any(|topic| topic.name == place.topic) {
                records = Some(records.unwrap_or_else(Records::default).and_before(place, committed.offset));
            }
        }
        let (Some(records), admin) = (records, shared.admin()) else { return };
        let delete = async move {
            match admin.delete(records).await {
                Ok(deleted) => {
                    for (place, error) in deleted.into_iter().filter_map(|(place, result)| Some((place, result.err()?)))
                    {
                        tracing::debug!(%place, %error, "processed records of a repartition topic are deleted later");
                    }
                }
                Err(error) => tracing::debug!(%error, "processed records of repartition topics are deleted later"),
            }
        };
        drop(host.tasks.spawn("purge of repartition topics", Box::pin(delete)));
    }

    /// Deletes the state of tasks that have long been elsewhere.
    pub(in crate::runtime) fn clean(&mut self, shared: &Shared) -> Result<(), StateError> {
        let (Some(state), now) = (&shared.state, shared.host.clock.monotonic()) else { return Ok(()) };
        if now < self.clean_at {
            return Ok(());
        }
        self.clean_at = now + shared.options.cleanup_delay;
        state.clean(now, shared.options.cleanup_delay)
    }
}
