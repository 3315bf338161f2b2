//! What the leader does without a request.

use crate::herd::peers::new_session_key;
use crate::herd::{Herd, RETRY_PAUSE};
use crate::store::config::session_key_entry;
use ottla_host::Monotonic;
use std::convert::Infallible;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

impl Herd {
    /// Starts a rebalance whenever the jobs differ from those of the last plan, or the plan has a further step.
    pub(in crate::herd) async fn start_rebalances(&self) -> Infallible {
        let (mut configs, mut view) = (self.configs.changes(), self.view.subscribe());
        loop {
            self.until(|view| view.plan().is_ok() && !view.is_rebalancing).await;
            configs.mark_unchanged();
            let Ok(plan) = view.borrow_and_update().plan() else { continue };
            let (has_changed, rest) = self.paced(|| self.jobs_with_classes() != plan.jobs);
            self.host.sleep(rest).await;
            if !has_changed {
                tokio::select! {
                    biased;
                    _ = configs.changed() => continue,
                    _ = view.changed() => continue,
                    () = self.host.tasks.sleep_until(plan.due.unwrap_or(Monotonic(0))), if plan.due.is_some() => {}
                }
            }
            self.rebalance.notify_one();
            self.until(|view| !view.plan().is_ok_and(|newest| Arc::ptr_eq(&newest, &plan))).await;
        }
    }

    pub(in crate::herd) async fn renew_session_keys(self: &Arc<Self>) -> Infallible {
        let Some(group) = self.options.group() else { pending::<!>().await };
        loop {
            self.until(|view| view.plan().is_ok()).await;
            let key = self.configs.image().session_key.clone().filter(|key| key.algorithm == group.key_algorithm);
            let left_ms = match key {
                Some(_) if group.key_ttl_ms == 0 => pending::<!>().await,
                Some(key) => {
                    key.creation_timestamp.saturating_add(group.key_ttl_ms).saturating_sub(self.host.clock.wall().0)
                }
                None => 0,
            };
            if left_ms > 0 {
                self.host.sleep(Duration::from_millis(left_ms.min(group.key_ttl_ms).unsigned_abs())).await;
            } else if let Err(error) =
                self.write_configs(vec![session_key_entry(&new_session_key(&self.host, group))]).await
            {
                tracing::warn!(%error, "the session key was not renewed; the leader tries again");
                self.host.sleep(RETRY_PAUSE).await;
            }
        }
    }
}
