//! Passes committed metadata from the quorum reader to the broker: the latest image, and the delta since the broker
//! took the last one. A slow broker never blocks the reader.

use ottla_metadata::{Delta, Image};
use ottla_wire::ids::Offset;
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::sync::Notify;

/// One metadata update for the broker.
pub(super) struct News {
    /// The cluster as of `last`.
    pub(super) image: Image,
    /// Changes since the broker took the last image.
    pub(super) delta: Delta,
    /// Offset of the last record in the image.
    pub(super) last: Offset,
}

#[derive(Default)]
struct State {
    waiting: Option<News>,
    /// Reason why updates have ended.
    ended: Option<Arc<str>>,
}

/// Mailbox between the quorum reader and the broker. It has one consumer.
#[derive(Default)]
pub(super) struct Newsstand {
    /// Lock order: a leaf.
    state: Mutex<State>,
    changed: Notify,
}

impl Newsstand {
    /// Replaces the pending image and merges the deltas.
    pub(super) fn put(&self, image: &Image, delta: Delta, last: Offset) {
        let mut state = self.state.lock();
        match &mut state.waiting {
            Some(news) => {
                news.delta.merge(delta);
                news.image = image.clone();
                news.last = last;
            }
            None => state.waiting = Some(News { image: image.clone(), delta, last }),
        }
        drop(state);
        self.changed.notify_one();
    }

    /// Ends the updates with a reason.
    pub(super) fn end(&self, reason: &Arc<str>) {
        self.state.lock().ended.get_or_insert_with(|| reason.clone());
        self.changed.notify_one();
    }

    /// Waits for the next update.
    ///
    /// # Errors
    /// The reason why updates have ended.
    pub(super) async fn next(&self) -> Result<News, Arc<str>> {
        loop {
            {
                let mut state = self.state.lock();
                if let Some(reason) = &state.ended {
                    return Err(reason.clone());
                }
                if let Some(news) = state.waiting.take() {
                    return Ok(news);
                }
            }
            self.changed.notified().await;
        }
    }
}
