//! The signal that ends all parts of the shop.

use std::time::Duration;
use tokio::sync::watch;

/// Whether the shop is closing.
#[derive(Default)]
pub(crate) struct Stop(watch::Sender<bool>);

impl Stop {
    pub(crate) fn request(&self) {
        self.0.send_replace(true);
    }

    pub(crate) fn is_requested(&self) -> bool {
        *self.0.borrow()
    }

    /// Returns a future for the `until` of a consumer.
    pub(crate) fn requested(&self) -> impl Future<Output = ()> + Send + use<> {
        let mut is_requested = self.0.subscribe();
        async move { drop(is_requested.wait_for(|is_requested| *is_requested).await) }
    }

    /// Sleeps, and returns whether the work goes on.
    pub(crate) async fn sleep(&self, time: Duration) -> bool {
        tokio::time::timeout(time, self.requested()).await.is_err()
    }
}
