//! Runs the guard of the store, with the cluster's metadata log as its ledger.

use crate::tier::intake::{PATIENCE, Trust};
use crate::tier::noted;
use crate::tier::place::place_of;
use crate::tier::tasks::work::Work;
use ottla_guard::{Guard, Ledger, LedgerError, Notes, Standing, TokenObject};
use ottla_host::BoxFuture;
use ottla_metadata::ConfigResource;
use ottla_metadata::internal::REMOTE_LOG_METADATA;
use ottla_metadata::tier_notes::{RETENTION, TOKENS};
use ottla_tier::storage::archive::FOLDER;
use ottla_wire::Uuid;
use std::sync::{Arc, Weak};

/// The tier holds the guard, so the guard must not hold the tier.
struct MetadataLedger(Weak<Work>);

impl MetadataLedger {
    fn work(&self) -> Result<Arc<Work>, LedgerError> {
        self.0.upgrade().ok_or_else(|| LedgerError::Unavailable("the broker stops".to_owned()))
    }
}

impl Ledger for MetadataLedger {
    fn read(&self) -> BoxFuture<'_, Result<Notes, LedgerError>> {
        Box::pin(async move {
            self.work()?.catch_up_image().await?;
            self.glance().await
        })
    }

    fn glance(&self) -> BoxFuture<'_, Result<Notes, LedgerError>> {
        Box::pin(async move { Ok(noted::tokens(&self.work()?.cluster.image())) })
    }

    fn write<'a>(&'a self, notes: &'a Notes) -> BoxFuture<'a, Result<(), LedgerError>> {
        Box::pin(async move { self.work()?.note(TOKENS, &notes.text()).await })
    }

    fn is_durable(&self) -> bool {
        true
    }
}

pub(in crate::tier::tasks) async fn keep_guarding(work: Arc<Work>) {
    let membership = &work.cluster.control.membership;
    let topic_id = || work.cluster.image().topic(REMOTE_LOG_METADATA).map(|topic| topic.id);
    // The image is empty at first, which would look like a cluster without remote records.
    tokio::select! {
        biased;
        () = membership.until_shown(|| topic_id().is_some()) => {}
        _ = work.storage.until_open() => {}
    }
    while !membership.has_ended() {
        let present = topic_id();
        tokio::select! {
            biased;
            () = membership.until_shown(|| topic_id() != present) => {}
            () = Box::pin(guard(&work, present)) => {}
        }
    }
}

/// Runs until it is dropped. The token is named after the metadata topic, because clusters that were formatted with one
/// id are no copies of each other.
async fn guard(work: &Arc<Work>, topic_id: Option<Uuid>) {
    let objects = &work.tier.objects;
    let key =
        topic_id.and_then(|id| objects.key(&format!("{FOLDER}owners/{}.{id}", work.cluster.control.cluster_id())));
    let guard = key.map(|key| {
        let ledger = Box::new(MetadataLedger(Arc::downgrade(work)));
        let object = TokenObject { store: objects.store(), key };
        Guard::new(&work.host, "tiered storage", object, ledger, place_of(&work.host, &work.cluster.config))
    });
    work.tier.guard.lock().clone_from(&guard);
    match guard {
        Some(guard) => {
            tokio::join!(biased; guard.clone().run(), follow_standing(work, &guard), note_retention(work));
        }
        None => work.tier.intake.trust.change(|_| Trust::Full),
    }
    std::future::pending().await
}

async fn follow_standing(work: &Work, guard: &Guard) {
    let intake = &work.tier.intake;
    let mut changes = guard.standing();
    work.host.within(PATIENCE, async { drop(changes.wait_for(|it| *it != Standing::Unchecked).await) }).await;
    loop {
        let standing = changes.borrow_and_update().clone();
        let had_rival = noted::tokens(&work.cluster.image()).had_rival();
        let before = intake.trust.get();
        let trust = match (standing, before) {
            (Standing::Stale, _) => Trust::Stale,
            (Standing::Owner | Standing::Unguarded(_), Trust::Undecided) if !had_rival => Trust::Full,
            (Standing::Watching, _) => Trust::Wary,
            (_, Trust::Full) => Trust::Full,
            (_, Trust::Undecided | Trust::Wary | Trust::Stale) => Trust::Wary,
        };
        if before == Trust::Stale || trust == Trust::Stale {
            intake.reviews.lock().clear();
        }
        intake.trust.change(|_| trust);
        if changes.changed().await.is_err() {
            return;
        }
    }
}

/// Tells the other brokers the default retention of this one's file. The guard reports a missing right.
async fn note_retention(work: &Work) {
    let text = noted::retention_of(&work.cluster.config);
    let own = ConfigResource::broker(work.cluster.config.node_id);
    let is_noted = || work.cluster.image().configs(&own).and_then(|configs| configs.get(RETENTION)) == Some(&text);
    let mut failures = 0;
    while !is_noted() && work.note(RETENTION, &text).await.is_err() {
        work.host.sleep(work.backoff(failures)).await;
        failures += 1;
    }
}
