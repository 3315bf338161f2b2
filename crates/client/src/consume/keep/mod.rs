//! The task that does what the group decides, and commits what is finished.

pub(super) mod commit;
pub(super) mod subscribe;

use crate::cluster::within;
use crate::consume::consumer::event::{Event, Revocation};
use crate::consume::error::CommitError;
use crate::consume::shared::Shared;
use crate::group::{Desk, Effect, Loss, Partitions};
use ottla_host::Monotonic;
use ottla_host::{BoxFuture, CollectTree};
use std::sync::Arc;
use std::time::Duration;

/// Keeps the consumer in step with its group, for ever. `patience` is how long the group waits for a member.
pub(in crate::consume) fn keep(shared: Arc<Shared>, desk: Arc<Desk>, patience: Duration) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let interval = shared.options.commit_interval;
        let next = |now: Monotonic| interval.map_or(Monotonic(u64::MAX), |interval| now + interval);
        let mut commit_at = next(shared.cluster.now());
        // Whether a commit waits for the application to say how far it is.
        let mut is_asked = false;
        loop {
            while let Some(effect) = desk.begin() {
                apply(&shared, &desk, effect, patience).await;
            }
            if let Some(error) = desk.failure() {
                shared.state.lock().ended = Some(error);
                shared.news.notify_one();
            }
            let now = shared.cluster.now();
            let is_answered = is_asked && !shared.wants_progress();
            if now >= commit_at {
                shared.ask_progress();
                commit_at = next(now);
                is_asked = true;
                commit(&shared, None, now + patience).await;
            } else if is_answered {
                is_asked = false;
                commit(&shared, None, now + patience).await;
            }
            within(shared.cluster.host(), commit_at, desk.owner.notified()).await;
        }
    })
}

async fn apply(shared: &Arc<Shared>, desk: &Desk, effect: Effect, patience: Duration) {
    match effect {
        Effect::Revoke(partitions) => revoke(shared, desk, partitions, patience).await,
        Effect::Lose(loss) => {
            // Nothing is assigned between a loss and the next one, so that `all` belongs to each of them.
            let losses = desk.losses();
            let all = shared.state.lock().positions.assigned();
            warn(desk, loss);
            shared.remove(&all);
            shared.committing.lock().await.clear();
            if !all.is_empty() {
                shared.tell(Event::Lost(all));
            }
            shared.state.lock().losses = losses;
        }
        Effect::Assign(partitions) => {
            let known = shared.state.lock().positions.assigned();
            let news: Partitions = partitions.difference(&known).cloned().collect_tree();
            if !news.is_empty() {
                shared.assign_and_tell(news);
            }
        }
    }
}

/// Stops handing out records first, then commits, then lets go.
async fn revoke(shared: &Arc<Shared>, desk: &Desk, partitions: Partitions, patience: Duration) {
    let deadline = shared.cluster.now() + patience;
    let losses = desk.losses();
    shared.state.lock().positions.leave(&partitions);
    let listens = shared.state.lock().events.is_some();
    let release = listens.then(|| {
        let revocation = Revocation::new(partitions.clone(), shared.clone());
        let release = revocation.release.clone();
        shared.tell(Event::Revoked(revocation));
        release
    });
    let released = async {
        loop {
            // Asked before it is looked at, so that records that are finished meanwhile wake this task.
            shared.ask_progress();
            let is_free = match &release {
                Some(release) => release.is_done(),
                None => !shared.state.lock().positions.is_in_hand(&partitions),
            };
            if is_free || desk.losses() != losses {
                return is_free;
            }
            desk.owner.notified().await;
        }
    };
    let is_released = within(shared.cluster.host(), deadline, released).await == Some(true);
    if shared.options.commit_interval.is_some() && desk.losses() == losses {
        commit(shared, Some(&partitions), deadline).await;
    }
    shared.remove(&partitions);
    shared.committing.lock().await.retain(|place, _| !partitions.contains(place));
    // After a timeout or a loss, the application may still work on these partitions. The event of the loss does not name
    // them, and only an event keeps a transaction from committing that work once the member has joined again.
    if !is_released {
        // A revocation that the application has not seen would promise it a last commit.
        if let Some(events) = &mut shared.state.lock().events {
            events.retain(|event| !matches!(event, Event::Revoked(_)));
        }
        shared.tell(Event::Lost(partitions));
    }
}

/// Commits what is finished. A failure is no error of the application, which has not asked for it.
async fn commit(shared: &Shared, partitions: Option<&Partitions>, deadline: Monotonic) {
    match shared.commit_finished(partitions, deadline).await {
        Ok(()) => {}
        // The member is on its way into the group, or has just left it.
        Err(CommitError::Moved) => tracing::debug!("finished records are committed when the member is in its group"),
        Err(error) => {
            tracing::warn!(%error, "finished records could not be committed, and are read again after a restart")
        }
    }
}

fn warn(desk: &Desk, loss: Loss) {
    let group = desk.identity().group;
    match loss {
        Loss::Gone => tracing::warn!(group, "the coordinator has removed this member: joining again"),
        Loss::Late => tracing::warn!(
            group,
            "this member has left its group, because the work on its records took longer than max.poll.interval.ms: joining \
             again. What was not committed is read once more"
        ),
    }
}
